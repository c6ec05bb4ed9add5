package reconciler

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/configmaps"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// trackConfigMaps records the edits of the nodes' ConfigMaps, copies the content with which the nodes work, and deletes the copies
// that no rollback may use.
func trackConfigMaps(ctx context.Context, s *step.Session, observed *census.Census, memo *Memo) {
	states, proven, pods := observed.NodeStates, network.ProvenPods(s.Network, observed), fnv.New64a()
	var loaded []workload.Reference
	for _, node := range observed.AllNodes() {
		for _, name := range configmaps.Names(node.Pod) {
			loaded = append(loaded, workload.Reference{Kind: workload.KindConfigMap, Name: name})
			fmt.Fprint(pods, node.Pod.UID)
		}
	}
	if len(loaded) == 0 && len(s.Network.Status.ConfigMaps) == 0 {
		return
	}
	err := memo.run(fmt.Sprint("ConfigMaps ", pods.Sum64(), len(proven)), s.Now(), true, func() ([]workload.Reference, error) {
		errs := []error{s.ObserveConfigMaps(ctx, states, states.ExpectedNodes())}
		keeper := configmaps.NewKeeper(s.Clients, s.Network, states)
		_, err := keeper.Copy(ctx, proven, false)
		errs = append(errs, err)
		for _, cluster := range keeper.Clusters() {
			_, err = keeper.Prune(ctx, cluster)
			errs = append(errs, err)
		}
		if err = errors.Join(errs...); fault.HasCode(err, fault.Config) {
			s.Log.Debug("the copies of the nodes' ConfigMaps are not current", "error", err) // doctor reports the missing permission
			err = nil
		}
		return loaded, err
	})
	if err != nil && !fault.HasCode(err, fault.LockLost) {
		s.Log.Warn("the copies of the nodes' ConfigMaps are not current", "error", err)
	}
}
