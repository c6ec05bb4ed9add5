// Package edit builds the suggested commands that change a Kubernetes object. Flux and Argo CD revert changes
// in the cluster, so for an object that they manage, the suggestion is to change it in Git.
//
// This package is separate from package remedy because it imports the Kubernetes API, which not every binary that
// uses remedy should link.
package edit

import (
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// Kubectl returns a kubectl command that edits the object, with the formatted arguments. The command records which
// GitOps tool, if any, manages the object.
func Kubectl(kind string, object metav1.Object, format string, args ...any) remedy.Command {
	command := remedy.Kubectl(format, args...).InNamespace(object.GetNamespace())
	command.Type, command.Object, command.ManagedBy = remedy.TypeEdit, kind+" "+object.GetName(), fieldmanager.GitOpsTool(object)
	return command
}

// Object returns the kubectl edit command for an object.
func Object(kind string, object metav1.Object) remedy.Command {
	return Kubectl(kind, object, "edit %s %s", strings.ToLower(kind), object.GetName())
}

// Network returns the kubectl edit command for a ValidatorNetwork.
func Network(vnet metav1.Object) remedy.Command {
	return Kubectl("ValidatorNetwork", vnet, "edit vnet %s", vnet.GetName())
}

// Patch returns the kubectl command that applies a strategic merge patch to an object.
func Patch(kind string, object metav1.Object, patch string) remedy.Command {
	return Kubectl(kind, object, "patch %s %s -p %s", strings.ToLower(kind), object.GetName(), operation.ShellJoin(patch))
}
