package imagepull

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

// needs is what the kubelet would pull for the next pod of a node.
type needs struct {
	ordinal int
	// next is the spec of that pod, with the containers that admission has added to the current pod.
	next *corev1.PodSpec
	// always are the images that the kubelet pulls at each start, and once are those that it may find in its cache afterwards.
	always, once []string
}

func (n needs) images() []string {
	images := slices.Concat(n.always, n.once)
	slices.Sort(images)
	return slices.Compact(images)
}

// key is equal for the nodes that one pod can check.
func (n needs) key(unit workload.Unit) string {
	return fmt.Sprint(unit.Cluster, "/", unit.Pod.Spec.NodeName, n.images(), workload.AlwaysPulled(n.next), n.next.ServiceAccountName, n.next.ImagePullSecrets)
}

// needsOf compares a node's pod with its successor. It sends no request if the successor is the same pod, and
// starts from the cache.
func needsOf(ctx context.Context, checks restartcheck.Checker, r restartcheck.Restart, scope Scope) (needs, error) {
	unit, n := checks.Units.Each[r.Ordinal], needs{ordinal: r.Ordinal}
	current := &unit.Pod.Spec
	changes := r.Revision != unit.Revision || r.Image != ""
	if !changes && len(workload.AlwaysPulled(current)) == 0 {
		return n, nil
	}
	template, err := checks.Template(ctx, r.Ordinal, r.Revision)
	if err != nil {
		return n, err
	}
	n.next = &workload.WithImage(template, r.Image).Spec
	own := &template.Spec
	if r.Revision != unit.Revision {
		own = n.next // the revision of a pod may have been pruned
		if revision, err := checks.Template(ctx, r.Ordinal, unit.Revision); err == nil {
			own = &revision.Spec
		}
	}
	addInjected(n.next, current, own)
	// A node that does not run has nothing to lose.
	if workload.NodeStatus(unit.Pod).State.Running != nil {
		n.always = alwaysPulled(n.next, current)
	}
	if changes && scope == AllImages {
		n.once = pulledOnce(n.next, current, own, &template.Spec)
	}
	return n, nil
}

// addInjected gives the next pod the always pulled containers and the pull secrets that the current pod does
// not have from its own revision, such as those of a service mesh.
func addInjected(next, current, own *corev1.PodSpec) {
	injected := false
	for _, c := range current.Containers {
		if c.ImagePullPolicy == corev1.PullAlways && !hasContainer(own, c.Name) && !hasContainer(next, c.Name) {
			next.Containers = append(next.Containers, c)
			injected = true
		}
	}
	for _, secret := range current.ImagePullSecrets {
		if injected && !slices.Contains(own.ImagePullSecrets, secret) && !slices.Contains(next.ImagePullSecrets, secret) {
			next.ImagePullSecrets = append(next.ImagePullSecrets, secret)
		}
	}
}

func hasContainer(p *corev1.PodSpec, name string) bool {
	return slices.ContainsFunc(slices.Concat(p.InitContainers, p.Containers), func(c corev1.Container) bool { return c.Name == name })
}

// alwaysPulled includes the containers that have the policy Always only in the current pod. If admission has set
// it, as AlwaysPullImages does, then the pull pod gets it too.
func alwaysPulled(next, current *corev1.PodSpec) (images []string) {
	for _, c := range slices.Concat(next.InitContainers, next.Containers) {
		pullsNow := slices.ContainsFunc(current.Containers, func(running corev1.Container) bool {
			return running.Name == c.Name && running.ImagePullPolicy == corev1.PullAlways
		})
		if c.ImagePullPolicy == corev1.PullAlways || pullsNow {
			images = append(images, c.Image)
		}
	}
	return images
}

// pulledOnce returns the images that the current pod lacks. With other credentials it returns all images, because
// a kubelet with KubeletEnsureSecretPulledImages then pulls cached images again.
func pulledOnce(next, current, own, template *corev1.PodSpec) []string {
	images := workload.Images(next)
	if own.ServiceAccountName != template.ServiceAccountName || !slices.Equal(own.ImagePullSecrets, template.ImagePullSecrets) {
		return images
	}
	cached := workload.Images(current)
	return slices.DeleteFunc(images, func(image string) bool { return slices.Contains(cached, image) })
}

// introduces reports whether an image fails because of the next revision. Admission may have renamed the image.
func (n needs) introduces(image string) bool {
	return slices.Contains(n.once, image) || len(n.once) > 0 && !slices.Contains(n.always, image)
}
