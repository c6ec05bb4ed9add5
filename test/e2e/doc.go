// Package e2e tests Rollcall on embedded clusters, through the commands that its users type. The
// kubelet, the StatefulSet controller, Argo Workflows and the chains are real.
//
// table_test.go lists every scenario with its level, its labels, its network and its cluster.
// networks_test.go has the networks, and topologies_test.go the clusters. The test starts and removes
// the clusters itself, which needs root:
//
//	make test-e2e                      # the level landing
//	make test-e2e LEVEL=gate
//	make test-e2e LABELS=roll,upgrade
//	make test-e2e ONLY=//bad-settings
//
// The tests read the chain independently of Rollcall. A scenario fails if the chain shows a double
// signature. Except on the demo, it also fails on a jailing or a halt that it did not cause on purpose.
package e2e
