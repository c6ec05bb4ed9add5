package main

import (
	"fmt"
	"io"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/spf13/cobra"

	"github.com/rollcall-dev/rollcall/images/build"
)

func indexCommand(out io.Writer) *cobra.Command {
	var tag, oci string
	c := &cobra.Command{
		Use:   "index --tag NAME:TAG --oci TARGET DIR...",
		Short: "Combine images for several platforms into an index and print its digest",
		Long: "Combines images for several platforms into an index and prints its digest. " +
			"Each directory\nis an OCI image layout written by \"image build --oci DIR\".",
		Example: "  image index --tag registry.example/rollcall:v1 --oci rollcall.tar out/amd64 out/arm64",
		Args:    cobra.MinimumNArgs(1),
		RunE: func(_ *cobra.Command, folders []string) error {
			images := make([]v1.Image, 0, len(folders))
			for _, f := range folders {
				img, err := build.ReadOCI(f)
				if err != nil {
					return err
				}
				images = append(images, img)
			}
			index, err := build.Index(images...)
			if err != nil {
				return err
			}
			if err := build.WriteOCI(oci, tag, index); err != nil {
				return err
			}
			digest, err := index.Digest()
			if err != nil {
				return err
			}
			_, err = fmt.Fprintf(out, "image=%s\ndigest=%s\n", tag, digest)
			return err
		},
	}
	c.Flags().StringVar(&tag, "tag", "", "name and tag of the image")
	c.Flags().StringVar(&oci, "oci", "", "OCI image layout to write: a directory, or a file ending in .tar")
	for _, required := range []string{"tag", "oci"} {
		cobra.CheckErr(c.MarkFlagRequired(required))
	}
	return c
}
