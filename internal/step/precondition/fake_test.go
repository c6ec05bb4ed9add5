package precondition

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"encoding/base64"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
)

var (
	stakedKey = ed25519.NewKeyFromSeed(bytes.Repeat([]byte{1}, ed25519.SeedSize))
	newKey    = ed25519.NewKeyFromSeed(bytes.Repeat([]byte{2}, ed25519.SeedSize))

	errForbidden = apierrors.NewForbidden(corev1.Resource("any"), "", errors.New("RBAC"))
	errNotFound  = apierrors.NewNotFound(corev1.Resource("any"), "")
	errTimeout   = apierrors.NewTimeoutError("etcd", 1)
)

func addressOf(key ed25519.PrivateKey) string { return keys.Address(key.Public().(ed25519.PublicKey)) }

// fakeNetwork has one bonded validator, whose Secret holds the staked private key, on a fake API server and a fake chain.
type fakeNetwork struct {
	network *v1alpha1.ValidatorNetwork
	// key is in the validator's Secret; with public, only its public half.
	key    ed25519.PrivateKey
	public bool
	names  []string // that the command names
	chain  fakeChain

	objects []runtime.Object
	errs    map[string]error // of every read of a resource
}

// change is a difference from that network.
type change func(*fakeNetwork)

func (f *fakeNetwork) entry() *v1alpha1.RosterEntry { return &f.network.Status.Roster[0] }

func otherKeyInSecret(f *fakeNetwork) { f.key = newKey }
func publicKeyOnly(f *fakeNetwork)    { f.public = true }
func remoteSigner(f *fakeNetwork)     { f.entry().RemoteSigner = true }
func notInRoster(f *fakeNetwork)      { f.network.Status.Roster = nil }
func noRecordedKey(f *fakeNetwork)    { f.entry().Address = "" }
func named(f *fakeNetwork)            { f.names = []string{"validator-0"} }

// outsideSet gives the validator a state without a place in the consensus set.
func outsideSet(state chain.Status) change {
	return func(f *fakeNetwork) { f.entry().State, f.entry().Power = v1alpha1.BondState(state), 0 }
}

func inTransition(t v1alpha1.Transition) change {
	return func(f *fakeNetwork) { f.entry().Transition = &t }
}

func failing(resource string, err error) change {
	return func(f *fakeNetwork) { f.errs[resource] = err }
}

// sharedSigner gives the validator a second node, and a pod template that mounts the validator's Secret.
func sharedSigner(f *fakeNetwork) {
	f.network.Spec.Workload.Nodes = []v1alpha1.NodeSpec{{Name: "standby", SignsFor: "validator-0", StatefulSet: "standby"}}
	set := &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Name: "validator"}}
	set.Spec.Template.Spec = podSpec(true, true)
	f.objects = append(f.objects, set)
}

// podSpec returns a pod that may mount the validator's Secret, and a persistent volume.
func podSpec(key, data bool) corev1.PodSpec {
	spec := corev1.PodSpec{Containers: []corev1.Container{{Name: "node", Image: "v1", Command: []string{"rollcall-node"}}}}
	mount := func(name string, source corev1.VolumeSource) {
		spec.Volumes = append(spec.Volumes, corev1.Volume{Name: name, VolumeSource: source})
		spec.Containers[0].VolumeMounts = append(spec.Containers[0].VolumeMounts, corev1.VolumeMount{Name: name, MountPath: "/" + name})
	}
	if key {
		mount("secrets", corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: "keys-0"}})
	}
	if data {
		mount("data", corev1.VolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: "/srv"}})
	}
	return spec
}

func sessionWith(changes ...change) *step.Session {
	n := &v1alpha1.ValidatorNetwork{}
	n.Spec.Workload.StatefulSet = "validator"
	n.Spec.Keys = v1alpha1.KeysSpec{Secret: "keys-{ordinal}", ConsensusEntry: "private", PublicEntry: "public"}
	n.Status.Roster = []v1alpha1.RosterEntry{{Address: addressOf(stakedKey), State: v1alpha1.BondState(chain.Bonded), Power: 100}}
	f := &fakeNetwork{network: n, key: stakedKey, errs: map[string]error{}}
	for _, apply := range changes {
		apply(f)
	}
	client := fake.NewSimpleClientset(append(f.objects, f.secret())...)
	for resource, err := range f.errs {
		client.PrependReactor("get", resource, func(clienttesting.Action) (bool, runtime.Object, error) { return true, nil, err })
	}
	s := &step.Session{Now: time.Now}
	s.Clients, s.Network, s.Layout, s.Adapter, s.Common.Names = &kube.Clients{Kube: client}, n, roster.LayoutOf(n), f.chain, f.names
	return s
}

func (f *fakeNetwork) secret() *corev1.Secret {
	encode := base64.StdEncoding.EncodeToString
	public := fmt.Appendf(nil, `{"type":"tendermint/PubKeyEd25519","value":%q}`, encode(f.key[ed25519.SeedSize:]))
	data := map[string][]byte{"public": public}
	if !f.public {
		const file = `{"address":%q,"pub_key":%s,"priv_key":{"type":"tendermint/PrivKeyEd25519","value":%q}}`
		data = map[string][]byte{"private": fmt.Appendf(nil, file, addressOf(f.key), public, encode(f.key))}
	}
	return &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: "keys-0"}, Data: data}
}

const height = 1000

// fakeChain has the commits up to height. The staked key has voted only at lastVote.
type fakeChain struct {
	chain.Adapter
	lastVote, lowest int64
}

func (fakeChain) Identity(k keys.Validator) (chain.Identity, error) {
	return chain.Identity{Address: keys.Address(k.Consensus)}, nil
}

func (c fakeChain) Commits(_ context.Context, _ chain.Endpoint, from, to int64) (all []chain.Commit, _ error) {
	for h := max(from, c.lowest); h <= min(to, height); h++ {
		vote := chain.VoteAbsent
		if h == c.lastVote {
			vote = chain.VoteForBlock
		}
		all = append(all, chain.Commit{Height: h, Votes: map[string]chain.Vote{addressOf(stakedKey): vote}})
	}
	return all, nil
}

// censusOf returns a census that agrees with the roster, and has a witness.
func censusOf(s *step.Session) *census.Census {
	var v census.Validator
	for _, e := range s.Network.Status.Roster {
		v.Identity.Address, v.StakingRecord.Status = e.Address, chain.Status(e.State)
		if e.Power > 0 {
			v.SetEntry = &chain.SetMember{Address: e.Address, Power: e.Power}
		}
	}
	return &census.Census{
		Height: height + 1, Progress: census.ChainProducing, NodeStates: &workload.NodeStates{Layout: s.Layout}, Validators: []census.Validator{v},
		Commits: []chain.Commit{{Height: height}}, Witnesses: []census.Witness{{Node: &chain.Node{Height: height + 1}}},
	}
}

// answer is the code of a check's result, and a part of its message. The zero value admits the action.
type answer struct {
	code fault.Code
	says string
}

var (
	admitted        = answer{}
	unknown         = answer{code: fault.Transient}
	refusedOtherKey = answer{fault.Refused, "but the chain expects"}
	refusedSigner   = answer{fault.Refused, "the private key of another signer"}
	refusedSibling  = answer{fault.Refused, "could double-sign beside standby"}
)

func (a answer) require(t *testing.T, err error, name string) {
	t.Helper()
	require.Equal(t, a.code, fault.CodeOf(err), "%s: %v", name, err)
	if a.says != "" {
		require.ErrorContains(t, err, a.says, name)
	}
}
