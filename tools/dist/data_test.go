package main

import (
	"maps"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/bootstrap/devnet"
	"github.com/rollcall-dev/rollcall/internal/bootstrap/profile"
	"github.com/rollcall-dev/rollcall/test/kubetest"
)

// newDevnet returns the two parts of the file that kubectl rollcall new devnet writes.
func newDevnet(t *testing.T, name string) (network, rollcall []byte) {
	t.Helper()
	p, err := profile.Find("demo-chain")
	require.NoError(t, err)
	o := devnet.Options{Profile: p, Name: name, ChainID: "net-1", Image: "chain", RollcallImage: "rollcall", Validators: 1, Accounts: 1}
	network, err = o.NetworkManifest()
	require.NoError(t, err)
	rollcall, err = o.RollcallManifest(false)
	require.NoError(t, err)
	return network, rollcall
}

func TestAFileWhoseDeletionLosesDataWarnsInItsFirstLineAndIsNeverPruned(t *testing.T) {
	t.Parallel()
	released, err := rendered()
	require.NoError(t, err)
	all := maps.Clone(released)
	all["new definitions"], err = devnet.ClusterObjects()
	require.NoError(t, err)
	all["new devnet --part network"], all["new devnet --part rollcall"] = newDevnet(t, "net")

	var dangerous []string
	for name, text := range all {
		holdsData := false
		for _, o := range kubetest.Decode(t, text) {
			if kind := o.GetKind(); kind == "Namespace" || kind == "CustomResourceDefinition" {
				holdsData = true
				assert.Equal(t, "disabled", o.GetAnnotations()["kustomize.toolkit.fluxcd.io/prune"], "%s in %s", o.GetName(), name)
				assert.Equal(t, "Delete=false,Prune=false", o.GetAnnotations()["argocd.argoproj.io/sync-options"], "%s in %s", o.GetName(), name)
			}
		}
		assert.Equal(t, holdsData, strings.HasPrefix(string(text), `# Never "kubectl delete -f" this file`), name)
		if holdsData {
			dangerous = append(dangerous, name)
		}
	}
	require.ElementsMatch(t, []string{"crds.yaml", "new definitions", "new devnet --part network"}, dangerous)
}

// releasedCRDRevision is the revision of the CRDs in the latest release.
const releasedCRDRevision = 7

// The guard of the CRDs refuses a lower revision than the cluster has, and cannot tell two releases with one revision apart.
func TestTheRevisionOfTheCRDsIsAboveThatOfTheLatestRelease(t *testing.T) {
	t.Parallel()
	var revisions []int
	for _, o := range kubetest.Decode(t, file(t, "crds.yaml")) {
		if o.GetKind() == "CustomResourceDefinition" {
			revision, err := strconv.Atoi(o.GetAnnotations()["rollcall.dev/crd-revision"])
			require.NoError(t, err, o.GetName())
			revisions = append(revisions, revision)
		}
	}
	require.Len(t, revisions, 2)
	require.Equal(t, revisions[0], revisions[1])
	require.Equal(t, v1alpha1.CRDRevision, revisions[0])
	require.Contains(t, string(file(t, "crds.yaml")), "maximum: "+strconv.Itoa(revisions[0])+"\n", "status.crdRevision")
	require.Greater(t, revisions[0], releasedCRDRevision, "raise rollcall.dev/crd-revision in api/v1alpha1")
}
