//go:build e2e

package interactions

import "testing"

func TestUpgrades(t *testing.T) {
	runGroup(t, options{name: "upgrades", serverSide: true},
		scenario{"cancelled-upgrade", cancelledUpgrade},
		scenario{"postponed-upgrade", postponedUpgrade},
		scenario{"reverted-image", revertedImage},
		scenario{"declared-upgrade", declaredUpgrade},
		scenario{"halted-chain", haltedChain},
	)
}

func TestRestarts(t *testing.T) {
	runGroup(t, options{name: "restarts"},
		scenario{"replaced-secret", replacedSecret},
		scenario{"copied-volume", copiedVolume},
		scenario{"bad-settings", badSettings},
		scenario{"evicted-roll", evictedRoll},
	)
}

func TestBatches(t *testing.T) {
	runGroup(t, options{name: "batches", validators: 7, candidates: 7, jailAfter: 90},
		scenario{"failed-batch", failedBatch},
	)
}

func TestMembers(t *testing.T) {
	// The fault budget refuses any removal from four validators, which would hide a wrong one.
	runGroup(t, options{name: "members", validators: 5},
		scenario{"roll-after-remove", rollAfterRemove},
		scenario{"cleared-retired", clearedRetired},
	)
}

func TestDevnetManifest(t *testing.T) {
	runGroup(t, options{name: "manifest"},
		scenario{"added-reconcile", addedReconcile},
	)
}

func TestOnDelete(t *testing.T) {
	runGroup(t, options{name: "on-delete", onDelete: true, jailAfter: 60},
		scenario{"owners-on-delete", ownersOnDelete},
		scenario{"jailed-validator", jailedValidator},
	)
}

func TestStatefulSetPerValidator(t *testing.T) {
	runGroup(t, options{name: "each", each: true},
		scenario{"single-pod-rollback", singlePodRollback},
	)
}

func TestHandover(t *testing.T) {
	// A node exits while it has no signer, so the kubelet's restart back-off adds to the silence.
	runGroup(t, options{name: "handover", jailAfter: 270},
		scenario{"killed-handover", killedHandover},
	)
}

func TestRotation(t *testing.T) {
	runGroup(t, options{name: "rotation", rotatesKeys: true},
		scenario{"killed-rotation", killedRotation},
	)
}

// scenario starts and ends with a healthy network, unless it is the last of its group.
type scenario struct {
	name string
	run  func(*testing.T, *network)
}

// runGroup runs scenarios in order on one network, which is created for the first selected one.
func runGroup(t *testing.T, o options, scenarios ...scenario) {
	t.Helper()
	t.Parallel()
	var n *network
	discard := func(t *testing.T) {
		t.Helper()
		if n != nil {
			n.delete(t)
			n = nil
		}
	}
	defer discard(t)
	dir := t.TempDir()
	for _, s := range scenarios {
		t.Run(s.name, func(t *testing.T) {
			defer func() {
				if t.Failed() && n != nil {
					n.logState(t)
					discard(t)
				}
			}()
			if n == nil {
				n = newNetwork(t, o, dir)
				n.start(t)
			}
			s.run(t, n)
			n.awaitHealthy(t)
		})
	}
}
