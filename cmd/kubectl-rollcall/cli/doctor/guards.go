package doctor

import (
	"context"
	"maps"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/checkup"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/admission"
	"github.com/rollcall-dev/rollcall/internal/kube/pdb"
	"github.com/rollcall-dev/rollcall/internal/rbac"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// checkGuards checks that the validators are protected from other tools and from node drains.
func (e *examination) checkGuards(ctx context.Context) {
	if e.workloads == nil {
		return // checkWorkloads has failed
	}
	if e.network.IsInTeardown() {
		e.reportWithFix(diag.Guard, diag.Warning, remedy.New("unless you are ending the network: %s", e.kubectlCommand("annotate vnet %s %s-", e.network.Name, v1alpha1.TeardownAnnotation)),
			"the annotation %s has ended the protection from other tools and from drains", v1alpha1.TeardownAnnotation)
		return
	}
	byCluster := e.layout.GroupByCluster(e.readableValidators(diag.Guard))
	for _, cluster := range slices.Sorted(maps.Keys(byCluster)) {
		e.checkGuard(ctx, cluster, byCluster[cluster])
		e.checkBudgets(ctx, cluster)
		if rbac.LacksNodeReader(ctx, e.session.Clients.ForCluster(cluster)) {
			e.reportWithFix(diag.Scheduling, map[bool]diag.Severity{false: diag.Warning, true: diag.Info}[e.network.IsDisposable()],
				remedy.New("as a cluster administrator: %s", e.pluginCommand(remedy.ApplyRBAC())), "%s%s", rbac.CannotReadNodes, kube.ClusterSuffix(cluster))
		}
	}
}

// checkGuard reports each overridden workload of a cluster, and tests the guard on one of the others.
func (e *examination) checkGuard(ctx context.Context, cluster string, validators roster.Ordinals) {
	clients, suffix := e.session.Clients.ForCluster(cluster), kube.ClusterSuffix(cluster)
	var seen, guarded []roster.Workload
	for _, validator := range validators {
		if !e.layout.HasPodTemplate(validator) || slices.Contains(seen, e.layout.Workload(validator)) {
			continue
		}
		name := e.layout.Workload(validator)
		seen = append(seen, name)
		object, err := readWorkload(ctx, clients, name)
		if err != nil || metav1.GetControllerOf(object) != nil { // other checks report these
			continue
		}
		needsPods := func(w v1alpha1.WorkloadStatus) bool { return w.Name == name.Path() && w.NeededPods > 0 }
		switch reason := object.GetAnnotations()[v1alpha1.BreakGlassAnnotation]; {
		case reason != "":
			e.reportWithFix(diag.Guard, diag.Warning,
				remedy.New("after the emergency: %s", e.kubectlCommand("annotate %s %s-", name.Path(), v1alpha1.BreakGlassAnnotation)).InCluster(cluster),
				"%s can be deleted, because a user has overridden its guard with the reason %+q",
				name, fault.Truncate(reason, 80))
		case e.workloads.ByOrdinal[validator].ExpectsPod && slices.ContainsFunc(e.network.Status.Workloads, needsPods):
			guarded = append(guarded, name)
		}
	}
	if len(seen) > 0 && len(e.network.Status.Workloads) == 0 {
		e.reportWithFix(diag.Guard, diag.Warning, e.pluginCommand(remedy.Verify()), "the status lists no workload yet, so the guard protects none%s", suffix)
	}
	if len(guarded) == 0 {
		return
	}
	switch protects, err := admission.Protects(ctx, clients, e.network.Name, guarded[0]); {
	case protects && e.network.Status.Needs == nil:
		e.reportWithFix(diag.Guard, diag.Warning, remedy.Text("if that lasts, see the check \"drift repair\""),
			"reconcile has not recorded what the validators need yet, so their keys and claims%s can be deleted", suffix)
	case protects:
		e.report(diag.Guard, diag.OK, "the API server%s denies changes that would stop a bonded validator, or delete what it needs", suffix)
	case apierrors.IsForbidden(err):
		e.report(diag.Guard, diag.Unknown, "not checked%s: the check is a dry run, for which you need permission to delete %s", suffix, guarded[0])
	case err != nil:
		e.report(diag.Guard, diag.Unknown, "not checked%s: %v", suffix, err)
	case e.network.IsDisposable() && !admission.IsGuardMissing(ctx, clients):
		e.report(diag.Guard, diag.Info, "the network is disposable, so its validators%s may be deleted or scaled to 0", suffix)
	default:
		e.reportWithFix(diag.Guard, diag.Failed, remedy.ForceCRDs().Advice().InCluster(cluster), "%s%s", admission.MissingGuard, suffix)
	}
}

func readWorkload(ctx context.Context, clients *kube.Clients, name roster.Workload) (metav1.Object, error) {
	if name.Kind == roster.Deployment {
		return clients.Kube.AppsV1().Deployments(clients.Namespace).Get(ctx, name.Name, metav1.GetOptions{})
	}
	return clients.Kube.AppsV1().StatefulSets(clients.Namespace).Get(ctx, name.Name, metav1.GetOptions{})
}

// checkBudgets checks that a guarded PodDisruptionBudget covers the validators of a cluster.
func (e *examination) checkBudgets(ctx context.Context, cluster string) {
	suffix := kube.ClusterSuffix(cluster)
	if e.network.Annotations[v1alpha1.DrainGuardAnnotation] == "off" {
		e.report(diag.NodeDrains, diag.Info, "the annotation %s=off disables the drain guard%s", v1alpha1.DrainGuardAnnotation, suffix)
		return
	}
	coverage, err := pdb.ReadCoverage(ctx, e.session.Clients.ForCluster(cluster), e.network)
	if err != nil {
		e.report(diag.NodeDrains, diag.Unknown, "not checked%s: %s", suffix, step.ErrorLine(err))
		return
	}
	gaps, missing := coverage.Gaps(ctx), coverage.MissingBudgets()
	for _, gap := range gaps {
		e.reportWithFix(diag.NodeDrains, gap.Severity, gap.Advice.InCluster(cluster), "%s", gap.Message)
	}
	switch {
	case len(missing) > 0:
		e.reportWithFix(diag.NodeDrains, diag.Warning, remedy.Text("if that lasts, see the check \"drift repair\""),
			"reconcile has not created PodDisruptionBudget %s%s yet, so a drain can halt the chain", fault.JoinNames(missing), suffix)
	case len(gaps) == 0 && len(coverage.Guarded) > 0:
		e.report(diag.NodeDrains, diag.OK, "PodDisruptionBudget %s%s is guarded", fault.JoinNames(coverage.Guarded), suffix)
	}
}

// checkBlockedDrains needs the census. A budget may be closed because of another check, which then has its own row.
func (e *examination) checkBlockedDrains(ctx context.Context) {
	if e.workloads == nil {
		return
	}
	for _, block := range e.snapshot.Run(ctx, checkup.BlockedDrains) {
		hasOwnRow := func(f diag.Finding) bool {
			return f.Check == block.Check && f.Severity >= min(block.Severity, diag.Warning)
		}
		if block.Check != diag.NodeDrains && slices.ContainsFunc(e.checks, hasOwnRow) || block.Severity == diag.Unknown && slices.ContainsFunc(e.checks, hasOwnRow) {
			continue
		}
		block.Check = diag.NodeDrains
		if block.Severity >= diag.Warning {
			e.checks = slices.DeleteFunc(e.checks, func(f diag.Finding) bool { return f.Check == diag.NodeDrains && f.Severity == diag.OK })
		}
		e.add(block)
	}
}
