package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"path"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/termination"
	"github.com/rollcall-dev/rollcall/steps/verifyconsensus"
)

// finishedJob is a Job whose only container has already written its log and exited.
type finishedJob struct {
	log  bytes.Buffer
	err  error
	lock string // the DeploymentLock, held by the Workflow roll-x; empty for none
	// routes replace the responses for the paths with these suffixes.
	routes map[string]http.HandlerFunc

	created atomic.Pointer[batchv1.Job] // what the plugin has submitted last
}

// variables returns those of the submitted Job, as NAME=VALUE without the common prefix.
func (j *finishedJob) variables() (all []string) {
	if job := j.created.Load(); job != nil {
		for _, v := range job.Spec.Template.Spec.Containers[0].Env {
			all = append(all, strings.TrimPrefix(v.Name, "ROLLCALL_")+"="+v.Value)
		}
	}
	return all
}

// serveJob stores a Job that is created, and returns the stored Job with a condition.
func (j *finishedJob) serveJob(w http.ResponseWriter, r *http.Request, condition string) {
	job := j.created.Load().DeepCopy()
	if r.Method == http.MethodPost {
		body, _ := io.ReadAll(r.Body)
		job = &batchv1.Job{}
		if _, _, err := scheme.Codecs.UniversalDeserializer().Decode(body, nil, job); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		j.created.Store(job.DeepCopy())
	}
	job.APIVersion, job.Kind, job.UID = "batch/v1", "Job", "1"
	job.Status.Conditions = []batchv1.JobCondition{{Type: batchv1.JobConditionType(condition), Status: corev1.ConditionTrue}}
	_ = json.NewEncoder(w).Encode(job)
}

func (j *finishedJob) step(name string) *slog.Logger {
	return slog.New(slog.NewJSONHandler(&j.log, nil)).With("step", name)
}

// fail ends the Job as the step "run" does when one of its steps has failed.
func (j *finishedJob) fail(name string, err error) {
	j.err = fault.New(fault.CodeOf(err), "%s: %w", name, err)
	j.step("run").Error(step.ErrorLine(j.err), "exitCode", int(fault.CodeOf(err)))
}

// cluster selects an API server without Argo, on which every Job ends like j. The user may not
// query the nodes.
func (j *finishedJob) cluster(t *testing.T) string {
	t.Helper()
	n := recorded()
	n.Spec.Chain.Adapter, n.Spec.Chain.RPC, n.Spec.Safety.MaxValidators = "cosmos", hangUp(t)+"/{ordinal}", 16
	condition, ended := "Complete", &corev1.ContainerStateTerminated{}
	if j.err != nil {
		message, _, err := termination.FailureMessage("run", j.err).Encode()
		require.NoError(t, err)
		condition, ended = "Failed", &corev1.ContainerStateTerminated{Reason: "Error", ExitCode: int32(fault.CodeOf(j.err)), Message: string(message)}
	}
	pods := corev1.PodList{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "PodList"}, Items: []corev1.Pod{{
		ObjectMeta: metav1.ObjectMeta{Name: "runner"},
		Spec:       corev1.PodSpec{Containers: []corev1.Container{{Name: "run"}}},
		Status:     corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{{Name: "run", State: corev1.ContainerState{Terminated: ended}}}},
	}}}
	responses := withNetwork(t, n)
	if j.lock != "" {
		responses[lockPath] = j.lock
		responses["/apis/argoproj.io/v1alpha1/namespaces/chain/workflows/roll-x"] = `{"apiVersion":"argoproj.io/v1alpha1","kind":"Workflow","metadata":{"uid":"2"}}`
	}
	responses["/api/v1/namespaces/chain/pods"] = encode(t, pods)
	responses["/api/v1/namespaces/chain/pods/runner/log"] = j.log.String()
	responses["/apis/apps/v1/namespaces/chain/statefulsets/validator"] = `{"apiVersion":"apps/v1","kind":"StatefulSet","metadata":{"name":"validator"},
		"spec":{"replicas":2,"selector":{"matchLabels":{"app":"validator"}}}}`
	return kubeconfig(t, serve(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		for suffix, handler := range j.routes {
			if strings.HasSuffix(r.URL.Path, suffix) {
				handler(w, r)
				return
			}
		}
		switch {
		case strings.Contains(r.URL.Path, "/cronjobs/"):
			fmt.Fprintf(w, `{"apiVersion":"batch/v1","kind":"CronJob","spec":{"jobTemplate":{"spec":{"template":{"spec":{"containers":[
				{"name":"run","env":[{"name":"ROLLCALL_OPERATION","value":%q}]}]}}}}}}`, path.Base(r.URL.Path))
		case strings.Contains(r.URL.Path, "/jobs"):
			j.serveJob(w, r, condition)
		default:
			respond(w, r, responses)
		}
	}))
}

func TestARefusedRun(t *testing.T) {
	t.Parallel()
	var j finishedJob
	j.step("load-keys").Info("the keys of 3 validators are valid")
	j.fail("plan", fault.New(fault.Refused, "validator-2 is jailed").WithAdvice("fix the cause, then unjail the validator manually or set spec.safety.unjail: true"))
	requireTranscripts(t, "failure-refused", j.cluster(t), "scale 3")
}

func TestARunWhoseNodeCrashes(t *testing.T) {
	t.Parallel()
	const nodeLog = `INF Starting localClient service impl=localClient
ERR error in proxyAppConn.FinalizeBlock err="BINARY UPDATED BEFORE TRIGGER! UPGRADE \"v2\""
panic: BINARY UPDATED BEFORE TRIGGER! UPGRADE "v2"

goroutine 1 [running]:
main.main()
	/src/main.go:12`
	problem := workload.StartupProblem(&corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: "validator-2"},
		Status: corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{{
			Name:                 "node",
			State:                corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}},
			LastTerminationState: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: 1, Message: nodeLog}},
		}}},
	})
	var j finishedJob
	j.step("scale").Info("StatefulSet validator scaled from 2 to 3 at height 42")
	for range 3 {
		j.step("wait-ready").Info("waiting: validators to be ready", "for", "pod validator-2")
	}
	j.fail("wait-ready", fault.New(fault.TimedOut, "validator-2 failed to start").Because("%s", problem).
		WithAdvice("fix the pod and run the command again; for details: kubectl -n chain logs validator-2 -c node --previous"))
	requireTranscripts(t, "failure-crashed-node", j.cluster(t), "scale 3")
}

func TestAVerificationThatTimesOut(t *testing.T) {
	t.Parallel()
	const missing = "validator-1 to sign 5 blocks in a row (0 so far)"
	var j finishedJob
	for height := 42; height <= 62; height++ {
		j.step("verify-consensus").Info("waiting: consensus", "for", fmt.Sprintf("at height %d: %s", height, missing))
	}
	j.fail("verify-consensus", fault.New(fault.TimedOut, "timed out after 3m0s waiting for consensus").Because("at height 62: %s", missing).
		WithAdvice("fix the cause, then run again to resume"))
	requireTranscripts(t, "failure-timeout", j.cluster(t), "verify")
}

func TestARunThatFindsTheLockHeld(t *testing.T) {
	t.Parallel()
	var j finishedJob
	j.fail("acquire-lock", fault.New(fault.LockBusy, "the step's own message"))
	out := transcript(t, j.cluster(t), "scale 3 --lock-wait 0s")
	require.Contains(t, out, "the step's own message\n", "the lock is free again")

	j.lock = `{"apiVersion":"rollcall.dev/v1alpha1","kind":"DeploymentLock","metadata":{"name":"demo","namespace":"chain","resourceVersion":"7"},
		"spec":{"token":3,"ttlSeconds":180,"holder":{"user":"ada","operation":"roll","step":"roll","reason":"new image",
		"run":{"apiVersion":"argoproj.io/v1alpha1","kind":"Workflow","name":"roll-x","uid":"2"}}}}`
	requireTranscripts(t, "failure-lock-held", j.cluster(t), "scale 3 --lock-wait 0s", "lock --wait 1ms")
}

func TestVerifyOutput(t *testing.T) {
	t.Parallel()
	report := verifyconsensus.Report{Height: 42, Blocks: 10, Validators: []verifyconsensus.ValidatorReport{
		{Name: "validator-0", State: "Bonded", InSet: true, Power: 100, SignedBlocks: 10, Address: "AA"},
		{Name: "validator-1", State: "Unstaked", Address: "BB"},
	}}
	var j finishedJob
	require.NoError(t, report.Write(&j.log))
	withoutReport := j.cluster(t) // as with the image of an earlier release
	j.step("verify-consensus").Info("verification report", "verification", report)
	j.step("verify-consensus").Info("verified at height 42")
	kubeconfig := j.cluster(t)
	requireTranscripts(t, "verify", kubeconfig, "verify", "verify -o json")
	require.Equal(t, report, decoded[verifyResult](t, "verify", kubeconfig).Report)

	out, _, err := typed(t, "verify", "-o", "json", withoutReport)
	require.ErrorContains(t, err, "no verification report")
	require.Empty(t, out)
}

func TestPlanOutputOfADryRunInTheCluster(t *testing.T) {
	t.Parallel()
	want := plan.Plan{Operation: "scale-up", DesiredCount: 3, Replicas: 2, Height: 42, PodsToStart: []string{"validator-2"}, Interval: "1s"}
	var j finishedJob
	require.NoError(t, want.Write(&j.log))
	j.step("run").Info("scale-up from 2 to 3", "plan", encode(t, want))
	kubeconfig := j.cluster(t)
	require.Equal(t, want, decoded[planResult](t, "plan", "3", kubeconfig).Plan)

	out, progress, err := typed(t, "plan", "3", kubeconfig)
	require.NoError(t, err)
	require.Contains(t, progress, "permission to create pods/proxy")
	require.Contains(t, out, "validator-2")
	require.NotContains(t, out, "{")
}

func TestTheAdviceOfARunKeepsTheCallersTarget(t *testing.T) {
	t.Parallel()
	var j finishedJob
	j.step("load-keys").Info("then run: "+remedy.Unjail("a").String(), step.RemediesAttr([]remedy.Command{remedy.Unjail("a")}))
	j.fail("plan", fault.New(fault.Refused, "the chain is not halted").Because("it has produced block 7").
		WithAdvice("read %s; to restart the validators of a running chain, run: %s", remedy.Kubectl("logs validator-0"), remedy.Roll()))
	requireTranscripts(t, "failure-remedies", j.cluster(t), "-n chain recover --yes", "--context x -n chain --network demo roll --allow-pause -o json", "scale 99 -o yaml")
}
