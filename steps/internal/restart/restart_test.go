package restart

import (
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

// silentTemplate gives the StatefulSet the template "bad", with which no validator signs.
func silentTemplate(f *steptest.Fake) {
	for _, v := range f.Validators {
		v.TemplateRevision = "bad"
	}
	f.AfterRecreate = func(v *steptest.Validator) {
		v.Signs = nil
		if v.PodRevision == "bad" {
			v.Signs = steptest.NeverSigns
		}
	}
}

// trialOf returns the restart that gives validator 0 its template.
func trialOf(f *steptest.Fake) *v1alpha1.Transition {
	t := gate.NewTransition(v1alpha1.TransitionRestart, steptest.StartHeight, f.Validators[0].NodeState)
	t.ToRevision, t.JailHeight = f.Validators[0].TemplateRevision, steptest.StartHeight+60
	return t
}

func TestWhatFollowsAFailedTrial(t *testing.T) {
	t.Parallel()
	failRollback := func(err error) func(*steptest.Fake, *v1alpha1.Transition) {
		return func(f *steptest.Fake, _ *v1alpha1.Transition) {
			f.BeforeDelete = func(r workload.Replacement) error {
				if r.Revision == steptest.Revision {
					return err
				}
				return nil
			}
		}
	}
	for name, c := range map[string]struct {
		change           func(*steptest.Fake, *v1alpha1.Transition)
		deleted          []string
		pinned           roster.Ordinals
		pending, stalled bool
	}{
		"a rollback": {change: func(*steptest.Fake, *v1alpha1.Transition) {}, deleted: []string{"0 bad", "0 first"}},
		"none on request": {
			change: func(_ *steptest.Fake, t *v1alpha1.Transition) { t.NoRollback = true }, deleted: []string{"0 bad"}, pinned: roster.Ordinals{0}, pending: true, stalled: true,
		},
		"none to a revision from before an upgrade": {
			change: func(f *steptest.Fake, _ *v1alpha1.Transition) {
				f.Network.Status.Upgrades = []v1alpha1.UpgradeStatus{{Name: "v2", PreviousRevisions: []string{steptest.Revision}}}
			}, deleted: []string{"0 bad"}, pending: true, stalled: true,
		},
		"a lost pod with the template is rolled back too": {
			change: func(f *steptest.Fake, _ *v1alpha1.Transition) {
				f.Validators[1].PodRevision = "bad"
				f.Validators[1].MakeUnready()
			}, deleted: []string{"0 bad", "0 first", "1 first"},
		},
		"the next run continues after an API error": {change: failRollback(fault.New(fault.Transient, "no response")), deleted: []string{"0 bad"}, pending: true},
		"and after a lost lock":                     {change: failRollback(fault.New(fault.LockLost, "taken")), deleted: []string{"0 bad"}, pending: true},
		"and after a refusal":                       {change: failRollback(fault.New(fault.Refused, "no quorum")), deleted: []string{"0 bad"}, pending: true},
		"any other error needs a user":              {change: failRollback(fault.New(fault.Config, "forbidden")), deleted: []string{"0 bad"}, pending: true, stalled: true},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			silentTemplate(f)
			trial := trialOf(f)
			c.change(f, trial)
			g := runnerOn(t, f)
			_, err := g.Restart(t.Context(), map[int]*v1alpha1.Transition{0: trial}, nil)
			require.Error(t, err)
			require.Equal(t, c.deleted, f.DeletedPods, "%v", err)
			require.ElementsMatch(t, c.pinned, f.PinnedOrdinals)
			require.Equal(t, c.pending, g.PendingTransition(0) != nil)
			require.Equal(t, c.stalled, c.pending && g.PendingTransition(0).Stalled != "")
			require.Contains(t, g.session.Network.Status.FailedRevisions, "bad")
		})
	}
}

func TestADelayedDeletionIsSkipped(t *testing.T) {
	t.Parallel()
	steptest.Run(t, "late", func(t *testing.T, f *steptest.Fake) {
		f.BeforeDelete = func(workload.Replacement) error { return workload.ErrChecksExpired }
		g := runnerOn(t, f)
		skipped, err := g.Restart(t.Context(), map[int]*v1alpha1.Transition{0: trialOf(f)}, nil)
		require.NoError(t, err)
		require.Equal(t, roster.Ordinals{0}, skipped)
		require.Nil(t, g.PendingTransition(0))
	})
}

func TestAHaltIsCheckedAgainBeforeTheDeletion(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		meanwhile func(f *steptest.Fake, ready *corev1.Pod)
		deleted   []string
	}{
		"still halted":     {func(*steptest.Fake, *corev1.Pod) {}, []string{"0 first"}},
		"a new block":      {func(f *steptest.Fake, _ *corev1.Pod) { f.LastBlock++ }, nil},
		"the pod is ready": {func(f *steptest.Fake, ready *corev1.Pod) { f.Validators[0].Pod = ready }, nil},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			ready := f.Validators[0].Pod.DeepCopy()
			f.LastBlock = steptest.LongPastHeight
			f.Validators[0].MakeUnready()
			g := runnerOn(t, f)
			f.Change(func() { c.meanwhile(f, ready) })
			require.NoError(t, g.BeginTransitions(t.Context(), map[int]*v1alpha1.Transition{0: trialOf(f)}))
			_, skipped, err := g.replacePods(t.Context(), roster.Ordinals{0}, true)
			require.NoError(t, err)
			require.Equal(t, c.deleted, f.DeletedPods)
			require.Equal(t, c.deleted == nil, skipped.Has(0))
		})
	}
}

func TestATemplateThatReachesAKeyChangeIsRolledBackOnce(t *testing.T) {
	t.Parallel()
	steptest.Run(t, "strayed", func(t *testing.T, f *steptest.Fake) {
		change := f.RecordRestart(0)
		change.Kind, change.JailHeight = v1alpha1.TransitionHandover, steptest.StartHeight+60
		silentTemplate(f)
		v := f.Validators[0]
		v.PodRevision, v.Signs = "bad", steptest.NeverSigns
		v.MakeUnready()
		strayed := string(v.Pod.UID)
		f.AfterRecreate = nil // it stays silent, so the transition remains
		g := runnerOn(t, f)
		require.Error(t, g.VerifyOrRollBack(t.Context(), roster.Ordinals{0}, nil))
		require.Equal(t, []string{"0 first"}, f.DeletedPods)
		require.Equal(t, strayed, g.PendingTransition(0).Pod, "the strayed pod proves nothing")
	})
}

func TestAPauseIsTheRestartsOwnWhileTheOthersCouldResumeTheChain(t *testing.T) {
	t.Parallel()
	for name, down := range map[string]func(*steptest.Validator){
		"no pod":      func(v *steptest.Validator) { v.Pod = nil },
		"terminating": func(v *steptest.Validator) { v.Pod.DeletionTimestamp = &v.Pod.CreationTimestamp },
		"crashing":    (*steptest.Validator).Crash,
	} {
		for others := range 3 {
			steptest.Run(t, fmt.Sprint(name, " ", others), func(t *testing.T, f *steptest.Fake) {
				f.RecordRestart(0).Pause = true
				for _, v := range f.Validators[:1+others] {
					down(v)
				}
				g := runnerOn(t, f)
				require.Equal(t, others < 2, g.isOnlyCauseOfHalt(g.LastCensus.NodeStates, roster.Ordinals{0}))
			})
		}
	}
}

func TestWhichFailureOfARollbackIsRetried(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		err      error
		attempts int
	}{
		"a failed request":     {fault.New(fault.Transient, "no response"), 1 + revertRetries},
		"a lost cluster":       {fault.New(fault.Transient, "%w", workload.ErrClusterUnreadable), 1},
		"a missing permission": {fault.New(fault.Config, "forbidden"), 1},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			f.RecordRestart(0).Kind, f.Validators[0].PodRevision = v1alpha1.TransitionRollback, "bad"
			f.Validators[0].MakeUnready()
			attempts := 0
			f.BeforeDelete = func(workload.Replacement) error { attempts++; return c.err }
			require.ErrorIs(t, runnerOn(t, f).revertWithRetries(t.Context(), roster.Ordinals{0}), c.err)
			require.Equal(t, c.attempts, attempts)
		})
	}
}

func TestARotationWithoutItsPrivateKeyNamesTheSecret(t *testing.T) {
	t.Parallel()
	steptest.Run(t, "public key", func(t *testing.T, f *steptest.Fake) {
		f.RecordRestart(0).Kind, f.Validators[0].HasRemoteSigner = v1alpha1.TransitionRotate, true
		f.Validators[0].MakeUnready()
		g := runnerOn(t, f)
		require.ErrorIs(t, g.VerifyOrRollBack(t.Context(), roster.Ordinals{0}, nil), errPrivateKeyMissing)
		require.Contains(t, g.PendingTransition(0).Stalled, "restore the private key of the rotation")
	})
}

func TestOnlyAMemberProvesAFailedTemplate(t *testing.T) {
	t.Parallel()
	for _, status := range []chain.Status{chain.Bonded, chain.Jailed} {
		steptest.Run(t, string(status), func(t *testing.T, f *steptest.Fake) {
			f.RecordRestart(0).ToRevision, f.Validators[0].Status = "bad", status
			f.Network.Status.FailedRevisions = []string{"bad"}
			g := runnerOn(t, f)
			require.NoError(t, g.CompleteTransitions(t.Context(), roster.Ordinals{0}, true))
			require.Equal(t, status == chain.Bonded, len(g.session.Network.Status.FailedRevisions) == 0)
		})
	}
}

func TestTheRemedyOfAFailedRestart(t *testing.T) {
	t.Parallel()
	steptest.Run(t, "a tag that has moved", func(t *testing.T, f *steptest.Fake) {
		v := f.Validators[0]
		f.RecordRestart(0).Before = &v1alpha1.Baseline{Image: v.TemplateImage, ImageID: "chain@sha256:aa"}
		v.Pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "node", ImageID: "chain@sha256:bb"}}
		require.Contains(t, runnerOn(t, f).failureAdvice(t.Context(), roster.Ordinals{0}, nil).String(), "set image statefulset/validator node=chain@sha256:aa")
	})
	steptest.Run(t, "a failed pull", func(t *testing.T, f *steptest.Fake) {
		f.RecordRestart(0)
		f.Validators[0].Pod.Status.ContainerStatuses = []corev1.ContainerStatus{{
			Name: "node", Image: "registry.example.com:5000/chain:v1", State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "ImagePullBackOff"}},
		}}
		advice := runnerOn(t, f).failureAdvice(t.Context(), roster.Ordinals{0}, nil).String()
		require.Contains(t, advice, "registry registry.example.com:5000 responds")
		require.NotContains(t, advice, "resync")
	})
	steptest.Run(t, "a jailing", func(t *testing.T, f *steptest.Fake) {
		f.RecordRestart(0).JailHeight, f.Validators[0].Status = steptest.StartHeight+30, chain.Jailed
		_, err := runnerOn(t, f).stallRollback(t.Context(), roster.Ordinals{0}, nil, errors.New("a crash"), errors.New("a crash"))
		require.ErrorContains(t, err, "the chain has jailed it")
		require.ErrorContains(t, err, "kubectl rollcall unjail validator-0")
		require.NotContains(t, err.Error(), "remain")
	})
}

func TestOnlyAFailureWithANewTemplateIsRecorded(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		changed, reverting roster.Ordinals
		failed             []string
	}{
		"no new template":    {},
		"without a rollback": {changed: roster.Ordinals{0}, failed: []string{"bad"}},
		"with a rollback":    {changed: roster.Ordinals{0}, reverting: roster.Ordinals{0}, failed: []string{"bad"}},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			if record := f.RecordRestart(0); c.changed != nil {
				record.ToRevision = "bad"
			}
			ending := transition.Ending{Outcome: transition.Stall, BlamesRevision: c.changed != nil}
			if c.reverting != nil {
				ending.Outcome, ending.RevertsRevision = transition.Revert, true
			}
			g := runnerOn(t, f)
			before := g.session.Network.Status.Revision
			require.NoError(t, g.recordFailure(t.Context(), g.LastCensus.NodeStates, endings{0: ending}))
			require.ElementsMatch(t, c.failed, g.session.Network.Status.FailedRevisions)
			require.Equal(t, c.reverting != nil, g.PendingTransition(0).Kind == v1alpha1.TransitionRollback)
			require.Equal(t, c.changed != nil, g.session.Network.Status.Revision > before, "the status was written")
		})
	}
}
