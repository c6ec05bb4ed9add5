# The failed seeds of the published measurement (see measurements.yaml), with their causes. `make test-sim SEED=N` replays one.
# The causes are model-labelled: they come from reading each trace. Every seed also fails on commit 8bb9c874.
# kind is fault (Rollcall could prevent it), limit, or simulator (its model, its user or its verdict is wrong).
# fixed names the stored history of a fix that came after the measurement. That seed passes now.
- seed: 2027050145
  invariant: I2
  kind: limit
  cause: >-
    During an upgrade, the nodes have their peers' previous addresses. The chain resumes for one block as a late node returns, and halts again when
    that node exits for the upgrade. Rollcall has deleted no pod since the upgrade's restart.
- seed: 2027050167
  invariant: I3
  kind: fault
  fixed: upgrade-as-a-resync-catches-up
  cause: >-
    A resync took the node's exit at an upgrade's height for a failure of the new data, and returned to the diverged data.
- seed: 2027050245
  invariant: I2
  kind: simulator
  cause: >-
    The peers form a line, and the node in its middle has no key. The chain is halted in any case, but the verdict finds no cause for the absence of a
    node that is being redialed.
- seed: 2027050317
  invariant: I2
  kind: limit
  cause: >-
    As in 2027050145.
- seed: 2027050403
  invariant: I3
  kind: simulator
  cause: >-
    The database is corrupt, and the archive of the resync is damaged. The verdict counts the blocks of the node's slow start on its corrupt data as a
    restart.
- seed: 2027050415
  invariant: I7
  kind: limit
  cause: >-
    The node of a validator whose key has moved away has no signer, so it never reaches the halt height, and keeps the old binary. The upgrade reports
    it as not upgraded.
- seed: 2027050510
  invariant: I10
  kind: fault
  fixed: stalled-handover-on-a-halted-chain
  cause: >-
    On a halted chain, a handover advised the removal of the private key, and was then refused for the halt.
- seed: 2027050731
  invariant: I10
  kind: fault
  fixed: pause-with-peers-by-pod-name
  cause: >-
    The restarted validator of two had no peer because of a cached address. It was rolled back without a redial, and the template was blamed.
- seed: 2027050734
  invariant: I10
  kind: fault
  fixed: stalled-after-a-missed-halt-height
  cause: >-
    Stalled kept the transient error of a repair that was no longer needed.
- seed: 2027050817
  invariant: I2
  kind: simulator
  cause: >-
    As in 2027050245, with a node in the middle of the line that is down.
- seed: 2027050908
  invariant: I7
  kind: limit
  cause: >-
    A node without its key has not halted for the upgrade, so it keeps the old binary when the user deletes its pod. See failures/empty-volume-below-
    an-upgrade.
- seed: 2027050948
  invariant: I10
  kind: fault
  fixed: handover-to-a-slow-node
  cause: >-
    A handover waited two minutes for the new signer, although the node needs 400 s to start.
- seed: 2027050975
  invariant: I2
  kind: limit
  cause: >-
    As in 2027050145.
- seed: 2027051525
  invariant: I10
  kind: fault
  fixed: crashing-template-on-a-halted-chain
  cause: >-
    After a roll without a rollback on a halted chain, a later rollback returned to the crashing template.
- seed: 2027051627
  invariant: I10
  kind: fault
  fixed: resync-under-a-crashing-template
  cause: >-
    A rollback returned to a template that had never worked, so the resync failed too.
- seed: 2027051653
  invariant: I3
  kind: limit
  cause: >-
    An evicted pod gets a template that is ready and does not sign, during an interrupted upgrade. A jailed validator cannot show that it would sign,
    so it is unjailed.
- seed: 2027051754
  invariant: I10
  kind: fault
  fixed: handover-without-a-pod
  cause: >-
    The StatefulSet was scaled down during a stalled handover. The advice did not name the missing pod, and the handover blocked the scale-up.
- seed: 2027051760
  invariant: I3
  kind: limit
  cause: >-
    The run is cut off after it has replaced four of six pods for an upgrade, and no other run starts within the slashing window.
- seed: 2027051886
  invariant: I3
  kind: limit
  cause: >-
    A pod of a shared StatefulSet is lost with its Kubernetes node below an upgrade's height, and returns with the new binary. It needs the advised
    resync.
