// Package makegenesis generates a new network's keys and genesis, and then starts its first
// validators. For an existing chain it generates only the keys, and starts nodes that are staked
// later.
//
// An existing Secret is used unchanged. Nothing is generated once a genesis exists, and the step
// reports the settings that have changed since. Validators start only after all keys and the
// genesis exist. If the step is killed or runs concurrently with another instance, it resumes from
// the existing objects. A key is written only to its Secret. An operator key gets a separate Secret
// with spec.keys.operatorSecret, and is not generated with spec.keys.offline. The Job has the chain
// binary validate the genesis before it is stored, which does not guarantee that the chain starts
// from it.
package makegenesis

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"github.com/sethvargo/go-retry"
	appsv1 "k8s.io/api/apps/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/bootstrap/genesis"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// Config of the step.
type Config struct {
	step.Common
	Folder   string `envconfig:"GENESIS_FOLDER" default:"/work" desc:"directory with the genesis.json that the chain binary generated"`
	Settings string `envconfig:"SETTINGS_FOLDER" default:"/settings" desc:"directory with an optional genesis.yaml that overrides values in app_state"`
	Stake    string `envconfig:"GENESIS_STAKE" desc:"stake of each genesis validator; defaults to the network's spec.stake.amount"`
	Funds    string `envconfig:"GENESIS_FUNDS" desc:"comma-separated initial balance of each account, for example 1000000000stake,500uphoton"`
	Accounts string `envconfig:"GENESIS_ACCOUNTS" desc:"space-separated further accounts with their initial balances, each as ADDRESS=COINS"`
	Fee      string `envconfig:"GENESIS_FEE" desc:"fee of each genesis transaction, on chains that require a fee"`
	Stage    string `envconfig:"GENESIS_STAGE" desc:"draft writes the genesis to draft.json for the chain binary to validate; store stores it only if it equals validated.json; if unset, the genesis is stored without validation"`
	KeysOnly bool   `split_words:"true" desc:"generate keys but no genesis, to join an existing chain"`

	VotingPeriod time.Duration `envconfig:"GENESIS_VOTING_PERIOD" desc:"voting period of the standard x/gov, unless genesis.yaml sets it; if unset, the chain's default stays"`
}

// Step is make-genesis.
var Step = step.New("make-genesis", "generate a new network's keys and genesis, and start its first validators", makeGenesis, step.OnCluster)

// appearTimeout is how long the Job waits for the other objects of its manifest to be created.
const appearTimeout = time.Minute

func makeGenesis(ctx context.Context, s *step.Session, c Config) (step.Result, error) {
	if c.DryRun {
		return step.Result{Message: "dry run: nothing was created"}, nil
	}
	if err := c.checkStage(); err != nil {
		return step.Result{}, err
	}
	var set *appsv1.StatefulSet
	var order roster.Order
	err := await(ctx, appearTimeout, func(ctx context.Context) (err error) {
		err = s.Find(ctx)
		if err == nil {
			s.Network, err = s.Store.Get(ctx)
		}
		if err == nil {
			order = roster.OrderOf(s.Network)
			set, err = workload.StatefulSetOf(ctx, s.Clients, order, 0)
		}
		if fault.Is(err, fault.Config) { // the object or its CRD does not exist yet
			s.Log.Info("waiting for the rest of the manifest", "for", step.Line(err))
			return retry.RetryableError(err)
		}
		return err
	})
	if fault.Is(err, fault.Config) { // the CRDs may be installed after the manifest
		err = fault.New(fault.Transient, "%w", err)
	}
	if err != nil {
		return step.Result{}, err
	}
	settings, err := readFile(c.Settings, nodeapi.GenesisEntry)
	if err != nil {
		return step.Result{}, fmt.Errorf("read settings: %w", err)
	}
	m := maker{s: s, c: c, service: set.Spec.ServiceName, settings: settings}
	stored, err := m.existing(ctx)
	if err != nil {
		return step.Result{}, err
	}
	m.fresh = stored == nil
	if m.fresh {
		stored, err = m.create(ctx)
		if errors.Is(err, errDrafted) {
			return step.Result{Message: err.Error()}, nil
		}
		if err != nil {
			return step.Result{}, err
		}
	}
	if c.Stage == stageDraft {
		return step.Result{Message: "nothing to do: the genesis exists" + stored.describeEdits()}, nil
	}
	started, err := m.startAll(ctx, order, &stored.Summary, int(network.Target(s.Network, network.Facts{})))
	if err != nil {
		return step.Result{}, err
	}
	msg := fmt.Sprintf("chain %s has %d accounts, and %d validators in its genesis", stored.ChainID, len(stored.Nodes), stored.Validators)
	if c.KeysOnly {
		msg = fmt.Sprintf("%d validators have keys for chain %s; ConfigMap %s lists their accounts, which must be funded before staking",
			len(stored.Nodes), stored.ChainID, configMap)
	}
	if started > 0 {
		msg += fmt.Sprintf("; started %d", started)
	}
	return step.Result{Message: msg + stored.describeEdits(), Outputs: map[string]string{"validators": strconv.Itoa(stored.Validators)}}, nil
}

// describeEdits returns a warning about the inputs that have changed since the genesis was generated; empty if none
// has.
func (g *storedGenesis) describeEdits() string {
	if len(g.edits) == 0 {
		return ""
	}
	return "; warning: " + genesis.DescribeEdits(g.edits) + "; " + genesis.EditAdvice
}

// startAll starts the desired validators, unless they were started before. If each validator has its own
// StatefulSet, it starts only the genesis validators; a scale-up creates the other StatefulSets.
func (m maker) startAll(ctx context.Context, order roster.Order, stored *genesis.Summary, wanted int) (started int, err error) {
	if !order.Named() {
		return m.start(ctx, order, 0, wanted)
	}
	var all sync.WaitGroup
	each, errs := make([]int, stored.Validators), make([]error, stored.Validators)
	for v := range each {
		all.Go(func() { each[v], errs[v] = m.start(ctx, order, v, 1) })
	}
	all.Wait()
	for _, n := range each {
		started += n
	}
	return started, errors.Join(errs...)
}

// start scales a validator's StatefulSet to replicas, unless it was started before. It first scales to zero, to
// remove the pod that waits for the genesis. Only without any pod does Kubernetes discard a template that never ran,
// such as one with a wrong image.
func (m maker) start(ctx context.Context, order roster.Order, ordinal, replicas int) (started int, err error) {
	const limit = time.Minute
	c := m.s.Clients
	err = await(ctx, limit, func(ctx context.Context) error {
		set, err := workload.StatefulSetOf(ctx, c, order, ordinal)
		if err != nil {
			return err
		}
		ordered, known := workload.Ordered(set)
		status := set.Status
		switch {
		case ordered > 0, known && set.Annotations[workload.TokenAnnotation] != "": // a run has stopped it
			return nil
		case status.ReadyReplicas > 0 && workload.Replicas(set) > 0, !m.fresh && workload.Replicas(set) > 1:
			return nil // it runs, but a tool that replaces objects has removed the annotation
		case !known || workload.Replicas(set) > 0:
			err = scale(ctx, c, set, 0)
		case status.ObservedGeneration < set.Generation || status.Replicas > 0 || status.CurrentRevision != status.UpdateRevision:
			// The controller has not finished the scale-down yet.
		default:
			err = scale(ctx, c, set, replicas)
			if err == nil {
				started = replicas
				return nil
			}
		}
		if err != nil && !apierrors.IsConflict(err) {
			return kube.Explain(err, "patch", "statefulsets.apps", set.Namespace, set.Name)
		}
		return retry.RetryableError(fault.New(fault.TimedOut, "StatefulSet %s still has a pod that was created before the genesis", set.Name).
			Hint("rerun after the pod has terminated"))
	})
	return started, err
}

// scale sets the replicas, and fails with a conflict if the StatefulSet has changed since it was read. It needs no
// lock, because no operation runs on a network that has not started.
func scale(ctx context.Context, c *kube.Clients, set *appsv1.StatefulSet, replicas int) error {
	patch, err := json.Marshal(map[string]any{
		"metadata": map[string]any{"resourceVersion": set.ResourceVersion, "annotations": map[string]string{workload.OrderAnnotation: strconv.Itoa(replicas)}},
		"spec":     map[string]any{"replicas": replicas},
	})
	if err != nil {
		return err
	}
	_, err = c.Kube.AppsV1().StatefulSets(set.Namespace).Patch(ctx, set.Name, types.MergePatchType, patch,
		metav1.PatchOptions{FieldManager: fieldmanager.Rollcall})
	return err
}

// await repeats attempt while it returns a retryable error, for at most limit.
func await(ctx context.Context, limit time.Duration, attempt func(context.Context) error) error {
	return retry.Do(ctx, retry.WithMaxDuration(limit, retry.NewConstant(500*time.Millisecond)), attempt)
}

// checkNetwork returns an error if the spec does not allow generating a genesis.
func checkNetwork(n *v1alpha1.ValidatorNetwork) error {
	switch {
	case n.Spec.Chain.Adapter != "cosmos":
		return fault.New(fault.Config, "generating a genesis requires the chain adapter cosmos, not %s", n.Spec.Chain.Adapter)
	case n.Spec.Validators < 1:
		return fault.New(fault.Config, "spec.validators of the network is missing").Hint("set spec.validators to the number of genesis validators")
	}
	return nil
}

// readFile returns the content of a file, or nil if the file does not exist.
func readFile(dir, name string) ([]byte, error) {
	raw, err := os.ReadFile(filepath.Join(dir, name))
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	return raw, err
}
