// Package interactions tests operations that are interrupted or combined. Each scenario drives a
// devnet of the demo chain on the embedded cluster through the plugin, so the kubelet, the
// StatefulSet controller and Argo Workflows are real.
//
// The tests read the chain independently of Rollcall. A scenario fails as soon as the chain shows a
// double signature, or a jailing or a halt that the scenario did not cause on purpose.
//
// The script run.sh starts a cluster, runs the scenarios and removes the cluster. On a cluster that
// is already running:
//
//	make up && eval "$(make -s env)"
//	go test -tags e2e -count=1 -timeout 60m -parallel 2 -v -run '/^bad-settings$' ./test/interactions
//
// The scenarios of one test share a network to save time, but do not depend on each other. The
// scenario after a failure gets a new network.
package interactions
