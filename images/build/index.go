package build

import (
	"fmt"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

// Index joins images of one program for several platforms under one digest: each
// node takes the image that fits it. The same images in the same order give the same
// digest. Two images for one platform are an error.
func Index(images ...v1.Image) (v1.ImageIndex, error) {
	index := mutate.IndexMediaType(empty.Index, types.OCIImageIndex)
	seen := map[string]bool{}
	for _, img := range images {
		cfg, err := img.ConfigFile()
		if err != nil {
			return nil, fmt.Errorf("read image configuration: %w", err)
		}
		platform := cfg.Platform()
		if seen[platform.String()] {
			return nil, fmt.Errorf("join images: two are for %s", platform)
		}
		seen[platform.String()] = true
		index = mutate.AppendManifests(index, mutate.IndexAddendum{Add: withoutArtifactType{img}, Descriptor: v1.Descriptor{Platform: platform}})
	}
	return index, nil
}

// withoutArtifactType is an image whose descriptor has no artifactType. go-containerregistry derives one by default.
// An older skopeo drops that field in a copy, which changes the digest of the index.
type withoutArtifactType struct{ v1.Image }

// ArtifactType overrides the default of partial.Descriptor.
func (withoutArtifactType) ArtifactType() (string, error) { return "", nil }

// ReadOCI returns the only image of an OCI image layout, which [WriteOCI] wrote into
// a folder.
func ReadOCI(dir string) (v1.Image, error) {
	index, err := layout.ImageIndexFromPath(dir)
	if err != nil {
		return nil, fmt.Errorf("read OCI layout %s: %w", dir, err)
	}
	manifest, err := index.IndexManifest()
	if err != nil {
		return nil, fmt.Errorf("read OCI layout %s: %w", dir, err)
	}
	if len(manifest.Manifests) != 1 || !manifest.Manifests[0].MediaType.IsImage() {
		return nil, fmt.Errorf("read OCI layout %s: want one image", dir)
	}
	img, err := index.Image(manifest.Manifests[0].Digest)
	if err != nil {
		return nil, fmt.Errorf("read OCI layout %s: %w", dir, err)
	}
	return img, nil
}
