package doctor

import (
	"context"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/rbac"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

const permissionsCheck = "permissions"

// requiredPermissions are the permissions of one ServiceAccount, grouped by the source that grants them.
type requiredPermissions struct {
	installed    []permission // from the installation's manifests
	network      []permission // from the network's Role
	ownWorkloads []permission // from manifests/components/own-workloads
}

// checkPermissions checks that each ServiceAccount in use has the permissions that this version's manifests declare,
// and those that the network's Role declares for the current validators.
func (x *examination) checkPermissions(ctx context.Context) {
	ns := x.session.Clients.Namespace
	if x.lacksAccount(ctx, x.account) {
		x.add(permissionsCheck, Failed, x.fixMissingAccount(ctx), "ServiceAccount %s/%s does not exist", ns, x.account)
		return
	}
	accounts, err := x.permissionsByAccount(ctx)
	if err != nil {
		x.note(permissionsCheck, Unknown, "%v", err)
		return
	}
	names := slices.Sorted(maps.Keys(accounts))
	before, total := len(x.checks), 0
	reported := map[string]int{} // from a list of denied permissions to the index of the check that reports it
	for _, account := range names {
		if account != x.account && x.lacksAccount(ctx, account) {
			x.add(permissionsCheck, Failed, x.reinstall(ctx), "ServiceAccount %s/%s does not exist", ns, account)
			continue
		}
		required := accounts[account]
		all := slices.Concat(required.installed, required.network, required.ownWorkloads)
		total += len(all)
		denied, err := x.denied(ctx, account, all)
		if err != nil {
			x.note(permissionsCheck, Unknown, "cannot review the permissions of ServiceAccount %s: %v", account, err)
			return
		}
		what := describe(denied)
		if i, again := reported[what]; again {
			x.checks[i].message = remedy.New("%s; so does %s", x.checks[i].message, account)
			x.checks[i] = x.checks[i].For(remedy.Caller{Via: remedy.ViaPlugin})
		} else if what != "" {
			reported[what] = len(x.checks)
			x.add(permissionsCheck, Failed, x.fixPermissions(ctx, required, denied),
				"ServiceAccount %s lacks permission to %s", account, what)
		}
	}
	if len(x.checks) == before {
		x.note(permissionsCheck, OK, "all %d are granted, to %s", total, strings.Join(names, ", "))
	}
}

func (x *examination) lacksAccount(ctx context.Context, name string) bool {
	_, err := x.session.Clients.Kube.CoreV1().ServiceAccounts(x.session.Clients.Namespace).Get(ctx, name, metav1.GetOptions{})
	return apierrors.IsNotFound(err)
}

// fixPermissions returns the commands that give an account its denied permissions.
func (x *examination) fixPermissions(ctx context.Context, required *requiredPermissions, denied []permission) remedy.Advice {
	lacks := func(some []permission) bool {
		return slices.ContainsFunc(denied, func(p permission) bool { return slices.Contains(some, p) })
	}
	var commands []remedy.Advice
	if lacks(required.installed) {
		commands = append(commands, x.reinstall(ctx))
	}
	if lacks(required.network) {
		commands = append(commands, x.plugin(remedy.ApplyRBAC()))
	}
	if lacks(required.ownWorkloads) {
		commands = append(commands, remedy.New("%s && %s",
			x.kubectl("create role rollcall-create-workloads --verb=create --resource=statefulsets"),
			x.kubectl("create rolebinding rollcall-create-workloads --role=rollcall-create-workloads --serviceaccount=%s:%s",
				x.network.Namespace, x.account)))
	}
	return remedy.Join("; ", commands...)
}

// permissionsByAccount returns the required permissions of each ServiceAccount that an installed component uses.
func (x *examination) permissionsByAccount(ctx context.Context) (map[string]*requiredPermissions, error) {
	shared, err := rbac.SharedRules()
	if err != nil {
		return nil, err
	}
	var named []permission
	if x.network != nil {
		named = expand(rbac.Rules(x.network, x.order, x.affectedOrdinals()))
	}
	dirs, budgets := x.installedParts(ctx)
	accounts := map[string]*requiredPermissions{}
	for _, dir := range dirs {
		m, err := rbac.Read(dir)
		if err != nil {
			return nil, err
		}
		for account, roles := range m.Bound {
			if account == rbac.Accounts[0] {
				account = x.account
			}
			// The drain guard and own-workloads only add permissions to the accounts of other components.
			onlyExtends := dir == drainGuard || dir == ownWorkloads
			unusedWithoutArgo := account == "rollcall-try" && !x.usesArgo
			if (onlyExtends && accounts[account] == nil) || unusedWithoutArgo {
				continue
			}
			if accounts[account] == nil {
				accounts[account] = &requiredPermissions{}
			}
			required := accounts[account]
			for _, role := range roles {
				switch rules := m.Roles[role]; {
				case role == rbac.Accounts[0]:
					required.installed = append(required.installed, expand(shared)...)
					required.network = named
				case dir == ownWorkloads:
					required.ownWorkloads = expand(rules)
				case dir == drainGuard:
					required.installed = append(required.installed, expand(withNames(rules, budgets))...)
				default:
					required.installed = append(required.installed, expand(rules)...)
				}
			}
		}
	}
	return accounts, nil
}

func withNames(rules []rbacv1.PolicyRule, names []string) []rbacv1.PolicyRule {
	rules = slices.Clone(rules)
	for i := range rules {
		rules[i].ResourceNames = names
	}
	return rules
}

const (
	drainGuard   = "components/drain-guard"
	ownWorkloads = "components/own-workloads"
)

// installedParts returns the directories below manifests/ of the installed components. It also returns the
// PodDisruptionBudgets with which the drain guard blocks unsafe node drains.
func (x *examination) installedParts(ctx context.Context) (dirs, budgets []string) {
	c, ns := x.session.Clients, x.session.Clients.Namespace
	dirs = []string{"base"}
	if j, err := c.Kube.BatchV1().CronJobs(ns).Get(ctx, "reconcile", metav1.GetOptions{}); err == nil {
		dirs = append(dirs, "components/cronjob")
		budgets = x.guardedBudgets(ctx, j.Spec.JobTemplate.Spec.Template.Spec)
	}
	if _, err := c.Kube.AppsV1().Deployments(ns).Get(ctx, "rollcall-watch", metav1.GetOptions{}); err == nil {
		dirs = append(dirs, "components/watcher")
	}
	_, err := c.Dynamic.Resource(argoResource("workflowtemplates")).Namespace(ns).Get(ctx, "backup-state", metav1.GetOptions{})
	if err == nil {
		dirs = append(dirs, "components/backup")
	}
	if len(budgets) > 0 {
		dirs = append(dirs, drainGuard)
	}
	if x.network != nil && x.network.Spec.Workload.Template != "" {
		dirs = append(dirs, ownWorkloads)
	}
	return dirs, budgets
}

// guardedBudgets returns the PodDisruptionBudgets that ROLLCALL_GUARD names. It follows the pod's ConfigMap
// reference, because kustomize adds a hash to that ConfigMap's name.
func (x *examination) guardedBudgets(ctx context.Context, pod corev1.PodSpec) []string {
	for _, v := range pod.Containers[0].Env {
		if v.Name != "ROLLCALL_GUARD" {
			continue
		}
		if v.ValueFrom != nil && v.ValueFrom.ConfigMapKeyRef != nil {
			ref := v.ValueFrom.ConfigMapKeyRef
			m, err := x.session.Clients.Kube.CoreV1().ConfigMaps(x.session.Clients.Namespace).Get(ctx, ref.Name, metav1.GetOptions{})
			if err == nil {
				v.Value = m.Data[ref.Key]
			}
		}
		return strings.Fields(strings.ReplaceAll(v.Value, ",", " "))
	}
	return nil
}

// affectedOrdinals returns the nodes that the next operation can act on: the desired validators, the validator that
// joins next, and any other validator with a pod in a shared StatefulSet.
func (x *examination) affectedOrdinals() []int {
	ordinals := slices.Concat(x.desiredOrdinals(), x.candidate)
	if x.units != nil && x.units.Set != nil { // a roll also updates the retired pods of a shared StatefulSet
		ordinals = slices.AppendSeq(ordinals, maps.Keys(x.units.Pods()))
	}
	slices.Sort(ordinals)
	return x.order.NodesOf(ordinals).And(nil)
}

// fixMissingAccount returns the fix for a missing ServiceAccount of Rollcall's Workflows and Jobs.
func (x *examination) fixMissingAccount(ctx context.Context) remedy.Advice {
	if l, err := x.session.Clients.Kube.CoreV1().ServiceAccounts(x.session.Clients.Namespace).List(ctx, metav1.ListOptions{}); err == nil {
		for _, a := range l.Items {
			own := slices.Contains(rbac.Accounts, a.Name) || a.Name == "rollcall-try" || a.Name == rbac.MemberAccount
			if strings.HasSuffix(a.Name, "-"+x.account) || strings.HasPrefix(a.Name, x.account+"-") && !own {
				return remedy.New("ServiceAccount %s exists, but Rollcall's names are fixed: remove namePrefix and nameSuffix from your kustomization, and run %s",
					a.Name, remedy.Kubectl("apply -k DIRECTORY"))
			}
		}
	}
	return x.reinstall(ctx)
}

// checkUserPermissions checks whether the user can submit operations. It never fails, because a user may only need
// to inspect networks.
func (x *examination) checkUserPermissions(ctx context.Context) {
	const check = "your permissions"
	m, err := rbac.Read("components/user-roles")
	if err != nil {
		x.note(check, Unknown, "%v", err)
		return
	}
	var all []permission
	var commands []remedy.Advice
	for _, role := range slices.Sorted(maps.Keys(m.Roles)) {
		needed := slices.DeleteFunc(expand(m.Roles[role]), func(p permission) bool { return p.resource == "workflows" && !x.usesArgo })
		denied, err := x.denied(ctx, "", needed)
		if err != nil {
			x.note(check, Unknown, "cannot review them: %v", err)
			return
		}
		if len(denied) > 0 {
			all = append(all, denied...)
			commands = append(commands, x.kubectl("create rolebinding USER-%[1]s --role=%[1]s --user=USER", role))
		}
	}
	if len(all) == 0 {
		x.note(check, OK, "you can submit every operation")
		return
	}
	x.add(check, Differs, remedy.New("as an administrator (docs/reference/rbac.md): %s", remedy.Join(" && ", commands...)),
		"some commands will fail, because you lack permission to %s", describe(all))
}
