# The failed seeds of the published measurement (see measurements.yaml), with their causes. `make test-sim SEED=N` replays one.
# The causes are model-labelled: they come from reading each trace and the code, and no proposed fix has been tested.
# kind is fault (Rollcall could prevent it), limit, or simulator (its model, its user or its verdict is wrong).
- seed: 2027020065
  invariant: I2
  kind: simulator
  cause: >-
    Peers are listed by pod name, so the three validators that a roll has just restarted are connected only to validator-1 and validator-2. The
    Kubernetes node of validator-2 loses power 14 ms before Rollcall deletes the pod of validator-1, which would otherwise have been safe (344 of 460
    power). The halt is real but unforeseeable: quorumNeeds in test/sim/blame.go still counts the vote of a validator whose fault is not visible yet,
    but cutOffBy uses the true connections, and should count that node as a relay too.
- seed: 2027020190
  invariant: I3
  kind: fault
  cause: >-
    The user scales the StatefulSet down, which removes the pod of the bonded validator-3, and then asks for 5 validators. That scale-up and all 26
    repairs by reconcile are refused, because the new stake is unsafe while validator-3 does not sign, although the same plan would start its pod; the
    advice even suggests waiting for the jailing. plan.Make should start the missing pods of bonded validators (MissingPods) first, and leave the
    refusal of planJoins to the stake step. The first refusal came before the upgrade, when a new pod alone would have saved the validator.
- seed: 2027020297
  invariant: I2
  kind: simulator
  cause: >-
    The user removes the private keys of two validators, both handovers are refused, and the chain halts when a forgotten standby of validator-1
    stops. After the key is restored, rollcall-node rightly refuses it, because the standby voted above the volume's signing state; doctor had advised
    copying priv_validator_state.json, but restoreKey does not model that, and the cause secondCopy (standby.go, awaitsKey) ends once the Secret has
    the key. Model the copy, or keep that cause while the guard refuses. Separately, recover calls this refusal "the chain binary fails" and advises a
    resync or a new image; nodeReport.problem in internal/census/diagnosis.go should give it a cause of its own.
- seed: 2027020323
  invariant: I3
  kind: limit
  cause: >-
    The user deletes the pod of validator-3 sixteen blocks before an upgrade, on a network whose pods take 60 s to stop, so the node must return with
    the old binary to reach the height and then restart with the new one. Rollcall replaces the pod 3 s after the node halts, but the second slow stop
    and a power failure earlier in the window use up the 60 blocks. The verdict blames Rollcall for the one block that has no recorded cause.
- seed: 2027020372
  invariant: I3
  kind: simulator
  cause: >-
    After a refused handover, validator-1 has no key and stays below an upgrade's height; the user restores the key and deletes the pod, and the node
    syncs with the old binary and halts at the height, as it should. The simulated user would now repeat the upgrade, but typeCommand
    (test/sim/advice.go) first sleeps for a whole slashing window because a validator is low on blocks, and neither reconcile nor a watcher runs until
    the jailing. That pause should be skipped, or should run reconcile, while the validator is down.
- seed: 2027020464
  invariant: I3
  kind: fault
  cause: >-
    The chain halts for upgrade v2 while validator-1 is below that height without its key. A recover --image gives validator-1 the new binary too
    early, so it crashes until it is jailed. doctor no longer advises recover here, so this seed passes, but the cause remains: plan.CheckRecovery
    knows only the upgrades that Rollcall has started, and should refuse such a halt and name upgrade.
- seed: 2027020611
  invariant: I7
  kind: simulator
  cause: >-
    validator-3 has its own StatefulSet, loses its volume before the upgrade, and executes no block because its Secret has only the public key, so
    Rollcall deliberately keeps chain:v1 for it until it reaches height 195. The function fits (test/sim/invariants.go) accepts the old binary on an
    empty volume only while the pod is older than the upgrade, so it objects as soon as the user deletes that pod, although the model lets the next
    pod replay from the start. The exception should depend on the node having waited since before the upgrade, and not on the age of its pod.
- seed: 2027020684
  invariant: I2
  kind: simulator
  cause: >-
    The user removes the private key of validator-4 (800 of 1200), the handover is refused, its Kubernetes node loses power, and a forgotten standby
    signs until height 96. As in 2027020297, the simulated user restores the key without copying the standby's priv_validator_state.json as doctor
    advises, so rollcall-node rightly refuses to start, and the cause secondCopy has already ended. The same fix applies.
- seed: 2027020968
  invariant: I10
  kind: fault
  cause: >-
    The staked key of the arriving validator-4 is in its Secret when its zone loses power, so the node restarts and signs with it before a handover
    accepts it (inferred from the volume's refusal; the source has stopped, so nothing signs twice). After the panic, the user restores the temporary
    key, as KeyMismatch advises (progress.go does so without a trace line); recover resumes the chain, but also restarts validator-4, whose volume
    refuses that key, and it fails with advice to roll or resync while the validator is jailed. plan.NodesToRecover should leave out a validator that
    awaits its key (IsAwaitingKey), and the advice should name handover --in --floor, not the temporary key, once the node runs with the staked key.
- seed: 2027021131
  invariant: I10
  kind: fault
  cause: >-
    The user puts a new key into the Secret of the removed validator-1, whose pod still runs with the old key, and plan.RequireActiveKey refuses the
    rotation with the advice to scale, because the validator "joins with the key in its Secret". The scale-up does not restart the pod, and
    addUnsyncedNodes (steps/internal/operations/membership/await.go) refuses each time with "find out where the node got that key", which names no way
    forward. If the running key is not in the consensus set, it should advise a restart of that pod or the return of the previous key, and the advice
    of RequireActiveKey should name that restart too.
- seed: 2027021241
  invariant: I2
  kind: fault
  cause: >-
    The fork's image reaches the new StatefulSet of validator-5 just after CheckStatefulSetsMayStart has passed, and replace stakes that node and
    exits 0, although spec.upgrades says that its image must not run yet. A handover then stops validator-0 for at least 30 blocks, 7 blocks before
    the fork's height, where validator-5 diverges and only 399 of 599 remain; without either step the chain would have continued. Check the image of a
    joining pod against FutureUpgrades again before staking, and make checkDowntime (internal/plan/handover.go) refuse a downtime that spans a
    declared halt height.
- seed: 2027021295
  invariant: I3
  kind: fault
  cause: >-
    Setting a halt height on 15 validators takes about 28 blocks for each from the start, but only 380 blocks remain, so validator-7 never gets the
    setting, executes the fork's block with the old binary, diverges and is jailed. roller.checkHaltHeightCanBeSetInTime
    (steps/internal/operations/roll/haltheight.go) counts only the missed blocks plus 3 for a restart, and omits the longer proof that missed votes
    require and the slow queries. It should use the measured pace of the roll (blocks since the first restart, divided by the completed restarts),
    which would have given up the height long before half of the nodes had it.
- seed: 2027021330
  invariant: I2
  kind: fault
  cause: >-
    A run that finishes an interrupted rotation sees the transaction included at height 51 and deletes the pod of validator-3 at once, although block
    52 still needs the old key. Validator-1 is down (its standby stopped 3 s earlier, so the quorum check passes), only 350 of 544 can sign, and the
    new key never enters the set. In steps/internal/operations/rotate, changeOnChain waits for the old key's last block only if this run has sent the
    transaction; it should also wait when an earlier run has sent it, until the set of the next block has the new key.
- seed: 2027021374
  invariant: I2
  kind: limit
  cause: >-
    Under the user's own OnDelete, roll --no-rollback leaves validator-0 crashing at height 36, and at the upgrade's halt the user deletes the volume
    of validator-1, whose key the double-sign guard then refuses, so only 300 of 500 can sign. The user later deletes the pod of validator-0, which
    gets v2 too early, and Rollcall cannot give it the old binary, because canDowngradeSafely needs a CurrentRevision, which is empty under the user's
    OnDelete. The verdict records no cause for that state. The advice is also poor: doctor twice says that more than two thirds show no fault while
    validator-1 runs with another key, and the last failure does not name a resync of validator-0.
- seed: 2027021478
  invariant: I7
  kind: simulator
  cause: >-
    The binary panics at height 89 while upgrade v2 is unfinished, and the user then "votes" for v3 on the halted chain and runs upgrade with
    chain:v3. No node responds and spec.upgrades has no entry for v3, so Rollcall takes the image as a correction for v2, which is the intended way
    out of such a panic. Rollcall cannot tell this image from a fixed one; upgradeCommand (test/sim/upgrade.go) allows for a vote that has not passed
    only when the user follows advice, and should also skip or excuse this action in a history.
- seed: 2027021498
  invariant: I7
  kind: fault
  cause: >-
    After two upgrades, the reapplied manifests put chain:v1 into the template of validator-5-node, which a scale-down then sets to zero replicas. A
    later scale-up starts it with chain:v1 and it crashes, because plan.CheckStatefulSetsMayStart (internal/plan/templatecopy.go) checks for an image
    from before an upgrade only if the StatefulSet has yet to be copied. Move that check out of the branch for copies, so that it also refuses an
    existing stopped StatefulSet, except for a node whose data is still below the upgrade's height.
- seed: 2027021611
  invariant: I3
  kind: limit
  cause: >-
    The Kubernetes node of the run is lost just after "handover --out" has removed the key from validator-2. The watcher takes over the lock 253 s
    later, when 50 of the 60 allowed blocks are gone, which is the documented limit of a lost run; the verdict's allowance of 50 s for a successor
    ends just as the chain jails. Rollcall could still do better: Handover.awaitSignerStopped sees only the last 10 commits (census.CommitWindow) and
    waits for 10 more, whereas reading the last 20 would release the key at once and leave the user about 45 s to start the destination.
- seed: 2027021670
  invariant: I3
  kind: fault
  cause: >-
    A refused roll leaves the user's template that is ready and never signs; replace creates validator-5 from it, and the chain jails the new
    validator. The simulated user then runs unjail without fixing the template, and Rollcall sends it, because a jailed node that is synced cannot
    show that it will not vote (documented in spec/safety.md, and stored as unjail-with-a-silent-template). Rollcall could still warn or refuse here,
    since this very pod has already failed to sign after joining, but plan.CheckUnjailNeedsNoRoll deliberately refuses only while a changed template
    is pending.
- seed: 2027021685
  invariant: I10
  kind: fault
  cause: >-
    A killed handover --in leaves validator-6 on chain:v1 through the upgrades v2 and v3; the repeated handover restarts it with the key, it halts for
    v2, and upgrade only waits for it to reach the height of v3. The advised resync is refused, because its rule in steps/internal/pending/rules.go
    takes over a handover only if that is marked Stalled, and the needsUpgrade branch in restart/prover.go fails without that mark and advises upgrade
    again. Fix: when the node has halted for an upgrade older than the one being deployed, record a stall there and let upgradeAdvice name resync,
    which gives it the new template.
- seed: 2027021690
  invariant: I3
  kind: simulator
  cause: >-
    A roll is killed as it begins the rollback of validator-5. Its successor is cut off for 20 s and force-unlocked, its retry has not begun by the
    jailing, and there is no watcher, so no process can act during the last 28 blocks. world.account (test/sim/blame.go) counts the cut-off process as
    attending, because holderIsLost is false once the lock has no holder; it should leave out every job whose process is lost().
- seed: 2027021723
  invariant: I5
  kind: simulator
  cause: >-
    During the halt for an upgrade, the user follows the advice to fix the cause, writes a sound template with the new image, and runs upgrade again,
    which deploys that template as "The pod template of an upgrade" in the specification requires. The pod of validator-2 already has the new binary,
    so checkCreated in test/sim/invariants.go does not count its restart as an upgrade, and demands a roll. It should accept an edit in w.requested
    when an upgrade restarts the pod.
- seed: 2027021760
  invariant: I3
  kind: fault
  cause: >-
    A power failure of validator-3, the only peer of validator-4, halts the chain, and plan.RestartsWhileHalted lets the roll give the untried
    template to its unready pod without a connectivity check. The new pod relays votes but does not sign, so the chain resumes, and
    Gate.checkQuorumWithout then refuses the rollback until the jailing, because that restart would cut off validator-4 and halt the chain.
    RestartsWhileHalted should keep the pod's revision, or require --allow-pause (which also covers the rollback), unless the peers are known to keep
    a quorum connected without that node.
- seed: 2027021919
  invariant: I3
  kind: fault
  cause: >-
    The stake of validator-5 is included at height 174, and one block later the roll that removes the abandoned halt height restarts it, while it is
    Bonded but not yet in the consensus set. Gate.checkValidatorJailRisk treats it as down already (and JailBudget returns -1 without a SetEntry), so
    the restart gets no JailHeight, and the slowly stopping pod keeps its whole grace period of 60 s, which uses up the 60 blocks that it may miss.
    Fix: in both functions (steps/internal/gate), treat a bonded validator that is about to enter the set as signing, or wait until it has entered the
    set before restarting it.
