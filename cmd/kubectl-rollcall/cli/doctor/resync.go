package doctor

import (
	"context"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/census/capability"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/rbac"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

const checkResync = "resync"

// resync reports the nodes whose resync would be refused, or needs a flag or a permission.
func (x *examination) resync(ctx context.Context) {
	if x.units == nil {
		return
	}
	var found []capability.Verdict // the first with each fix
	var byJob []string
	nodes, checker := map[remedy.Advice][]string{}, x.d.Checks(x.units)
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
			x.add(checkResync, Warning, v.Fix, "a resync of %s would fail: %s", names, v.Reason)
		case capability.Yes:
			x.add(checkResync, Warning, v.Fix, "a resync of %s needs preparation: %s", names, v.Reason)
		case capability.Unknown:
			x.note(checkResync, Unknown, "not checked for %s: %s", names, v.Reason)
		}
	}
	if len(byJob) > 0 {
		x.resyncJob(ctx, byJob, len(found) > 0)
	}
}

// resyncJob checks the optional permission to create a Job. hindered is true if a node has another problem.
func (x *examination) resyncJob(ctx context.Context, names []string, hindered bool) {
	m, err := rbac.Read("components/resync-job")
	var denied []permission
	if err == nil {
		denied, err = x.denied(ctx, x.account, expand(m.Roles["rollcall-resync-job"]))
	}
	switch {
	case err != nil:
		x.note(checkResync, Unknown, "cannot review the permissions of ServiceAccount %s: %v", x.account, err)
	case len(denied) == 0 && hindered:
	case len(denied) == 0:
		x.note(checkResync, OK, "ServiceAccount %s may create the Job that replaces chain data", x.account)
	default:
		fix := remedy.New("in a checkout of Rollcall's repository, run %s", x.kubectl("apply -f manifests/components/resync-job/rbac.yaml"))
		if upgrade, _ := x.helmUpgrade(ctx); upgrade != "" {
			fix = remedy.Text(upgrade + " --set resyncJob.enabled=true")
		}
		x.add(checkResync, Absent, remedy.New("when needed: %s", fix), "a resync of %s would fail: without rollcall-node it needs permission to %s", fault.Names(names), describe(denied))
	}
}
