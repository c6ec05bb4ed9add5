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

// checkClusters checks each member cluster: the user's context, the CRDs, the stored credentials and their permissions.
func (x *examination) checkClusters(ctx context.Context) {
	if x.network == nil || x.network.Spec.Clusters == nil {
		return
	}
	all := x.contexts.Inspect(ctx, x.network.Spec.Clusters.Names)
	var addresses []string
	for _, m := range all {
		check := "cluster " + m.Name
		// A network whose validators run in one cluster does not require the user to have contexts.
		if apierrors.IsForbidden(m.Err) || m.Err != nil && !roster.OrderOf(x.network).Spread() {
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
		x.checkMemberPermissions(ctx, check, m, all)
		addresses = append(addresses, m.Name+" at "+m.Address(all))
	}
	if len(addresses) == len(all) {
		x.checkMemberAddresses(strings.Join(addresses, ", "))
	}
}

// checkMemberAddresses reports what is known about the stored addresses of members that all respond to the user.
func (x *examination) checkMemberAddresses(list string) {
	const check = "member addresses"
	ready := meta.FindStatusCondition(x.network.Status.Conditions, v1alpha1.ConditionReady)
	if ready != nil && ready.Reason == v1alpha1.ReasonClusterUnknown {
		x.add(check, Unknown,
			remedy.New("if that continues, check the firewalls, or add --server URL to: %s", x.plugin(remedy.AddCluster("NAME"))),
			"every member responds to you, but a pod reported: %s; pods use %s", ready.Message, list)
		return
	}
	x.note(check, Unknown, "not tested from a pod: %s", list)
}

// checkMemberPermissions reviews what the stored credentials may do in a member.
func (x *examination) checkMemberPermissions(ctx context.Context, check string, m *members.Member, all []*members.Member) {
	const valid = "responds, has the CRDs, and accepts the stored credentials"
	if !x.order.Spread() {
		x.note(check, OK, valid)
		return
	}
	grant, err := rbac.ForMember(x.network.Namespace)
	if err != nil {
		x.note(check, Unknown, "%v", err)
		return
	}
	shared := expand(grant.Role.Rules)
	needed := slices.Concat(shared, expand(rbac.Rules(x.network, x.order, x.affectedOrdinals())), expand(rbac.SpreadRules()))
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
	return x.session.Clients.In(x.order.Cluster(ordinal))
}

// clusterUnreadable reports whether the cluster of the node with an ordinal (its index in the network) could not be
// read.
func (x *examination) clusterUnreadable(ordinal int) bool {
	return x.units != nil && x.units.Each[ordinal].Unknown != nil
}

// readableValidators returns the desired validators whose clusters could be read. It adds an Unknown result for each
// of the others.
func (x *examination) readableValidators(check string) []int {
	all := roster.Ordinals(x.desiredOrdinals())
	known := slices.DeleteFunc(slices.Clone(all), x.clusterUnreadable)
	for _, o := range all.Without(known) {
		x.note(check, Unknown, "not checked for %s: %s", x.order.Name(o), x.units.Each[o].Lacks)
	}
	return known
}

// commandIn adds a member cluster's context to the kubectl commands of a fix.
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
