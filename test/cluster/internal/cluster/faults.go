package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/rollcall-dev/rollcall/test/cluster/internal/api"
	"github.com/rollcall-dev/rollcall/test/cluster/internal/sandbox"
	"github.com/rollcall-dev/rollcall/test/cluster/internal/state"
	"github.com/rollcall-dev/rollcall/test/cluster/internal/supervisor"
)

// Fault is a way in which a worker fails. Every fault disconnects the worker, because the kernel
// would otherwise answer for its stopped or killed processes.
type Fault string

// The faults.
const (
	// Cut is a network partition: the worker's processes continue.
	Cut Fault = "cut off"
	// Frozen is a paused virtual machine: the processes continue when the worker is restored.
	Frozen Fault = "frozen"
	// Killed is a loss of power: the worker boots with its images and volumes when it is restored.
	Killed Fault = "killed"
)

// faultOf returns the fault of a node; empty if it has none.
func faultOf(node state.Dir) Fault {
	raw, _ := os.ReadFile(node.FaultFile()) // absent without a fault
	return Fault(raw)
}

func recordFault(node state.Dir, f Fault) error {
	var err error
	if f != "" {
		err = os.WriteFile(node.FaultFile(), []byte(f), 0o600)
	} else if err = os.Remove(node.FaultFile()); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("record the node's fault: %w", err)
	}
	return nil
}

// requireNoFault refuses work that a failed node cannot do. It accepts one harmless fault.
func (c *Cluster) requireNoFault(spec state.Spec, harmless Fault) error {
	for _, n := range spec.Nodes() {
		if f := faultOf(c.dir.Of(n)); f != "" && f != harmless {
			return fmt.Errorf("node %s is %s: run \"cluster --name %s node restore %[1]s\"", n.Name, f, spec.Name)
		}
	}
	return nil
}

// workers finds workers of the running cluster by their names.
func (c *Cluster) workers(names []string) (spec state.Spec, nodes []state.Node, err error) {
	if spec, _, err = c.running(); err != nil {
		return spec, nil, err
	}
	for _, name := range names {
		n, err := spec.Worker(name)
		if err != nil {
			return spec, nil, fmt.Errorf("%w: %w", ErrBadOption, err)
		}
		nodes = append(nodes, n)
	}
	return spec, nodes, nil
}

// Fail makes workers fail until they are restored. A worker that has a worse fault keeps it.
func (c *Cluster) Fail(ctx context.Context, f Fault, names []string) error {
	spec, nodes, err := c.workers(names)
	if err != nil {
		return err
	}
	for _, n := range nodes {
		had, next := faultOf(c.dir.Of(n)), f
		if had == Killed || had == Frozen && f == Cut {
			next = had
		}
		if err := c.fail(ctx, spec, n, next); err != nil {
			return fmt.Errorf("fail node %s: %w", n.Name, err)
		}
		c.opts.Log("node %s is %s", n.Name, next)
	}
	return nil
}

func (c *Cluster) fail(ctx context.Context, spec state.Spec, n state.Node, f Fault) error {
	own := c.dir.Of(n)
	// The record comes first, so that Restore also undoes an interrupted command.
	if err := recordFault(own, f); err != nil {
		return err
	}
	// A worker that is killed already has no link.
	if _, err := c.PID(ctx, n.Name); err == nil || f != Killed {
		if err := c.ip(ctx, spec, sandbox.Unplug(n.Name)); err != nil {
			return err
		}
	}
	switch f {
	case Frozen:
		return supervisor.NewClient(own.ControlSocket()).Order(ctx, freezeOrder, n.Name)
	case Killed:
		return supervisor.NewClient(c.dir.ControlSocket()).Do(ctx, n.Name, supervisor.Stop)
	default:
		return nil
	}
}

// Restore undoes the faults of workers. With wait it returns when Kubernetes reports them as ready.
func (c *Cluster) Restore(ctx context.Context, names []string, wait bool) error {
	spec, nodes, err := c.workers(names)
	if err != nil {
		return err
	}
	for _, n := range nodes {
		if err := c.restore(ctx, spec, n); err != nil {
			return fmt.Errorf("restore node %s (see %s): %w", n.Name, c.dir.Log(n.Name), err)
		}
		c.opts.Log("node %s is running and connected", n.Name)
	}
	if !wait {
		return nil
	}
	return c.awaitNodes(ctx, spec, nodes)
}

func (c *Cluster) restore(ctx context.Context, spec state.Spec, n state.Node) error {
	own := c.dir.Of(n)
	frozen, worker := faultOf(own) == Frozen, supervisor.NewClient(own.ControlSocket())
	if err := supervisor.NewClient(c.dir.ControlSocket()).Do(ctx, n.Name, supervisor.Start); err != nil {
		return err
	}
	if err := api.WaitFor(ctx, "its start", nodeLimit, func(ctx context.Context) error {
		_, err := worker.Statuses(ctx)
		return err
	}); err != nil {
		return err
	}
	if err := c.ip(ctx, spec, sandbox.Plug(n.Name)); err != nil {
		return err
	}
	if frozen {
		if err := worker.Order(ctx, thawOrder, n.Name); err != nil {
			return err
		}
	}
	return recordFault(own, "")
}

// ip runs the command "ip" in the cluster's namespaces.
func (c *Cluster) ip(ctx context.Context, spec state.Spec, args []string) error {
	cmd, err := c.Exec(ctx, append([]string{spec.Programs["ip"]}, args...))
	if err != nil {
		return err
	}
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("change the node's link: %w: %s", err, bytes.TrimSpace(out))
	}
	return nil
}
