//go:build e2e

package e2e

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/test/history"
)

const (
	upgradeName = "v2"
	// upgradeNotice is the number of blocks between a vote and the upgrade.
	upgradeNotice = 45
	// voteBlocks is more than a vote takes. Closer to the upgrade height, the history skips a vote.
	voteBlocks = 15
	// editVariable makes each edit of the template a new revision.
	editVariable = "SOAK_EDIT"
)

// user is the state of the operator's manifests, Secrets and votes.
type user struct {
	// edits counts the edits and commands.
	edits int
	// template is the last edit of the node's container; nil before the first.
	template *containerPatch
	// released are the private keys that the user has taken out of Secrets, by ordinal.
	released map[int][]byte
	// upgradeHeight is 0 while the chain neither plans nor has applied the upgrade.
	upgradeHeight int64
	upgradeImage  string
}

type containerPatch struct {
	image string
	args  []string
}

// edit makes the edits and votes of an action.
func (s *soak) edit(t *testing.T, a history.Action) {
	t.Helper()
	s.edits++
	switch a.Kind {
	case history.RollTemplate, history.EditTemplate:
		s.editTemplate(t, containerPatch{image: s.currentImage()})
	case history.RollCrashing, history.RollNoRollback, history.BreakTemplate:
		s.editTemplate(t, containerPatch{image: s.currentImage(), args: []string{"--no-such-flag"}})
	case history.RollSilent:
		s.editTemplate(t, containerPatch{image: s.currentImage(), args: isolatingArgs})
	case history.RollUnpullable:
		s.editTemplate(t, containerPatch{image: missingImage})
	case history.RollBadSettings:
		s.setConfig(t, badConfig)
	case history.Rotate:
		if s.secretEdits[a.Validator] == 0 {
			s.replaceKey(t, a.Validator, privateEntry, newKey(t, privateEntry))
			s.secretEdits[a.Validator]++
		}
	case history.Handover, history.HandoverOut, history.PrepareHandover:
		s.releaseKey(t, a.Validator)
	case history.DeleteSecret:
		if name := validator(a.Validator); slices.Contains(s.resource(t).Status.Retired, name) && !s.stakes[name].staked() {
			s.kubectl(t, "delete", "secret", name+"-keys", "--ignore-not-found")
			s.secretDeleted[a.Validator] = true
		}
	case history.ScaleNetwork:
		s.RequestCount(a.N)
		s.kubectl(t, "scale", "vnet/"+s.namespace, "--replicas="+strconv.Itoa(a.N))
	case history.ScaleSet:
		s.scaleStatefulSet(t, a.N)
	case history.ClearRetired:
		s.patchResource(t, `{"spec": {"retired": []}}`)
	case history.MoveName:
		s.moveName(t)
	case history.Reapply:
		s.reapply(t)
	case history.Upgrade, history.DeclareUpgrade, history.StageUpgrade:
		s.voteForUpgrade(t, a.Kind)
	case history.PostponeUpgrade:
		if s.mayVote(t) && s.upgradeHeight > 0 {
			s.setUpgradeHeight(t, s.upgradeHeight+voteBlocks)
		}
	case history.CancelUpgrade:
		if s.mayVote(t) && s.upgradeHeight > 0 {
			s.cancelUpgrade(t)
			s.upgradeHeight, s.audit.plannedHalts = 0, nil
		}
	default:
		require.True(t, a.Kind.IsCommand(), "the soak test does not know the action %q", a.Kind)
	}
}

func (s *soak) upgraded() bool { return s.upgradeHeight > 0 && s.audit.height >= s.upgradeHeight }

// currentImage returns the image that can run at the chain's height.
func (s *soak) currentImage() string {
	if s.upgraded() {
		return s.upgradeImage
	}
	return s.image
}

// applyTo changes the node's container in a StatefulSet.
func (c *containerPatch) applyTo(t *testing.T, set *unstructured.Unstructured) {
	t.Helper()
	container := nodeContainer(t, set)
	container["image"] = c.image
	require.NoError(t, unstructured.SetNestedStringSlice(container, c.args, "args"))
	if slices.Equal(c.args, isolatingArgs) {
		delete(container, "readinessProbe")
	}
}

// editTemplate gives every StatefulSet a new template, including those that Rollcall has copied.
func (s *soak) editTemplate(t *testing.T, c containerPatch) {
	t.Helper()
	s.template = &c
	var container map[string]any
	for _, o := range s.editedManifests(t) {
		if o.GetKind() == "StatefulSet" {
			container = nodeContainer(t, o)
		}
	}
	patch, err := json.Marshal(map[string]any{"spec": map[string]any{"template": map[string]any{"spec": map[string]any{"containers": []any{map[string]any{
		"name": "node", "image": c.image, "args": c.args, "readinessProbe": container["readinessProbe"],
		"env": []corev1.EnvVar{{Name: editVariable, Value: strconv.Itoa(s.edits)}},
	}}}}}})
	require.NoError(t, err)
	sets, err := s.kube.AppsV1().StatefulSets(s.namespace).List(t.Context(), metav1.ListOptions{})
	require.NoError(t, err)
	for _, set := range sets.Items {
		s.kubectl(t, "patch", "statefulset", set.Name, "-p", string(patch))
	}
}

// editedManifests returns the user's manifests, which keep their image until the user edits the template.
func (s *soak) editedManifests(t *testing.T) []*unstructured.Unstructured {
	t.Helper()
	objects := s.desiredState(t)
	for _, o := range objects {
		if o.GetKind() == "StatefulSet" && s.template != nil {
			s.template.applyTo(t, o)
		}
	}
	return objects
}

func (s *soak) reapply(t *testing.T) {
	t.Helper()
	s.apply(t, s.editedManifests(t), "--force-conflicts")
}

// releaseKey replaces the private key in a Secret with its public key.
func (s *soak) releaseKey(t *testing.T, ordinal int) {
	t.Helper()
	if s.secretDeleted[ordinal] || s.released[ordinal] != nil {
		return
	}
	if s.released == nil {
		s.released = map[int][]byte{}
	}
	s.released[ordinal] = s.replaceKey(t, ordinal, publicEntry, parseKey(t, s.secret(t, ordinal).Data[privateEntry]).Public)
	s.secretEdits[ordinal]++
}

func (s *soak) scaleStatefulSet(t *testing.T, replicas int) {
	t.Helper()
	if s.each {
		return
	}
	s.RequestCount(roster.LayoutOf(s.resource(t)).ValidatorCountForReplicas(replicas))
	for ordinal := replicas; ordinal < soakCandidates; ordinal++ {
		if pod := s.findPod(t, ordinal); pod != nil {
			s.hit(ordinal, pod)
		}
	}
	forceScale(t, s.namespace, "statefulset/validator", replicas)
}

func (s *soak) moveName(t *testing.T) {
	t.Helper()
	if names := s.resource(t).Spec.Workload.Names; len(names) > 0 {
		moved, err := json.Marshal(slices.Concat(names[len(names)-1:], names[:len(names)-1]))
		require.NoError(t, err)
		s.patchResource(t, fmt.Sprintf(`{"spec": {"workload": {"names": %s}}}`, moved))
	}
}

// mayVote reports whether a vote can pass: the chain produces blocks, and the upgrade is not due.
func (s *soak) mayVote(t *testing.T) bool {
	t.Helper()
	from := s.audit.height
	s.until(t, "a block or a halt", func() bool { return s.audit.height > from || s.halted() })
	may := !s.halted() && (s.upgradeHeight == 0 || s.audit.height < s.upgradeHeight-voteBlocks)
	if !may {
		t.Logf("height %d: no vote is possible", s.audit.height)
	}
	return may
}

func (s *soak) setUpgradeHeight(t *testing.T, height int64) {
	t.Helper()
	s.planUpgradeAt(t, upgradeName, height)
	s.upgradeHeight, s.audit.plannedHalts = height, []int64{height}
}

func (s *soak) voteForUpgrade(t *testing.T, kind history.Kind) {
	t.Helper()
	_, s.upgradeImage = s.nextUpgrade(t)
	if s.upgradeHeight == 0 && s.mayVote(t) {
		s.setUpgradeHeight(t, s.audit.height+upgradeNotice)
	}
	if kind != history.Upgrade {
		s.patchResource(t, fmt.Sprintf(`{"spec": {"upgrades": [{"name": %q, "image": %q}]}}`, upgradeName, s.upgradeImage))
	}
	// Under OnDelete the early image would be the owner's mistake.
	if kind == history.StageUpgrade && !s.onDelete {
		s.editTemplate(t, containerPatch{image: s.upgradeImage})
	}
}
