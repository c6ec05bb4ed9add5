package doctor

import (
	"context"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/cmd/kubectl-rollcall/cli/members"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/rbac"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// clusters checks each member cluster: the user's context, the CRDs, the stored credentials and their permissions.
func (x *examination) clusters(ctx context.Context) {
	if x.n == nil || x.n.Spec.Clusters == nil {
		return
	}
	all := x.contexts.Inspect(ctx, x.n.Spec.Clusters.Names)
	var addresses []string
	for _, m := range all {
		check := "cluster " + m.Name
		// A network whose validators run in one cluster does not require the user to have contexts.
		if apierrors.IsForbidden(m.Err) || m.Err != nil && !roster.OrderOf(x.n).Spread() {
			x.note(check, Unknown, "%s", step.Advice(m.Err))
			continue
		}
		err := m.Err
		if err == nil {
			err = m.CheckCredentials(ctx, all)
		}
		if err != nil {
			x.addError(check, err, x.plugin(remedy.AddCluster(m.Name)))
			continue
		}
		x.memberPermissions(ctx, check, m, all)
		addresses = append(addresses, m.Name+" at "+m.Address(all))
	}
	if len(addresses) == len(all) {
		x.memberAddresses(strings.Join(addresses, ", "))
	}
}

// memberAddresses reports what is known about the stored addresses of members that all respond to the user.
func (x *examination) memberAddresses(list string) {
	const check = "member addresses"
	if ready := meta.FindStatusCondition(x.n.Status.Conditions, v1alpha1.ConditionReady); ready != nil && ready.Reason == v1alpha1.ReasonClusterUnknown {
		x.add(check, Unknown, remedy.New("if that continues, check the firewalls, or add --server URL to: %s", x.plugin(remedy.AddCluster("NAME"))),
			"every member responds to you, but a pod reported: %s; pods use %s", ready.Message, list)
		return
	}
	x.note(check, Unknown, "not tested from a pod: %s", list)
}

// memberPermissions reviews what the stored credentials may do in a member.
func (x *examination) memberPermissions(ctx context.Context, check string, m *members.Member, all []*members.Member) {
	const valid = "responds, has the CRDs, and accepts the stored credentials"
	if !x.order.Spread() {
		x.note(check, OK, valid)
		return
	}
	grant, err := rbac.ForMember(x.n.Namespace)
	if err != nil {
		x.note(check, Unknown, "%v", err)
		return
	}
	shared := expand(grant.Role.Rules)
	needed := slices.Concat(shared, expand(rbac.Rules(x.n, x.order, x.reachable())), expand(rbac.SpreadRules()))
	denied, err := x.deniedAt(ctx, m.AsRuns(all), "", needed)
	switch {
	case err != nil:
		x.note(check, Unknown, "cannot review the permissions of the stored credentials: %v", err)
	case len(denied) == 0:
		x.note(check, OK, valid+", which have all %d permissions", len(needed))
	default:
		fix := x.plugin(remedy.ApplyRBAC())
		if slices.Contains(shared, denied[0]) {
			fix = remedy.New("%s && %s", x.plugin(remedy.AddCluster(m.Name)), fix)
		}
		x.add(check, Failed, fix, "the stored credentials lack permission to %s", describe(denied))
	}
}

// clientsOf returns the clients of a node's cluster.
func (x *examination) clientsOf(ordinal int) *kube.Clients {
	return x.d.Clients.In(x.order.Cluster(ordinal))
}

// unknown reports whether a node's cluster could not be read.
func (x *examination) unknown(ordinal int) bool {
	return x.units != nil && x.units.Each[ordinal].Unknown != nil
}

// readable returns the desired validators whose clusters could be read, and adds a finding about the others.
func (x *examination) readable(check string) []int {
	all := roster.Ordinals(x.ordinals())
	known := slices.DeleteFunc(slices.Clone(all), x.unknown)
	for _, o := range all.Without(known) {
		x.note(check, Unknown, "not checked for %s: %s", x.order.Name(o), x.units.Each[o].Lacks)
	}
	return known
}

// commandIn directs the kubectl commands of a fix at a member cluster.
func commandIn(cluster string, fix remedy.Advice) remedy.Advice {
	return fix.Map(func(c remedy.Command) remedy.Advice {
		if c.Type == remedy.TypeKubectl || c.Type == remedy.TypeEdit {
			c = c.InCluster(cluster)
		}
		return c.Advice()
	})
}

// kubectlFor returns a command for the cluster of a node.
func (x *examination) kubectlFor(ordinal int, format string, args ...any) remedy.Advice {
	return commandIn(x.order.Cluster(ordinal), x.kubectl(format, args...))
}
