package cli

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sethvargo/go-retry"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	typedcorev1 "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"

	"github.com/rollcall-dev/rollcall/internal/backoff"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/runs"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/spool"
	"github.com/rollcall-dev/rollcall/internal/step/steplog"
)

// drainTimeout limits the wait for the rest of the logs after a run (the Workflow or Job of an operation) has ended. The limit is needed
// because a log stream hangs if its Kubernetes node is lost.
const drainTimeout = 5 * time.Second

// startPollInterval is how often a pod or container that is about to start is checked.
const startPollInterval = 200 * time.Millisecond

// logStreamer prints the logs of a run's pods in the background.
type logStreamer struct {
	*steplog.Printer
	cancel       context.CancelFunc
	markRunEnded func()        // closes runEnded; may be called more than once
	runEnded     chan struct{} // closed when the run has ended
	done         chan struct{} // closed when all logs are printed
}

func newLogPrinter(caller remedy.Caller, out, errOut io.Writer, brief bool) *steplog.Printer {
	printer := steplog.NewPrinter(newProgress(out, errOut), caller)
	printer.Brief = brief
	return printer
}

// followLogs starts to print the logs of the pods that match a label selector. The caller must call stop.
func followLogs(ctx context.Context, s *step.Session, printer *steplog.Printer, selector string) *logStreamer {
	ctx, cancel := context.WithCancel(ctx)
	f := &logStreamer{
		Printer: printer,
		cancel:  cancel, runEnded: make(chan struct{}), done: make(chan struct{}),
	}
	f.markRunEnded = sync.OnceFunc(func() { close(f.runEnded) })
	go func() {
		defer close(f.done)
		f.followPods(ctx, s, selector, f.runEnded)
	}()
	return f
}

// awaitLockRelease waits until the log of a successful run is printed up to its last step, which releases the network's lock. The line that
// reports the release arrives about a second before the log stream ends.
func (f *logStreamer) awaitLockRelease() {
	f.markRunEnded()
	timeout := time.After(drainTimeout)
	for !f.IsInReleaseStep() {
		select {
		case <-f.ReleaseStepReached():
		case <-f.done:
			return
		case <-timeout:
			return
		}
	}
}

// stop ends the output, and returns the results that were found in the logs. If drain is true, stop first prints the rest of the logs.
func (f *logStreamer) stop(drain bool) steplog.Results {
	defer f.cancel()
	f.markRunEnded()
	if drain {
		select {
		case <-f.done:
		case <-time.After(drainTimeout):
		}
	}
	f.Close()
	return f.Results()
}

// printWaitReason prints why a pod of the run does not start.
func (f *logStreamer) printWaitReason(reason string) { f.Notice("waiting: " + reason) }

// followPods prints the logs of the selected pods, oldest pod first, until the run has ended.
func (f *logStreamer) followPods(ctx context.Context, s *step.Session, selector string, ended <-chan struct{}) {
	config := rest.CopyConfig(s.Config)
	config.Timeout = 0 // a request timeout would cut off a log stream
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		return
	}
	pods := client.CoreV1().Pods(s.Clients.Namespace)
	printed, lastProblem := map[types.UID]bool{}, "" // Argo recreates a deleted pod under the same name
	for runEnded := false; ctx.Err() == nil; {
		select {
		case <-ended: // list the pods once more, because a pod may have run since the previous poll
			runEnded = true
		default:
		}
		list, err := pods.List(ctx, metav1.ListOptions{LabelSelector: selector})
		if err != nil {
			if ctx.Err() == nil {
				f.Notice(fmt.Sprint("warning: cannot show the run's progress: ",
					kube.WrapAPIError(err, "list", "pods", s.Clients.Namespace, "")))
			}
			return
		}
		slices.SortStableFunc(list.Items, func(a, b corev1.Pod) int { return a.CreationTimestamp.Compare(b.CreationTimestamp.Time) })
		for _, pod := range list.Items {
			if problem := workload.StartupProblem(&pod); problem != "" && problem != lastProblem {
				lastProblem = problem
				f.printWaitReason(problem)
			}
			if !printed[pod.UID] && pod.Status.Phase != corev1.PodPending {
				printed[pod.UID] = true
				f.followPod(ctx, pods, &pod)
			}
		}
		// Return only when the newest pod's log is printed. A short run can succeed before the kubelet reports that its pod is running.
		if runEnded && (len(list.Items) == 0 || printed[list.Items[len(list.Items)-1].UID]) {
			return
		}
		pause, wake := time.Second, ended
		if runEnded {
			pause, wake = startPollInterval, nil
		}
		select {
		case <-ctx.Done():
		case <-wake:
		case <-time.After(pause):
		}
	}
}

// followPod prints the logs of a pod's containers one after another. Each container runs one step of the operation, in that order.
func (f *logStreamer) followPod(ctx context.Context, pods typedcorev1.PodInterface, pod *corev1.Pod) {
	f.BeginAttempt()
	for _, container := range pod.Spec.Containers {
		isArgoSidecar := container.Name == "wait" || container.Name == "supervisor"
		onlyCopiesLogs := slices.Contains(container.Command, spool.Command)
		if isArgoSidecar || onlyCopiesLogs {
			continue
		}
		log, err := openLog(ctx, pods, pod, container.Name)
		if err != nil {
			continue
		}
		if pod.Spec.ServiceAccountName == runs.TryImageAccount {
			_ = log.Close()
			printImageTest(f.Progress, container.Image, pod.Spec)
			return
		}
		failed := f.Print(log, container.Name)
		_ = log.Close()
		if failed {
			return // the remaining steps only log that they are skipped
		}
	}
}

// printImageTest prints the Kubernetes node on which a test pod has started the image of an upgrade. The test pod prefers a Kubernetes node
// that hosts validators, so that this node pulls the image in advance. printImageTest warns if the scheduler has chosen another node.
func printImageTest(progress *steplog.Progress, image string, pod corev1.PodSpec) {
	progress.Println(steplog.FormatLine(runs.TryImageTemplate, image+" runs on Kubernetes node "+pod.NodeName))
	if pod.Affinity == nil || pod.Affinity.NodeAffinity == nil {
		return
	}
	for _, term := range pod.Affinity.NodeAffinity.PreferredDuringSchedulingIgnoredDuringExecution {
		for _, preferredNodes := range term.Preference.MatchFields {
			if !slices.Contains(preferredNodes.Values, pod.NodeName) {
				progress.Warn(runs.TryImageTemplate, fmt.Sprintf(
					"node %s did not accept the trial pod: its validators will pull %s only at the upgrade height",
					strings.Join(preferredNodes.Values, ", "), image))
			}
		}
	}
}

// openLog opens a container's log as soon as the container has started. Until then, the kubelet responds with 400 Bad Request, and openLog
// retries. For an evicted or rejected pod that response is permanent, so openLog gives up once the pod has finished.
func openLog(ctx context.Context, pods typedcorev1.PodInterface, pod *corev1.Pod, container string) (r io.ReadCloser, err error) {
	err = backoff.Retry(ctx, retry.NewConstant(startPollInterval), func(ctx context.Context) error {
		r, err = pods.GetLogs(pod.Name, &corev1.PodLogOptions{Container: container, Follow: true}).Stream(ctx)
		if !apierrors.IsBadRequest(err) || workload.IsFinished(pod) {
			return err
		}
		// Refresh the pod, and retry even if it has finished by now: its container may have run since the failed request.
		if current, getErr := pods.Get(ctx, pod.Name, metav1.GetOptions{}); getErr == nil {
			pod = current
		}
		return retry.RetryableError(err)
	})
	return r, err
}
