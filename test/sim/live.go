package sim

import (
	"errors"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/test/history"
	"github.com/rollcall-dev/rollcall/test/sim/chainmodel"
)

// This file models a live network: external validators, witnesses, and their faults.

var (
	witnessEndpoints = []chain.Endpoint{"http://witness-0", "http://witness-1"}
	errRateLimited   = errors.New("HTTP status 429")
)

const (
	witnessLag   = 6 // blocks
	diskFull     = "no space left on device"
	prunedBlocks = 12 // that a pruned witness keeps
)

// witness is the state of one entry of spec.chain.witnesses.
type witness struct {
	fault  history.Kind
	until  time.Time
	height int64 // when the fault began
}

// managed returns the number of validators with which the network starts.
func (w *world) managed() int {
	if w.Sole {
		return 1
	}
	if w.Arriving {
		return w.genesis() - 1
	}
	return w.genesis()
}

// startStrangers runs the genesis validators that the network does not manage.
func (w *world) startStrangers() {
	for _, v := range w.validators[w.managed():w.genesis()] {
		v.elsewhere = &chainmodel.Node{Key: v.diskKey, Version: 1, Disk: &v.disk}
		if w.chain.Start(v.elsewhere); w.Arriving {
			w.prepareArrival(v)
		}
	}
}

// addLiveSpec adds the witnesses to a ValidatorNetwork's spec, and limits it to a sole validator.
func (w *world) addLiveSpec(spec map[string]any) {
	if w.Witnesses {
		chainSpec, _ := spec["chain"].(map[string]any)
		chainSpec["witnesses"] = []any{string(witnessEndpoints[0]), string(witnessEndpoints[1])}
	}
	if !w.Sole {
		return
	}
	safety, _ := spec["safety"].(map[string]any)
	safety["minValidators"] = int64(1)
	if workload, ok := spec["workload"].(map[string]any); ok {
		workload["names"] = []any{validatorName(0)}
	}
}

// injectLive injects a fault of a live network.
func (w *world) injectLive(a history.Action, v *validator) {
	if a.Kind == history.FreezeNode {
		if v.container.running() && v.container.node.Synced && v.container.node.Failure == "" {
			w.stoppedByFault(v, time.Second, visibleOnChain)
			v.container.node.Failure = diskFull
			v.recordWhile(fullDisk, func(v *validator) bool { return v.container.node.Failure == diskFull })
		} else {
			w.noTarget = true
		}
		return
	}
	length := time.Duration(a.N) * time.Second
	broken := witness{fault: a.Kind, until: time.Now().Add(length), height: w.chain.Height()}
	w.witnesses[0] = broken
	if a.Kind == history.WitnessesLag || a.Kind == history.WitnessesDown {
		w.witnesses[1] = broken
	}
	w.extendFaults(length)
	// These faults leave no evidence, or stop every run by design. A sole validator whose node is
	// down meanwhile may be jailed. Rollcall must cope with all other faults of witnesses.
	if w.witnessesDown() || a.Kind == history.WitnessForked || a.Kind == history.WitnessOtherChain {
		v.recordUntil(noWitness, broken.until)
	}
}

// unnoticedBlocks is how many missed blocks Ready may overlook. Without a witness, a sole validator's
// frozen node is a halt to Rollcall, which takes longer to recognize.
func (w *world) unnoticedBlocks() int {
	if w.Sole && (!w.Witnesses || w.witnessesDown()) {
		return int(haltVisible / time.Second)
	}
	return recentBlocks
}

func (w *world) witnessesDown() bool {
	return w.witnesses[1].fault == history.WitnessesDown && time.Now().Before(w.witnesses[1].until)
}

// serveWitness answers a query to a witness.
func (w *world) serveWitness(s *witness, q chainmodel.Query) (chainmodel.Answer, error) {
	fault, earliest, height := s.fault, int64(1), w.chain.Height()
	if time.Now().After(s.until) {
		fault = ""
	}
	// The order of concurrent queries varies, so the time decides which of them fail.
	unlucky := time.Since(w.began).Milliseconds()/700%2 == 0
	switch {
	case fault == history.WitnessDown, fault == history.WitnessesDown:
		return chainmodel.Answer{}, errRefused
	case fault == history.WitnessLimited && unlucky:
		return chainmodel.Answer{}, errRateLimited
	case fault == history.WitnessFrozen:
		height = s.height
	case fault == history.WitnessesLag:
		height -= witnessLag
	case fault == history.WitnessBalanced && (unlucky != (q.To > 0)): // commits come from the other backend
		height -= 2
	case fault == history.WitnessPruned:
		earliest = height - prunedBlocks
	}
	a := w.chain.Witness(earliest, height, q)
	switch fault {
	case history.WitnessForked:
		a = a.Forked()
	case history.WitnessOtherChain:
		a.Node.ChainID = "other-1"
	}
	return a, nil
}
