//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/board"
	"github.com/rollcall-dev/rollcall/internal/bootstrap/genesis"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/test/chainview"
)

// Each validator is a Deployment whose key is in a ConfigMap, behind a Service with another port.
func adoptDeployments(t *testing.T, s *adoptSite) {
	names := []string{"alice", "bob", "carol", "dave", "erin"}
	keys := s.createChain(t, adoptChain{configMap: "chain", id: s.namespace, peers: adoptReleases(names[:4]...), accounts: 5, window: 60})
	for i, name := range names {
		s.createConfigMap(t, name+"-config", keys[i].files())
		s.deploy(t, adoptHelm3, name, "keys="+name+"-config")
	}
	s.installRollcall(t, adoptHelm3, false)
	s.awaitNodes(t, 5)

	out := s.adopt(t, "--selector=app.kubernetes.io/instance!=bob", "--spare=erin")
	require.Contains(t, out, "ConfigMap alice-config holds a private consensus key")
	require.Contains(t, out, "helm uninstall alice deletes PersistentVolumeClaim alice-data")
	require.Equal(t, []string{"alice", "carol", "dave", "erin"}, s.resource(t).Spec.Workload.Names)

	// A second run adds the staked validator before the spare, so that the count does not select the spare.
	require.Contains(t, s.adopt(t), "raise its count to 4")
	require.Equal(t, []string{"alice", "carol", "dave", "bob", "erin"}, s.resource(t).Spec.Workload.Names)
	s.awaitReady(t, metav1.ConditionTrue)
	s.rollcall(t, "verify")
	require.Equal(t, "alice-validator", s.resource(t).Spec.Workload.Nodes[0].Deployment)
	s.rollcall(t, "roll", "alice", "--dry-run")

	// The owner stops a validator until the chain jails it. Its next pod has another name.
	s.audit.plannedJails = []string{keys[1].address(t)}
	forceScale(t, s.namespace, "deployment/bob-validator", 0)
	s.awaitReady(t, metav1.ConditionFalse)
	s.until(t, "the metric of bob's outage", func() bool {
		for series, value := range s.scrapeWatcher(t) {
			if strings.HasPrefix(series, "rollcall_validator_signing{") && strings.Contains(series, `validator="bob"`) {
				return value == "0"
			}
		}
		return false
	})
	s.query(t, "bob to be jailed", func(ctx context.Context, node chainview.Node) error {
		jailed, err := everJailed(ctx, node)
		if err == nil && len(jailed) == 0 {
			err = errors.New("no validator is jailed")
		}
		return err
	})
	s.kubectl(t, "scale", "deployment/bob-validator", "--replicas=1")
	s.awaitNodes(t, 5)
	require.Contains(t, s.run(t, fault.Config, "adopt", "--yes", s.operatorKey(t, "bob", keys[4])), "is staked by")
	s.adopt(t, s.operatorKey(t, "bob", keys[1]), s.operatorKey(t, "erin", keys[4]))
	s.rollcall(t, "unjail", "bob")
	require.Contains(t, s.validatorSet(t), keys[1].address(t))

	s.requireSigningOnBoard(t, "bob")

	pods := s.podUIDs(t)
	s.rollcall(t, "scale", "5")
	s.rollcall(t, "remove", "bob", "--yes")
	require.ElementsMatch(t, []string{keys[0].address(t), keys[2].address(t), keys[3].address(t), keys[4].address(t)}, s.validatorSet(t))
	require.Equal(t, pods, s.podUIDs(t))
	s.awaitReady(t, metav1.ConditionTrue)
}

// Each validator is a bare pod without a Service of its own, as operators create them. No two
// Secrets are named alike, and the spare has generated its key on its volume.
func adoptBarePods(t *testing.T, s *adoptSite) {
	keys := s.createChain(t, adoptChain{configMap: "chain", id: s.namespace, peers: adoptReleases("alice", "bob", "carol", "dave"), accounts: 5})
	for i, v := range []struct{ name, secret, entry string }{
		{"alice", "signer-eu", genesis.ConsensusEntry},
		{"bob", "bob-priv-key", genesis.ConsensusEntry},
		{"carol", "keys-v2", "priv_validator_key_json"},
		{"dave", "imported", genesis.ConsensusEntry},
	} {
		s.createSecret(t, v.secret, map[string][]byte{genesis.NodeEntry: keys[i][genesis.NodeEntry], v.entry: keys[i][genesis.ConsensusEntry]})
		s.deploy(t, adoptHelm4, v.name, "keys="+v.secret, "entry="+v.entry)
	}
	s.deploy(t, adoptHelm4, "erin", "keys=")
	s.installRollcall(t, adoptHelm4, false)
	s.awaitNodes(t, 5)

	// The manifests for Git are complete: once reconcile has created its budgets, they leave adopt nothing to add.
	manifests := execute(t, "", "kubectl-rollcall", "-n", s.namespace, "adopt", "--dry-run", "-o", "yaml")
	t.Log(manifests)
	require.Empty(t, s.adopted(t), "objects after a dry run")
	execute(t, manifests, "kubectl", "apply", "--server-side", "-f", "-")
	s.awaitReady(t, metav1.ConditionTrue)
	s.until(t, "the budgets of the validators and the follower", func() bool {
		return len(strings.Fields(s.kubectl(t, "get", "poddisruptionbudgets", "-o", "name"))) == 2
	})
	require.Contains(t, s.adopt(t), "Nothing to add")
	s.rollcall(t, "verify")
	require.Regexp(t, `carol .*Bonded`, s.run(t, fault.OK, "status"))
	s.requireNoRestarts(t, "carol")

	members, pods := s.validatorSet(t), s.podUIDs(t)
	require.Contains(t, s.adopt(t, "--spare=erin", s.operatorKey(t, "erin", keys[4]), s.operatorKey(t, "carol", keys[2])), "volume or signer")
	s.rollcall(t, "replace", "carol", "--yes")
	after := s.validatorSet(t)
	require.Len(t, after, 4)
	require.Subset(t, after, slices.DeleteFunc(members, func(address string) bool { return address == keys[2].address(t) }))
	require.NotContains(t, after, keys[2].address(t))
	require.Equal(t, pods, s.podUIDs(t))
	s.rollcall(t, "doctor")
}

// StatefulSets can be restarted beside a validator that is only watched.
func adoptMixedWorkloads(t *testing.T, s *adoptSite) {
	names := []string{"alice", "bob", "carol", "dave"}
	keys := s.createChain(t, adoptChain{configMap: "chain", id: s.namespace, peers: adoptReleases(names...), accounts: 4})
	for i, name := range names {
		s.createSecret(t, name+"-keys", keys[i].files())
	}
	s.withChart(t, "pod").deploy(t, adoptHelm3, "alice", "keys=alice-keys")
	for _, name := range names[1:] {
		s.deploy(t, adoptHelm3, name, "keys="+name+"-keys", "updateStrategy=OnDelete")
	}
	s.installRollcall(t, adoptHelm4, false)
	s.awaitNodes(t, 4)
	s.adopt(t)

	pods := s.podUIDs(t)
	require.Contains(t, s.run(t, fault.Refused, "roll"), "cannot restart validator alice")
	require.Equal(t, pods, s.podUIDs(t))

	s.deploy(t, adoptHelm3, "bob", "keys=bob-keys", "updateStrategy=OnDelete", "podAnnotations.revision=second")
	s.rollcall(t, "roll")
	for name, uid := range s.podUIDs(t) {
		require.Equal(t, name == "bob-chaind-0", uid != pods[name], "whether pod %s was replaced", name)
	}
	s.awaitReady(t, metav1.ConditionTrue)
}

// requireSigningOnBoard requires that the plugin's board shows a validator's signatures.
func (s *adoptSite) requireSigningOnBoard(t *testing.T, name string) {
	t.Helper()
	p, address := s.submit(t, "board", "--port=0", "--open=false"), regexp.MustCompile(`http://127\.0\.0\.1:\d+`)
	s.during(t, p, "the board's address", func() bool { return address.MatchString(p.output.String()) })
	s.during(t, p, "signatures of "+name+" on the board", func() bool {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, address.FindString(p.output.String())+"/data.json", http.NoBody)
		require.NoError(t, err)
		answer, err := http.DefaultClient.Do(request)
		require.NoError(t, err)
		defer answer.Body.Close()
		var picture struct{ Validators []board.ValidatorRow }
		require.NoError(t, json.NewDecoder(answer.Body).Decode(&picture))
		return slices.ContainsFunc(picture.Validators, func(v board.ValidatorRow) bool { return v.Name == name && v.Votes != "" && !v.HasProblem })
	})
}

// requireNoRestarts requires that the restarting operations are refused before they start a run.
func (s *adoptSite) requireNoRestarts(t *testing.T, name string) {
	t.Helper()
	pods := s.podUIDs(t)
	for _, args := range [][]string{{"roll"}, {"roll", name}, {"upgrade", chainImage}, {"rotate", name}, {"handover", name}, {"resync", name}, {"recover", "--yes"}} {
		require.Contains(t, s.run(t, fault.Refused, args...), "its pod is found by the selector")
	}
	require.Equal(t, pods, s.podUIDs(t))
	require.Nil(t, s.resource(t).Status.LastOperation)
}
