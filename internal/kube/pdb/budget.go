package pdb

import (
	"time"

	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// Budget describes a PodDisruptionBudget as the user has configured it. Guard temporarily overwrites minAvailable or
// maxUnavailable to block evictions; this type has the original values.
type Budget struct {
	Name                         string
	Selector                     labels.Selector
	MinAvailable, MaxUnavailable *intstr.IntOrString
	// Cluster is the Kubernetes cluster of the budget; empty if the network runs in a single cluster.
	Cluster string
	// ExpectedPods is the budget's status.expectedPods. It may include pods that are not validators.
	ExpectedPods int
	// ClosedFor is how long the guard has kept the budget closed.
	ClosedFor time.Duration
}
