package doctor

import (
	"context"
	"maps"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/nodepod"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/rbac"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// resyncJob reports validators whose resync needs the optional permission to create a Job.
func (x *examination) resyncJob(ctx context.Context) {
	const check = "resync"
	if x.units == nil || x.units.Set != nil { // a Job cannot resync a pod of a shared StatefulSet
		return
	}
	var names []string
	pods := x.units.Pods()
	for _, o := range slices.Sorted(maps.Keys(pods)) {
		if !x.order.WatchOnly(o) && !x.units.Shared(o) && !nodepod.Runs(workload.NodeContainer(pods[o])) {
			names = append(names, x.order.Name(o))
		}
	}
	if len(names) == 0 {
		return
	}
	m, err := rbac.Read("components/resync-job")
	var denied []permission
	if err == nil {
		denied, err = x.denied(ctx, x.account, expand(m.Roles["rollcall-resync-job"]))
	}
	switch {
	case err != nil:
		x.note(check, Unknown, "cannot review the permissions of ServiceAccount %s: %v", x.account, err)
	case len(denied) == 0:
		x.note(check, OK, "ServiceAccount %s may create the Job that replaces chain data", x.account)
	default:
		fix := x.kubectl("apply -f manifests/components/resync-job/rbac.yaml")
		if upgrade, _ := x.helmUpgrade(ctx); upgrade != "" {
			fix = remedy.Text(upgrade + " --set resyncJob.enabled=true")
		}
		x.add(check, Absent, remedy.New("when needed: %s", fix), "a resync of %s would fail: without rollcall-node it needs permission to %s", fault.Several(names), describe(denied))
	}
}
