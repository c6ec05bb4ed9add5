// Package archive makes an image archive of a single static program: the
// cluster's own images, which must exist before anything else can build any.
// The same program gives the same bytes.
package archive

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"

	"github.com/rollcall-dev/rollcall/images/build"
)

// Write makes the archive at path, in one step, of an image that holds the
// program and runs it. reference is its name and tag.
func Write(path, reference, program string) error {
	if _, err := name.NewTag(reference, name.StrictValidation); err != nil {
		return fmt.Errorf("parse image name: %w", err)
	}
	const inImage = "/main"
	files := []build.File{{Source: program, Target: inImage, Executable: true}}
	image, err := build.Image(build.Spec{Architecture: runtime.GOARCH, Files: files, Entrypoint: []string{inImage}})
	if err == nil { // without a user: each pod says who it is
		image, err = mutate.Config(image, v1.Config{Entrypoint: []string{inImage}})
	}
	if err != nil {
		return fmt.Errorf("build image of %s: %w", program, err)
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return fmt.Errorf("make folder of images: %w", err)
	}
	return build.WriteArchive(path, reference, image)
}
