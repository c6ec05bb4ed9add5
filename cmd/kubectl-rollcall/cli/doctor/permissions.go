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

const checkPermissions = "permissions"

// needs are the permissions of one ServiceAccount, by the command that grants them.
type needs struct {
	installed    []permission // from the installation's manifests
	network      []permission // from the network's Role
	ownWorkloads []permission // from the component of that name
}

// permissions reviews what the manifests of this version declare for each ServiceAccount in use,
// and what the network's Role declares for the validators in use.
func (x *examination) permissions(ctx context.Context) {
	ns := x.d.Clients.Namespace
	if x.lacksAccount(ctx, x.account) {
		x.add(checkPermissions, Failed, x.withoutAccount(ctx), "ServiceAccount %s/%s does not exist", ns, x.account)
		return
	}
	accounts, err := x.needs(ctx)
	if err != nil {
		x.note(checkPermissions, Unknown, "%v", err)
		return
	}
	names := slices.Sorted(maps.Keys(accounts))
	before, total := len(x.checks), 0
	reported := map[string]int{} // the index of the check, by the denied permissions
	for _, account := range names {
		if account != x.account && x.lacksAccount(ctx, account) {
			x.add(checkPermissions, Failed, x.reinstall(ctx), "ServiceAccount %s/%s does not exist", ns, account)
			continue
		}
		n := accounts[account]
		all := slices.Concat(n.installed, n.network, n.ownWorkloads)
		total += len(all)
		denied, err := x.denied(ctx, account, all)
		if err != nil {
			x.note(checkPermissions, Unknown, "cannot review the permissions of ServiceAccount %s: %v", account, err)
			return
		}
		what := describe(denied)
		if i, again := reported[what]; again {
			x.checks[i].message = remedy.New("%s; so does %s", x.checks[i].message, account)
			x.checks[i] = x.checks[i].For(remedy.Caller{Via: remedy.ViaPlugin})
		} else if what != "" {
			reported[what] = len(x.checks)
			x.add(checkPermissions, Failed, x.grant(ctx, n, denied), "ServiceAccount %s lacks permission to %s", account, what)
		}
	}
	if len(x.checks) == before {
		x.note(checkPermissions, OK, "all %d are granted, to %s", total, strings.Join(names, ", "))
	}
}

func (x *examination) lacksAccount(ctx context.Context, name string) bool {
	_, err := x.d.Clients.Kube.CoreV1().ServiceAccounts(x.d.Clients.Namespace).Get(ctx, name, metav1.GetOptions{})
	return apierrors.IsNotFound(err)
}

// grant returns the commands that give an account its denied permissions.
func (x *examination) grant(ctx context.Context, n *needs, denied []permission) remedy.Advice {
	lacks := func(some []permission) bool {
		return slices.ContainsFunc(denied, func(p permission) bool { return slices.Contains(some, p) })
	}
	var commands []remedy.Advice
	if lacks(n.installed) {
		commands = append(commands, x.reinstall(ctx))
	}
	if lacks(n.network) {
		commands = append(commands, x.plugin(remedy.ApplyRBAC()))
	}
	if lacks(n.ownWorkloads) {
		commands = append(commands, remedy.New("%s && %s",
			x.kubectl("create role rollcall-create-workloads --verb=create --resource=statefulsets"), x.kubectl("create rolebinding rollcall-create-workloads --role=rollcall-create-workloads --serviceaccount=%s:%s", x.n.Namespace, x.account)))
	}
	return remedy.Join("; ", commands...)
}

// needs returns the permissions of each ServiceAccount that an installed part uses.
func (x *examination) needs(ctx context.Context) (map[string]*needs, error) {
	shared, err := rbac.SharedRules()
	if err != nil {
		return nil, err
	}
	var named []permission
	if x.n != nil {
		named = expand(rbac.Rules(x.n, x.order, x.reachable()))
	}
	dirs, budgets := x.installedParts(ctx)
	accounts := map[string]*needs{}
	for _, dir := range dirs {
		m, err := rbac.Read(dir)
		if err != nil {
			return nil, err
		}
		for account, roles := range m.Bound {
			if account == rbac.Accounts[0] {
				account = x.account
			}
			// The last two directories only add to the accounts of other parts.
			if accounts[account] == nil && (dir == drainGuard || dir == ownWorkloads) || account == "rollcall-try" && !x.usesArgo {
				continue
			}
			if accounts[account] == nil {
				accounts[account] = &needs{}
			}
			n := accounts[account]
			for _, role := range roles {
				switch rules := m.Roles[role]; {
				case role == rbac.Accounts[0]:
					n.installed, n.network = append(n.installed, expand(shared)...), named
				case dir == ownWorkloads:
					n.ownWorkloads = expand(rules)
				case dir == drainGuard:
					n.installed = append(n.installed, expand(withNames(rules, budgets))...)
				default:
					n.installed = append(n.installed, expand(rules)...)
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

// installedParts returns the directories below manifests whose permissions the namespace needs, and
// the budgets of the drain guard.
func (x *examination) installedParts(ctx context.Context) (dirs, budgets []string) {
	c, ns := x.d.Clients, x.d.Clients.Namespace
	dirs = []string{"base"}
	if j, err := c.Kube.BatchV1().CronJobs(ns).Get(ctx, "reconcile", metav1.GetOptions{}); err == nil {
		dirs, budgets = append(dirs, "components/cronjob"), x.guardedBudgets(ctx, j.Spec.JobTemplate.Spec.Template.Spec)
	}
	if _, err := c.Kube.AppsV1().Deployments(ns).Get(ctx, "rollcall-watch", metav1.GetOptions{}); err == nil {
		dirs = append(dirs, "components/watcher")
	}
	if _, err := c.Dynamic.Resource(argoResource("workflowtemplates")).Namespace(ns).Get(ctx, "backup-state", metav1.GetOptions{}); err == nil {
		dirs = append(dirs, "components/backup")
	}
	if len(budgets) > 0 {
		dirs = append(dirs, drainGuard)
	}
	if x.n != nil && x.n.Spec.Workload.Template != "" {
		dirs = append(dirs, ownWorkloads)
	}
	return dirs, budgets
}

// guardedBudgets follows the pod's reference, because kustomize adds a hash to the ConfigMap's name.
func (x *examination) guardedBudgets(ctx context.Context, pod corev1.PodSpec) []string {
	for _, v := range pod.Containers[0].Env {
		if v.Name != "ROLLCALL_GUARD" {
			continue
		}
		if v.ValueFrom != nil && v.ValueFrom.ConfigMapKeyRef != nil {
			ref := v.ValueFrom.ConfigMapKeyRef
			if m, err := x.d.Clients.Kube.CoreV1().ConfigMaps(x.d.Clients.Namespace).Get(ctx, ref.Name, metav1.GetOptions{}); err == nil {
				v.Value = m.Data[ref.Key]
			}
		}
		return strings.Fields(strings.ReplaceAll(v.Value, ",", " "))
	}
	return nil
}

// reachable are the validators that the next operation can act on: the desired ones, the next
// candidate, and any other whose pod runs.
func (x *examination) reachable() []int {
	ordinals := slices.Concat(x.ordinals(), x.candidate)
	if x.units != nil && x.units.Set != nil { // a roll also updates the retired pods of a shared StatefulSet
		ordinals = slices.AppendSeq(ordinals, maps.Keys(x.units.Pods()))
	}
	slices.Sort(ordinals)
	return x.order.NodesOf(ordinals).And(nil)
}

// withoutAccount returns the fix for a missing ServiceAccount of the runs.
func (x *examination) withoutAccount(ctx context.Context) remedy.Advice {
	if l, err := x.d.Clients.Kube.CoreV1().ServiceAccounts(x.d.Clients.Namespace).List(ctx, metav1.ListOptions{}); err == nil {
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

// ownPermissions reviews whether the user can submit operations. A user who only inspects networks
// need not, so the check never fails.
func (x *examination) ownPermissions(ctx context.Context) {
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
			all, commands = append(all, denied...), append(commands, x.kubectl("create rolebinding USER-%[1]s --role=%[1]s --user=USER", role))
		}
	}
	if len(all) == 0 {
		x.note(check, OK, "you can submit every operation")
		return
	}
	x.add(check, Differs, remedy.New("as an administrator (docs/reference/rbac.md): %s", remedy.Join(" && ", commands...)),
		"some commands will fail, because you lack permission to %s", describe(all))
}
