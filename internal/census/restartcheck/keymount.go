package restartcheck

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/nodepod"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// CheckFirstPod runs the check KeyMount for a validator whose pod is not requested yet.
func (c Checker) CheckFirstPod(ctx context.Context, ordinal int) (Result, error) {
	c.Units = c.Units.Including(ordinal)
	return c.Check(ctx, KeyMount, Restart{Ordinal: ordinal, Revision: c.Units.Each[ordinal].Next})
}

// RefuseFirstPod returns a fault.Refused if a validator whose pod is not requested yet would start without its key.
func (c Checker) RefuseFirstPod(ctx context.Context, ordinal int) error {
	r, err := c.CheckFirstPod(ctx, ordinal)
	if r.Verdict != Refused {
		return err
	}
	return fault.New(fault.Refused, "%s is not started, because the check %q has failed", r.Nodes[0], r.Check).
		Because("%s", r.Message).Hint("%s", r.Fix)
}

// keyMount checks that the new pod gets its validator's key. A key can also come from a CSI driver, an injector or
// the volume, so a missing mount counts only if the node has depended on it, or if the other validators do.
func (s *subject) keyMount(ctx context.Context) (Result, error) {
	order := s.Units.Order
	if roster.IsFurther(s.Ordinal) || order.PublicKey(s.Ordinal) != nil || order.IsRetired(s.Ordinal) {
		return Result{}, nil
	}
	next, err := s.Template(ctx, s.Ordinal, s.Revision)
	if err != nil || s.mountsKey(next, s.Ordinal) {
		return Result{}, err
	}
	previous, err := s.previousPod(ctx)
	if err != nil {
		return Result{}, err
	}
	removed, omitted := previous != nil && s.mountsKey(previous, s.Ordinal), s.mountsOtherKey(next)
	// rollcall-node has one directory for its keys, so it cannot get one validator's key in another way.
	mayHaveOtherSource := previous != nil && (workload.Ready(s.unit.Pod) || !runsRollcallNode(next))
	if !removed && (!omitted || mayHaveOtherSource) {
		return Result{}, nil
	}
	secret, needed, err := s.neededSecret(ctx, next)
	if err != nil || !needed {
		return Result{}, err
	}
	if removed {
		source, err := s.newKeySource(ctx, previous, next, omitted)
		if err != nil {
			return Result{}, err
		}
		if source != "" {
			return Result{
				Verdict: Warning, Message: fmt.Sprintf("%s, so the key must come from %s", s.describeUnmounted(), source),
				Fix: remedy.Text("check that before the restart"),
			}, nil
		}
	}
	fix, err := s.adviseMount(ctx, next, secret)
	return Result{Verdict: Refused, Message: s.describeUnmounted(), Fix: fix}, err
}

func runsRollcallNode(pod *corev1.Pod) bool { return nodepod.Runs(workload.NodeContainer(pod)) }

func (s *subject) mountsKey(pod *corev1.Pod, ordinal int) bool {
	return workload.GetsEntry(&pod.Spec, s.Units.Order.Secret(ordinal), s.Units.Order.ConsensusEntry(ordinal))
}

// mountsOtherKey reports whether a pod mounts the key of another validator.
func (s *subject) mountsOtherKey(pod *corev1.Pod) bool {
	for o := range s.Units.Each {
		if o != s.Ordinal && !roster.IsFurther(o) && s.mountsKey(pod, o) {
			return true
		}
	}
	return false
}

// previousPod returns the pod template that the node runs or last worked with; nil if there is none, or if its
// revision was deleted.
func (s *subject) previousPod(ctx context.Context) (*corev1.Pod, error) {
	revision := cmp.Or(s.unit.Revision, s.Network.Status.ProvenRevisions[s.Units.Order.Name(s.Ordinal)])
	if revision == "" {
		return nil, nil
	}
	pod, err := s.Template(ctx, s.Ordinal, revision)
	if fault.Is(err, fault.Config) && s.unit.Revision == "" {
		return nil, nil
	}
	return pod, err
}

// neededSecret returns the validator's Secret, and whether it holds something that the pod needs and does not get.
func (s *subject) neededSecret(ctx context.Context, pod *corev1.Pod) (secret object, needed bool, _ error) {
	order := s.Units.Order
	name := order.Secret(s.Ordinal)
	secret, err := s.object(ctx, workload.Reference{Kind: workload.KindSecret, Name: name})
	if err != nil || secret.missing { // the checks of the keys report a missing Secret
		return secret, false, err
	}
	private := slices.Contains(secret.keys, order.ConsensusEntry(s.Ordinal))
	if secret.forbidden {
		private = !slices.ContainsFunc(s.Network.Status.Roster, func(entry v1alpha1.RosterEntry) bool {
			return int(entry.Ordinal) == s.Ordinal && entry.RemoteSigner
		})
	}
	// With a remote signer, rollcall-node still reads the public key.
	lacksPublic := runsRollcallNode(pod) && !workload.GetsEntry(&pod.Spec, name, order.Expand(s.Network.Spec.Keys.PublicEntry, s.Ordinal))
	return secret, private || lacksPublic, nil
}

func (s *subject) pending() bool { return s.Revision == "" || s.Revision == s.unit.Template }

func (s *subject) describeUnmounted() string {
	what := "the pod template of " + s.Units.Order.Workload(s.Ordinal).String()
	if !s.pending() {
		what = "revision " + s.Revision + ", which its next pod gets,"
	}
	return what + " does not mount the key in Secret " + s.Units.Order.Secret(s.Ordinal)
}

// adviseMount returns the advice for a pod template that does not mount the validator's key.
func (s *subject) adviseMount(ctx context.Context, next *corev1.Pod, secret object) (remedy.Advice, error) {
	order := s.Units.Order
	template, err := s.Template(ctx, s.Ordinal, "")
	if err != nil {
		return remedy.None, err
	}
	if s.mountsKey(template, s.Ordinal) {
		return remedy.New("the pending pod template mounts it, so deploy it first: %s", remedy.Roll()), nil
	}
	name, shared := order.Name(s.Ordinal), s.Units.Set != nil
	fix := remedy.FixTemplate.As("mount Secret %s in the pod template", order.Secret(s.Ordinal)).Advice()
	if shared && runsRollcallNode(next) && name == fmt.Sprint("validator-", s.Ordinal) {
		accounts := max(s.Ordinal+1, int(s.Network.Spec.Safety.MaxValidators), len(s.Units.Asked()))
		fix = remedy.New("%s (for a generated manifest, generate it again with --accounts %d, and apply it)", fix, accounts)
	}
	needsRoll := !s.pending() || s.unit.Revision == s.unit.Template || !s.unit.Asked
	if shared && needsRoll { // a new pod gets the revision of the running pods
		fix = remedy.New("%s, and deploy that with %s", fix, remedy.Roll())
	}
	switch {
	case shared && secret.candidate == name:
		fix = remedy.New("restore the mount with %s, or %s", remedy.RestoreCandidate(name), fix)
	case !runsRollcallNode(next):
		fix = remedy.New("%s; if the node gets its key in another way, set publicKey in its entry of spec.workload.nodes", fix)
	}
	return fix, nil
}
