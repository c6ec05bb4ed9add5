//go:build integration

package pdb_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/kube/pdb"
)

func equalPowers(validators int) pdb.ConsensusSet {
	set := pdb.ConsensusSet{PowerByPod: map[string]int64{}, Total: int64(validators), IsSettled: true}
	for i := range validators {
		set.PowerByPod[fmt.Sprint("validator-", i)] = 1
	}
	return set
}

// coverage is read by an administrator, as doctor does.
func (s sharedSet) coverage(t *testing.T) *pdb.Coverage {
	t.Helper()
	coverage, err := pdb.ReadCoverage(t.Context(), s.site.Clients(t, "doctor"), s.Network)
	require.NoError(t, err)
	return coverage
}

// denying installs a policy, which denies a request in the site's namespace unless a CEL expression holds.
func (s sharedSet) denying(t *testing.T, rule, unless string) {
	t.Helper()
	s.Shell(t, `kubectl create -f - <<'END'
---
{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicy, metadata: {name: `+s.NS+`},
 spec: {matchConstraints: {resourceRules: [{apiVersions: [v1], `+rule+`}]}, validations: [{expression: "`+unless+`", message: our policy forbids that}]}}
---
{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicyBinding, metadata: {name: `+s.NS+`},
 spec: {policyName: `+s.NS+`, validationActions: [Deny], matchResources: {namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: `+s.NS+`}}}}}
END`)
}

func TestADrainThatCannotSucceedIsAFindingWithAFix(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		limit   string
		provoke func(*testing.T, sharedSet)
		finds   string
		fix     string // the user's command, if the advice has none
	}{
		"no eviction":             {limit: "maxUnavailable: 0", finds: "allows no eviction"},
		"all pods":                {limit: "minAvailable: 4", finds: "allows no eviction"},
		"a share that rounds up":  {limit: "minAvailable: 80%", finds: "allows no eviction"},
		"no limit":                {limit: "unhealthyPodEvictionPolicy: IfHealthyBudget", finds: "allows no eviction"},
		"more than the chain can": {limit: "maxUnavailable: 2", finds: "allows 2 concurrent evictions"},
		"a share of two":          {limit: "maxUnavailable: 30%", finds: "allows 2 concurrent evictions"},
		"two budgets for each pod": {limit: "maxUnavailable: 1", finds: "more than one PodDisruptionBudget", fix: "delete pdb second", provoke: func(t *testing.T, s sharedSet) {
			t.Helper()
			require.NoError(t, s.apply(t, "second", "maxUnavailable: 1"))
		}},
		"a policy against evictions": {limit: "maxUnavailable: 1", finds: "our policy forbids that", fix: "delete validatingadmissionpolicybinding $NS", provoke: func(t *testing.T, s sharedSet) {
			t.Helper()
			s.denying(t, `apiGroups: [""], resources: [pods/eviction], operations: [CREATE]`, "false")
		}},
		"the pod of a retired validator": {limit: "maxUnavailable: 1", finds: "the API server refuses the eviction", provoke: func(t *testing.T, s sharedSet) {
			t.Helper()
			s.Network.Spec.Retired = []string{"validator-1"}
			s.report(t, 1, "False")
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSharedSet(t, 4)
			require.NoError(t, s.apply(t, "validator", c.limit))
			if c.provoke != nil {
				c.provoke(t, s)
			}
			var blocks []diag.Finding
			require.Eventually(t, func() bool {
				blocks = s.coverage(t).Blocks(t.Context(), equalPowers(4), time.Now())
				return len(blocks) > 0
			}, time.Minute, 50*time.Millisecond)
			require.Equal(t, diag.Failed, blocks[0].Severity)
			require.Contains(t, blocks[0].Message, c.finds)

			if c.fix != "" {
				s.Shell(t, "NS="+s.NS+"; kubectl -n $NS "+c.fix)
			} else {
				s.Shell(t, blocks[0].Advice.Commands()[0].String())
			}
			reconcile(t, s.Guard, tolerating(1))
			require.EventuallyWithT(t, func(c *assert.CollectT) {
				assert.Empty(c, s.coverage(t).Blocks(t.Context(), equalPowers(4), time.Now()))
			}, time.Minute, 50*time.Millisecond)
			require.Eventually(t, func() bool { return s.mayEvict(t, 0) }, time.Minute, 50*time.Millisecond)
		})
	}
}

func TestAPlanFindsTheBlockThatItWouldCause(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		limit  string
		change pdb.PodChange
		after  int
		finds  string
	}{
		"a scale-down to the minimum": {"minAvailable: 4", pdb.PodChange{Stopped: []string{"validator-4"}}, 4, "allows no eviction"},
		"a scale-up beyond one":       {"minAvailable: 4", pdb.PodChange{Started: map[string]string{"validator-5": "validator-0"}}, 6, "allows 2 concurrent"},
		"a pod that stays behind":     {"maxUnavailable: 1", pdb.PodChange{LeftBehind: []string{"validator-1"}}, 4, "stays in its StatefulSet"},
		"a limit that fits":           {"maxUnavailable: 1", pdb.PodChange{Stopped: []string{"validator-4"}}, 4, ""},
		"Rollcall's own budget":       {"", pdb.PodChange{Stopped: []string{"validator-4"}}, 4, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSharedSet(t, 5)
			s.openBudget(t, c.limit)
			blocks := s.coverage(t).BlocksAfter(c.change, equalPowers(c.after))
			if c.finds == "" {
				require.Empty(t, blocks)
				return
			}
			require.Len(t, blocks, 1)
			require.Contains(t, blocks[0].Message, c.finds)
		})
	}
}

func TestAPolicyThatKeepsABudgetOpenIsAGap(t *testing.T) {
	t.Parallel()
	s := newSharedSet(t, 4)
	s.openBudget(t, "maxUnavailable: 1")
	require.Empty(t, s.coverage(t).Gaps(t.Context()))
	s.denying(t, "apiGroups: [policy], resources: [poddisruptionbudgets], operations: [UPDATE]", "has(object.spec.maxUnavailable)")
	require.Eventually(t, func() bool { return len(s.coverage(t).Gaps(t.Context())) == 1 }, time.Minute, 50*time.Millisecond)
	require.Contains(t, s.coverage(t).Gaps(t.Context())[0].Message, "cannot be closed")
}
