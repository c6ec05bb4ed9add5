package sim

import (
	"bytes"
	"cmp"
	"crypto/ed25519"
	"encoding/base64"
	"fmt"
	"strconv"
	"sync"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/test/history"
)

const (
	networkName = "sim"
	chainID     = "sim-1"
	sharedSet   = "validator"
	budgetName  = "validator"

	initialValidators = history.InitialValidators
	signedBlocks      = 3
	stakePower        = 100

	oldImage = "chain:v1"
	newImage = "chain:v2"
	// forkTag marks an image whose binary computes another app hash from a halt height on.
	forkTag = "-fork"
	// missingTag makes an image unpullable.
	missingTag = "-missing"

	// The behavior of a node is a variable of its template.
	behaviorVariable = "BEHAVIOR"
	editsVariable    = "EDITS"
	crashes          = "crash"
	staysSilent      = "silent"

	privateEntry  = "priv_validator_key.json"
	publicEntry   = "pub_validator_key.json"
	operatorEntry = "operator.mnemonic"
)

// maxValidators returns the number of validators that have keys.
func (w *world) maxValidators() int {
	if w.Large {
		return max(history.LargeValidators, w.genesis())
	}
	if w.Clusters > 0 { // a short history needs no more
		return w.genesis() + 2
	}
	return max(9, w.genesis()+2)
}

// genesis returns the number of validators with which the chain starts.
func (w *world) genesis() int { return len(w.Powers()) }

func validatorName(i int) string { return roster.PodName(sharedSet, i) }

func secretName(i int) string { return validatorName(i) + "-keys" }

// consensusKey is a key in the forms that Secrets hold.
type consensusKey struct {
	address         string
	private, public []byte
}

// consensusKeys are the validators' first keys, followed by keys for rotations.
var consensusKeys = sync.OnceValue(func() (all []consensusKey) {
	for i := range 3 * history.MaxValidators {
		private := ed25519.NewKeyFromSeed(bytes.Repeat([]byte{byte(i)}, ed25519.SeedSize))
		public := ed25519.PublicKey(private[ed25519.SeedSize:])
		k := consensusKey{address: keys.Address(public)}
		k.public = fmt.Appendf(nil, `{"type":"tendermint/PubKeyEd25519","value":%q}`, base64.StdEncoding.EncodeToString(public))
		k.private = fmt.Appendf(nil, `{"address":%q,"pub_key":%s,"priv_key":{"type":"tendermint/PrivKeyEd25519","value":%q}}`,
			k.address, k.public, base64.StdEncoding.EncodeToString(private))
		all = append(all, k)
	}
	return all
})

// keyIn returns the consensus key of a Secret, and whether the Secret has its private half.
func keyIn(s *corev1.Secret) (k consensusKey, private bool) {
	for _, k := range consensusKeys() {
		if s != nil && (bytes.Equal(k.private, s.Data[privateEntry]) || bytes.Equal(k.public, s.Data[publicEntry])) {
			return k, s.Data[privateEntry] != nil
		}
	}
	return consensusKey{}, false
}

func operatorKey(i int) []byte { return fmt.Appendf(nil, "%064x", i+1) }

func (w *world) secret(i int, entry string, key []byte) *corev1.Secret {
	s := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: secretName(i)}, Immutable: &w.Immutable, Data: map[string][]byte{entry: key}}
	if !w.Keyless {
		s.Data[operatorEntry] = operatorKey(i)
	}
	return s
}

func (w *world) setName(i int) string {
	if w.isSentry(i) || w.isFollower(i) {
		set, _ := w.sentryPlace(i)
		return set
	}
	if w.Each {
		return validatorName(i) + "-node"
	}
	return sharedSet
}

func (w *world) podName(i int) string {
	if w.Each {
		return roster.PodName(w.setName(i), 0)
	}
	return validatorName(i)
}

// template is the part of the pod template that users edit.
type template struct {
	image    string
	behavior string
	edits    int
}

// containers returns the containers of a StatefulSet. Like kubectl, it keeps the variables that Rollcall has set.
func (w *world) containers(set string, t template) []corev1.Container {
	node := corev1.Container{Name: "node", Image: t.image, Env: []corev1.EnvVar{
		{Name: behaviorVariable, Value: cmp.Or(t.behavior, "sign")}, {Name: editsVariable, Value: strconv.Itoa(t.edits)},
	}}
	if stored := w.setOwner(set).cluster.StatefulSet(set); stored != nil {
		node.Env = append(haltVariables(&stored.Spec.Template.Spec), node.Env...)
	}
	if !w.Unguarded {
		node.Command = []string{"rollcall-node"}
	}
	if w.ResyncsByJob() {
		node.SecurityContext = &corev1.SecurityContext{RunAsUser: new(int64(1000))}
	} else if w.Resyncs {
		node.VolumeMounts = []corev1.VolumeMount{{Name: "settings", MountPath: "/settings"}}
	}
	w.addDependencies(&node, t)
	if !w.Sidecar {
		return []corev1.Container{node}
	}
	node.Ports = []corev1.ContainerPort{{ContainerPort: 26656}}
	return []corev1.Container{{Name: "exporter", Image: "exporter:v1"}, node}
}

// statefulSet returns the manifest of the StatefulSet that runs a validator. Only further nodes set its replicas.
func (w *world) statefulSet(i int, t template) *appsv1.StatefulSet {
	labels := map[string]string{"app": sharedSet}
	keysVolume := corev1.VolumeSource{Projected: &corev1.ProjectedVolumeSource{}}
	switch {
	case w.isFollower(i):
		labels["app"] = w.setName(i)
	case w.Each || w.isSentry(i):
		labels[workload.ValidatorLabel] = validatorName(i)
		keysVolume = corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: secretName(w.principal(i))}}
	default:
		for o := range w.maxValidators() {
			source := &corev1.SecretProjection{LocalObjectReference: corev1.LocalObjectReference{Name: secretName(o)}}
			keysVolume.Projected.Sources = append(keysVolume.Projected.Sources, corev1.VolumeProjection{Secret: source})
		}
	}
	set := &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Name: w.setName(i), Labels: map[string]string{v1alpha1.GuardedLabel: "true"}}, Spec: appsv1.StatefulSetSpec{
		ServiceName: sharedSet, PodManagementPolicy: appsv1.ParallelPodManagement, Selector: &metav1.LabelSelector{MatchLabels: labels},
		MinReadySeconds: int32(w.MinReadySeconds),
		UpdateStrategy: appsv1.StatefulSetUpdateStrategy{
			Type: appsv1.RollingUpdateStatefulSetStrategyType, RollingUpdate: &appsv1.RollingUpdateStatefulSetStrategy{Partition: new(int32(1000))},
		},
		Template: corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: labels}, Spec: corev1.PodSpec{
			Containers: w.containers(w.setName(i), t), Volumes: []corev1.Volume{{Name: "keys", VolumeSource: keysVolume}},
		}},
		VolumeClaimTemplates: []corev1.PersistentVolumeClaim{{ObjectMeta: metav1.ObjectMeta{Name: "data"}}},
	}}
	set.Spec.Replicas = w.sentryReplicas(set.Name)
	if w.Ordered && w.installed {
		set.Spec.PodManagementPolicy = appsv1.OrderedReadyPodManagement
	}
	if w.SlowStop {
		set.Spec.Template.Spec.TerminationGracePeriodSeconds = new(int64(60))
	}
	w.mountSettings(&set.Spec.Template.Spec)
	w.mountFlags(&set.Spec.Template.Spec)
	if w.OnDelete {
		set.Spec.UpdateStrategy = appsv1.StatefulSetUpdateStrategy{Type: appsv1.OnDeleteStatefulSetStrategyType}
	}
	return set
}

// sets returns one node of each StatefulSet that has a manifest.
func (w *world) sets() []int {
	indexes := []int{0}
	for i := 1; w.Each && i < w.managed(); i++ {
		indexes = append(indexes, i)
	}
	return append(indexes, w.sentrySets()...)
}

func budget() *policyv1.PodDisruptionBudget {
	return &policyv1.PodDisruptionBudget{ObjectMeta: metav1.ObjectMeta{Name: budgetName}, Spec: policyv1.PodDisruptionBudgetSpec{
		MaxUnavailable: new(intstr.FromInt32(1)), Selector: &metav1.LabelSelector{MatchLabels: map[string]string{"app": sharedSet}},
	}}
}

// networkManifest returns the manifest of the ValidatorNetwork, with the names in the given order.
func (w *world) networkManifest(names []string) *unstructured.Unstructured {
	safety := map[string]any{"maxValidators": int64(w.maxValidators()), "signedBlocks": int64(cmp.Or(w.SignedBlocks, signedBlocks)), "unjail": w.Unjail}
	if w.RestartSeconds > 0 {
		safety["restartSeconds"] = int64(w.RestartSeconds)
	}
	if w.genesis() < initialValidators-1 {
		safety["minValidators"] = int64(w.genesis())
	}
	if w.NoBudget {
		safety["minValidators"], safety["faultBudget"] = int64(1), int64(0)
	}
	if w.Survive {
		safety["survive"] = w.surviveKind()
	}
	spec := map[string]any{
		"validators": int64(w.managed()),
		"chain":      map[string]any{"chainID": chainID, "rpc": "http://{pod}"},
		"stake":      map[string]any{"amount": fmt.Sprintf("%d000000stake", stakePower)},
		"safety":     safety,
		"drift":      map[string]any{"roll": w.DriftRoll, "policy": w.driftPolicy()},
	}
	if w.Each {
		var list []any
		for _, name := range names {
			list = append(list, name)
		}
		spec["workload"] = map[string]any{"statefulSet": "{name}-node", "names": list, "template": w.setName(0)}
		spec["keys"] = map[string]any{"secret": "{name}-keys"}
	}
	if w.ByOrdinal {
		spec["keys"] = map[string]any{"secret": "validator-{ordinal}-keys"}
	}
	if w.LockSeconds > 0 {
		spec["lock"] = map[string]any{"ttlSeconds": int64(w.LockSeconds)}
	}
	w.addLiveSpec(spec)
	w.addOperatorSpec(spec)
	n := &unstructured.Unstructured{Object: map[string]any{"spec": spec}}
	n.SetGroupVersionKind(v1alpha1.NetworkKind)
	n.SetName(networkName)
	w.describeWorkloads(n)
	w.describeSentries(n)
	w.describeFollowers(n)
	w.describeClusters(n)
	annotations := map[string]string{"rollcall.dev/own-sync": "true"} // a new node of the model needs no snapshot
	if !w.Production {
		annotations[v1alpha1.DisposableAnnotation] = "true"
	}
	n.SetAnnotations(annotations)
	return n
}

func (w *world) driftPolicy() string {
	if w.DriftReport {
		return string(v1alpha1.DriftReport)
	}
	if w.Restores {
		return string(v1alpha1.DriftRestore)
	}
	return string(v1alpha1.DriftAdopt)
}
