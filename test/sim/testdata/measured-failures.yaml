# The failed seeds of the published measurement (see measurements.yaml), with their causes. `make test-sim SEED=N` replays one.
# The causes are model-labelled: they come from reading each trace.
# kind is fault (Rollcall could prevent it), limit, or simulator (its model, its user or its verdict is wrong).
- seed: 2027120234
  invariant: I3
  kind: fault
  cause: >-
    A rotation registered the key of a node that was down, while a mounted ConfigMap had an untried edit. The edit was restored too late. Stored as
    rotation-of-a-stopped-node-with-an-edit.
- seed: 2027120308
  invariant: I6
  kind: fault
  cause: >-
    The last node of an upgrade kept its pod, because its claim was being deleted. Reconcile repeated the upgrade without end. Stored as
    repeated-upgrade-beside-a-deleted-claim.
- seed: 2027120730
  invariant: I10
  kind: simulator
  cause: >-
    The user stopped the forgotten signer, but did not repeat the advised handover, because it had run that command before.
- seed: 2027120787
  invariant: I10
  kind: limit
  cause: >-
    One of two nodes had diverged, and the other lost its data. No node had the chain any longer.
- seed: 2027121127
  invariant: I3
  kind: limit
  cause: >-
    A Kubernetes node was powered off just below an upgrade's height. Its validator needed two slow starts, after a restart had used much of the
    window.
- seed: 2027121191
  invariant: I7
  kind: limit
  cause: >-
    The user deleted a claim and its pod during an upgrade. The empty node is below the height, so it keeps the old binary.
- seed: 2027121252
  invariant: I10
  kind: limit
  cause: >-
    On a halted chain, a binary that migrates the data was rolled without --no-rollback. The rollback could not open that data.
- seed: 2027121348
  invariant: I3
  kind: fault
  cause: >-
    A claim was deleted while a rotation waited. A later run registered the key, and then could not stop the pod. Stored as
    claim-deleted-during-a-rotation.
- seed: 2027121745
  invariant: I7
  kind: limit
  cause: >-
    A node that had lost its volume failed below an upgrade's height, so it keeps the old binary until its resync.
- seed: 2027121961
  invariant: I2
  kind: limit
  cause: >-
    After an upgrade, twelve nodes in a line had their peers' previous addresses. They are reconnected one at a time, and each start takes 400
    seconds.
- seed: 2027121990
  invariant: I10
  kind: fault
  cause: >-
    A rotation's transaction waited for a block, and blocked the resync that would have ended the halt. Stored as
    rotation-blocks-the-repair-of-a-halt.
