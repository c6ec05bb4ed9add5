// Package restorestate restores a network's state from a backup document, into an empty
// namespace or over an existing network.
//
// The step changes nothing if the document belongs to another network, was edited, or was
// written by a newer version. It prints a diff before it writes. It never overwrites an
// operation in progress, an existing key or an existing genesis, and it can be repeated after an
// interruption at any point.
//
// The step does not recreate a private consensus key that must no longer be in its Secret. That applies to a key that
// the live status.roster or the backup marks as held by a remote signer, handed over or rotated, and to a key that a
// reachable chain has replaced. If the live ValidatorNetwork is lost too, the step cannot detect a handover that
// happened after the backup.
package restorestate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/rollcall-dev/rollcall/internal/textfile"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/backup"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// Config holds the step's settings, which are read from environment variables.
type Config struct {
	step.Common
	From         backup.Location `envconfig:"BACKUP_FROM" default:"-" desc:"source of the backup: - for standard input, a file path, or configmap/NAME"`
	IdentityFile string          `split_words:"true" desc:"age identity file; if set, missing validator keys are also restored"`
	LockWait     time.Duration   `split_words:"true" default:"0s" desc:"how long to wait if another run holds the lock; 0s tries once"`
}

// Step is the restore-state command.
var Step = step.New("restore-state", "restore the network's state from a backup", restore, step.NeedsOnlyCluster)

func restore(ctx context.Context, s *step.Session, cfg Config) (step.Result, error) {
	alwaysConfirm := func() (bool, error) { return true, nil }
	return Restore(ctx, s, cfg, s.Out, alwaysConfirm)
}

// operationName is the name of a restore in the lock and in the status history.
const operationName = step.Operation("restore-state")

// Restore runs the step. It writes the diff to out, and continues only if confirm returns true.
func Restore(ctx context.Context, s *step.Session, cfg Config, out io.Writer, confirm func() (bool, error)) (step.Result, error) {
	text, err := cfg.From.Read(ctx, s.Clients)
	if err != nil {
		return step.Result{}, err
	}
	doc, err := backup.Parse(text, string(cfg.From))
	if err != nil {
		return step.Result{}, err
	}
	name := doc.Network.Name
	if cfg.Network != "" && cfg.Network != name {
		return step.Result{}, fault.New(fault.Config, "restore network %s: the backup is of network %s", cfg.Network, name).
			WithAdvice("omit the network name, or specify another backup")
	}
	s.UseStore(network.Open(s.Clients, name))
	s.Common.Operation = operationName
	s.MinToken = doc.HighestToken() // the lock's fencing token rises with each acquisition, and must not fall below the backup's
	existing, err := readExisting(ctx, s, doc)
	if err != nil {
		return step.Result{}, err
	}
	target, err := doc.RestoredNetwork(existing)
	if err != nil {
		return step.Result{}, err
	}
	chainReachable, err := checkSameChain(ctx, s, target)
	if err != nil {
		return step.Result{}, err
	}
	currentState := backup.LiveState{Network: existing}
	if chainReachable && cfg.IdentityFile != "" {
		currentState.ReplacedAddresses = replacedKeys(ctx, s, target)
	}
	if cfg.IdentityFile == "" && doc.Keys != nil {
		s.Log.Info("the backup's keys are not restored, because no identity file was specified")
	}
	keys, err := decryptKeys(ctx, cfg, s, doc, currentState)
	if err != nil {
		return step.Result{}, err
	}
	changes, err := describeChanges(ctx, s, doc, existing, target, keys)
	if err != nil {
		return step.Result{}, err
	}
	for _, line := range append(changes, describeLeavingValidators(ctx, s, target)) {
		if line != "" {
			fmt.Fprintln(out, strings.TrimSpace(line))
		}
	}
	switch {
	case len(changes) == 0:
		return step.Result{Message: fmt.Sprintf("nothing to restore: network %s matches the backup of %s", name, doc.CreatedAt.Format(time.RFC3339))}, nil
	case cfg.DryRun:
		return step.Result{Message: "dry run: nothing is restored"}, nil
	}
	if confirmed, err := confirm(); err != nil || !confirmed {
		return step.Result{Message: "nothing was restored"}, err
	}
	return applyRestore(ctx, cfg, s, doc, target, currentState)
}

// describeChanges returns a text for each kind of object that a restore would create or change.
func describeChanges(
	ctx context.Context, s *step.Session, doc *backup.Document, existing, target *v1alpha1.ValidatorNetwork, keys *backup.RestorableSecrets,
) (changes []string, _ error) {
	diff, err := backup.Diff(existing, target)
	if err != nil {
		return nil, err
	}
	if existing == nil {
		diff = fmt.Sprintf("ValidatorNetwork to create: %s, with %s of chain %s, as of height %d",
			target.Name, plan.CountNoun(int(target.Spec.Validators), "validator"), target.Spec.Chain.ChainID, target.Status.Height)
	}
	changes = []string{diff, keys.String()}
	isMissing, err := doc.Genesis.IsMissing(ctx, s.Clients, target)
	if isMissing {
		changes = append(changes, "ConfigMap to create: "+nodeapi.GenesisConfigMap)
	}
	return slices.DeleteFunc(changes, func(text string) bool { return text == "" }), err
}

// readExisting returns the live ValidatorNetwork, or nil if there is none. A network that spans several Kubernetes
// clusters has a copy in each. If this cluster has no copy, the other clusters that the backup lists are tried.
func readExisting(ctx context.Context, s *step.Session, doc *backup.Document) (*v1alpha1.ValidatorNetwork, error) {
	vnet, err := s.ReadAcrossClusters(ctx)
	saved, savedErr := doc.RestoredNetwork(nil)
	if savedErr == nil && errors.Is(err, network.ErrNotFound) && s.ConnectMemberClusters(ctx, saved) {
		vnet, err = s.Store.Get(ctx)
	}
	if errors.Is(err, network.ErrNotFound) {
		return nil, nil
	}
	return vnet, err
}

// checkSameChain returns an error if the reachable chain nodes belong to another chain than the backup. It reports
// whether any chain node responded.
func checkSameChain(ctx context.Context, s *step.Session, target *v1alpha1.ValidatorNetwork) (reachable bool, err error) {
	if err := s.UseNetwork(target); err != nil {
		return false, err
	}
	const maxNodesToQuery = 4
	var ordinals []int
	for ordinal := range min(int(target.Spec.Validators), maxNodesToQuery) {
		ordinals = append(ordinals, ordinal)
	}
	nodes, errs := s.QueryNodeStatus(ctx, ordinals)
	for _, err := range errs {
		if fault.HasCode(err, fault.Config) {
			return false, err
		}
	}
	return len(nodes) > 0, nil
}

// replacedKeys returns the consensus addresses in the backup that the chain has since replaced with other keys.
func replacedKeys(ctx context.Context, s *step.Session, target *v1alpha1.ValidatorNetwork) (addresses []string) {
	for _, entry := range target.Status.Roster {
		if entry.Address == "" || entry.Operator == "" {
			continue
		}
		record, err := s.Adapter.Record(ctx, chain.Identity{Operator: entry.Operator, Address: entry.Address})
		if err != nil {
			s.Log.Warn("the chain could not confirm that the backup's keys are current", "error", err)
			break
		}
		if record.Foreign { // the operator account is now staked under another consensus key
			addresses = append(addresses, entry.Address)
		}
	}
	return addresses
}

// describeLeavingValidators returns a message that lists the validators that the restored spec would unstake, or an
// empty string if there are none.
func describeLeavingValidators(ctx context.Context, s *step.Session, target *v1alpha1.ValidatorNetwork) string {
	layout, err := s.Workload.Layout(ctx)
	if err != nil { // the StatefulSet may not exist yet
		layout = roster.LayoutOf(target)
	}
	names := backup.ValidatorsToUnstake(target, layout)
	if len(names) == 0 {
		return ""
	}
	return "Validators that the next reconciliation or scale-down would unstake: " + strings.Join(names, ", ")
}

// maxIdentityFile is the size limit of an age identity file, in bytes.
const maxIdentityFile = 64 << 10

// decryptKeys returns the keys to restore from the backup, or nil if the user has specified no age identity file.
func decryptKeys(ctx context.Context, cfg Config, s *step.Session, doc *backup.Document, currentState backup.LiveState) (*backup.RestorableSecrets, error) {
	if cfg.IdentityFile == "" {
		return nil, nil
	}
	if doc.Keys == nil {
		return nil, fault.New(fault.Config, "restore keys: the backup contains no keys").WithAdvice("omit the identity file")
	}
	ageIdentity, err := textfile.ReadFile(cfg.IdentityFile, maxIdentityFile)
	if err != nil {
		return nil, fault.New(fault.Config, "read the identity file").Wrap(err)
	}
	return doc.DecryptKeys(ctx, s.Clients, string(ageIdentity), currentState)
}

// applyRestore takes the lock, and writes the Secrets, the genesis and the ValidatorNetwork from the backup.
func applyRestore(
	ctx context.Context, cfg Config, s *step.Session, doc *backup.Document, target *v1alpha1.ValidatorNetwork, currentState backup.LiveState,
) (res step.Result, err error) {
	networkLock, err := s.NewLock(target)
	if err != nil {
		return res, err
	}
	if err := networkLock.RestoreFromBackup(ctx, doc.HighestToken(), doc.PreviousHolders()); err != nil {
		return res, err
	}
	heldLock, err := networkLock.Acquire(ctx, cfg.LockWait)
	if err != nil {
		return res, err
	}
	defer func() {
		err = errors.Join(err, heldLock.Release(context.WithoutCancel(ctx)))
	}()
	ctx, stop := heldLock.KeepRenewed(ctx)
	defer stop()
	if err := s.Store.Create(ctx, target); err != nil {
		return res, err
	}
	// Read the live state again: a key may have moved away while this run waited for the confirmation or the lock.
	if currentState.Network, err = s.Store.Get(ctx); err != nil {
		return res, err
	}
	keys, err := decryptKeys(ctx, cfg, s, doc, currentState)
	if err != nil {
		return res, err
	}
	if err := keys.Create(ctx); err != nil {
		return res, err
	}
	if err := doc.Genesis.Restore(ctx, s.Clients, target); err != nil {
		return res, err
	}
	desiredCount := network.TargetCount(target, network.CountInputs{})
	res.Message = fmt.Sprintf("network %s restored from the backup of %s: %d validators desired, %d in the roster, %d Secrets created",
		target.Name, doc.CreatedAt.Format(time.RFC3339), desiredCount, len(target.Status.Roster), keys.Len())
	op := s.OperationRecord(desiredCount, heldLock.Token())
	var targetErr error
	vnet, err := s.Store.Replace(ctx, heldLock.Token(), func(vnet *v1alpha1.ValidatorNetwork) bool {
		// status.manifests remembers which validator count each tool, such as Helm or Argo CD, last applied. Update it
		// first, because the count is read from the spec, which is overwritten below.
		network.RecordManifestCounts(vnet)
		restored, err := doc.RestoredNetwork(vnet)
		targetErr = err
		if err != nil {
			return false
		}
		vnet.Spec, vnet.Status = restored.Spec, restored.Status
		network.BeginOperation(vnet, op, s.Now())
		network.CompleteOperation(vnet, op.Run.UID, op.Step, res.Message, s.Now())
		vnet.Status.LockHolder = ""
		return true
	})
	if err := errors.Join(err, targetErr); err != nil {
		return step.Result{}, err
	}
	if err := s.Store.RecordEvent(ctx, vnet, network.EventNormal, v1alpha1.EventRestored, s.Step, res.Message); err != nil {
		s.Log.Warn("event not recorded", "error", err)
	}
	return res, nil
}
