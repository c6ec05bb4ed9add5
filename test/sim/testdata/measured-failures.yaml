# The failed seeds of the published measurement (see measurements.yaml), with their causes. `make test-sim SEED=N` replays one.
# The causes are model-labelled: they come from reading each trace.
# kind is fault (Rollcall could prevent it), limit, or simulator (its model, its user or its verdict is wrong).
- seed: 2027130574
  invariant: I2
  kind: limit
  cause: >-
    The user broke the template and a mounted ConfigMap just as the chain halted for an upgrade, which is never rolled back.
- seed: 2027130584
  invariant: I7
  kind: limit
  cause: >-
    The user deleted a claim and its pod before an upgrade. The empty node is below the height, so it keeps the old binary.
- seed: 2027130607
  invariant: I2
  kind: limit
  cause: >-
    The user took the key from the only peer of a validator that the upgraded chain needed. Under OrderedReady, that also delayed its pod by two
    minutes.
- seed: 2027130697
  invariant: I3
  kind: limit
  cause: >-
    A node failed with an edited ConfigMap and a template that was rolled with --no-rollback. A ConfigMap stays if its revision must stay.
- seed: 2027130916
  invariant: I10
  kind: simulator
  cause: >-
    A rotation that was signed offline had no timeout height, and its validator was jailed. The user did not invalidate it, as the error advised.
- seed: 2027131016
  invariant: I2
  kind: limit
  cause: >-
    A drain evicted one of two validators just after the other had restarted, and both had outdated addresses. Reconcile restarts no halted chain.
- seed: 2027131188
  invariant: I3
  kind: fault
  cause: >-
    An eviction loaded an edit before the CronJob had seen it. The handover of that node did not restore the edit while it waited for the new
    signer. Stored as handover-of-a-node-that-an-edit-has-stopped.
- seed: 2027131290
  invariant: I7
  kind: fault
  cause: >-
    The user applied the manifests from before an upgrade. One validator's wrong key refused the run that would have corrected the template. Stored
    as old-manifests-beside-a-wrong-key.
- seed: 2027131359
  invariant: I10
  kind: limit
  cause: >-
    A binary that migrates the data was rolled without --no-rollback onto a damaged database. Neither binary could open that data.
- seed: 2027131478
  invariant: I8
  kind: limit
  cause: >-
    A pod was evicted 3 seconds after its claim was deleted. The API server was slow, so the watcher had not closed the budget yet.
- seed: 2027131561
  invariant: I10
  kind: limit
  cause: >-
    Each start took 30 minutes, which is the time limit of a repair. Every repair timed out, and the next one continued the roll.
