package pdb

import (
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// Budget is a PodDisruptionBudget with its original setting, from before the guard closed it.
type Budget struct {
	Name                         string
	Covers                       labels.Selector
	MinAvailable, MaxUnavailable *intstr.IntOrString
	// Cluster is the member cluster whose pods it covers; empty if the network assigns no clusters.
	Cluster string
	// Pods is how many pods its controller has counted, which may include other than validators.
	Pods int
}
