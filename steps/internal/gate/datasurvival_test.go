package gate

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	k8stesting "k8s.io/client-go/testing"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

func TestWhatARestartRecordsAboutTheChainData(t *testing.T) {
	t.Parallel()
	const (
		before = 100_000
		script = "/run.sh" // the spec does not show the home directory
		direct = "simd start --home /data"
	)
	for name, c := range map[string]struct {
		command              string
		height               int64 // 0: the node does not respond
		age                  time.Duration
		consent, fails, kept bool
		lostBy               string
	}{
		"the data has survived":             {command: script, height: before, kept: true},
		"the node has not started":          {command: script},
		"the node had the time to sync":     {command: script, height: before, age: time.Hour},
		"a survival that the spec implies":  {command: direct, height: before},
		"a survival despite a consent":      {command: direct, height: before, consent: true},
		"a loss":                            {command: direct, height: 1, fails: true, lostBy: "validator-0"},
		"a reset on purpose":                {command: direct, height: 1, consent: true},
		"an accepted loss, unproven mounts": {command: script, height: 1, consent: true, lostBy: "validator-0"},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			revision := &appsv1.ControllerRevision{ObjectMeta: metav1.ObjectMeta{Name: steptest.Revision, Namespace: f.Network.Namespace}}
			revision.Data.Raw = fmt.Appendf(nil, `{"spec":{"template":{"spec":{"containers":[
				{"name":"node","command":["sh","-c",%q],"volumeMounts":[{"name":"data","mountPath":"/data"}]}]}}}}`, c.command)
			require.NoError(t, f.Kube.Tracker().Add(revision))
			v := f.Validators[0]
			v.VolumeClaimNames, v.Pod.CreationTimestamp = []string{"data"}, metav1.NewTime(time.Now().Add(-c.age))
			f.RecordRestart(0).Before = &v1alpha1.Baseline{DataHeight: before}
			if c.consent {
				f.Network.Annotations = map[string]string{restartcheck.AcceptDataLossAnnotation: "validator-0"}
			}
			g, nodes := gateOn(t, f), map[int]chain.Node{}
			if c.height > 0 {
				nodes[0] = chain.Node{Height: c.height}
			}
			if err := g.Baselines.CheckDataSurvived(t.Context(), g.LastCensus.NodeStates, nodes, roster.Ordinals{0}); c.fails {
				require.Equal(t, fault.TimedOut, fault.CodeOf(err))
			} else {
				require.NoError(t, err)
			}
			record, _, err := g.session.RestartChecker(g.LastCensus.NodeStates).StorageStatus(t.Context(), 0, steptest.Revision, steptest.Revision)
			require.NoError(t, err)
			require.Equal(t, c.kept, record.KeptSince != nil)
			require.Equal(t, c.lostBy, record.LostBy)
			require.Equal(t, c.height == 1, g.PendingTransition(0).Before.DataHeight == 0, "only a loss clears the baseline")
		})
	}
}

func TestAStateSyncInPlaceOfAReplayIsNoLossOfData(t *testing.T) {
	t.Parallel()
	const before = 1000
	for name, c := range map[string]struct {
		setAside int64
		lost     bool
	}{
		"the node has set its data aside": {setAside: before},
		"the volume was empty":            {lost: true},
		"the volume had older data":       {setAside: 100, lost: true},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			revision := &appsv1.ControllerRevision{ObjectMeta: metav1.ObjectMeta{Name: steptest.Revision, Namespace: f.Network.Namespace}}
			revision.Data.Raw = []byte(`{"spec":{"template":{"spec":{"containers":[
				{"name":"node","command":["rollcall-node","run"],"volumeMounts":[{"name":"data","mountPath":"/data"}]}]}}}}`)
			require.NoError(t, f.Kube.Tracker().Add(revision))
			f.Kube.PrependReactor("get", "pods/log", func(k8stesting.Action) (bool, runtime.Object, error) {
				return true, &runtime.Unknown{Raw: fmt.Appendf(nil, `{"msg":%q,"setAsideHeight":%d}`, nodeapi.PreparedMessage, c.setAside)}, nil
			})
			v := f.Validators[0]
			v.VolumeClaimNames = []string{"data"}
			v.Pod.Spec.Containers[0].Command = []string{"/rollcall/rollcall-node", "run"}
			f.RecordRestart(0).Before = &v1alpha1.Baseline{DataHeight: before}
			g := gateOn(t, f)

			err := g.Baselines.CheckDataSurvived(t.Context(), g.LastCensus.NodeStates, map[int]chain.Node{0: {CatchingUp: true}}, roster.Ordinals{0})
			if c.lost {
				require.ErrorContains(t, err, "has lost its chain data")
			} else {
				require.NoError(t, err)
			}
		})
	}
}
