package cluster

import (
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
)

// PodIP returns the address of the pods with a name. Nothing connects to it.
func PodIP(name string) string {
	sum := crc32.ChecksumIEEE([]byte(name))
	return fmt.Sprintf("2001:db8::%x:%x", sum>>16, sum&0xffff)
}

const (
	stopDelay    = 400 * time.Millisecond // from a deletion to the end of the process
	removalDelay = 700 * time.Millisecond // from the end of the process to the removal of the pod
	firstBackoff = 10 * time.Second
	// MaxBackoff is the longest pause before the restart of a container.
	MaxBackoff = 5 * time.Minute
	// probeFailures is the failureThreshold of the readiness probe, which runs every second.
	probeFailures = 6
	// nodeGrace is the time after which the pods of a lost Kubernetes node are marked not ready.
	nodeGrace = 40 * time.Second
)

// Main returns the container that the model runs: the last one of the pod.
func Main(p *corev1.PodSpec) *corev1.Container { return &p.Containers[len(p.Containers)-1] }

// Runtime runs the main container of each pod.
type Runtime interface {
	// Place returns the name of the Kubernetes node for a pod, and the time that its first start takes.
	Place(*corev1.Pod) (node string, delay time.Duration)
	// Run starts a container with the Secrets that the kubelet has. It returns nil when the image
	// cannot be pulled.
	Run(p *corev1.Pod, secrets map[string]*corev1.Secret) Container
	// Zone returns the zone of a Kubernetes node; empty if it is unknown.
	Zone(node string) string
	// AttachTime returns the time until the pod of a Job starts, and RunJob starts its container.
	AttachTime() time.Duration
	RunJob(*batchv1.Job) Container
	// RunEphemeral runs an ephemeral container, and returns its termination message.
	RunEphemeral(*corev1.Pod, corev1.EphemeralContainer) string
}

// Container is a started container.
type Container interface {
	// Ready is the result of the readiness probe.
	Ready() bool
	// Exited returns the exit code of a container that has ended.
	Exited() (code int32, exited bool)
	Log() string
	Stop()
}

// podWorker is the kubelet's state of one pod.
type podWorker struct {
	wasReady     bool
	readyChanged metav1.Time // the last transition of the condition Ready

	name, node  string
	running     Container
	previousLog string
	starts      int
	backoff     time.Duration
	failures    int // of the probe, in a row
	timer       int // only the newest scheduled step runs
	status      corev1.ContainerStatus
	ephemeral   []corev1.ContainerStatus // of the ephemeral containers that have ended
	unscheduled bool                     // its node is cordoned, or it is gated
	gated       bool                     // it has a scheduling gate
}

// kubelet models the kubelets of all Kubernetes nodes.
type kubelet struct {
	c       *Cluster
	runtime Runtime
	workers []*podWorker
	jobs    []*volumeJob
	lost    map[string]bool
	off     bool // the whole cluster
	// cordoned is until when a node accepts no pod.
	cordoned map[string]time.Time
	// cached are the immutable Secrets by node. A kubelet stops watching such a Secret, and keeps
	// its copy while any pod on the node references the name (watch_based_manager.go).
	cached map[string]map[string]*corev1.Secret
}

func newKubelet(c *Cluster, r Runtime) *kubelet {
	return &kubelet{c: c, runtime: r, lost: map[string]bool{}, cordoned: map[string]time.Time{}, cached: map[string]map[string]*corev1.Secret{}}
}

// RestartKubelets empties their caches. The pods keep running.
func (k *kubelet) RestartKubelets() { clear(k.cached) }

func (k *kubelet) worker(pod string) *podWorker {
	for _, w := range k.workers {
		if w.name == pod {
			return w
		}
	}
	return nil
}

// after schedules the next step of a pod, in place of the one that is pending.
func (k *kubelet) after(w *podWorker, d time.Duration, step func(*podWorker)) {
	w.timer++
	timer := w.timer
	k.c.clock.After(d, func() {
		if w.timer == timer && !k.off && !k.lost[w.node] {
			step(w)
		}
	})
}

// schedule assigns a pod that is about to be stored to a node.
func (k *kubelet) schedule(p *corev1.Pod) {
	node, delay := k.runtime.Place(p)
	if zone := k.runtime.Zone(node); zone != "" { // as since Kubernetes 1.35
		p.Labels[corev1.LabelTopologyZone] = zone
	}
	c := Main(&p.Spec)
	w := &podWorker{name: p.Name, node: node, status: corev1.ContainerStatus{
		Name: c.Name, Image: c.Image, State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "ContainerCreating"}},
	}}
	if wait := time.Until(k.cordoned[node]); wait > 0 {
		w.unscheduled, node, delay = true, "", delay+wait
	}
	w.gated = len(p.Spec.SchedulingGates) > 0
	if w.gated {
		w.unscheduled, node = true, ""
	}
	p.Spec.NodeName, p.Status = node, k.podStatus(w)
	k.workers = append(k.workers, w)
	k.after(w, delay, k.start)
}

func (k *kubelet) podStatus(w *podWorker) corev1.PodStatus {
	if w.gated {
		return corev1.PodStatus{Phase: corev1.PodPending, Conditions: []corev1.PodCondition{
			{Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Reason: corev1.PodReasonSchedulingGated},
		}}
	}
	if w.unscheduled {
		return corev1.PodStatus{Phase: corev1.PodPending, Conditions: []corev1.PodCondition{
			{Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Reason: corev1.PodReasonUnschedulable, Message: "1 node(s) were unschedulable"},
		}}
	}
	if w.readyChanged.IsZero() || w.wasReady != w.status.Ready {
		w.wasReady, w.readyChanged = w.status.Ready, now()
	}
	s := corev1.PodStatus{Phase: corev1.PodPending, PodIP: PodIP(w.name), ContainerStatuses: []corev1.ContainerStatus{w.status}, Conditions: []corev1.PodCondition{
		{Type: corev1.PodScheduled, Status: corev1.ConditionTrue}, {Type: corev1.PodReady, Status: corev1.ConditionFalse, LastTransitionTime: w.readyChanged},
	}}
	s.EphemeralContainerStatuses = slices.Clone(w.ephemeral)
	if w.starts > 0 {
		s.Phase = corev1.PodRunning
	}
	if w.status.Ready {
		s.Conditions[1].Status = corev1.ConditionTrue
	}
	if k.c.NodeOptions.Status {
		s.Conditions = append(s.Conditions, corev1.PodCondition{Type: corev1.ContainersReady, Status: s.Conditions[1].Status})
	}
	if k.lost[w.node] { // the node lifecycle controller changes only this condition
		s.Conditions[1].Status = corev1.ConditionFalse
	}
	return s
}

func (k *kubelet) report(w *podWorker) {
	p := *k.c.Pod(w.name)
	p.Status = k.podStatus(w)
	if !w.unscheduled {
		p.Spec.NodeName = w.node
	}
	k.c.Put(Pods, &p)
}

func (k *kubelet) observe(change Change) {
	old, _ := change.Old.(*corev1.Pod)
	p, ok := change.New.(*corev1.Pod)
	if !ok || old == nil {
		return
	}
	w := k.worker(p.Name)
	if old.DeletionTimestamp == nil && p.DeletionTimestamp != nil {
		k.after(w, stopDelay, k.terminate)
	}
	for _, added := range p.Spec.EphemeralContainers[len(old.Spec.EphemeralContainers):] {
		k.runEphemeral(w, added)
	}
}

// runEphemeral ends an ephemeral container after a second in which its Kubernetes node works.
func (k *kubelet) runEphemeral(w *podWorker, container corev1.EphemeralContainer) {
	k.c.clock.After(time.Second, func() {
		switch {
		case k.worker(w.name) != w:
		case k.off || k.lost[w.node]:
			k.runEphemeral(w, container)
		default:
			exit := &corev1.ContainerStateTerminated{Message: k.runtime.RunEphemeral(k.c.Pod(w.name), container), FinishedAt: now()}
			w.ephemeral = append(w.ephemeral, corev1.ContainerStatus{Name: container.Name, State: corev1.ContainerState{Terminated: exit}})
			k.report(w)
		}
	})
}

func (k *kubelet) terminate(w *podWorker) {
	if w.running != nil {
		w.running.Stop()
		w.running = nil
	}
	delay := removalDelay
	if k.c.NodeOptions.SlowStop {
		delay += time.Until(k.c.Pod(w.name).DeletionTimestamp.Time)
	}
	k.after(w, delay, func(w *podWorker) {
		k.workers = slices.DeleteFunc(k.workers, func(other *podWorker) bool { return other == w })
		k.c.Remove(Pods, w.name)
		maps.DeleteFunc(k.cached[w.node], func(name string, _ *corev1.Secret) bool {
			return !slices.ContainsFunc(k.workers, func(other *podWorker) bool {
				return other.node == w.node && slices.Contains(SecretNames(k.c.Pod(other.name)), name)
			})
		})
	})
}

// SecretNames returns the Secrets that a pod references.
func SecretNames(p *corev1.Pod) (names []string) {
	podutil.VisitPodSecretNames(p, func(name string) bool {
		names = append(names, name)
		return true
	})
	return names
}

func (k *kubelet) secrets(p *corev1.Pod) map[string]*corev1.Secret {
	if k.cached[p.Spec.NodeName] == nil {
		k.cached[p.Spec.NodeName] = map[string]*corev1.Secret{}
	}
	cached, secrets := k.cached[p.Spec.NodeName], map[string]*corev1.Secret{}
	for _, name := range SecretNames(p) {
		s := cached[name]
		if s == nil {
			s = k.c.Secret(name)
		}
		secrets[name] = s
		if s != nil && s.Immutable != nil && *s.Immutable {
			cached[name] = s
		}
	}
	return secrets
}

func (k *kubelet) start(w *podWorker) {
	if w.gated {
		return
	}
	if slot := Slot(w.name); slot != w.name && len(k.c.PodsIn(slot)) > 1 { // the other pod has the claim
		k.after(w, time.Second, k.start)
		return
	}
	if w.unscheduled {
		w.unscheduled = false
		k.report(w)
	}
	p := k.c.Pod(w.name)
	w.running = k.runtime.Run(p, k.secrets(p))
	if w.running == nil {
		w.status.State = corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{
			Reason: "ErrImagePull", Message: fmt.Sprintf("failed to pull image %q: not found", w.status.Image),
		}}
	} else {
		w.status.RestartCount = int32(w.starts)
		w.status.State = corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: now()}}
		w.starts++
	}
	k.report(w)
}

// Probe runs the readiness probes and notices containers that have ended. It must be called every second.
func (k *kubelet) Probe() {
	for _, w := range k.workers {
		if w.running == nil || k.off || k.lost[w.node] || k.c.Pod(w.name).DeletionTimestamp != nil {
			continue
		}
		if code, exited := w.running.Exited(); exited {
			k.restart(w, code)
			continue
		}
		w.failures++
		if w.running.Ready() {
			w.failures = 0
		}
		if ready := w.failures == 0 || w.status.Ready && w.failures < probeFailures; ready != w.status.Ready {
			w.status.Ready = ready
			k.report(w)
		}
	}
}

// restart restarts a container: the first time at once, then with a growing back-off.
func (k *kubelet) restart(w *podWorker, code int32) {
	w.running.Stop()
	w.previousLog, w.running, w.status.Ready = w.running.Log(), nil, false
	ended := corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{
		ExitCode: code, Reason: "Error", Message: w.previousLog, StartedAt: w.status.State.Running.StartedAt, FinishedAt: now(),
	}}
	w.status.State = ended
	if w.backoff > 0 {
		w.status.LastTerminationState = ended
		w.status.State = corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff", Message: "back-off restarting failed container"}}
	}
	k.report(w)
	k.after(w, max(w.backoff, 900*time.Millisecond), func(w *podWorker) {
		w.status.LastTerminationState = ended
		k.start(w)
	})
	w.backoff = min(max(2*w.backoff, firstBackoff), MaxBackoff)
}

// LoseNode powers a Kubernetes node off for some time. The status of its pods is stale meanwhile,
// and their deletion does not finish.
func (k *kubelet) LoseNode(node string, d time.Duration) {
	if k.lost[node] {
		return
	}
	each := func(do func(*podWorker)) {
		for _, w := range k.workers {
			if w.node == node {
				do(w)
			}
		}
	}
	k.lost[node], k.cached[node] = true, nil
	each(func(w *podWorker) {
		if w.running != nil {
			w.running.Stop()
		}
	})
	if d > nodeGrace {
		k.c.clock.After(nodeGrace, func() {
			each(func(w *podWorker) {
				k.report(w)
				w.status.Ready = false
			})
		})
	}
	k.c.clock.After(d, func() {
		delete(k.lost, node)
		each(k.resume)
	})
}

// resume continues with a pod whose Kubernetes node has returned.
func (k *kubelet) resume(w *podWorker) {
	switch {
	case k.c.Pod(w.name).DeletionTimestamp != nil:
		k.after(w, stopDelay, k.terminate)
	case w.running != nil:
		w.backoff = 0
		k.restart(w, 255)
	default:
		k.after(w, time.Second, k.start)
	}
}

// PowerOff stops the validators' containers on all Kubernetes nodes, and leaves the status of their pods as it is.
func (k *kubelet) PowerOff() {
	k.off = true
	clear(k.cached)
	for _, w := range k.workers {
		if w.running != nil {
			w.running.Stop()
		}
	}
}

// PowerOn ends PowerOff.
func (k *kubelet) PowerOn() {
	k.off = false
	for _, w := range k.workers {
		k.resume(w)
	}
}

// Lost reports whether a Kubernetes node is powered off.
func (k *kubelet) Lost(node string) bool { return k.lost[node] }

func (k *kubelet) log(pod string, previous bool) (string, error) {
	w := k.worker(pod)
	switch job := k.findJob(func(j *volumeJob) bool { return j.podName() == pod && j.running != nil }); {
	case job != nil:
		return job.running.Log(), nil
	case w == nil:
		return "", apierrors.NewNotFound(Pods.group(), pod)
	case k.lost[w.node]:
		return "", apierrors.NewInternalError(fmt.Errorf("dial node %s: no route to host", w.node))
	case w.running != nil && !previous:
		return w.running.Log(), nil
	case w.previousLog == "":
		return "", apierrors.NewBadRequest(fmt.Sprintf("container %q in pod %q has no log yet", w.status.Name, pod))
	}
	return w.previousLog, nil
}
