// Package steptest gives the unit tests of steps a session on a fake chain, fake workloads and a fake API server.
//
// A test sets what each fake reports, and the fakes do not react to each other: the chain produces blocks without a
// quorum, and no controller runs. The simulator (test/sim) models those effects.
package steptest

import (
	"bytes"
	"crypto/ed25519"
	"encoding/base64"
	"fmt"
	"io"
	"log/slog"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	dynamicfake "k8s.io/client-go/dynamic/fake"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/lock"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/readiness"
)

const (
	// StartHeight is the chain's height when a test begins. Each second adds a block.
	StartHeight = 1000
	// LongPastHeight is a value of Fake.LastBlock for a chain that has stopped long before the test.
	LongPastHeight = StartHeight - 500
	// VotingPower is the voting power of each validator.
	VotingPower = 100
	// Revision is the StatefulSet revision of the initial pods.
	Revision = "first"
	// RunUID identifies the session's run, one execution of an operation.
	RunUID = "this-run"
	// SpareKey is the number of a key that no validator has. Test keys are derived from their numbers.
	SpareKey = 99
)

// DefaultTimeouts holds the steps' default timeouts.
var DefaultTimeouts = readiness.Timeouts{ReadyTimeout: 10 * time.Minute, ReadyPoll: time.Second, TroubleAfter: 45 * time.Second}

// Validator is what the fakes report about one validator.
type Validator struct {
	workload.NodeState
	// Status is the status of its staking record. Only a bonded validator is in the consensus set.
	Status chain.Status
	// Signs reports whether the validator has signed the block at a height. If it is nil, the validator signs every
	// block.
	Signs func(height int64) bool
	// SecretKeyNumber is the number of the key in the validator's Secret. On the chain, each validator has the key
	// whose number is its ordinal.
	SecretKeyNumber int
	// HasRemoteSigner is true if the Secret has only the public key.
	HasRemoteSigner bool
	// NodeKeyNumber is the number of the key that the validator's chain node runs with.
	NodeKeyNumber int
	// These flags describe the validator's chain node.
	IsUnreachable, HasNoPeers, CatchingUp bool
	// StuckAtHeight is the last block of a node that has stopped following the chain. It is 0 for a working node.
	StuckAtHeight int64
}

// NeverSigns is a value of Validator.Signs for a validator that signs no block.
func NeverSigns(int64) bool { return false }

// Fake is a fake network. Set its fields before calling Session, and afterwards only within Change or AfterRecreate.
type Fake struct {
	Network    *v1alpha1.ValidatorNetwork
	Validators []*Validator
	Kube       *fake.Clientset

	// LastBlock is the height at which the chain stops producing blocks, or 0 if it never stops. If IsIdle is false,
	// the stopped chain is halted. If IsIdle is true, the chain only waits for a transaction.
	LastBlock int64
	IsIdle    bool
	// EarliestBlock is the first block that the nodes have, or 0 if they do not report it.
	EarliestBlock int64
	// BlocksUntilJail is the number of blocks that each validator may miss before it is jailed.
	BlocksUntilJail int64
	// ExternalPower is the voting power of a signing validator outside this network, or 0 if there is none.
	ExternalPower int64
	// IsLine connects each node only to the nodes with the adjacent ordinals. Otherwise the nodes form a full mesh.
	IsLine bool
	// UpgradeHeight is the height at which the chain has applied every upgrade, or 0 if it has not.
	UpgradeHeight int64

	// RestartPermissionErr is the result of the check for the permission to delete a pod.
	RestartPermissionErr error
	// BeforeDelete can make the deletion of a pod fail. AfterRecreate can change the validator once it has its new pod.
	// Both may be nil.
	BeforeDelete  func(workload.Replacement) error
	AfterRecreate func(*Validator)
	// DeletedPods records each deleted pod as its ordinal and the revision of its next pod, as in "2 first".
	DeletedPods []string
	// PinnedOrdinals lists the validators whose StatefulSet a step has "pinned": switched to the OnDelete strategy, so
	// that a lost pod gets the current template.
	PinnedOrdinals roster.Ordinals

	mu        sync.Mutex
	startTime time.Time
	podCount  int
}

// New returns a network whose validators sign from ready pods of one StatefulSet.
func New(validatorCount int) *Fake {
	vnet := &v1alpha1.ValidatorNetwork{ObjectMeta: metav1.ObjectMeta{Name: "demo", Namespace: "test"}}
	vnet.SetGroupVersionKind(v1alpha1.NetworkKind)
	vnet.Spec.Workload.StatefulSet, vnet.Spec.Safety.SignedBlocks = "validator", 3
	vnet.Spec.Keys = v1alpha1.KeysSpec{Secret: "keys-{ordinal}", ConsensusEntry: "private", PublicEntry: "public"}
	vnet.Status.LastOperation = &v1alpha1.Operation{Run: v1alpha1.RunReference{UID: RunUID}}
	f := &Fake{Network: vnet, Kube: fake.NewSimpleClientset(), BlocksUntilJail: 1000, startTime: time.Now()}
	for ordinal := range validatorCount {
		running := workload.NodeState{
			ExpectsPod: true, IsRolloutPaused: true, PodRevision: Revision, TemplateRevision: Revision, NextPodRevision: Revision, CurrentRevision: Revision,
			TemplateImage: defaultImage,
		}
		running.Pod = f.newPod(ordinal, f.startTime.Add(-time.Hour))
		f.Validators = append(f.Validators, &Validator{NodeState: running, Status: chain.Bonded, SecretKeyNumber: ordinal, NodeKeyNumber: ordinal})
		*network.EnsureRosterEntry(vnet, ordinal) = v1alpha1.RosterEntry{
			Ordinal: int32(ordinal), Operator: strconv.Itoa(ordinal), Address: Address(ordinal),
			State: v1alpha1.BondState(chain.Bonded), Power: VotingPower, JoinedHeight: 1, Signing: true,
		}
	}
	return f
}

// Run runs a parallel subtest in virtual time, on a network of five validators.
func Run(t *testing.T, name string, test func(*testing.T, *Fake)) {
	t.Helper()
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		const validatorCount = 5
		synctest.Test(t, func(t *testing.T) { test(t, New(validatorCount)) })
	})
}

// SpanClusters makes the network span the Kubernetes clusters a, b and c. It names the five validators, and assigns
// them all to cluster a.
func (f *Fake) SpanClusters() {
	spec := &f.Network.Spec
	spec.Clusters = &v1alpha1.ClustersSpec{Names: []string{"a", "b", "c"}, Default: "a"}
	spec.Workload = v1alpha1.WorkloadSpec{StatefulSet: "{name}", Names: []string{"alice", "bob", "carol", "dave", "erin"}}
	spec.Keys.Secret, spec.Chain.RPC = "{name}-keys", "http://{name}:26657"
	for ordinal, name := range spec.Workload.Names {
		f.Network.Status.Roster[ordinal].Name = name
	}
}

// Change runs change under the mutex, so that a test can modify the fakes while a step runs.
func (f *Fake) Change(change func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change()
}

// Session stores the network and its Secrets in the fake API server, and returns a session that holds the network's
// lock. names are the validator names that the user would pass to the command.
func (f *Fake) Session(t *testing.T, names ...string) *step.Session {
	t.Helper()
	vnet := f.Network
	object, err := runtime.DefaultUnstructuredConverter.ToUnstructured(vnet)
	require.NoError(t, err)
	s := &step.Session{Log: slog.New(slog.DiscardHandler), Now: time.Now, Out: io.Discard}
	s.Common.RunUID, s.Common.Names = RunUID, names
	s.Clients = &kube.Clients{
		Namespace: vnet.Namespace, Kube: f.Kube,
		Dynamic: dynamicfake.NewSimpleDynamicClient(runtime.NewScheme(), &unstructured.Unstructured{Object: object}),
	}
	s.Store, s.Network, s.Layout = network.Open(s.Clients, vnet.Name), vnet, roster.LayoutOf(vnet)
	s.Adapter, s.Workload = fakeChain{fake: f}, fakeWorkloads{fake: f, layout: s.Layout}
	s.EndpointOverride = func(ordinal int) chain.Endpoint { return chain.Endpoint(strconv.Itoa(ordinal)) }
	for ordinal, validator := range f.Validators {
		s.DesiredValidators = append(s.DesiredValidators, ordinal)
		require.NoError(t, f.Kube.Tracker().Add(validator.Secret(metav1.ObjectMeta{Name: s.Layout.SecretName(ordinal), Namespace: vnet.Namespace})))
	}
	networkLock, err := lock.New(lock.Options{Name: vnet.Name, Clients: s.Clients, Holder: v1alpha1.Holder{Run: s.RunReference()}, Logger: s.Log})
	require.NoError(t, err)
	s.LockHold, err = networkLock.Acquire(t.Context(), 0)
	require.NoError(t, err)
	return s
}

func privateKey(number int) ed25519.PrivateKey {
	return ed25519.NewKeyFromSeed(bytes.Repeat([]byte{byte(number)}, ed25519.SeedSize))
}

// addresses returns the consensus addresses of all test keys, indexed by key number.
var addresses = sync.OnceValue(func() (byNumber []string) {
	for number := range SpareKey + 1 {
		byNumber = append(byNumber, keys.Address(ed25519.PublicKey(privateKey(number)[ed25519.SeedSize:])))
	}
	return byNumber
})

// Address returns the consensus address of the test key with the given number.
func Address(number int) string { return addresses()[number] }

// Secret returns the Secret with the validator's key.
func (v *Validator) Secret(meta metav1.ObjectMeta) *corev1.Secret {
	private := privateKey(v.SecretKeyNumber)
	public := fmt.Appendf(nil, `{"type":"tendermint/PubKeyEd25519","value":%q}`, base64.StdEncoding.EncodeToString(private[ed25519.SeedSize:]))
	if v.HasRemoteSigner {
		return &corev1.Secret{ObjectMeta: meta, Data: map[string][]byte{"public": public}}
	}
	file := fmt.Appendf(nil, `{"address":%q,"pub_key":%s,"priv_key":{"type":"tendermint/PrivKeyEd25519","value":%q}}`,
		Address(v.SecretKeyNumber), public, base64.StdEncoding.EncodeToString(private))
	return &corev1.Secret{ObjectMeta: meta, Data: map[string][]byte{"private": file}}
}
