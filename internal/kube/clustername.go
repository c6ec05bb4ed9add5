package kube

import (
	"fmt"
)

// InCluster is the phrase that follows an object's name in a message; empty without a cluster.
func InCluster(cluster string) string {
	if cluster == "" {
		return ""
	}
	return " in cluster " + cluster
}

// FailedIn adds the member cluster, if there is one, to an error.
func FailedIn(cluster string, err error) error {
	if err == nil || cluster == "" {
		return err
	}
	return fmt.Errorf("cluster %s: %w", cluster, err)
}
