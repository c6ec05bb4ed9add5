// Package findmachines lists the Kubernetes nodes that must run an upgrade's image, so that each of them can pull the
// image before the chain halts. The workflow then starts a trial pod on each listed Kubernetes node: a pod that runs
// the new image once to test it.
//
// The step changes nothing. It refuses every upgrade that the plan step would refuse, before any trial pod starts. Once
// the chain has halted, it lists no Kubernetes nodes, so that a trial pod on an unavailable Kubernetes node cannot
// delay the upgrade.
//
// The step does not guarantee that every Kubernetes node pulls the image. A trial pod tolerates a cordon, but runs on a
// fallback Kubernetes node if the intended one is full, newly tainted or gone.
//
// The name find-machines is kept for compatibility: it refers to Kubernetes nodes, not to chain nodes.
package findmachines

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/upgrade"
)

// Config holds the step's settings, which are read from environment variables.
type Config struct {
	step.Common
	upgrade.Target
}

// Step is the find-machines command.
var Step = step.New("find-machines", "list the Kubernetes nodes that must run an upgrade's image", findKubernetesNodes, step.ReadsNetworkWithoutLock)

func findKubernetesNodes(ctx context.Context, s *step.Session, cfg Config) (step.Result, error) {
	upgradePlan, inVotingPeriod, err := upgrade.Preview(ctx, s, cfg.Target)
	if err != nil {
		return step.Result{}, err
	}
	planned, msg := imageTrials{KubernetesNodes: []trialNode{}}, "the chain has halted, so the image trial is skipped"
	switch {
	case s.Common.DryRun:
		msg = "dry run: the image trial is skipped"
	case inVotingPeriod:
		msg = "the proposal is in its voting period, so the image trial is skipped"
	case upgradePlan.EstimatedDuration != "": // the plan has a duration estimate only while blocks are left until the upgrade height
		pods, err := podSpecs(ctx, s)
		if err != nil {
			return step.Result{}, err
		}
		if planned, err = planImageTrials(ctx, s.Workload, pods, cfg.Image, s.Common.Host); err != nil {
			return step.Result{}, err
		}
		msg = "the image must run on " + plan.CountNoun(len(planned.KubernetesNodes), "Kubernetes node")
	}
	nodesJSON, err := json.Marshal(planned.KubernetesNodes)
	if err != nil {
		return step.Result{}, fmt.Errorf("encode the Kubernetes nodes: %w", err)
	}
	podSettingsJSON, err := json.Marshal(planned.PodSettings)
	if err != nil {
		return step.Result{}, fmt.Errorf("encode the pod output: %w", err)
	}
	return step.Result{Message: msg, Outputs: map[string]string{"machines": string(nodesJSON), "pod": string(podSettingsJSON)}}, nil
}

// podSpecs returns the full specs of the desired validators' pods, by ordinal (the validator's index in the network).
// It reads each pod from the API server, because the pods that Workload.List returns omit most of their spec.
func podSpecs(ctx context.Context, s *step.Session) (map[int]corev1.PodSpec, error) {
	workloads, err := s.Workload.List(ctx)
	if err != nil {
		return nil, err
	}
	specs := map[int]corev1.PodSpec{}
	for _, ordinal := range s.DesiredValidators {
		listedPod := workloads.ByOrdinal[ordinal].Pod
		if listedPod == nil || s.ClientsOf(ordinal) != s.Clients { // a workflow starts pods only in its own cluster
			continue
		}
		fullPod, err := s.Clients.Kube.CoreV1().Pods(s.Clients.Namespace).Get(ctx, listedPod.Name, metav1.GetOptions{})
		if apierrors.IsNotFound(err) {
			continue // the pod is being recreated, possibly on another Kubernetes node
		}
		if err != nil {
			return nil, kube.WrapAPIError(err, "get", "pods", s.Clients.Namespace, listedPod.Name)
		}
		specs[ordinal] = fullPod.Spec
	}
	return specs, nil
}

// imageTrials lists the Kubernetes nodes on which an image is tested, and the settings that the trial pods need.
type imageTrials struct {
	KubernetesNodes []trialNode
	PodSettings     podSettings
}

// trialNode is one image to test on one Kubernetes node. Workflow templates depend on its JSON names.
type trialNode struct {
	Name  string `json:"machine"`
	Image string `json:"image"`
	// Fallback is the Kubernetes node that runs the trial pod if the scheduler cannot use the node in Name.
	Fallback string `json:"fallback"`
}

// podSettings lets a trial pod run on the validators' Kubernetes nodes, and pull from their registry.
type podSettings struct {
	Tolerations      []corev1.Toleration           `json:"tolerations,omitempty"`
	ImagePullSecrets []corev1.LocalObjectReference `json:"imagePullSecrets,omitempty"`
}

// planImageTrials returns one trial for each distinct pair of Kubernetes node and image. newImage is empty if the
// validators' pod templates already have the new image. stepNode is the Kubernetes node that runs this step.
func planImageTrials(
	ctx context.Context, workloads workload.Workloads, pods map[int]corev1.PodSpec, newImage, stepNode string,
) (planned imageTrials, err error) {
	planned = imageTrials{KubernetesNodes: []trialNode{}, PodSettings: podSettings{Tolerations: slices.Clone(alwaysTolerated)}}
	for _, ordinal := range slices.Sorted(maps.Keys(pods)) {
		spec := pods[ordinal]
		if spec.NodeName == "" { // the pod is not scheduled yet
			continue
		}
		node := trialNode{Name: spec.NodeName, Image: newImage, Fallback: fallbackNode(spec.NodeName, stepNode, pods)}
		if newImage == "" {
			if node.Image, err = workloads.TemplateImage(ctx, ordinal); err != nil {
				return imageTrials{}, err
			}
		}
		planned.KubernetesNodes = appendUnique(planned.KubernetesNodes, node)
		for _, toleration := range spec.Tolerations {
			planned.PodSettings.Tolerations = appendUnique(planned.PodSettings.Tolerations, toleration)
		}
		if err := step.CheckImage(node.Image); err != nil { // Argo would expand a {{...}} expression in the name
			return planned, err
		}
		for _, secret := range spec.ImagePullSecrets {
			planned.PodSettings.ImagePullSecrets = appendUnique(planned.PodSettings.ImagePullSecrets, secret)
		}
	}
	return planned, nil
}

// alwaysTolerated lets a trial pod run on a cordoned Kubernetes node. It also tolerates every PreferNoSchedule taint.
// The pod selects its Kubernetes node only by a preferred affinity, and such a taint could make the scheduler choose
// another node. NoSchedule taints other than the cordon are not tolerated, because an unreachable Kubernetes node has
// such a taint, and the pod would never start there.
var alwaysTolerated = []corev1.Toleration{
	{Key: corev1.TaintNodeUnschedulable, Operator: corev1.TolerationOpExists, Effect: corev1.TaintEffectNoSchedule},
	{Operator: corev1.TolerationOpExists, Effect: corev1.TaintEffectPreferNoSchedule},
}

// fallbackNode returns a second Kubernetes node for a trial pod, or the intended node itself if no other is known. The
// first choice is stepNode, the node that runs this step, because it has just accepted a pod of the same size.
func fallbackNode(intendedNode, stepNode string, pods map[int]corev1.PodSpec) string {
	if stepNode != "" && stepNode != intendedNode {
		return stepNode
	}
	for _, ordinal := range slices.Sorted(maps.Keys(pods)) {
		if other := pods[ordinal].NodeName; other != "" && other != intendedNode {
			return other
		}
	}
	return intendedNode
}

// appendUnique appends an element unless the list already contains it.
func appendUnique[E any](list []E, element E) []E {
	if slices.ContainsFunc(list, func(e E) bool { return reflect.DeepEqual(e, element) }) {
		return list
	}
	return append(list, element)
}
