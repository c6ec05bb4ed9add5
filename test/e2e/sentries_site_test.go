//go:build e2e

package e2e

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"text/template"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/bootstrap/genesis"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

// sentrySet is a StatefulSet of testdata/sentries.yaml.
type sentrySet struct {
	Name     string
	Replicas int
	Power    int      // of each validator; 0 for followers
	peers    []string // the StatefulSets whose nodes it dials
}

// ownPods selects the pods that Rollcall manages.
const ownPods = "app in (validator,sentry,rpc)"

var fourBehindSentries = []sentrySet{
	{"validator", 4, 100, []string{"sentry"}},
	{"sentry", 2, 0, []string{"validator", "sentry", "rpc"}},
	{"rpc", 1, 0, []string{"sentry"}},
}

// sentrySite is an adopted network whose validators connect only to sentries.
type sentrySite struct {
	*adoptSite
	command, prefix, denom string // of the chain
}

// release returns an image of the demo chain with the handlers of some upgrades.
func (s *sentrySite) release(t *testing.T, tag string, upgrades ...string) string {
	t.Helper()
	return plainImage(t, s.adoptSite, tag, "RELEASE="+tag, "DEMO_CHAIN_UPGRADES="+strings.Join(upgrades, " "))
}

// start runs the StatefulSets, and adopts ownPods. The first validator votes on proposals.
func (s *sentrySite) start(t *testing.T, image string, sets []sentrySet, adoptFlags ...string) {
	t.Helper()
	keys, addresses, pods := s.createGenesis(t, sets), map[string][]string{}, 0
	for _, set := range sets {
		for i := range set.Replicas {
			pod, files := fmt.Sprint(set.Name, "-", i), map[string][]byte{nodeEntry: newKey(t, nodeEntry)}
			pods++
			if set.Power > 0 {
				files, keys = keys[0].files(), keys[1:]
			}
			s.createSecret(t, pod+"-keys", files)
			id, err := genesis.NodeID(files[nodeEntry])
			require.NoError(t, err)
			addresses[set.Name] = append(addresses[set.Name], id+"@"+s.exposePod(t, pod)+":26656")
		}
	}
	peers := map[string]string{}
	for _, set := range sets {
		var all []string
		for _, name := range set.peers {
			all = append(all, addresses[name]...)
		}
		peers[set.Name] = strings.Join(all, ",")
	}
	var manifest strings.Builder
	values := map[string]any{"Binary": s.command, "ChainID": s.namespace, "Denom": s.denom, "Image": image, "Sets": sets, "Peers": peers}
	require.NoError(t, template.Must(template.ParseFiles("testdata/sentries.yaml")).Execute(&manifest, values))
	execute(t, manifest.String(), "kubectl", "-n", s.namespace, "apply", "-f", "-")
	s.installRollcall(t, adoptHelm4, false)
	s.awaitNodes(t, pods)
	s.adopt(t, append(adoptFlags, "--selector", ownPods)...)
	s.patchResource(t, `{"spec": {"safety": {"signedBlocks": 3}}}`) // a test proves up to 28 restarts
	s.requireSettled(t)
}

func (s *sentrySite) createGenesis(t *testing.T, sets []sentrySet) []adoptKeys {
	t.Helper()
	var powers []string
	for _, set := range sets {
		if set.Power > 0 {
			powers = append(powers, slices.Repeat([]string{fmt.Sprint(set.Power)}, set.Replicas)...)
		}
	}
	count := fmt.Sprint(len(powers))
	document, keys := makeGenesis(t, "-program", cmp.Or(s.cli, binary(t, "demo-chain")), "-prefix", s.prefix, "-denom", s.denom, "-chain-id", s.namespace,
		"-validators", count, "-accounts", count, "-powers", strings.Join(powers, ","), "-signed-blocks-window=300")
	s.createConfigMap(t, "chain", map[string][]byte{"genesis.json": withQuickVotes(t, document, "2s")})
	s.importOperator(t, string(keys[0][mnemonicEntry]))
	return keys
}

// requireSettled waits until every node has new blocks, and requires that Rollcall agrees.
func (s *sentrySite) requireSettled(t *testing.T) {
	t.Helper()
	s.awaitHealthy(t)
	height := s.height(t)
	s.until(t, "all nodes to follow the chain", func() bool { return s.reached(t, validatorSelector, height) })
	s.awaitReady(t, metav1.ConditionTrue)
	s.until(t, "the status of the followers", func() bool {
		n := s.resource(t)
		unsettled := func(f v1alpha1.FollowerStatus) bool { return !f.Following || f.Transition != nil }
		return len(n.Status.Followers) == len(n.Spec.Workload.Followers) && !slices.ContainsFunc(n.Status.Followers, unsettled)
	})
	require.NotEqual(t, metav1.ConditionTrue, s.condition(t, v1alpha1.ConditionStalled))
}

// reached reports whether all selected nodes have the block at a height.
func (s *sentrySite) reached(t *testing.T, selector string, height int64) bool {
	t.Helper()
	for _, p := range s.listPods(t, selector) {
		if own, err := s.node(p.Name).Height(t.Context()); err != nil || own < height {
			return false
		}
	}
	return true
}

// operate runs a command that must replace every pod of the network, and no other pod.
func (s *sentrySite) operate(t *testing.T, args ...string) {
	t.Helper()
	before := s.podUIDs(t)
	out := s.run(t, fault.OK, args...)
	t.Log(out)
	require.NotRegexp(t, "left behind|left out|cannot sign after|not proven yet", out)
	for _, p := range s.listPods(t, validatorSelector) {
		require.Equal(t, p.Labels["app"] == "external", p.UID == before[p.Name], "whether pod %s was kept", p.Name)
	}
	s.requireSettled(t)
}

// roll deploys a harmless change to all pod templates, and returns how many blocks that has taken.
func (s *sentrySite) roll(t *testing.T) (blocks int64) {
	t.Helper()
	began := s.height(t)
	s.kubectl(t, "set", "env", "statefulsets", "--all", "--containers=node", "ROLLED=true")
	s.operate(t, "roll")
	for _, p := range s.listPods(t, ownPods) {
		require.Contains(t, fmt.Sprint(p.Spec.Containers[0].Env), "ROLLED", p.Name)
	}
	return s.height(t) - began
}

// vote plans an upgrade that leaves a Job the time to start, and returns its height.
func (s *sentrySite) vote(t *testing.T, name string) int64 {
	t.Helper()
	height := s.planUpgrade(t, name, 30)
	s.audit.plannedHalts = append(s.audit.plannedHalts, height)
	return height
}

func (s *sentrySite) upgradeAtHaltHeight(t *testing.T, image string, rollBlocks int64) {
	t.Helper()
	height := s.height(t) + max(165, 3*rollBlocks/2) // Rollcall refuses a height that its roll may not reach
	s.audit.plannedHalts = append(s.audit.plannedHalts, height)
	requireSetting := func(want int64) {
		for _, p := range s.listPods(t, ownPods) {
			require.Equal(t, want, workload.HaltHeight(workload.NodeContainer(&p)), "halt height of %s", p.Name)
		}
	}
	p := s.submit(t, "upgrade", image, "--halt-height", fmt.Sprint(height))
	s.during(t, p, "the last blocks of the previous binary", func() bool { return s.audit.height >= height-10 })
	requireSetting(height)
	s.requireExit(t, p, fault.OK)
	t.Log(p.output.String())
	require.Greater(t, s.height(t), height, "success was reported before the halt height")
	s.requireImage(t, image)
	requireSetting(0)
	s.requireSettled(t)
}

// recoverFrom makes every node fail at one height, and recovers with the release "fixed". defect is a line for
// the start script, without that height.
func (s *sentrySite) recoverFrom(t *testing.T, defect, fixed string) {
	t.Helper()
	height := s.height(t) + 20
	s.audit.plannedHalts = append(s.audit.plannedHalts, height)
	for _, p := range s.listPods(t, ownPods) {
		s.kubectl(t, "exec", p.Name, "--", "busybox", "sh", "-c", fmt.Sprintf("echo %s%d >/home/node/defect && kill 1", defect, height))
	}
	s.until(t, "the height of the defect", func() bool { return s.audit.height >= height })
	s.operate(t, "recover", "--image", fixed, "--yes")
	s.requireImage(t, fixed)
}
