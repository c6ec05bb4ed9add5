package runs

import (
	"strconv"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// CheckRevision returns an error if one of Rollcall's templates, a CronJob or a WorkflowTemplate, is older than this binary.
func CheckRevision(kind string, template metav1.Object) error {
	revision, _ := strconv.Atoi(template.GetAnnotations()[v1alpha1.CRDRevisionAnnotation]) // 0 if it has none
	if template.GetLabels()["app.kubernetes.io/part-of"] != "rollcall" || revision >= v1alpha1.CRDRevision {
		return nil
	}
	return fault.New(fault.Config, "%s %s/%s is older than this version of Rollcall; nothing was changed", kind, template.GetNamespace(), template.GetName()).
		WithAdvice("upgrade Rollcall in this namespace: docs/guides/upgrade-rollcall.md")
}
