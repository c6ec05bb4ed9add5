package sandbox

import (
	"fmt"
	"os"

	"github.com/rollcall-dev/rollcall/test/cluster/internal/proc"
)

// Link describes the connection of a worker to the bridge in the cluster's network namespace.
type Link struct {
	// Name is that of the bridge's port.
	Name string
	// Index distinguishes the hardware address.
	Index            int
	Address, Gateway string
}

// hardwareAddress is fixed, so that the neighbor caches of other nodes stay valid when a worker
// restarts. The bridge needs one too: it would otherwise take that of one of its ports.
func hardwareAddress(index int) string { return fmt.Sprintf("02:00:00:00:00:%02x", index+1) }

// Connect sets up the network namespace of a worker. It must run before Mounts, while process 1
// in /proc is still the first process of the cluster's sandbox.
func Connect(table *proc.Table, ip, nsenter string, l Link) error {
	const cluster = "/proc/1/ns/net"
	inCluster := func(args ...string) error {
		return run(table, nsenter, append([]string{"--net=" + cluster, ip}, args...)...)
	}
	// The kernel removes the link of a killed worker with a delay. If it is gone, this fails.
	_ = inCluster("link", "delete", l.Name)
	err := runAll(table, ip, [][]string{
		{"link", "set", "lo", "up"},
		{"link", "add", "eth0", "address", hardwareAddress(l.Index), "type", "veth", "peer", "name", l.Name, "netns", cluster},
		{"addr", "add", l.Address + "/24", "dev", "eth0"},
		{"link", "set", "eth0", "up"},
		{"route", "add", "default", "via", l.Gateway},
	})
	if err != nil {
		return err
	}
	if err := inCluster(Plug(l.Name)...); err != nil {
		return err
	}
	return enableForwarding()
}

// Plug returns the arguments of "ip" that connect a worker's link to the bridge.
func Plug(link string) []string { return []string{"link", "set", link, "master", nodeDevice, "up"} }

// Unplug returns the arguments of "ip" that disconnect a worker's link. The link stays up, so
// packets are lost without notice, as behind a failed switch.
func Unplug(link string) []string { return []string{"link", "set", link, "nomaster"} }

// Route adds routes to the pods of other nodes: the node's address by address range.
func Route(table *proc.Table, ip string, nodes map[string]string) error {
	for pods, node := range nodes {
		if err := run(table, ip, "route", "add", pods, "via", node); err != nil {
			return err
		}
	}
	return nil
}

// Switch prepares the cluster's bridge for the links of workers.
func Switch(table *proc.Table, ip string) error {
	if err := run(table, ip, "link", "set", nodeDevice, "address", hardwareAddress(0)); err != nil {
		return err
	}
	// Packets between workers must not pass the rules of this node's kube-proxy.
	if err := os.WriteFile(filterBridged, []byte("0"), 0o644); err != nil && !os.IsNotExist(err) {
		return fmt.Errorf("disable filtering of bridged packets: %w", err)
	}
	return nil
}
