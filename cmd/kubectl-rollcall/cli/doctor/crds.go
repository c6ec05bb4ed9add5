package doctor

import (
	"context"
	"strings"

	"k8s.io/apimachinery/pkg/util/version"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/cmd/kubectl-rollcall/cli/crds"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// minKubernetes is the oldest Kubernetes version that Rollcall is tested with.
var minKubernetes = version.MustParseGeneric("1.30.0")

// checkCRDs checks the cluster's version and the CRDs, and reports whether both CRDs exist.
func (e *examination) checkCRDs(ctx context.Context) bool {
	const check = diag.CRDs
	fix := remedy.ForceCRDs().Advice()
	client := e.session.Clients.Kube.Discovery()
	if server, err := client.ServerVersion(); err == nil {
		if running, err := version.ParseGeneric(server.GitVersion); err == nil && running.LessThan(minKubernetes) {
			e.report(diag.Kubernetes, diag.Unknown, "the cluster runs %s; Rollcall is tested with %d.%d and later",
				server.GitVersion, minKubernetes.Major(), minKubernetes.Minor())
		}
	}
	missing, err := crds.Missing(e.session.Clients)
	if err != nil {
		e.reportWithFix(check, diag.Failed, remedy.New("check the cluster and your kubeconfig: %s", remedy.Kubectl("cluster-info")),
			"the API server does not respond: %v", err)
		return false
	}
	for i := range missing {
		missing[i] += " is not installed"
	}
	if len(missing) > 0 {
		e.reportProblems(check, "", fix, missing)
		return false
	}
	switch unknownFields, err := crds.UnknownFields(ctx, e.session.Clients); {
	case err != nil:
		e.report(check, diag.Unknown, "%s is served, but its schema cannot be read: %v", v1alpha1.GroupVersion, err)
	case len(unknownFields) > 0:
		e.reportWithFix(check, diag.Failed, fix, "the CRDs are older than this plugin, and lack %s", fault.Truncate(strings.Join(unknownFields, ", "), 300))
	default:
		e.report(check, diag.OK, "%s is served with all fields of this version", v1alpha1.GroupVersion)
	}
	return true
}
