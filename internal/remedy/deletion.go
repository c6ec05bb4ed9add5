package remedy

import (
	"strings"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

// This file has the deletions that the guard denies without an override.

// DeleteNetwork deletes a ValidatorNetwork, even if its status lists bonded validators.
func DeleteNetwork(namespace, name string) Advice {
	return Join(" && ",
		Kubectl("annotate --overwrite vnet %s %s=true", name, v1alpha1.TeardownAnnotation).InNamespace(namespace).Advice(),
		Kubectl("delete vnet %s", name).InNamespace(namespace).Advice())
}

// DeleteClaims deletes claims, which are given as pvc/NAME, and the pod that uses them, unless pod is empty.
func DeleteClaims(cluster string, claims []string, pod string) Advice {
	objects := strings.Join(claims, " ")
	permit := Kubectl("annotate --overwrite %s %s=discard", objects, v1alpha1.BreakGlassAnnotation)
	if pod != "" {
		objects += " pod/" + pod
	}
	return Join(" && ", permit.InCluster(cluster).Advice(), Kubectl("delete %s", objects).InCluster(cluster).Advice())
}
