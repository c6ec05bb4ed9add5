// Package edit builds the suggested commands that change a Kubernetes object. Flux and Argo CD revert changes
// in the cluster, so for an object that they manage, the suggestion is to change it in Git.
//
// It is separate from package remedy, which must not link the Kubernetes API into every binary.
package edit

import (
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// With returns the edit that kubectl makes with the formatted arguments.
func With(kind string, o metav1.Object, format string, args ...any) remedy.Command {
	c := remedy.Kubectl(format, args...).In(o.GetNamespace())
	c.Type, c.Object, c.ManagedBy = remedy.TypeEdit, kind+" "+o.GetName(), fieldmanager.GitOps(o)
	return c
}

// Object opens an object in an editor.
func Object(kind string, o metav1.Object) remedy.Command {
	return With(kind, o, "edit %s %s", strings.ToLower(kind), o.GetName())
}

// Network opens a ValidatorNetwork in an editor.
func Network(n metav1.Object) remedy.Command {
	return With("ValidatorNetwork", n, "edit vnet %s", n.GetName())
}

// Patch applies a strategic merge patch.
func Patch(kind string, o metav1.Object, patch string) remedy.Command {
	return With(kind, o, "patch %s %s -p %s", strings.ToLower(kind), o.GetName(), operation.ShellJoin(patch))
}
