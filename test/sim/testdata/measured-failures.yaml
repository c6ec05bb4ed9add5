# The failed seeds of the published measurement (see measurements.yaml), with their causes. `make test-sim SEED=N` replays one.
# The causes are model-labelled: they come from reading each trace and the code, and no proposed fix has been tested.
# kind is fault (Rollcall could prevent it), limit, or simulator (its model, its user or its verdict is wrong).
# fixed names the stored history of a fix that came after the measurement. That seed passes now.
- seed: 2027040037
  invariant: I3
  kind: fault
  fixed: resync-too-late-for-a-return
  cause: >-
    The zone of validator-0 loses power for 45 s, and the user resyncs that validator during the outage. With 34 blocks left, Rollcall returns to the
    previous data, although the pod with the new data is only 12 s into a normal start of 20 s; the extra Job and the second start cost about 20
    blocks. The validator signs again just before its limit, and a few late votes then jail it. mustRevertNow
    (steps/internal/operations/resync/wait.go) should let a pod that has not crashed finish its start when a return would take longer;
    slow-resync-of-an-isolated-node is related, but has no deadline.
- seed: 2027040118
  invariant: I3
  kind: limit
  cause: >-
    validator-4 is isolated for 10 s, and a roll then gives it a template that does not sign. The run is killed just before the deletion for the
    rollback, no watcher runs, and the next command completes the rollback 18 blocks later, so the validator signs again with about 6 of its 60 blocks
    left. Late votes use those up, and by then the verdict's exemption for a killed run without a successor has expired. Only a watcher or an earlier
    retry would have helped; as in outage-after-restarts-1, faults and restarts use up one slashing window together.
- seed: 2027040157
  invariant: I10
  kind: fault
  fixed: resync-after-a-missing-image
  cause: >-
    Under the user's own OnDelete, the resync of the corrupt validator-2 deploys a pending template whose image cannot be pulled. After the user has
    fixed the template, resync refuses and advises roll, because resyncer.planRevision takes the current template only for a pod in CrashLoopBackOff.
    That roll crashes on the corrupt data, and its rollback restores the missing image over the user's fix, because ProvenRevision counts the revision
    of the failed resync as proven; the simulated user does not apply the fix again, but that would only repeat the cycle. planRevision should take
    the current template for every pod that cannot start, and rollbackRevision should not return to a revision that has never started.
- seed: 2027040370
  invariant: I10
  kind: fault
  fixed: unrecorded-failure-of-a-roll
  cause: >-
    The chain cancels upgrade v3, and the run removes the entry from spec.upgrades, but one failed read keeps Session.recordFailure from recording its
    end, so the operation stays Running. Reconcile resumes it again and again, and fails with "spec.upgrades has no entry"; the advised upgrade
    reports the cancellation before it takes the lock, so it does not end the old operation either. All validators sign in the end, but the network
    stays stalled. recordFailure should retry the record of a final failure, and a resumed upgrade that the chain has cancelled should end its
    operation.
- seed: 2027040581
  invariant: I10
  kind: simulator
  cause: >-
    A roll --no-rollback of a migrating binary is refused during an outage, and 4 s later the watcher deploys that template without the flag, and
    rolls the corrupt validator-0 back to a binary that cannot open its data, as in the stored migration-without-its-flag. The advised resync would
    repair the node, but container.migrate (test/sim/migration.go) keeps validator.format when the data is replaced, so the old binary also rejects
    the snapshot of the unmigrated network; new data should reset that format. Separately, Rollcall should keep the flag of a refused roll for that
    template, because planning records it (AcceptRollout) only with an accepted plan.
- seed: 2027040619
  invariant: I10
  kind: fault
  fixed: resync-past-an-upgrade-after-a-missing-image
  cause: >-
    validator-0 has diverged and missed an upgrade, so its resync deploys the pending template, whose image cannot be pulled. As in 2027040157, resync
    then refuses the corrected template and advises roll, which crashes on the diverged data and restores the missing image over the user's fix. Here
    the OnDelete strategy is Rollcall's own pin, and the restored template is shared, so any other lost pod would get the missing image too. The same
    fix in resyncer.planRevision and rollbackRevision applies.
- seed: 2027040637
  invariant: I6
  kind: fault
  fixed: rollback-of-a-bystander-without-its-key
  cause: >-
    After a refused handover, the user deletes the pod of validator-0, which is the only peer of all other nodes and has no private key, and the chain
    halts when its forgotten standby stops during an automatic roll. The rollback leaves validator-0 waiting for a signer, and Runner.Reconnect
    (steps/internal/restart/reconnect.go) restarts the other four nodes 20 times in vain. Each of four runs times out after 12 minutes or more with
    advice about peers or doctor, and the simulated user, who waits for reconcile to give up, never gets to restore the key. On a halted chain, the
    wait should stall at once with the advice of KeyMismatch if a restarted validator has no key, and should not redial the other nodes.
- seed: 2027040681
  invariant: I2
  kind: fault
  fixed: halted-node-as-the-only-peer
  cause: >-
    Peers are listed by pod name, and an upgrade restarts four validators together, so their only peer is validator-4, which keeps the old binary
    because its Secret has a key from an interrupted handover. That node is halted and relays no votes, but it responds, so the mesh counts it as a
    connection: Rollcall redials no node, and reports that the nodes show no fault while the chain stays halted. findCutOffGroups
    (steps/internal/restart/reconnect.go) and the diagnosis should not count a node that is halted with the old binary as a relay.
    evictions-with-peers-by-pod-name has the same outdated addresses, but here Rollcall's own restarts cause them.
- seed: 2027040985
  invariant: I3
  kind: fault
  fixed: failed-template-in-a-stopped-copy-source
  cause: >-
    The user removes validator-0, whose StatefulSet is spec.workload.template, and then gives all StatefulSets a template that does not sign; the roll
    fails and is rolled back. A replace copies that template from the stopped StatefulSet and stakes validator-5, which never signs and is jailed.
    CheckStatefulSetsMayStart (internal/plan/templatecopy.go) looks for a failed template only among the expected validators of the copy source, which
    has none, and CheckPodTemplateBeforeStake passes because the copy has a new revision. Both should refuse an unproven copy while a member's pending
    template is recorded as failed; no stored failure has this cause.
- seed: 2027041022
  invariant: I3
  kind: fault
  fixed: lost-reply-to-the-deletion-of-a-job
  cause: >-
    A resync from a slow server gives up in time, and its revert Job confirms the previous data with 30 blocks left. The reply to the deletion of that
    Job times out, which RetryIdempotentWrite does not retry, so the run exits while validator-4 is still scaled to zero. The retry starts 10 s later
    and runs the revert Job again, because the status does not record its result, so the pod starts with only 8 blocks left. replaceData
    (steps/internal/operations/resync/replace.go) should record the confirmed revert before it deletes the Job, and deleteJobs should retry a timeout;
    no stored failure has this cause.
- seed: 2027041311
  invariant: I2
  kind: fault
  fixed: new-claim-during-an-upgrade
  cause: >-
    An upgrade is terminated at its height before it deletes any pod, and the user then deletes the claim and the pod of validator-2. The resumed
    upgrade takes the empty volume for a loss in its own restart, blames the mounts, and refuses to restart the other four validators, which have a
    quorum (332 of 456 power). The chain stays halted until the user sets accept-data-loss, which the verdict does not wait for. checkNodeData
    (steps/internal/gate/datasurvival.go) should not hold a loss against the mounts if the claim is newer than the old pod; no stored failure has this
    cause.
- seed: 2027041357
  invariant: I2
  kind: fault
  fixed: restart-as-a-node-resumes-the-chain
  cause: >-
    The chain halts at height 63 when a zone loses power while validator-2 is isolated, and resumes with the vote of validator-2 as its isolation
    ends, before the whole zone votes again. The waiting roll takes block 64 as evidence that its census is current, but the latest canonical commit
    is that of block 63, so it restarts validator-2 as a validator that does not sign. The stored restart-as-a-node-returns-3 has the same cause: in
    both, the node returns before the last check, and isPossiblySigning (internal/plan/roll.go) misses it because its pod is old. After a gap between
    blocks, chainAdvances (steps/internal/operations/roll/roll.go) should require a second block, whose commit shows who has resumed the chain.
- seed: 2027041608
  invariant: I3
  kind: fault
  fixed: recovery-finished-by-a-scale-up
  cause: >-
    A scale-up finishes a terminated recover but leaves Rollcall's OnDelete on the StatefulSet, and no reconcile runs before the user stages the image
    of a fork and deletes the pod of validator-2. That pod gets the new binary early, the halt height is refused because of the pending template, and
    validator-2 diverges at that height and is jailed. The run that finishes a recovery should remove the pin; no stored failure has this cause.
- seed: 2027041958
  invariant: I7
  kind: simulator
  cause: >-
    The user deletes the volume of validator-2, which has its own StatefulSet, 1 s after the chain has halted for an upgrade, and the double-sign
    guard refuses to start the empty node. The node has not halted for the upgrade, so Rollcall deliberately keeps chain:v1 for it. The function fits
    (test/sim/invariants.go) accepts the old binary on an empty volume only if the pod is older than the upgrade's block, so it objects as soon as the
    chain resumes, as in the stored empty-volume-below-an-upgrade. It should accept the old binary for every node that has been waiting without data
    since before the chain resumed.
- seed: 2027041985
  invariant: I3
  kind: limit
  cause: >-
    Under the user's own OnDelete, the user deletes the pod of validator-3, which gets a pending template that never signs; the next roll is refused,
    and the one after it has a missing image. Its rollback restores validator-3, but 98 of the 100 allowed blocks are gone by then. The restarts that
    two upgrades demand within the same slashing window cost the last 2 blocks, as in the stored outage-and-upgrade-1. Rollcall can neither postpone
    nor shorten those restarts, so it could only warn in the upgrade's plan.
