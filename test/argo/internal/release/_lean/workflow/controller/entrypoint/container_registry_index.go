package entrypoint

import (
	"context"
	"fmt"
)

// containerRegistryIndex would ask a registry, which the embedded cluster can't reach.
type containerRegistryIndex struct{ client any }

func (*containerRegistryIndex) Lookup(_ context.Context, image string, _ Options) (*Image, error) {
	return nil, fmt.Errorf("this build of Argo Workflows asks no registry: give the container of %s a command", image)
}
