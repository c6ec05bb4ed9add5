package imagepull

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

// imageNeeds lists the images that the kubelet would pull for a node's next pod.
type imageNeeds struct {
	ordinal int
	// next is the spec of that pod, including the containers that admission webhooks have added to the current pod.
	next *corev1.PodSpec
	// always are the images that the kubelet pulls at each start, and once are those that it may find in its cache afterwards.
	always, once []string
}

func (n imageNeeds) images() []string {
	images := slices.Concat(n.always, n.once)
	slices.Sort(images)
	return slices.Compact(images)
}

// key is equal for all nodes whose images one helper pod can pull.
func (n imageNeeds) key(unit workload.Unit) string {
	return fmt.Sprint(unit.Cluster, "/", unit.Pod.Spec.NodeName, n.images(), workload.AlwaysPulled(n.next), n.next.ServiceAccountName, n.next.ImagePullSecrets)
}

// needsOf compares a node's pod with its replacement. It sends no request if the replacement is identical and starts
// from cached images.
func needsOf(ctx context.Context, checks restartcheck.Checker, r restartcheck.Restart, scope Scope) (imageNeeds, error) {
	unit, n := checks.Units.Each[r.Ordinal], imageNeeds{ordinal: r.Ordinal}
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
	// A node that is not running cannot be harmed by a failed pull.
	if workload.NodeStatus(unit.Pod).State.Running != nil {
		n.always = alwaysPulled(n.next, current)
	}
	if changes && scope == AllImages {
		n.once = pulledOnce(n.next, current, own, &template.Spec)
	}
	return n, nil
}

// addInjected copies what admission webhooks have injected into the current pod, such as a service mesh's sidecar,
// to the next pod. It copies the containers with the pull policy Always, and their pull secrets. own is the template
// of the current pod.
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

// alwaysPulled returns the images with the pull policy Always in the next pod or in the current one. An admission
// plugin such as AlwaysPullImages may have set the policy, and then sets it for the helper pod too.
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
func (n imageNeeds) introduces(image string) bool {
	return slices.Contains(n.once, image) || len(n.once) > 0 && !slices.Contains(n.always, image)
}
