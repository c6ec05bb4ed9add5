package network

import (
	"net/http"
	"os"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

func TestDiedRecognizesTheCode(t *testing.T) {
	t.Parallel()
	for message, died := range map[string]bool{
		"RunDied: any wording":                   true,
		"refused: RunDied: an earlier operation": false,
		"":                                       false,
	} {
		require.Equal(t, died, HasRunDied(&v1alpha1.Operation{Phase: v1alpha1.OperationFailed, Message: message}), message)
		require.False(t, HasRunDied(&v1alpha1.Operation{Phase: v1alpha1.OperationSucceeded, Message: message}), message)
	}

	n := &v1alpha1.ValidatorNetwork{}
	BeginOperation(n, v1alpha1.Operation{Type: "roll", Run: v1alpha1.RunReference{UID: "a"}}, time.Now())
	require.True(t, MarkRunDied(n, "a", time.Now()))
	require.Equal(t, v1alpha1.OperationFailed, n.Status.LastOperation.Phase)
	require.True(t, HasRunDied(n.Status.LastOperation))
}

func TestFencingRulesOfEveryReleaseMeanALostLock(t *testing.T) {
	t.Parallel()
	crd, err := os.ReadFile("../../../manifests/crds/rollcall.dev_validatornetworks.yaml")
	require.NoError(t, err)
	messages := []string{ // of 1922415
		"fenced: a run with a higher token has changed this network since; start a new run",
		"fenced: a run with a higher token has written this network since; start a new run",
	}
	for _, m := range regexp.MustCompile(`message: '(fenced:[^']*)'`).FindAllSubmatch(crd, -1) {
		messages = append(messages, string(m[1]))
	}
	require.Len(t, messages, 4, "the rules for spec and status must keep the code that older binaries match")
	for _, message := range messages {
		refusal := apierrors.NewInvalid(v1alpha1.NetworkKind.GroupKind(), "demo", field.ErrorList{field.Invalid(field.NewPath("spec"), "object", message)})
		require.Equal(t, fault.LockLost, fault.CodeOf(explainAPIError(refusal, "patch", "ns", "demo")), message)
	}
}

func TestAMissingCRDIsNotMistakenForAMissingNetwork(t *testing.T) {
	t.Parallel()
	const name = "server" // a word of the API server's message for an unknown resource
	networks := v1alpha1.NetworkResource.GroupResource()
	require.ErrorIs(t, explainAPIError(apierrors.NewNotFound(networks, name), "get", "ns", name), ErrNotFound)

	noCRD := apierrors.NewGenericServerResponse(http.StatusNotFound, http.MethodGet, networks, name, "404 page not found", 0, true)
	err := explainAPIError(noCRD, "get", "ns", name)
	require.NotErrorIs(t, err, ErrNotFound)
	require.ErrorContains(t, err, "manifests/crds")
}
