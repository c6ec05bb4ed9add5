package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"

	"golang.org/x/sys/unix"

	"github.com/rollcall-dev/rollcall/test/cluster/internal/api"
	"github.com/rollcall-dev/rollcall/test/cluster/internal/proc"
	"github.com/rollcall-dev/rollcall/test/cluster/internal/render"
	"github.com/rollcall-dev/rollcall/test/cluster/internal/sandbox"
	"github.com/rollcall-dev/rollcall/test/cluster/internal/state"
	"github.com/rollcall-dev/rollcall/test/cluster/internal/supervisor"
	"github.com/rollcall-dev/rollcall/test/cluster/internal/volumes"
)

// WorkerCommand is the hidden command by which the tool starts itself as the first process of a
// worker's sandbox.
const WorkerCommand = "worker"

// Orders that the first process of a worker accepts. Their argument is the worker's name.
const (
	freezeOrder = "freeze"
	thawOrder   = "thaw"
)

// prepareWorkers sets up what the workers need in the cluster's sandbox, and returns them as
// components. Their sandboxes are nested in that one, so they end with it.
func prepareWorkers(ctx context.Context, table *proc.Table, dir state.Dir, spec state.Spec, log *slog.Logger) ([]supervisor.Component, error) {
	if spec.Workers == 0 {
		return nil, nil
	}
	nodes := spec.Nodes()
	if err := sandbox.Switch(table, spec.Programs["ip"]); err != nil {
		return nil, err
	}
	if err := routeToOthers(table, spec, nodes[0]); err != nil {
		return nil, err
	}
	client, err := api.New(dir.PKI(), render.InnerPort)
	if err != nil {
		return nil, err
	}
	go volumes.Provision(ctx, client, render.HostpathVolumes, log)
	var workers []supervisor.Component
	for _, n := range nodes[1:] {
		if err := sandbox.MakeCgroups(spec.CgroupVersion, render.NodeCgroup(dir, spec, n)); err != nil {
			return nil, err
		}
		// Without a StopLimit, a stop is a loss of power.
		workers = append(workers, supervisor.Component{
			Name: n.Name, Path: "/proc/self/exe", Args: []string{"cluster", WorkerCommand, string(dir), n.Name},
			Env: os.Environ(), Log: dir.Log(n.Name), Cloneflags: sandbox.Namespaces,
		})
	}
	return workers, nil
}

func routeToOthers(table *proc.Table, spec state.Spec, self state.Node) error {
	routes := map[string]string{}
	for _, n := range spec.Nodes() {
		if n != self {
			routes[render.PodRange(spec, n)] = render.Address(n)
		}
	}
	return sandbox.Route(table, spec.Programs["ip"], routes)
}

// Worker is the first process of a worker's sandbox: it connects the sandbox to the cluster's
// network, and runs containerd, kubelet and kube-proxy.
func Worker(ctx context.Context, dir state.Dir, name string, log *slog.Logger) error {
	if os.Getpid() != 1 {
		return errors.New("run as first process of a pid namespace only: use \"cluster up\"")
	}
	spec, err := dir.Spec()
	if err != nil {
		return err
	}
	node, err := spec.Worker(name)
	if err != nil {
		return err
	}
	table := proc.NewTable()
	link := sandbox.Link{Name: name, Index: node.Index, Address: render.Address(node), Gateway: render.NodeIP}
	if err := sandbox.Connect(table, spec.Programs["ip"], spec.Programs["nsenter"], link); err != nil {
		return err
	}
	if err := routeToOthers(table, spec, node); err != nil {
		return err
	}
	if err := mounts(dir, spec, node); err != nil {
		return err
	}
	if err := unix.Sethostname([]byte(name)); err != nil {
		return fmt.Errorf("set host name: %w", err)
	}
	if err := recordFault(dir.Of(node), ""); err != nil {
		return err
	}
	parts := components(dir.Of(node), render.WorkerCommands(dir, spec, node), map[string]func(context.Context) error{"kubelet": awaitContainerd})
	return serve(ctx, supervisor.New(table, log, parts), dir.Of(node), map[string]func(string) error{
		freezeOrder: func(string) error { return sandbox.Freeze() },
		thawOrder:   func(string) error { return sandbox.Thaw() },
	})
}
