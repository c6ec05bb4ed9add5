//go:build integration

package manifests

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/version"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/test/kubetest"
	"github.com/rollcall-dev/rollcall/test/observe"
)

// These tests need an API server of their own.

var crdResource = schema.GroupVersionResource{Group: "apiextensions.k8s.io", Version: "v1", Resource: "customresourcedefinitions"}

// An API server without the CRDs fails to find the paramKind in the same way as one that has just started.
func TestALabelledWorkloadIsFrozenWhileThePoliciesCannotBeEvaluated(t *testing.T) {
	t.Parallel()
	server := kubetest.Start(t, kubetest.Dedicated())
	s := &guardedSite{Site: kubetest.Site{ControlPlane: server, NS: server.NewNamespace(t, nil)}}
	s.createPaused(t, "validator", 5)
	s.createPaused(t, "database", 5)
	s.Shell(t, "kubectl -n "+s.NS+" label statefulset validator "+v1alpha1.GuardedLabel+"=true")
	applyGuard(t, s.Site)
	const fewer = `{"spec":{"replicas":2}}`
	var denial error
	observe.Until(t, time.Minute, 50*time.Millisecond, "the policy to take effect", func(context.Context) error {
		if denial = s.try(t, "validator", fewer); denial == nil {
			return errors.New("admitted")
		}
		return nil
	})
	require.Equal(t, fault.Transient, fault.CodeOf(kube.WrapAPIError(denial, "patch", "statefulsets", s.NS, "validator")), "a run retries after %v", denial)
	require.Error(t, s.tryDelete(t, "validator"))
	require.Error(t, s.try(t, "validator", `{"metadata":{"labels":{"`+v1alpha1.GuardedLabel+`":null}},"spec":{"replicas":2}}`))
	require.NoError(t, s.try(t, "database", fewer))
	require.NoError(t, s.tryDelete(t, "database"))

	// The denial of the CRDs' deletion has the way out, which also ends this state.
	server.NewSite(t)
	crds := kubetest.Site{ControlPlane: server}.Objects(crdResource)
	s.Shell(t, printedCommand(t, crds.Delete(t.Context(), "validatornetworks.rollcall.dev", metav1.DeleteOptions{}), "delete"))
	observe.Until(t, time.Minute, 50*time.Millisecond, "the end of the guard", func(ctx context.Context) error {
		return errors.Join(s.try(t, "validator", fewer), crds.Delete(ctx, "validatornetworks.rollcall.dev", metav1.DeleteOptions{DryRun: []string{metav1.DryRunAll}}))
	})
}

func TestTheGuardDeniesTheStrategyRecreate(t *testing.T) {
	t.Parallel()
	info, err := kubetest.Start(t).Admin().Discovery().ServerVersion()
	require.NoError(t, err)
	var options []kubetest.Option
	refusal := "must be 'RollingUpdate' or 'OnDelete'" // the API server's own
	if version.MustParseGeneric(info.GitVersion).AtLeast(version.MajorMinor(1, 37)) {
		options, refusal = append(options, kubetest.WithFeatureGates("StatefulSetRecreateStrategy=true")), "the update strategy Recreate could stop all pods together"
	}
	s := newGuardedSite(t, fiveOfSix, options...)
	s.createPaused(t, "validator", 5)
	const recreate = `{"spec":{"updateStrategy":{"type":"Recreate","rollingUpdate":null}}}`
	require.Error(t, s.try(t, "validator", recreate))
	s.patchNetwork(t, `{"metadata":{"annotations":{"rollcall.dev/automatic-rollouts":"true"}}}`)
	s.list(t, fiveOfSix)
	err = s.try(t, "validator", recreate)
	require.True(t, err != nil && strings.Contains(err.Error(), refusal), "%v", err)
}
