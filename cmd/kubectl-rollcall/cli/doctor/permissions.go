package doctor

import (
	"context"
	"maps"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/rbac"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// requiredPermissions are the permissions of one ServiceAccount, grouped by the source that grants them.
type requiredPermissions struct {
	installed    []permission // from the installation's manifests
	network      []permission // from the network's Role
	ownWorkloads []permission // from manifests/components/own-workloads, which lets Rollcall create StatefulSets
}

// checkPermissions checks that each ServiceAccount in use has the permissions that this version's manifests declare,
// and those that the network's Role declares for the current validators.
func (e *examination) checkPermissions(ctx context.Context) {
	ns := e.session.Clients.Namespace
	if e.lacksAccount(ctx, e.serviceAccount) {
		e.reportWithFix(diag.Permissions, diag.Failed, e.adviceForMissingAccount(ctx), "ServiceAccount %s/%s does not exist", ns, e.serviceAccount)
		return
	}
	accounts, err := e.permissionsByAccount(ctx)
	if err != nil {
		e.report(diag.Permissions, diag.Unknown, "%v", err)
		return
	}
	names := slices.Sorted(maps.Keys(accounts))
	checksBefore, total := len(e.checks), 0
	reported := map[string]int{} // from a list of denied permissions to the index of the check that reports it
	for _, account := range names {
		if account != e.serviceAccount && e.lacksAccount(ctx, account) {
			e.reportWithFix(diag.Permissions, diag.Failed, e.reinstallAdvice(ctx), "ServiceAccount %s/%s does not exist", ns, account)
			continue
		}
		required := accounts[account]
		all := slices.Concat(required.installed, required.network, required.ownWorkloads)
		total += len(all)
		denied, err := e.deniedPermissions(ctx, account, all)
		if err != nil {
			e.report(diag.Permissions, diag.Unknown, "cannot review the permissions of ServiceAccount %s: %v", account, err)
			return
		}
		deniedText := describePermissions(denied)
		if i, alreadyReported := reported[deniedText]; alreadyReported {
			e.checks[i].Message += "; so does " + account
		} else if deniedText != "" {
			reported[deniedText] = len(e.checks)
			e.reportWithFix(diag.Permissions, diag.Failed, e.adviceForPermissions(ctx, required, denied),
				"ServiceAccount %s lacks permission to %s", account, deniedText)
		}
	}
	if len(e.checks) == checksBefore {
		e.report(diag.Permissions, diag.OK, "all %d are granted, to %s", total, strings.Join(names, ", "))
	}
}

func (e *examination) lacksAccount(ctx context.Context, name string) bool {
	_, err := e.session.Clients.Kube.CoreV1().ServiceAccounts(e.session.Clients.Namespace).Get(ctx, name, metav1.GetOptions{})
	return apierrors.IsNotFound(err)
}

// adviceForPermissions returns the commands that give a ServiceAccount its denied permissions.
func (e *examination) adviceForPermissions(ctx context.Context, required *requiredPermissions, denied []permission) remedy.Advice {
	isAnyDenied := func(permissions []permission) bool {
		return slices.ContainsFunc(denied, func(p permission) bool { return slices.Contains(permissions, p) })
	}
	var commands []remedy.Advice
	if isAnyDenied(required.installed) {
		commands = append(commands, e.reinstallAdvice(ctx))
	}
	if isAnyDenied(required.network) {
		commands = append(commands, e.pluginCommand(remedy.ApplyRBAC()))
	}
	if isAnyDenied(required.ownWorkloads) {
		commands = append(commands, remedy.New("%s && %s",
			e.kubectlCommand("create role rollcall-create-workloads --verb=create --resource=statefulsets"),
			e.kubectlCommand("create rolebinding rollcall-create-workloads --role=rollcall-create-workloads --serviceaccount=%s:%s",
				e.network.Namespace, e.serviceAccount)))
	}
	return remedy.Join("; ", commands...)
}

// permissionsByAccount returns the required permissions of each ServiceAccount that an installed component uses.
func (e *examination) permissionsByAccount(ctx context.Context) (map[string]*requiredPermissions, error) {
	shared, err := rbac.SharedRules()
	if err != nil {
		return nil, err
	}
	var networkPermissions []permission
	if e.network != nil {
		networkPermissions = expandRules(rbac.RulesForValidators(e.network, e.layout, e.affectedOrdinals()))
	}
	dirs := e.installedComponents(ctx)
	accounts := map[string]*requiredPermissions{}
	for _, dir := range dirs {
		manifests, err := rbac.ReadManifest(dir)
		if err != nil {
			return nil, err
		}
		for account, roles := range manifests.RolesByAccount {
			if account == rbac.ServiceAccounts[0] {
				account = e.serviceAccount
			}
			// This component has no ServiceAccount of its own. It only adds permissions to the accounts of other components.
			onlyExtends := dir == ownWorkloadsDir
			unusedWithoutArgo := account == "rollcall-try" && !e.usesArgo
			if (onlyExtends && accounts[account] == nil) || unusedWithoutArgo {
				continue
			}
			if accounts[account] == nil {
				accounts[account] = &requiredPermissions{}
			}
			required := accounts[account]
			for _, role := range roles {
				switch rules := manifests.Roles[role]; {
				case role == rbac.ServiceAccounts[0]:
					required.installed = append(required.installed, expandRules(shared)...)
					required.network = networkPermissions
				case dir == ownWorkloadsDir:
					required.ownWorkloads = expandRules(rules)
				default:
					required.installed = append(required.installed, expandRules(rules)...)
				}
			}
		}
	}
	return accounts, nil
}

const ownWorkloadsDir = "components/own-workloads"

// installedComponents returns the directories below manifests/ of the installed components.
func (e *examination) installedComponents(ctx context.Context) (dirs []string) {
	clients, ns := e.session.Clients, e.session.Clients.Namespace
	dirs = []string{"base"}
	if _, err := clients.Kube.BatchV1().CronJobs(ns).Get(ctx, "reconcile", metav1.GetOptions{}); err == nil {
		dirs = append(dirs, "components/cronjob")
	}
	if _, err := clients.Kube.AppsV1().Deployments(ns).Get(ctx, "rollcall-watch", metav1.GetOptions{}); err == nil {
		dirs = append(dirs, "components/watcher")
	}
	_, err := clients.Dynamic.Resource(argoResource("workflowtemplates")).Namespace(ns).Get(ctx, "backup-state", metav1.GetOptions{})
	if err == nil {
		dirs = append(dirs, "components/backup")
	}
	if e.network != nil && e.network.Spec.Workload.Template != "" {
		dirs = append(dirs, ownWorkloadsDir)
	}
	return dirs
}

// affectedOrdinals returns the ordinals of the chain nodes that the next operation can act on: the desired validators, the
// validator that joins next, and any other validator with a pod in a shared StatefulSet.
func (e *examination) affectedOrdinals() []int {
	ordinals := slices.Concat(e.desiredOrdinals(), e.nextCandidate)
	if e.workloads != nil && e.workloads.SharedStatefulSet != nil { // a rolling restart also updates the pods of retired validators in a shared StatefulSet
		ordinals = slices.AppendSeq(ordinals, maps.Keys(e.workloads.Pods()))
	}
	slices.Sort(ordinals)
	return e.layout.NodesOf(ordinals).Union(nil)
}

// adviceForMissingAccount returns the advice for a missing ServiceAccount of Rollcall's Workflows and Jobs.
func (e *examination) adviceForMissingAccount(ctx context.Context) remedy.Advice {
	if accounts, err := e.session.Clients.Kube.CoreV1().ServiceAccounts(e.session.Clients.Namespace).List(ctx, metav1.ListOptions{}); err == nil {
		for _, account := range accounts.Items {
			isRollcallAccount := slices.Contains(rbac.ServiceAccounts, account.Name) ||
				account.Name == "rollcall-try" || account.Name == rbac.CrossClusterAccount
			if strings.HasSuffix(account.Name, "-"+e.serviceAccount) || strings.HasPrefix(account.Name, e.serviceAccount+"-") && !isRollcallAccount {
				return remedy.New(
					"ServiceAccount %s exists, but Rollcall's names are fixed: remove namePrefix and nameSuffix from your kustomization, and run %s",
					account.Name, remedy.Kubectl("apply -k DIRECTORY"))
			}
		}
	}
	return e.reinstallAdvice(ctx)
}

// checkUserPermissions checks whether the user can submit operations. It never fails, because a user may only need
// to inspect networks.
func (e *examination) checkUserPermissions(ctx context.Context) {
	const check = diag.UserPermissions
	manifests, err := rbac.ReadManifest("components/user-roles")
	if err != nil {
		e.report(check, diag.Unknown, "%v", err)
		return
	}
	var allDenied []permission
	var commands []remedy.Advice
	for _, role := range slices.Sorted(maps.Keys(manifests.Roles)) {
		needed := slices.DeleteFunc(expandRules(manifests.Roles[role]), func(p permission) bool { return p.resource == "workflows" && !e.usesArgo })
		denied, err := e.deniedPermissions(ctx, "", needed)
		if err != nil {
			e.report(check, diag.Unknown, "cannot review them: %v", err)
			return
		}
		if len(denied) > 0 {
			allDenied = append(allDenied, denied...)
			commands = append(commands, e.kubectlCommand("create rolebinding USER-%[1]s --role=%[1]s --user=USER", role))
		}
	}
	if len(allDenied) == 0 {
		e.report(check, diag.OK, "you can submit every operation")
		return
	}
	e.reportWithFix(check, diag.Info, remedy.New("as an administrator (docs/reference/rbac.md): %s", remedy.Join(" && ", commands...)),
		"some commands will fail, because you lack permission to %s", describePermissions(allDenied))
}
