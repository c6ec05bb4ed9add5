// Package restorestate restores a network's state from a backup document, into an empty
// namespace or over an existing network.
//
// The step changes nothing if the document belongs to another network, was edited, or was
// written by a newer version. It prints a diff before it writes. It never overwrites an
// operation in progress or an existing key, and it can be repeated after an interruption at any
// point.
//
// It does not recreate a private consensus key that the live roster or the backup marks as
// remote, handed over or rotated, or that a reachable chain has replaced. It cannot detect a
// handover that happened after the backup if the live ValidatorNetwork is also lost.
package restorestate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/backup"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// Config of the step.
type Config struct {
	step.Common
	From         backup.Place  `envconfig:"BACKUP_FROM" default:"-" desc:"source of the backup: - for standard input, a file path, or configmap/NAME"`
	IdentityFile string        `split_words:"true" desc:"age identity file; if set, missing validator keys are also restored"`
	LockWait     time.Duration `split_words:"true" default:"0s" desc:"how long to wait if another run holds the lock; 0s tries once"`
}

// Step is restore-state.
var Step = step.New("restore-state", "restore the network's state from a backup", restore, step.OnCluster)

func restore(ctx context.Context, s *step.Session, c Config) (step.Result, error) {
	return Restore(ctx, s, c, s.Out, func() (bool, error) { return true, nil })
}

// operation is the name of a restore in the lock and in the status history.
const operation = step.Operation("restore-state")

// Restore runs the step. It writes the diff to out, and continues only if confirm returns true.
func Restore(ctx context.Context, s *step.Session, c Config, out io.Writer, confirm func() (bool, error)) (step.Result, error) {
	text, err := c.From.Read(ctx, s.Clients)
	if err != nil {
		return step.Result{}, err
	}
	doc, err := backup.Parse(text, string(c.From))
	if err != nil {
		return step.Result{}, err
	}
	name := doc.Network.Name
	if c.Network != "" && c.Network != name {
		return step.Result{}, fault.New(fault.Config, "restore network %s: the backup is of network %s", c.Network, name).
			Hint("omit the network name, or specify another backup")
	}
	s.WorkOn(network.Open(s.Clients, name))
	s.Common.Operation = operation
	s.MinToken = doc.Token()
	existing, err := readExisting(ctx, s, doc)
	if err != nil {
		return step.Result{}, err
	}
	target, err := doc.Target(existing)
	if err != nil {
		return step.Result{}, err
	}
	reachable, err := checkSameChain(ctx, s, target)
	if err != nil {
		return step.Result{}, err
	}
	present := backup.Present{Live: existing}
	if reachable && c.IdentityFile != "" {
		present.Replaced = replacedKeys(ctx, s, target)
	}
	if c.IdentityFile == "" && doc.Keys != nil {
		s.Log.Info("the backup's keys are not restored, because no identity file was specified")
	}
	keys, err := openKeys(ctx, c, s, doc, present)
	if err != nil {
		return step.Result{}, err
	}
	diff, err := backup.Diff(existing, target)
	if err != nil {
		return step.Result{}, err
	}
	for _, line := range []string{diff, leaving(ctx, s, target), keys.String()} {
		if line != "" {
			fmt.Fprintln(out, strings.TrimSpace(line))
		}
	}
	switch {
	case diff == "" && keys.Len() == 0:
		return step.Result{Message: fmt.Sprintf("nothing to restore: network %s matches the backup of %s", name, doc.CreatedAt.Format(time.RFC3339))}, nil
	case c.DryRun:
		return step.Result{Message: "dry run: nothing is restored"}, nil
	}
	if ok, err := confirm(); err != nil || !ok {
		return step.Result{Message: "nothing was restored"}, err
	}
	return write(ctx, c, s, doc, target, present)
}

// readExisting returns the present network; nil if there is none. If this cluster has no copy, the member
// clusters that the backup lists may have one.
func readExisting(ctx context.Context, s *step.Session, doc *backup.Document) (*v1alpha1.ValidatorNetwork, error) {
	n, err := s.Discover(ctx)
	if saved, invalid := doc.Target(nil); invalid == nil && errors.Is(err, network.ErrNotFound) && s.Join(ctx, saved) {
		n, err = s.Store.Get(ctx)
	}
	if errors.Is(err, network.ErrNotFound) {
		return nil, nil
	}
	return n, err
}

// checkSameChain refuses the restore if the reachable nodes belong to another chain. It reports whether any node
// responded.
func checkSameChain(ctx context.Context, s *step.Session, target *v1alpha1.ValidatorNetwork) (reachable bool, err error) {
	if err := s.Use(target); err != nil {
		return false, err
	}
	var ordinals []int
	for o := range min(int(target.Spec.Validators), 4) {
		ordinals = append(ordinals, o)
	}
	nodes, errs := s.Nodes(ctx, ordinals)
	for _, err := range errs {
		if fault.Is(err, fault.Config) {
			return false, err
		}
	}
	return len(nodes) > 0, nil
}

// replacedKeys returns the consensus addresses in the backup that the chain has since replaced with other keys.
func replacedKeys(ctx context.Context, s *step.Session, target *v1alpha1.ValidatorNetwork) (addresses []string) {
	for _, e := range target.Status.Roster {
		if e.Address == "" || e.Operator == "" {
			continue
		}
		record, err := s.Adapter.Record(ctx, chain.Identity{Operator: e.Operator, Address: e.Address})
		if err != nil {
			s.Log.Warn("the chain could not confirm that the backup's keys are current", "error", err)
			break
		}
		if record.Foreign {
			addresses = append(addresses, e.Address)
		}
	}
	return addresses
}

// leaving returns a message that lists the validators that the restored spec would unstake; empty if there are none.
func leaving(ctx context.Context, s *step.Session, target *v1alpha1.ValidatorNetwork) string {
	order, err := s.Workload.Order(ctx)
	if err != nil { // the StatefulSet may not exist yet
		order = roster.OrderOf(target)
	}
	names := backup.Leaving(target, order)
	if len(names) == 0 {
		return ""
	}
	return "Validators that the next reconciliation or scale-down would unstake: " + strings.Join(names, ", ")
}

func openKeys(ctx context.Context, c Config, s *step.Session, doc *backup.Document, present backup.Present) (*backup.Restorable, error) {
	if c.IdentityFile == "" {
		return nil, nil
	}
	if doc.Keys == nil {
		return nil, fault.New(fault.Config, "restore keys: the backup contains no keys").Hint("omit the identity file")
	}
	b, err := os.ReadFile(c.IdentityFile)
	if err != nil {
		return nil, fault.New(fault.Config, "read the identity file").Wrap(err)
	}
	return doc.OpenKeys(ctx, s.Clients, string(b), present)
}

func write(
	ctx context.Context, c Config, s *step.Session, doc *backup.Document, target *v1alpha1.ValidatorNetwork, present backup.Present,
) (res step.Result, err error) {
	l, err := s.Lock(target)
	if err != nil {
		return res, err
	}
	if err := l.Seed(ctx, doc.Token(), doc.Previous()); err != nil {
		return res, err
	}
	held, err := l.Acquire(ctx, c.LockWait)
	if err != nil {
		return res, err
	}
	defer func() {
		err = errors.Join(err, held.Release(context.WithoutCancel(ctx)))
	}()
	ctx, stop := held.Keep(ctx)
	defer stop()
	if err := s.Store.Create(ctx, target); err != nil {
		return res, err
	}
	// A handover may have finished while this run waited for the confirmation or the lock.
	if present.Live, err = s.Store.Get(ctx); err != nil {
		return res, err
	}
	keys, err := openKeys(ctx, c, s, doc, present)
	if err != nil {
		return res, err
	}
	if err := keys.Create(ctx); err != nil {
		return res, err
	}
	wanted := network.Target(target, network.Facts{})
	res.Message = fmt.Sprintf("network %s restored from the backup of %s: %d validators desired, %d in the roster, %d Secrets created",
		target.Name, doc.CreatedAt.Format(time.RFC3339), wanted, len(target.Status.Roster), keys.Len())
	op := s.Operation(wanted, held.Token())
	var refused error
	n, err := s.Store.Replace(ctx, held.Token(), func(n *v1alpha1.ValidatorNetwork) bool {
		network.Note(n) // record the count that a manifest has set, before the spec is overwritten
		fresh, err := doc.Target(n)
		refused = err
		if err != nil {
			return false
		}
		n.Spec, n.Status = fresh.Spec, fresh.Status
		network.Begin(n, op, s.Now())
		network.Succeed(n, op.Run.UID, op.Step, res.Message, s.Now())
		n.Status.LockHolder = ""
		return true
	})
	if err := errors.Join(err, refused); err != nil {
		return step.Result{}, err
	}
	if err := s.Store.Event(ctx, n, network.Normal, "Restored", s.Step, res.Message); err != nil {
		s.Log.Warn("event not recorded", "error", err)
	}
	return res, nil
}
