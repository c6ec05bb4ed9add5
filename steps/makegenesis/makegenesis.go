// Package makegenesis generates a new network's keys and genesis, and then starts its first
// validators. For an existing chain it generates only the keys, and starts nodes that are staked
// later.
//
// The step writes each key only to its Secret, and uses an existing Secret unchanged. With spec.keys.operatorSecret,
// each operator key gets a separate Secret. With spec.keys.offline, no operator key is generated. Once a genesis
// exists, nothing is generated, and the step only reports the settings that have changed since. A network that has
// run before, by its status, its claims or its pods, never gets a second genesis or other keys for its members.
//
// Validators start only after all keys and the genesis exist. If the step is killed or runs concurrently with another
// instance, it resumes from the existing objects. In the Job that runs this step, the chain binary validates the
// genesis before it is stored. That validation does not guarantee that the chain starts from the genesis.
package makegenesis

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/sethvargo/go-retry"
	appsv1 "k8s.io/api/apps/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/backoff"
	"github.com/rollcall-dev/rollcall/internal/bootstrap/genesis"
	"github.com/rollcall-dev/rollcall/internal/concurrent"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// Config holds the step's settings, which are read from environment variables.
type Config struct {
	step.Common
	Folder   string `envconfig:"GENESIS_FOLDER" default:"/work" desc:"directory with the genesis.json that the chain binary generated"`
	Settings string `envconfig:"SETTINGS_FOLDER" default:"/settings" desc:"directory with an optional genesis.yaml that overrides values of the genesis"`
	Stake    string `envconfig:"GENESIS_STAKE" desc:"stake of each genesis validator; defaults to the network's spec.stake.amount"`
	Funds    string `envconfig:"GENESIS_FUNDS" desc:"comma-separated initial balance of each account, for example 1000000000stake,500uphoton"`
	Accounts string `envconfig:"GENESIS_ACCOUNTS" desc:"space-separated further accounts with their initial balances, each as ADDRESS=COINS"`
	Fee      string `envconfig:"GENESIS_FEE" desc:"fee of each genesis transaction, on chains that require a fee"`
	Stage    string `envconfig:"GENESIS_STAGE" desc:"draft writes the genesis to draft.json for the chain binary to validate; store stores it only if it equals validated.json; if unset, the genesis is stored without validation"`
	Binding  string `envconfig:"ROLE_BINDING" desc:"RoleBinding to delete after a success, so that the Job's ServiceAccount can no longer read the keys"`
	KeysOnly bool   `split_words:"true" desc:"generate keys but no genesis, to join an existing chain"`

	VotingPeriod time.Duration `envconfig:"GENESIS_VOTING_PERIOD" desc:"voting period of the standard x/gov, unless genesis.yaml sets it; if unset, the chain's default stays"`
}

// Step is the make-genesis command.
var Step = step.New("make-genesis", "generate a new network's keys and genesis, and start its first validators", makeGenesis, step.NeedsOnlyCluster)

// manifestTimeout is how long the Job waits for the other objects of its manifest to be created.
const manifestTimeout = time.Minute

func makeGenesis(ctx context.Context, s *step.Session, cfg Config) (step.Result, error) {
	if cfg.DryRun {
		return step.Result{Message: "dry run: nothing was created"}, nil
	}
	if err := cfg.checkStage(); err != nil {
		return step.Result{}, err
	}
	var statefulSet *appsv1.StatefulSet
	var layout roster.Layout
	err := retryFor(ctx, manifestTimeout, func(ctx context.Context) (err error) {
		err = s.FindNetwork(ctx)
		if err == nil {
			s.Network, err = s.Store.Get(ctx)
		}
		if err == nil {
			layout = roster.LayoutOf(s.Network)
			statefulSet, err = workload.StatefulSetOf(ctx, s.Clients, layout, 0)
		}
		if fault.HasCode(err, fault.Config) { // the object or its CRD does not exist yet
			s.Log.Info("waiting for the rest of the manifest", "for", step.ErrorLine(err))
			return retry.RetryableError(err)
		}
		return err
	})
	if fault.HasCode(err, fault.Config) { // let the Job retry, because the CRDs may be installed after the manifest
		err = fault.New(fault.Transient, "%w", err)
	}
	if err != nil {
		return step.Result{}, err
	}
	settings, err := readOptionalFile(cfg.Settings, nodeapi.GenesisEntry)
	if err != nil {
		return step.Result{}, fmt.Errorf("read settings: %w", err)
	}
	generator := genesisMaker{session: s, config: cfg, headlessService: statefulSet.Spec.ServiceName, settings: settings}
	stored, err := generator.ensureGenesis(ctx)
	if errors.Is(err, errDrafted) {
		return step.Result{Message: err.Error()}, nil
	}
	if err != nil {
		return step.Result{}, err
	}
	if cfg.Stage == stageDraft {
		return step.Result{Message: "nothing to do: the genesis exists" + stored.changedInputsWarning()}, nil
	}
	desiredCount := int(network.TargetCount(s.Network, network.CountInputs{}))
	started, err := generator.startValidators(ctx, layout, &stored.Summary, desiredCount)
	if err != nil {
		return step.Result{}, err
	}
	if err := giveUpPermissions(ctx, s.Clients, cfg.Binding); err != nil {
		return step.Result{}, err
	}
	msg := fmt.Sprintf("chain %s has %d accounts, and %d validators in its genesis", stored.ChainID, len(stored.Nodes), stored.Validators)
	if cfg.KeysOnly {
		msg = fmt.Sprintf("%d validators have keys for chain %s; ConfigMap %s lists their accounts, which must be funded before staking",
			len(stored.Nodes), stored.ChainID, configMapName)
	}
	if started > 0 {
		msg += fmt.Sprintf("; started %d", started)
	}
	return step.Result{Message: msg + stored.changedInputsWarning(), Outputs: map[string]string{"validators": strconv.Itoa(stored.Validators)}}, nil
}

// giveUpPermissions deletes the Job's RoleBinding, if it is named. The next apply of the manifest creates it again.
func giveUpPermissions(ctx context.Context, clients *kube.Clients, binding string) error {
	if binding == "" {
		return nil
	}
	err := clients.Kube.RbacV1().RoleBindings(clients.Namespace).Delete(ctx, binding, metav1.DeleteOptions{})
	if apierrors.IsNotFound(err) {
		return nil
	}
	return kube.WrapAPIError(err, "delete", "rolebindings.rbac.authorization.k8s.io", clients.Namespace, binding)
}

// changedInputsWarning returns a warning about the inputs that have changed since the genesis was generated, or an
// empty string if none has.
func (g *storedGenesis) changedInputsWarning() string {
	if len(g.changedInputs) == 0 {
		return ""
	}
	return "; warning: " + genesis.DescribeEdits(g.changedInputs) + "; " + genesis.EditAdvice
}

// startValidators starts the desired validators, unless they were started before, and returns how many it has started.
// If each validator has its own StatefulSet, it starts only the genesis validators; a scale-up creates the other
// StatefulSets.
func (m genesisMaker) startValidators(ctx context.Context, layout roster.Layout, stored *genesis.Summary, desiredCount int) (started int, err error) {
	if !layout.HasNamedValidators() { // all validators share one StatefulSet
		return m.startStatefulSet(ctx, layout, 0, desiredCount)
	}
	startedByOrdinal, errs := make([]int, stored.Validators), make([]error, stored.Validators)
	concurrent.Each(startedByOrdinal, len(startedByOrdinal), func(ordinal, _ int) {
		startedByOrdinal[ordinal], errs[ordinal] = m.startStatefulSet(ctx, layout, ordinal, 1)
	})
	for _, count := range startedByOrdinal {
		started += count
	}
	return started, errors.Join(errs...)
}

// startStatefulSet scales the StatefulSet that contains the ordinal to replicas, unless it was started before.
//
// The function first scales to zero, to remove the pod that has been waiting for the genesis. Suppose that this pod had
// a wrong image, and the user has corrected the pod template. The StatefulSet's currentRevision still names the wrong
// template, although it never ran. Kubernetes drops that revision only when the StatefulSet has no pod.
func (m genesisMaker) startStatefulSet(ctx context.Context, layout roster.Layout, ordinal, replicas int) (started int, err error) {
	const scaleDownTimeout = time.Minute
	clients := m.session.Clients
	err = retryFor(ctx, scaleDownTimeout, func(ctx context.Context) error {
		set, err := workload.StatefulSetOf(ctx, clients, layout, ordinal)
		if err != nil {
			return err
		}
		// Rollcall records the replica count that it has set in an annotation on the StatefulSet.
		recordedReplicas, hasRecordedReplicas := workload.LastSetReplicas(set)
		status := set.Status
		switch {
		case recordedReplicas > 0:
			return nil // the StatefulSet was started before
		case hasRecordedReplicas && set.Annotations[workload.TokenAnnotation] != "":
			return nil // an operation has deliberately scaled it to zero
		case status.ReadyReplicas > 0 && workload.Replicas(set) > 0, !m.isNewGenesis && workload.Replicas(set) > 1:
			return nil // the StatefulSet runs, but a tool that replaces whole objects has removed the annotation
		case !hasRecordedReplicas || workload.Replicas(set) > 0:
			err = setReplicas(ctx, clients, set, 0)
		case status.ObservedGeneration < set.Generation || status.Replicas > 0 || status.CurrentRevision != status.UpdateRevision:
			// The controller has not finished the scale-down yet.
		default:
			err = setReplicas(ctx, clients, set, replicas)
			if err == nil {
				started = replicas
				return nil
			}
		}
		if err != nil && !apierrors.IsConflict(err) {
			return kube.WrapAPIError(err, "patch", "statefulsets.apps", set.Namespace, set.Name)
		}
		return retry.RetryableError(fault.New(fault.TimedOut, "StatefulSet %s still has a pod that was created before the genesis", set.Name).
			WithAdvice("rerun after the pod has terminated"))
	})
	return started, err
}

// setReplicas sets a StatefulSet's replicas, and fails with a conflict if the StatefulSet has changed since it was
// read. It does not need the network's lock, because no operation runs on a network that has not started.
func setReplicas(ctx context.Context, clients *kube.Clients, set *appsv1.StatefulSet, replicas int) error {
	patch, err := json.Marshal(map[string]any{
		"metadata": map[string]any{
			"resourceVersion": set.ResourceVersion,
			"annotations":     map[string]string{workload.LastReplicasAnnotation: strconv.Itoa(replicas)},
		},
		"spec": map[string]any{"replicas": replicas},
	})
	if err != nil {
		return err
	}
	_, err = clients.Kube.AppsV1().StatefulSets(set.Namespace).Patch(ctx, set.Name, types.MergePatchType, patch,
		metav1.PatchOptions{FieldManager: fieldmanager.RollcallName})
	return err
}

// retryFor repeats attempt while it returns a retryable error, for at most timeout.
func retryFor(ctx context.Context, timeout time.Duration, attempt func(context.Context) error) error {
	return backoff.Retry(ctx, backoff.Within(timeout, retry.NewConstant(500*time.Millisecond)), attempt)
}

// checkNetwork returns an error if the spec does not allow generating a genesis.
func checkNetwork(vnet *v1alpha1.ValidatorNetwork) error {
	switch {
	case vnet.Spec.Chain.Adapter != "cosmos":
		return fault.New(fault.Config, "generating a genesis requires the chain adapter cosmos, not %s", vnet.Spec.Chain.Adapter)
	case vnet.Spec.Validators < 1:
		return fault.New(fault.Config, "spec.validators of the network is missing").WithAdvice("set spec.validators to the number of genesis validators")
	}
	return nil
}

// readOptionalFile returns the content of a file, or nil if the file does not exist.
func readOptionalFile(dir, name string) ([]byte, error) {
	raw, err := os.ReadFile(filepath.Join(dir, name))
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	return raw, err
}
