package kube

import (
	"fmt"
)

// ClusterSuffix returns " in cluster NAME", to follow an object's name in a message. It is empty if cluster is empty,
// as it is for a network that runs in a single Kubernetes cluster.
func ClusterSuffix(cluster string) string {
	if cluster == "" {
		return ""
	}
	return " in cluster " + cluster
}

// WrapWithCluster prefixes an error with the name of the Kubernetes cluster in which it occurred. It returns err
// unchanged if err is nil or cluster is empty.
func WrapWithCluster(cluster string, err error) error {
	if err == nil || cluster == "" {
		return err
	}
	return fmt.Errorf("cluster %s: %w", cluster, err)
}
