package doctor

import (
	"context"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/census/capability"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/rbac"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

const resyncCheck = "resync"

// checkResync reports the nodes for which a resync (a replacement of their chain data) would be refused, or would
// need a flag or a permission.
func (x *examination) checkResync(ctx context.Context) {
	if x.units == nil {
		return
	}
	var found []capability.Verdict // the first verdict for each distinct fix
	var byJob []string
	nodes, checker := map[remedy.Advice][]string{}, x.session.Checks(x.units)
	for _, o := range x.units.AskedNodes() {
		v, needsJob := capability.Resync(ctx, checker, o)
		if needsJob {
			byJob = append(byJob, x.order.Name(o))
		}
		if v.Reason == "" {
			continue
		}
		if nodes[v.Fix] == nil {
			found = append(found, v)
		}
		nodes[v.Fix] = append(nodes[v.Fix], x.order.Name(o))
	}
	for _, v := range found {
		switch names := strings.Join(nodes[v.Fix], ", "); v.Answer {
		case capability.No:
			x.add(resyncCheck, Warning, v.Fix, "a resync of %s would fail: %s", names, v.Reason)
		case capability.Yes:
			x.add(resyncCheck, Warning, v.Fix, "a resync of %s needs preparation: %s", names, v.Reason)
		case capability.Unknown:
			x.note(resyncCheck, Unknown, "not checked for %s: %s", names, v.Reason)
		}
	}
	if len(byJob) > 0 {
		x.checkResyncJob(ctx, byJob, len(found) > 0)
	}
}

// checkResyncJob checks the optional permission to create a Job. hindered is true if a node has another problem.
func (x *examination) checkResyncJob(ctx context.Context, names []string, hindered bool) {
	m, err := rbac.Read("components/resync-job")
	var denied []permission
	if err == nil {
		denied, err = x.denied(ctx, x.account, expand(m.Roles["rollcall-resync-job"]))
	}
	switch {
	case err != nil:
		x.note(resyncCheck, Unknown, "cannot review the permissions of ServiceAccount %s: %v", x.account, err)
	case len(denied) == 0 && hindered:
	case len(denied) == 0:
		x.note(resyncCheck, OK, "ServiceAccount %s may create the Job that replaces chain data", x.account)
	default:
		fix := remedy.New("in a checkout of Rollcall's repository, run %s", x.kubectl("apply -f manifests/components/resync-job/rbac.yaml"))
		if upgrade, _ := x.helmUpgrade(ctx); upgrade != "" {
			fix = remedy.Text(upgrade + " --set resyncJob.enabled=true")
		}
		x.add(resyncCheck, Absent, remedy.New("when needed: %s", fix),
			"a resync of %s would fail: without rollcall-node it needs permission to %s", fault.Names(names), describe(denied))
	}
}
