package doctor

import (
	"context"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/component-helpers/auth/rbac/validation"

	"github.com/rollcall-dev/rollcall/internal/checkup"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/configmaps"
	"github.com/rollcall-dev/rollcall/internal/rbac"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// checkHazards checks for settings with which Kubernetes or another tool could restart validators, delete their data, or hinder an upgrade.
func (e *examination) checkHazards(ctx context.Context) {
	if e.workloads == nil {
		return // checkWorkloads has failed
	}
	e.add(e.snapshot.Run(ctx, checkup.Settings...)...)
	for _, edited := range e.snapshot.EditedSettings {
		e.add(diag.New(diag.NodeSettings, diag.Warning, "%s", edited).WithAdvice(edited.Advice()))
	}
	e.checkConfigMapRollback(ctx)
	e.checkConfigMapCopies(ctx)
}

// checkConfigMapCopies reports the copies that reconcile has not deleted, for which it may lack the permission.
func (e *examination) checkConfigMapCopies(ctx context.Context) {
	keeper := configmaps.NewKeeper(e.session.Clients, e.network, e.workloads)
	for _, cluster := range keeper.Clusters() {
		obsolete, _ := keeper.FindObsolete(ctx, cluster) // a user who cannot list ConfigMaps could not delete them either
		for _, duplicate := range obsolete {
			e.reportWithFix(diag.SettingsCopies, map[bool]diag.Severity{false: diag.Warning, true: diag.Failed}[duplicate.HasKey], e.pluginCommand(remedy.ApplyRBAC()),
				"the copy %s%s must be deleted: %s", duplicate.Name, kube.ClusterSuffix(cluster), duplicate.Reason)
		}
	}
}

// checkConfigMapRollback reports a Role that does not let a rollback restore the nodes' ConfigMaps.
func (e *examination) checkConfigMapRollback(ctx context.Context) {
	needed := rbac.ConfigMapRules(e.workloads.Pods())
	if len(needed) == 0 {
		return
	}
	role, err := e.session.Clients.Kube.RbacV1().Roles(e.network.Namespace).Get(ctx, rbac.RoleName(e.network.Name), metav1.GetOptions{})
	if err != nil {
		return // checkPermissions reports a missing Role
	}
	if covers, _ := validation.Covers(role.Rules, needed); !covers {
		e.reportWithFix(diag.Rollback, diag.Warning, e.pluginCommand(remedy.ApplyRBAC()),
			"Role %s does not let Rollcall copy and restore the nodes' ConfigMaps, or delete the copies", role.Name)
	}
}
