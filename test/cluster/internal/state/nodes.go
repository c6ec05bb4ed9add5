package state

import "fmt"

// Node is a Kubernetes node of a full cluster.
type Node struct {
	Name string
	// Index is 0 for the node of the control plane, and counts the workers from 1.
	Index int
	// Zone is empty for the node of the control plane.
	Zone string
}

// IsWorker reports whether the node has a sandbox of its own inside the cluster's.
func (n Node) IsWorker() bool { return n.Index > 0 }

// Nodes returns the node of the control plane, followed by the workers.
func (s Spec) Nodes() []Node {
	if s.Mode != Full {
		return nil
	}
	nodes := []Node{{Name: s.Name}}
	for i := range s.Workers {
		nodes = append(nodes, Node{Name: fmt.Sprint("worker-", i+1), Index: i + 1, Zone: fmt.Sprintf("zone-%c", 'a'+i%s.Zones)})
	}
	return nodes
}

// Worker finds a worker by its name.
func (s Spec) Worker(name string) (Node, error) {
	for _, n := range s.Nodes() {
		if n.IsWorker() && n.Name == name {
			return n, nil
		}
	}
	if s.Workers == 0 {
		return Node{}, fmt.Errorf("cluster %s has no worker nodes: create it with --nodes", s.Name)
	}
	return Node{}, fmt.Errorf("cluster %s has no worker node %q: use worker-1 to worker-%d", s.Name, name, s.Workers)
}

// Of returns the directory with a node's configuration, logs, data and control socket.
func (d Dir) Of(n Node) Dir {
	if !n.IsWorker() {
		return d
	}
	return Dir(d.path("nodes", n.Name))
}

// FaultFile names the fault of a worker while it has one.
func (d Dir) FaultFile() string { return d.path("fault") }
