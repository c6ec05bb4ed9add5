// Package single enumerates the histories with one fault: each operation, in each layout, with each
// fault at each effect. It also stores and reports their results. The tests of the package sim play them.
package single

import (
	"time"

	"github.com/rollcall-dev/rollcall/test/history"
)

// reach is a set of things that a fault changes.
type reach int

const (
	pods      reach = 1 << iota // Kubernetes creates a pod again
	nodes                       // a chain node stops voting
	runs                        // the run loses its lock or its connections
	templates                   // a StatefulSet changes
)

type layout struct {
	name  string
	setup history.Setup
	// base is the layout that it varies, and differs is what behaves differently there.
	base    string
	differs reach
}

// longWindow is a slashing window with time for a DNS cache to expire, or for a resync by a Job.
const longWindow = 600

var layouts = []layout{
	{name: "shared"},
	{name: "each", setup: history.Setup{Each: true}},
	{"watcher", history.Setup{Watcher: true}, "shared", pods | nodes | runs | templates},
	{"on-delete", history.Setup{OnDelete: true}, "shared", pods | templates},
	{"ordered", history.Setup{Ordered: true}, "shared", pods | nodes},
	{"pod-names", history.Setup{World: history.World{Topology: history.PodNames, Window: longWindow}}, "shared", nodes},
	{"followers", history.Setup{World: history.World{Followers: history.FollowersTogether}}, "shared", nodes},
	{"slow-starts", history.Setup{World: history.World{StartSeconds: 90, RestartSeconds: 105, BlockSeconds: 5, Window: 200}}, "shared", nodes | runs},
	{"deployments", history.Setup{Each: true, Deployments: true, Unguarded: true, ExitsAtHalt: true, World: history.World{Window: longWindow}}, "each", pods | nodes | templates},
	{"clusters", history.Setup{Each: true, World: history.World{Clusters: 4}}, "each", runs},
}

// named is the validator that a command names, and fifth the one that joins or leaves.
const named, fifth = 2, 4

type operation struct {
	name string
	// actions end with the command that the fault hits.
	actions []history.Action
	// validators is the smallest number that allows it.
	validators int
	// exists is nil if the model has the operation in every layout.
	exists func(history.Setup) bool
}

type actions = []history.Action

func on(kinds ...history.Kind) (all actions) {
	for _, k := range kinds {
		all = append(all, history.Action{Kind: k, Validator: named})
	}
	return all
}

// Rollcall creates no Deployment and changes no key in one, and an edit of its template restarts its pod unchecked.
func hasStatefulSets(s history.Setup) bool { return !s.Deployments }

func hasClusters(s history.Setup) bool { return s.Clusters > 0 }

var operations = []operation{
	{"scale-up", actions{{Kind: history.Scale, N: 5, Validator: fifth}}, 4, hasStatefulSets},
	{"scale-down", actions{{Kind: history.Scale, N: 4, Validator: fifth}}, 5, nil},
	{"remove", on(history.Remove), 5, nil},
	{"replace", on(history.Replace), 4, hasStatefulSets},
	{"reinstate", on(history.Remove, history.Reinstate), 5, nil},
	{"roll", on(history.RollTemplate), 4, nil},
	{"rollback", on(history.RollCrashing), 4, hasStatefulSets},
	{"migration", on(history.RollMigrating), 4, hasStatefulSets},
	{"upgrade", on(history.Upgrade), 4, nil},
	{"propose", on(history.UpgradeProposed), 4, nil},
	{"halt-height", on(history.UpgradeAtHeight), 4, nil},
	{"rotate", on(history.Rotate), 4, hasStatefulSets},
	{"handover", on(history.Handover), 4, hasStatefulSets},
	{"handover-out", on(history.HandoverOut), 4, hasStatefulSets},
	{"handover-in", actions{{Kind: history.HandoverIn, Validator: fifth}}, 5, hasStatefulSets},
	{"handover-floor", actions{{Kind: history.HandoverIn, Validator: fifth}, {Kind: history.TakeKey, Validator: fifth}}, 5, hasStatefulSets},
	{"handover-to", actions{{Kind: history.Move, Validator: named, Other: 3}}, 4, hasClusters},
	{"unjail", on(history.Isolate, history.Unjail), 4, nil},
	{"resync", on(history.Resync), 4, nil},
	{"recover", actions{{Kind: history.PanicSoon}, {Kind: history.RecoverImage, Validator: named, Delay: 35 * time.Second}}, 4, nil},
	{"restore", on(history.Backup, history.Remove, history.Restore), 5, nil},
}

type interruption struct {
	name string
	kind history.Interruption
}

var interruptions = []interruption{
	{"kill-before", history.KillBefore}, {"kill", history.KillAfter}, {"kill-and-retry", history.Retried},
	{"terminate", history.Terminated}, {"evict-and-retry", history.Evicted}, {"lose-reply", history.LostReply},
}

// aim is what a fault hits.
type aim int

const (
	network aim = iota
	anyNode
	subjectNode // the node that the operation works on
	anyCluster
)

// fault is a fault outside the run's process.
type fault struct {
	name    string
	kind    history.Kind
	seconds int
	aim     aim
	reach   reach
	// exists is nil for a fault of every layout.
	exists func(history.Setup) bool
}

// In the demo, a validator is jailed after a long outage, and not after a short one.
const short, long = 25, 70

var faults = []fault{
	{"delete-pod", history.DeletePod, 0, anyNode, pods | nodes, nil},
	{"drain", history.Drain, 0, anyNode, pods | nodes, nil},
	{"crash", history.CrashNode, 0, anyNode, nodes, nil},
	{"isolate", history.Isolate, short, anyNode, nodes, nil},
	{"lose-node", history.LoseNode, long, anyNode, nodes, nil},
	{"corrupt", history.CorruptData, 0, anyNode, nodes, nil},
	{"lose-volume", history.LoseVolume, 0, subjectNode, nodes, nil},
	{"panic", history.PanicSoon, 0, network, nodes | templates, nil},
	{"revert", history.RevertWrites, short, network, templates, nil},
	{"unlock", history.ForceUnlock, 0, network, runs, nil},
	{"lose-run", history.LoseRun, long, network, runs, nil},
	{"cut-api", history.CutAPI, short, anyCluster, runs, hasClusters},
	{"cut-cluster", history.CutCluster, short, anyCluster, runs, hasClusters},
	{"lose-cluster", history.LoseCluster, 0, anyCluster, runs, hasClusters},
	{"cut-pair", history.CutPair, short, subjectNode, runs, hasClusters},
	{"cut-majority", history.CutMajority, short, network, runs, hasClusters},
}
