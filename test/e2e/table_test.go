//go:build e2e

package e2e

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"

	"github.com/rollcall-dev/rollcall/test/scenario"
	"github.com/rollcall-dev/rollcall/test/wallet"
)

const (
	landing   = scenario.Landing
	gate      = scenario.Gate
	extended  = scenario.Extended
	search    = scenario.Search
	benchmark = scenario.Bench
)

func TestScenarios(t *testing.T) {
	selection, err := scenario.FromEnvironment()
	require.NoError(t, err)
	scenario.Run(t, slices.Concat(
		demoScenarios(), operationScenarios(), recoveryScenarios(), adoptionScenarios(), layoutScenarios(), publicChainScenarios(),
		documentationScenarios(), infrastructureScenarios(), daemonScenarios(), matrixGroups(), benchmarks(),
	), selection)
}

func row[S any](name string, level scenario.Level, labels string, run func(*testing.T, S)) scenario.Scenario[S] {
	return scenario.New(name, level, labels, run)
}

func on[S any](cluster *scenario.Cluster, network scenario.Network[S], rows ...scenario.Scenario[S]) scenario.Group {
	return scenario.On(cluster, network, rows...)
}

func demoScenarios() []scenario.Group {
	return []scenario.Group{
		on(demoCluster, theDemo(validator(0)), slices.Concat([]scenario.Scenario[*demo]{
			row("reapplied-manifests", landing, "demo drift", reapplyManifests(time.Minute)),
			row("demo-tutorial", landing, "demo docs scale", mainStory),
			row("runs-as-jobs", landing, "demo scale", runsAsJobs),
			row("plugin-views", landing, "demo plugin", pluginViews),
			row("bad-input", landing, "demo scale", badInput),
			row("scale-with-missing-image", landing, "demo scale", scaleWithMissingImage),
			row("lock", landing, "demo lock", locks),
			row("no-leaked-keys", landing, "demo keys", secrets),

			row("argo-logs", gate, "demo argo", argoLogs),
			row("argo-pipeline", gate, "demo argo", argoPipeline),
			row("conflicting-requests", extended, "demo argo lock", conflictingRequests),
			row("argo-parameters", extended, "demo argo", argoParameters),
			row("refused-workflow", extended, "demo argo", refusedWorkflow),
			row("dry-run-workflow", extended, "demo scale", dryRunWorkflow),
			row("concurrent-jobs", extended, "demo lock", concurrentJobs),
			row("terminated-scale-down", extended, "demo lock", terminatedScaleDown),
			row("plugin-scaling", extended, "demo plugin scale", pluginScaling),
			row("doctor-findings", extended, "demo plugin", doctorFindings),
			row("rare-bad-input", extended, "demo scale", rareBadInput),
			row("late-resources", extended, "demo scale", lateResources),
		}, crashScenarios(), []scenario.Scenario[*demo]{
			row("drift", extended, "demo drift", repairDrift),
			row("drain-guard", extended, "demo drain", drainGuard),
			row("install-release", extended, "demo install", installRelease),
			row("reapplied-manifests-for-ten-minutes", extended, "demo drift", reapplyManifests(10*time.Minute)),
			row("named-validators", gate, "demo members", namedValidators),
			row("roll-under-load", extended, "demo roll", rollDemo),
			row("scheduled-scaling", extended, "demo scale", scheduledScaling),
			row("no-leaked-keys-after-faults", extended, "demo keys", secrets),
			row("restored-namespace", gate, "demo backup", restoreNamespace).Final(),
			row("upgrade-during-drains", extended, "demo upgrade", upgradeDemo).Final(),
		})...),
		on(noCluster, noNetwork, row("crash-verdicts", landing, "crash", crashVerdicts)),
		on(demoEachCluster, theDemo(firstOfEach), row("workload-for-each", extended, "demo members", workloadForEach).Final()),
	}
}

func operationScenarios() []scenario.Group {
	return []scenario.Group{
		on(oneNode, devnet(options{name: "upgrades", serverSide: true}),
			row("cancelled-upgrade", extended, "upgrade", cancelledUpgrade),
			row("postponed-upgrade", extended, "upgrade", postponedUpgrade),
			row("reverted-image", gate, "upgrade", revertedImage),
			row("declared-upgrade", gate, "upgrade drift", declaredUpgrade),
			row("halted-chain", extended, "upgrade roll", haltedChain)),
		on(oneNode, devnet(options{name: "restarts"}),
			row("replaced-secret", landing, "keys", replacedSecret),
			row("copied-volume", landing, "keys", copiedVolume),
			row("bad-settings", gate, "roll", badSettings),
			row("frozen-quorum", gate, "plugin", frozenQuorum),
			row("evicted-roll", gate, "roll", evictedRoll)),
		on(oneNode, devnet(options{name: "batches", validators: 7, candidates: 7, jailAfter: 90}),
			row("failed-batch", extended, "roll", failedBatch)),
		// The fault budget refuses any removal from four validators, which would hide a wrong one.
		on(oneNode, devnet(options{name: "members", validators: 5}),
			row("roll-after-remove", extended, "members roll", rollAfterRemove),
			row("cleared-retired", extended, "members", clearedRetired)),
		on(oneNode, devnet(options{name: "manifest"}),
			row("added-reconcile", extended, "drift", addedReconcile)),
		on(oneNode, unstarted(options{name: "stakes", validators: 5, watched: true}),
			row("manual-stakes", gate, "drift devnet members", manualStakes).Final()),
		on(oneNode, devnet(options{name: "on-delete", onDelete: true, jailAfter: 60}),
			row("owners-on-delete", extended, "roll", ownersOnDelete),
			row("jailed-validator", extended, "roll unjail", jailedValidator)),
		on(oneNode, devnet(options{name: "each", each: true}),
			row("single-pod-rollback", extended, "roll", singlePodRollback)),
		// A node exits while it has no signer, so the kubelet's restart back-off adds to the silence.
		on(oneNode, devnet(options{name: "handover", jailAfter: 270}),
			row("killed-handover", gate, "keys", killedHandover).Needs(signerBuild)),
		on(oneNode, devnet(options{name: "horcrux-handover", jailAfter: 270}),
			row("horcrux-handover", extended, "keys horcrux", horcruxHandover).Needs(horcruxBuild)),
		on(oneNode, devnet(options{name: "rotation", rotatesKeys: true}),
			row("killed-rotation", gate, "keys", killedRotation).Needs(rotationBuild)),
		on(oneNode, devnet(options{name: "quota"}),
			row("exceeded-quota", extended, "scale roll", exceededQuota)),
		on(oneNode, unstarted(options{name: "late", jailAfter: 9000}),
			row("late-votes", extended, "scale roll", lateVotes).Final()).Alone(),
		on(noCluster, noNetwork, row("soak-excuses-end", landing, "soak", soakExcusesEnd)),
		on(oneNode, noNetwork,
			row("soak", search, "soak", randomHistories).Needs(signerBuild, rotationBuild)).Alone(),
	}
}

func recoveryScenarios() []scenario.Group {
	recovery := func(o options, rows ...scenario.Scenario[*network]) scenario.Group {
		return on(oneNode, devnet(recoverable(o)), rows...)
	}
	return []scenario.Group{
		recovery(options{name: "growth", appSettings: snapshotsEvery(0)}, row("growth-after-upgrade", extended, "recovery scale upgrade", growthAfterUpgrade)),
		recovery(options{name: "panic"}, row("panicking-binary", extended, "recovery", recoverPanickingBinary)),
		recovery(options{name: "killed"}, row("killed-recover", gate, "recovery", killedRecover)),
		recovery(options{name: "recreated"}, row("recreated-statefulset", extended, "recovery", recreatedStatefulSet)),
		recovery(options{name: "split", validators: 3}, row("app-hash-split", extended, "recovery", diagnoseAppHashSplit).Final()),
		recovery(evenSplitOptions, row("even-app-hash-split", extended, "recovery resync", evenAppHashSplit)),
		recovery(options{name: "missed"}, row("missed-upgrade", extended, "recovery upgrade", missedUpgrade)),
		recovery(options{name: "halt-height"}, row("upgrade-at-halt-height", gate, "recovery upgrade", upgradeAtHaltHeight)),

		recovery(divergedOptions, row("diverged-node", gate, "recovery resync unjail", resyncDivergedNode)),
		recovery(options{name: "truncated", jailAfter: 270}, row("killed-resync", extended, "recovery resync", killedResync)),
		recovery(options{name: "history"}, row("history-through-service", extended, "recovery resync devnet", historyThroughService)),
		recovery(options{name: "claim"}, row("deleted-claim", extended, "recovery resync", resyncDeletedClaim)),
		recovery(options{name: "full", smallVolumes: []int{3}}, row("full-volume", extended, "recovery resync", resyncFullVolume)),
		recovery(options{name: "archives", smallVolumes: []int{3}}, row("bad-archives", extended, "recovery resync", refuseBadArchives)),
		recovery(options{name: "layouts", jailAfter: 540}, row("providers-archives", extended, "recovery resync", resyncFromProvidersArchives)),
		recovery(options{name: "unserved", appSettings: snapshotsEvery(100000)}, row("unserved-state-sync", extended, "recovery resync", unservedStateSync)),
		recovery(options{name: "plain", each: true, jailAfter: 270}, row("resync-plain-pod", extended, "recovery resync", resyncPlainPod)),
		recovery(options{name: "volumes", each: true, jailAfter: 270}, row("resync-common-volumes", extended, "recovery resync", resyncOnCommonVolumes)),
		recovery(options{name: "pause", validators: 3}, row("resync-with-pause", extended, "recovery resync", resyncWithPause)),
		recovery(slowImportOptions, row("slow-import", extended, "recovery resync", slowImportAndHang)),
		recovery(options{name: "owner", jailAfter: 900}, row("slow-change-of-owner", extended, "recovery roll", slowChangeOfOwner)),

		on(oneNode, unstarted(options{name: "genesis", validators: 2, candidates: 2, validated: true}),
			row("invalid-genesis", extended, "recovery devnet", invalidGenesis)),
	}
}

func adoptionScenarios() []scenario.Group {
	deletedClaims := []string{"whenScaled=Delete", "accessMode=ReadWriteOncePod", "restricted=true", "home=/claim/home", "claimPath=/claim"}
	dataRoll := []string{claimBesideHome, "env.DAEMON_NAME=demo-chain", "livenessProbe.tcpSocket.port=rpc", "livenessProbe.initialDelaySeconds=60"}
	return []scenario.Group{
		on(oneNode, chart("release"), row("adopt-helm-releases", gate, "adopt", adoptHelmReleases)),
		on(oneNode, chart("release"), row("adopt-predicts-operations", extended, "adopt", adoptPredictsOperations)),
		on(oneNode, chart("release"), row("adopt-mixed-workloads", extended, "adopt", adoptMixedWorkloads)),
		on(oneNode, chart("release"), row("adopt-without-sdk", extended, "adopt", adoptWithoutSDK)),
		on(oneNode, chart("shared"), row("adopt-shared-statefulset", extended, "adopt", adoptSharedStatefulSet)),
		on(oneNode, chart("shared"), row("adopt-several-statefulsets", extended, "adopt", adoptSharedSets)),
		on(oneNode, chart("deployment"), row("adopt-deployments", extended, "adopt", adoptDeployments)),
		on(oneNode, chart("pod"), row("adopt-bare-pods", extended, "adopt", adoptBarePods)),
		on(oneNode, chart("pod"), row("adopt-operators-pods", extended, "adopt", adoptOperatorsPods)),
		on(oneNode, chart("pod"), row("adopt-refusals", extended, "adopt", adoptRefusals)),
		on(oneNode, chart("pod"), row("adopt-behind-firewall", extended, "adopt", adoptBehindFirewall)),

		on(oneNode, unstarted(options{name: "chart"}), row("released-chart-and-plugin", extended, "adopt install", releasedChartAndPlugin)),
		on(oneNode, unstarted(options{name: "trial"}), row("image-trial-input", extended, "adopt upgrade", imageTrialInput)),
		on(oneNode, unstarted(options{name: "dist"}), row("devnet-from-dist-files", extended, "adopt install devnet", devnetFromDistFiles)),
		on(emptyCluster, unstarted(options{name: "registry"}),
			row("private-registry", extended, "install devnet roll", privateRegistry).
				Needs(debianPackages("docker-registry", "docker-registry"), debianPackages("skopeo", "skopeo"), debianPackages("htpasswd", "apache2-utils"))),

		on(oneNode, scriptedChart(scriptedOptions{name: "spec"}),
			row("wrong-probe", extended, "mistakes roll", wrongProbe),
			row("configmap-pruned-before-upgrade", extended, "mistakes upgrade", prunedBeforeUpgrade),
			row("invalid-setting-with-checksum", extended, "mistakes roll", invalidGasPrice)),
		on(oneNode, scriptedChart(scriptedOptions{name: "halt-variable"}),
			row("halt-height-without-wrapper", extended, "mistakes upgrade", haltHeightWithoutWrapper)),
		on(oneNode, scriptedChart(scriptedOptions{name: "script", hidden: true, keysOnVolume: true, ownTags: true}),
			row("backup-without-keys", extended, "mistakes backup", backupWithoutKeys),
			row("unknown-home", extended, "mistakes", unknownHome), // precedes the first restart
			row("late-exit", extended, "mistakes roll", lateExit),
			row("configmap-pruned-at-halt", extended, "mistakes upgrade", prunedAtHalt),
			row("invalid-setting-without-checksum", gate, "mistakes roll", invalidPruning),
			row("moved-tag", extended, "mistakes roll", movedTag)),
		on(oneNode, scriptedChart(scriptedOptions{name: "data-refusal", values: []string{claimBesideHome}}),
			row("visible-data-loss", extended, "mistakes", visibleDataLoss)),
		on(oneNode, scriptedChart(scriptedOptions{name: "data-scratch", hidden: true, values: []string{"scratchHome=true", "claimPath=" + scriptedHome + "/snapshots"}}),
			row("home-on-empty-dir", extended, "mistakes roll upgrade", hiddenDataLoss)),
		on(oneNode, scriptedChart(scriptedOptions{name: "data-claims", hidden: true, values: deletedClaims}),
			row("scale-down-keeps-claim", extended, "mistakes", scaleDownKeepsTheClaim).Final()),
		on(oneNode, scriptedChart(scriptedOptions{name: "data-roll", hidden: true, values: dataRoll}),
			row("short-probe", extended, "mistakes", shortProbe),
			row("daemon-name-without-cosmovisor", extended, "mistakes upgrade", daemonNameWithoutCosmovisor),
			row("home-in-container", extended, "mistakes roll", hiddenDataLoss)),
	}
}

func layoutScenarios() []scenario.Group {
	return []scenario.Group{
		on(cachedDNS, plain(options{name: "slow"}, plainOptions{SlowPod: validator(1), SlowSeconds: 45}),
			row("plain-slow-start", extended, "plain", operateWithSlowStart)),
		on(cachedDNS, plain(options{name: "ordered"}, plainOptions{Policy: appsv1.OrderedReadyPodManagement}),
			row("plain-ordered-ready", gate, "plain", operatePlain)),
		on(cachedDNS, plain(options{name: "check"}, plainOptions{Flags: "--consensus.double_sign_check_height 10"}),
			row("double-sign-check", extended, "plain upgrade", doubleSignCheck)),
		on(cachedDNS, plain(options{name: "authority", noSlashing: true}, plainOptions{Genesis: []string{"-app=authority"}}),
			row("chain-without-staking", extended, "layouts", chainWithoutStaking)),
		on(cachedDNS, plain(options{name: "proposal"}, plainOptions{VotingPeriod: "3600s"}),
			row("upgrade-proposal", extended, "layouts upgrade", upgradeProposal)),
		on(cachedDNS, plainWithPowers("one", "100"), row("roll-one-validator", extended, "layouts roll", pausedRollWithCrash)),
		on(cachedDNS, plainWithPowers("three", "100", "100", "100"), row("roll-three-validators", extended, "layouts roll", pausedRollWithoutPeers)),
		on(cachedDNS, plainWithPowers("unequal", "40", "25", "20", "15"), row("roll-unequal-stakes", gate, "layouts roll", pausedRollWithCrash)),

		on(oneNode, chart("deployment"), row("deployments-staged", gate, "layouts roll helm", stageDeployments)),
		on(oneNode, chart("deployment"), row("deployments-roll-and-resync", extended, "layouts roll resync", rollAndResyncDeployments)),
		on(oneNode, chart("deployment"), row("deployments-upgrade-and-recover", extended, "layouts upgrade", upgradeAndRecoverDeployments)),
		on(oneNode, sentries("sentries"), row("behind-sentries", extended, "layouts sentries", operateBehindSentries)),
		on(oneNode, sentries("sole"), row("sole-validator-behind-sentries", extended, "layouts sentries", soleValidatorBehindSentries)),
		on(oneNode, sentries("unmanaged"), row("unmanaged-sentries", extended, "layouts sentries", unmanagedSentries)),
		on(oneNode, emptyNamespace(options{name: "plain-handover"}),
			row("horcrux-handover-of-plain-pod", extended, "layouts keys horcrux", horcruxHandoverOfPlainPod).Needs(horcruxBuild)),
		on(oneNode, emptyNamespace(options{name: "horcrux"}),
			row("nodes-behind-horcrux", extended, "layouts horcrux", nodesBehindHorcrux).Needs(horcruxBuild)),
	}
}

func publicChainScenarios() []scenario.Group {
	return []scenario.Group{
		on(oneNode, publicChain(liveOptions{name: "sole"}),
			row("sole-validator", gate, "public-chain unjail", soleValidator).Needs(signerBuild)),
		on(oneNode, publicChain(liveOptions{name: "files", operators: []wallet.Account{wallet.OneKey, wallet.Multisig}, maxValidators: 4}),
			row("signed-files", extended, "public-chain members", signedFiles)),
		on(oneNode, publicChain(liveOptions{name: "rotation", rotatesKeys: true}),
			row("multisig-rotation", extended, "public-chain keys", multisigRotation).Needs(rotationBuild)),
		on(oneNode, publicChain(liveOptions{name: "witnesses", jailAfter: 270}),
			row("unreliable-witnesses", extended, "public-chain keys", unreliableWitnesses).Needs(signerBuild)),
		on(oneNode, publicChain(liveOptions{name: "frozen", jailAfter: 270}),
			row("frozen-sole-validator", extended, "public-chain alerts transcripts", frozenSoleValidator)),
		on(noCluster, noNetwork, row("alert-rules", landing, "alerts", alertRules)),
		on(oneNode, devnet(options{name: "alerts", jailAfter: 72}),
			row("prometheus-alerts", extended, "alerts", prometheusAlerts).
				Needs(prometheusBuild, debianPackages("prometheus-alertmanager", "prometheus-alertmanager")).Final()).Alone(),
	}
}

// These scenarios run alone if they apply policies to the cluster, or replace images that others use.
func documentationScenarios() []scenario.Group {
	return []scenario.Group{
		on(oneNode, devnet(options{name: "runbooks", jailAfter: 36, onDelete: true}),
			row("runbook-transcripts", extended, "docs transcripts", runbookTranscripts).Final()),
		on(oneNode, page("devnet.md", "my-devnet"), row("devnet-tutorial", gate, "docs transcripts devnet", devnetTutorial)).Alone(),
		on(oneNode, page("first-validator.md", "my-release"), row("first-validator-tutorial", gate, "docs transcripts adopt", firstValidatorTutorial)),
		on(oneNode, page("helm-and-sentries.md", "helm-three"), row("helm3-release", gate, "docs adopt helm", maintainRelease("helm3")).Final()),
		on(oneNode, page("helm-and-sentries.md", "helm-four"), row("helm4-release", gate, "docs adopt helm", maintainRelease("helm4")).Final()),
		on(oneNode, devnet(options{name: "guides", jailAfter: 540}),
			row("guide-transcripts", extended, "docs transcripts", guideTranscripts).Final()).Alone(),
		on(oneNode, devnet(options{name: "key-guides", jailAfter: 540, rotatesKeys: true}),
			row("key-change-transcripts", extended, "docs transcripts keys", keyChangeTranscripts).Needs(signerBuild, rotationBuild)).Alone(),
		on(oneNode, unstarted(options{name: "shared", jailAfter: 540}),
			row("namespace-admin", extended, "docs transcripts install", namespaceAdmin)).Alone(),
		on(oneNode, page("helm-and-sentries.md", "my-chain"), row("helm-tutorial", extended, "docs transcripts adopt", helmTutorial)).Alone(),
		on(oneNode, unstarted(options{name: "restore"}), row("restored-devnet", gate, "docs backup devnet", restoreDevnet)),
		on(oneNode, devnet(options{name: "backups"}), row("scheduled-backup", extended, "docs backup", scheduledBackup)),
		on(previousChart, unstarted(options{name: "helm-upgrade"}), row("helm-upgrade", extended, "docs install", helmUpgrade).Needs(previousBuild)),
		on(emptyCluster, unstarted(options{}), row("laptop", extended, "laptop", laptopCommands).Needs(debianPackages("bsdtar", "libarchive-tools")).Final()),
	}
}

func infrastructureScenarios() []scenario.Group {
	onWorkers := func(name string) scenario.Network[*network] {
		return devnet(options{name: name, jailAfter: nodesJailAfter, onWorkers: true})
	}
	return []scenario.Group{
		on(fourNodes, onWorkers("lost"),
			row("powered-off-node", gate, "nodes transcripts", nodesPowerOff),
			row("partitioned-node", extended, "nodes", nodesPartition)),
		on(fourNodes, onWorkers("drains"),
			row("drains-in-turn", extended, "nodes drain", nodesDrainInTurn),
			row("two-drains-together", gate, "nodes drain transcripts", nodesDrainTogether)),
		on(fourNodes, scriptedChart(scriptedOptions{name: "untried"}),
			row("drain-with-edited-configmap", gate, "nodes drain mistakes", drainWaitsForAnEdit),
			row("claim-deleted-in-use", gate, "nodes drain roll mistakes", deletedClaimKeepsItsPod),
			row("cordon-after-adoption", gate, "nodes roll adopt", cordonAfterAdoption)),
		on(fourNodes, page("helm-and-sentries.md", "adopted"), row("ordinary-commands", gate, "nodes drain adopt", ordinaryCommands)),
		on(fourNodes, onWorkers("frozen"),
			row("frozen-roll", extended, "nodes roll lock", nodesFrozenRoll),
			row("frozen-upgrade", extended, "nodes upgrade lock", nodesFrozenUpgrade)),
		on(fourNodes, onWorkers("restarts"),
			row("pull-before-restart", extended, "nodes roll", nodesPull),
			row("cordoned-node", extended, "nodes roll", nodesCordon)),
		on(fourNodes, onWorkers("duplicate"), row("duplicate-node-id", extended, "nodes", duplicateNodeID).Final()),
		on(fourNodes, devnet(options{name: "domains", jailAfter: 270}), row("zone-loss", extended, "nodes", zoneLoss)),
		on(fourNodes, noNetwork, row("soak-nodes", search, "soak", randomHistories).Needs(signerBuild, rotationBuild)),

		// From the move on, a cluster has over a third of the power.
		on(fourClusters, spreadChain(),
			row("clusters-adoption", gate, "clusters transcripts", clustersAdoption),
			row("clusters-roll", gate, "clusters", clustersRoll),
			row("clusters-cut-api-server", extended, "clusters", clustersCutAPIServer),
			row("clusters-lost-cluster", gate, "clusters", clustersLostCluster),
			row("clusters-move", extended, "clusters", clustersMove),
			row("clusters-scale-up", extended, "clusters", clustersScaleUp),
			row("clusters-upgrade", extended, "clusters", clustersUpgrade),
			row("clusters-partial-upgrade", extended, "clusters", clustersPartialUpgrade)),
		// It needs the first image, and the temporary keys of the move.
		on(fourClusters, spreadChain(), row("clusters-returned-key", extended, "clusters", clustersReturnedKey)),

		on(onlyArgo, unstarted(options{name: "previous", watched: true}),
			row("previous-release", gate, "install", continuePreviousRelease).Needs(previousBuild)),

		on(withoutCRDs, gitOps("flux", flux{}), row("flux", gate, "gitops", operateByCommits).Needs(fluxBuild)),
		on(withoutCRDs, gitOps("argocd", argoCD{}), row("argocd", extended, "gitops", operateByCommits).Needs(debianPackages("redis-server", "redis-server"))),
	}
}

// matrixGroups has the operations on each daemon.
func daemonScenarios() []scenario.Group {
	devnetOf := func(name string, d daemonChain, run func(daemonChain, *testing.T, *network)) scenario.Group {
		return on(withoutArgo, unstarted(options{name: name}),
			row(name, extended, "daemon-devnets "+d.daemon, func(t *testing.T, n *network) { run(d, t, n) }).Needs(daemonBuild(d.daemon)))
	}
	pocket := daemonChain{"pocket", "pocketd"}
	return []scenario.Group{
		devnetOf("pocketd-devnet", pocket, daemonChain.scaleDevnet),
		devnetOf("celestia-appd-devnet", daemonChain{"celestia", "celestia-appd"}, daemonChain.scaleDevnet),
		devnetOf("atomoned-devnet", daemonChain{"atomone", "atomoned"}, daemonChain.scaleDevnet),
		devnetOf("pocketd-workload-for-each", pocket, daemonChain.workloadForEach),
		devnetOf("pocketd-misspelled-genesis", pocket, daemonChain.misspelledGenesis),
		devnetOf("pocketd-joining-node", pocket, daemonChain.joiningNode),

		on(oneNode, sentries("pocketd-sentries"),
			row("pocketd-sentries", extended, "matrix pocketd sentries", matrixSentries).Needs(daemonBuild("pocketd"))),
		on(oneNode, noNetwork,
			row("wasmd-vote", extended, "matrix wasmd", matrixVote).Needs(daemonBuild("wasmd-0.55"), daemonBuild("wasmd"))),
	}
}

// test/bench.sh selects these rows by name.
func benchmarks() []scenario.Group {
	part := func(name string, run func(*demo, *testing.T)) scenario.Scenario[*demo] {
		return row("bench-"+name, benchmark, "bench", func(t *testing.T, d *demo) { run(d, t) })
	}
	return []scenario.Group{
		on(demoCluster, theDemo(validator(0)),
			part("scale", (*demo).benchScale).Final(),
			part("image", (*demo).benchImage),
			// These come first, because new nodes replay a young chain on the CPUs that all nodes share.
			part("growth", (*demo).benchGrowth),
			part("batches", (*demo).benchBatches),
			part("answers", (*demo).benchAnswers),
			part("costs", (*demo).benchCosts),
			part("watcher", (*demo).benchEvents),
			part("roll", (*demo).benchRolls),
			part("upgrade", (*demo).benchUpgrades).Final(),
			row("bench-names", benchmark, "bench", benchNames).Final(),
			row("bench-height", benchmark, "bench", benchHeight).Final()),
		on(oneNode, sentries("bench"), row("bench-sentries", benchmark, "bench", benchSentries)).Alone(),
		on(fourClusters, noNetwork, row("bench-clusters", benchmark, "bench", benchClusters)),
	}
}
