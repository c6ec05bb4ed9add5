package render

import (
	"fmt"

	"github.com/rollcall-dev/rollcall/test/cluster/internal/pki"
	"github.com/rollcall-dev/rollcall/test/cluster/internal/state"
)

const (
	// WorkerLabel is on every worker. Pods that must survive the loss of any worker avoid it.
	WorkerLabel = "rollcall.internal/worker"
	// ControlPlaneTaint keeps all other pods off the control plane's node, if there are workers.
	ControlPlaneTaint = "node-role.kubernetes.io/control-plane"

	// lostSeconds is the time until a silent node is not ready, and again until its pods are
	// evicted. Kubernetes' defaults of 50 s and 300 s would make tests long. A kubelet renews its
	// lease four times in this period, so a busy host does not lose a node by accident.
	lostSeconds = 20
	// tcpRetries makes a pod give up a connection to a lost node after 25 s, instead of Linux's
	// 15 minutes. CometBFT rejects a peer that returns with a new address for that long: its own
	// timeout does not fire while a write blocks.
	tcpRetries = "6"
)

// Address is a node's address on the bridge that connects the nodes.
func Address(n state.Node) string { return fmt.Sprint("10.200.0.", n.Index+1) }

// PodRange is a node's part of PodCIDR. A member has no workers, so it uses the range of one.
func PodRange(s state.Spec, n state.Node) string { return podRange(s.Member + n.Index) }

func podRange(index int) string { return fmt.Sprintf("10.244.%d.0/24", index) }

// NodeCgroup is the control group that holds a node's pods.
func NodeCgroup(d state.Dir, s state.Spec, n state.Node) string {
	if n.IsWorker() {
		return CgroupRoot(d, s) + "/" + n.Name
	}
	return CgroupRoot(d, s)
}

// certOf returns the name of a node's own certificate of a kind.
func certOf(kind string, n state.Node) string {
	if n.IsWorker() {
		return kind + "-" + n.Name
	}
	return kind
}

func kubeletCertificates(s state.Spec) (certs []pki.Cert) {
	for _, n := range s.Nodes() {
		user, groups := "system:node:"+n.Name, []string{"system:nodes"}
		certs = append(certs,
			pki.Cert{Name: certOf(kubeletCert, n), User: user, Groups: groups},
			pki.Cert{Name: certOf(kubeletServing, n), User: user, Groups: groups, DNS: []string{n.Name}, IPs: []string{Address(n), "127.0.0.1"}},
		)
	}
	return certs
}

// withWorkers returns flags that only a cluster with workers has.
func withWorkers(s state.Spec, flags ...string) []string {
	if s.Workers == 0 {
		return nil
	}
	return flags
}

// WorkerCommands are the components of a worker in the order of their start.
func WorkerCommands(d state.Dir, s state.Spec, n state.Node) []Command {
	return []Command{containerd(d, s, n), kubelet(d, s, n), kubeProxy(d, s, n)}
}
