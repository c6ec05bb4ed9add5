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
	// Height is the chain's height when a test begins. Each second adds a block.
	Height = 1000
	// LongAgo is a value of Fake.LastBlock for a chain that has stopped before the test.
	LongAgo = Height - 500
	// Power is the voting power of each validator.
	Power = 100
	// Revision is the StatefulSet revision of the initial pods.
	Revision = "first"
	// RunUID identifies the session's run.
	RunUID = "this-run"
	// SpareKey is the number of a key that no validator has. Test keys are derived from their numbers.
	SpareKey = 99
)

// Patience holds the steps' default timeouts.
var Patience = readiness.Patience{ReadyTimeout: 10 * time.Minute, ReadyPoll: time.Second, TroubleAfter: 45 * time.Second}

// Validator is what the fakes report about one validator.
type Validator struct {
	workload.Unit
	// Status is the status of its staking record. Only a bonded validator is in the consensus set.
	Status chain.Status
	// Signs reports whether it has signed a block; nil for every block.
	Signs func(height int64) bool
	// Key is the number of the key in its Secret, and Remote is true if the Secret has only the public key. On the
	// chain, each validator has the key whose number is its ordinal.
	Key    int
	Remote bool
	// NodeKey is the number of the key that its node runs with.
	NodeKey int
	// Down nodes do not respond, and Isolated nodes have no peers.
	Down, Isolated, CatchingUp bool
	// StuckAt is the last block of a node that does not follow the chain; 0 if it does.
	StuckAt int64
}

// Never is a value of Validator.Signs.
func Never(int64) bool { return false }

// Fake is a fake network. Set its fields before calling Session, and afterwards only within Change or Recreated.
type Fake struct {
	Network    *v1alpha1.ValidatorNetwork
	Validators []*Validator
	Kube       *fake.Clientset

	// LastBlock is the height at which the chain halts, or with Idle waits for a transaction; 0 for none.
	LastBlock int64
	Idle      bool
	// MayMiss is the number of blocks that each validator may miss.
	MayMiss int64
	// External is the voting power of a signing validator outside this network; 0 for none.
	External int64
	// UpgradedAt is the height at which the chain has applied every upgrade; 0 if it has not.
	UpgradedAt int64

	// Denied is the result of the check for the permission to delete a pod.
	Denied error
	// Deleting may fail a deletion, and Recreated may change the validator afterwards. Both may be nil.
	Deleting  func(workload.Replacement) error
	Recreated func(*Validator)
	// Deleted has the ordinal and the next revision of each deleted pod, as in "2 first".
	Deleted []string
	Pinned  roster.Ordinals

	mu    sync.Mutex
	began time.Time
	pods  int
}

// New returns a network whose validators sign from ready pods of one StatefulSet.
func New(validators int) *Fake {
	n := &v1alpha1.ValidatorNetwork{ObjectMeta: metav1.ObjectMeta{Name: "demo", Namespace: "test"}}
	n.SetGroupVersionKind(v1alpha1.NetworkKind)
	n.Spec.Workload.StatefulSet, n.Spec.Safety.SignedBlocks = "validator", 3
	n.Spec.Keys = v1alpha1.KeysSpec{Secret: "keys-{ordinal}", ConsensusEntry: "private", PublicEntry: "public"}
	n.Status.LastOperation = &v1alpha1.Operation{Run: v1alpha1.RunReference{UID: RunUID}}
	f := &Fake{Network: n, Kube: fake.NewSimpleClientset(), MayMiss: 1000, began: time.Now()}
	for o := range validators {
		unit := workload.Unit{Asked: true, Paused: true, Revision: Revision, Template: Revision, Next: Revision, Current: Revision, Image: image}
		unit.Pod = f.newPod(o, f.began.Add(-time.Hour))
		f.Validators = append(f.Validators, &Validator{Unit: unit, Status: chain.Bonded, Key: o, NodeKey: o})
		*network.Ensure(n, o) = v1alpha1.RosterEntry{
			Ordinal: int32(o), Operator: strconv.Itoa(o), Address: Address(o), State: v1alpha1.BondState(chain.Bonded), Power: Power, JoinedHeight: 1, Signing: true,
		}
	}
	return f
}

// Run runs a parallel subtest in virtual time, on a network of five validators.
func Run(t *testing.T, name string, test func(*testing.T, *Fake)) {
	t.Helper()
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) { test(t, New(5)) })
	})
}

// Spread names the five validators, and assigns them to the first of the member clusters a, b and c.
func (f *Fake) Spread() {
	spec := &f.Network.Spec
	spec.Clusters = &v1alpha1.ClustersSpec{Names: []string{"a", "b", "c"}, Default: "a"}
	spec.Workload = v1alpha1.WorkloadSpec{StatefulSet: "{name}", Names: []string{"alice", "bob", "carol", "dave", "erin"}}
	spec.Keys.Secret, spec.Chain.RPC = "{name}-keys", "http://{name}:26657"
	for o, name := range spec.Workload.Names {
		f.Network.Status.Roster[o].Name = name
	}
}

// Change changes the fakes while a step runs.
func (f *Fake) Change(change func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change()
}

// Session stores the network and its Secrets, and returns a session that holds the lock. names are
// the validators that the run's command names.
func (f *Fake) Session(t *testing.T, names ...string) *step.Session {
	t.Helper()
	n := f.Network
	object, err := runtime.DefaultUnstructuredConverter.ToUnstructured(n)
	require.NoError(t, err)
	s := &step.Session{Log: slog.New(slog.DiscardHandler), Now: time.Now, Out: io.Discard}
	s.Common.RunUID, s.Common.Names = RunUID, names
	s.Clients = &kube.Clients{
		Namespace: n.Namespace, Kube: f.Kube, Dynamic: dynamicfake.NewSimpleDynamicClient(runtime.NewScheme(), &unstructured.Unstructured{Object: object}),
	}
	s.Store, s.Network, s.Order = network.Open(s.Clients, n.Name), n, roster.OrderOf(n)
	s.Adapter, s.Workload = fakeChain{f: f}, fakeWorkloads{f: f, order: s.Order}
	s.Route = func(o int) chain.Endpoint { return chain.Endpoint(strconv.Itoa(o)) }
	for o, v := range f.Validators {
		s.Wanted = append(s.Wanted, o)
		require.NoError(t, f.Kube.Tracker().Add(v.Secret(metav1.ObjectMeta{Name: s.Order.Secret(o), Namespace: n.Namespace})))
	}
	l, err := lock.New(lock.Options{Name: n.Name, Clients: s.Clients, Holder: v1alpha1.Holder{Run: s.Run()}, Logger: s.Log})
	require.NoError(t, err)
	s.Held, err = l.Acquire(t.Context(), 0)
	require.NoError(t, err)
	return s
}

func privateKey(number int) ed25519.PrivateKey {
	return ed25519.NewKeyFromSeed(bytes.Repeat([]byte{byte(number)}, ed25519.SeedSize))
}

var addresses = sync.OnceValue(func() (all []string) {
	for number := range SpareKey + 1 {
		all = append(all, keys.Address(ed25519.PublicKey(privateKey(number)[ed25519.SeedSize:])))
	}
	return all
})

// Address returns the consensus address of the key with a number.
func Address(number int) string { return addresses()[number] }

// Secret returns the Secret with the validator's key.
func (v *Validator) Secret(meta metav1.ObjectMeta) *corev1.Secret {
	private := privateKey(v.Key)
	public := fmt.Appendf(nil, `{"type":"tendermint/PubKeyEd25519","value":%q}`, base64.StdEncoding.EncodeToString(private[ed25519.SeedSize:]))
	if v.Remote {
		return &corev1.Secret{ObjectMeta: meta, Data: map[string][]byte{"public": public}}
	}
	file := fmt.Appendf(nil, `{"address":%q,"pub_key":%s,"priv_key":{"type":"tendermint/PrivKeyEd25519","value":%q}}`, Address(v.Key), public, base64.StdEncoding.EncodeToString(private))
	return &corev1.Secret{ObjectMeta: meta, Data: map[string][]byte{"private": file}}
}
