//go:build integration && adopt

package manifests

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step/needs"
	"github.com/rollcall-dev/rollcall/test/kubetest"
	"github.com/rollcall-dev/rollcall/test/observe"
)

// This file installs the charts on an API server with its controllers, but without a kubelet or a chain. So the roster is written by hand, and the
// product derives the rest of the status.

// release is a network that Helm has installed, and that the guard protects.
type release struct {
	kubetest.Site
	pods int
}

const nodeID = "0123456789012345678901234567890123456789"

func (r release) helm(t *testing.T, args string) {
	t.Helper()
	r.Shell(t, fmt.Sprintf(`"$(%s/test/tool.sh helm4)" -n %s %s`, root, r.NS, args))
}

func (r release) kubectl(t *testing.T, args string) {
	t.Helper()
	r.Shell(t, "kubectl -n "+r.NS+" "+args)
}

// tutorialRelease installs the chart of docs/tutorials/helm-and-sentries.md, and the objects that its script creates.
func tutorialRelease(t *testing.T) release {
	t.Helper()
	r := release{kubetest.NewSite(t), 6}
	for _, pod := range []string{"validator-0", "validator-1", "validator-2", "validator-3", "sentry-0", "sentry-1"} {
		r.kubectl(t, "create secret generic "+pod+"-keys")
	}
	r.kubectl(t, "create configmap genesis")
	ids := func(count int) string { return `["` + strings.Repeat(nodeID+`","`, count-1) + nodeID + `"]` }
	r.helm(t, fmt.Sprintf(`install chain %s/examples/sentries/chart --set-json 'nodeIDs={"validator":%s,"sentry":%s}'`, root, ids(4), ids(2)))
	r.adopt(t, "http://{pod}.nodes:26657", map[string]any{"statefulSet": "validator", "followers": []any{
		map[string]any{"name": "sentry-0", "statefulSet": "sentry", "rpc": "http://sentry-0.nodes:26657"},
		map[string]any{"name": "sentry-1", "statefulSet": "sentry", "replica": int64(1), "rpc": "http://sentry-1.nodes:26657"},
	}})
	return r
}

// deploymentReleases installs a release with a Deployment for each of four validators.
func deploymentReleases(t *testing.T) release {
	t.Helper()
	r, charts, chart := release{kubetest.NewSite(t), 4}, filepath.Join(root, "test", "e2e", "testdata", "charts"), t.TempDir()
	require.NoError(t, os.CopyFS(chart, os.DirFS(filepath.Join(charts, "deployment"))))
	require.NoError(t, os.CopyFS(filepath.Join(chart, "charts", "node"), os.DirFS(filepath.Join(charts, "node"))))
	var names, nodes []any
	var peers []string
	for _, name := range []string{"alice", "bob", "carol", "dave"} {
		r.kubectl(t, "create configmap "+name+"-keys")
		r.kubectl(t, "create secret generic "+name+"-keys")
		r.helm(t, "install "+name+" "+chart+" --set keys="+name+"-keys")
		names, nodes = append(names, name), append(nodes, map[string]any{"name": name, "deployment": name + "-validator"})
		peers = append(peers, nodeID+"@"+name+"-validator:26656")
	}
	r.kubectl(t, `create configmap chain --from-literal 'config.toml=persistent_peers = "`+strings.Join(peers, ",")+`"'`)
	r.adopt(t, "http://{name}-validator:80", map[string]any{"names": names, "nodes": nodes, "statefulSet": "{name}-node"})
	return r
}

// adopt pauses the rollouts, and records four bonded validators.
func (r release) adopt(t *testing.T, rpc string, layout map[string]any) {
	t.Helper()
	applyGuard(t, r.Site)
	r.CreateNetwork(t, "chain", map[string]any{
		"chain": map[string]any{"chainID": "x-1", "rpc": rpc}, "stake": map[string]any{"amount": "1stake"},
		"drift": map[string]any{"policy": "report"}, "workload": layout, "keys": map[string]any{"secret": "{name}-keys"},
	})
	clients := r.Clients(t, "test")
	store := network.Open(clients, "chain")
	vnet, err := store.Get(t.Context())
	require.NoError(t, err)
	workloads := workload.New(clients, vnet)
	var states *workload.NodeStates
	observe.Until(t, time.Minute, 100*time.Millisecond, "pods of paused workloads", func(ctx context.Context) error {
		if states, err = workloads.List(ctx); err != nil {
			return err
		}
		var pauses []workload.Update
		for ordinal, state := range states.ByOrdinal {
			if state.Pod == nil || state.HasUnobservedChange {
				return errors.New("no pod yet")
			}
			if !state.IsRolloutPaused || !r.isPaused(t, states.Layout.Workload(ordinal).Path()) {
				pauses = append(pauses, workload.Update{Ordinal: ordinal, Strategy: workload.PauseRollout})
			}
		}
		if len(pauses) == 0 {
			return nil
		}
		_, err = workloads.Apply(ctx, pauses, workload.WriteAuth{CheckLock: context.Cause})
		return errors.Join(errors.New("not paused yet"), err)
	})
	for ordinal := range 4 {
		vnet.Status.Roster = append(vnet.Status.Roster, v1alpha1.RosterEntry{Ordinal: int32(ordinal), State: "Bonded", Power: 100})
	}
	checker := restartcheck.Checker{Clients: clients, Network: vnet, NodeStates: states, Cache: &restartcheck.Cache{}}
	vnet.Status.Needs, _, err = needs.Observe(t.Context(), checker, needs.Followers(vnet, states.Layout, nil))
	require.NoError(t, err)
	require.NoError(t, store.RecordAdoption(t.Context(), &vnet.Status))
	require.NoError(t, workload.LabelGuarded(t.Context(), clients, states, network.NeededNodes(vnet)))
	awaitGuard(t, r.Site)
	observe.Until(t, 2*time.Minute, 50*time.Millisecond, "the policy to take effect", func(ctx context.Context) error {
		err := r.Admin().CoreV1().Secrets(r.NS).Delete(ctx, states.Layout.SecretName(0), metav1.DeleteOptions{DryRun: []string{metav1.DryRunAll}})
		if !kube.IsGuardDenial(err) {
			return errors.Join(errors.New("no denial"), err)
		}
		return nil
	})
}

func (r release) isPaused(t *testing.T, path string) bool {
	t.Helper()
	name, isDeployment := strings.CutPrefix(path, "deployment/")
	if !isDeployment {
		return true
	}
	deployment, err := r.Admin().AppsV1().Deployments(r.NS).Get(t.Context(), name, metav1.GetOptions{})
	require.NoError(t, err)
	return deployment.Spec.Paused
}
