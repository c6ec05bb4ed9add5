package executor

import (
	"context"
	"errors"

	"github.com/argoproj/argo-workflows/v3/pkg/apis/workflow/v1alpha1"
	"github.com/argoproj/argo-workflows/v3/workflow/artifacts/common"
	"github.com/argoproj/argo-workflows/v3/workflow/artifacts/resource"
)

// ErrUnsupportedDriver is what every artifact gets.
var ErrUnsupportedDriver = errors.New("this build of Argo Workflows stores no artifacts: use ARGO=3.7")

// NewDriver always fails.
func NewDriver(context.Context, *v1alpha1.Artifact, resource.Interface) (common.ArtifactDriver, error) {
	return nil, ErrUnsupportedDriver
}
