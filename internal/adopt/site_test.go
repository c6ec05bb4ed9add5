package adopt

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	dynamicfake "k8s.io/client-go/dynamic/fake"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/kube"
)

// site is a namespace of a fake API server. The nodes whose pod names start with "val" have a stake.
type site struct {
	t       *testing.T
	api     *fake.Clientset
	clients *kube.Clients
	// answers change what a pod's node and the chain report.
	answers map[string]func(*node)
}

func newSite(t *testing.T) *site {
	t.Helper()
	api := fake.NewClientset(&corev1.PersistentVolumeClaim{ObjectMeta: named("data")})
	dynamic := dynamicfake.NewSimpleDynamicClientWithCustomListKinds(runtime.NewScheme(), map[schema.GroupVersionResource]string{v1alpha1.NetworkResource: "ValidatorNetworkList"})
	return &site{t, api, &kube.Clients{Kube: api, Dynamic: dynamic, Namespace: "ns"}, map[string]func(*node){}}
}

func named(name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Name: name, Namespace: "ns", UID: types.UID(name)}
}

func ownedBy(version, kind, name string) []metav1.OwnerReference {
	return []metav1.OwnerReference{{APIVersion: version, Kind: kind, Name: name, UID: types.UID(name), Controller: new(true)}}
}

func nodeTemplate(app string) corev1.PodTemplateSpec {
	return corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: labels.Set{"app": app}}, Spec: corev1.PodSpec{
		SecurityContext: &corev1.PodSecurityContext{RunAsUser: new(int64(1000))},
		Volumes:         []corev1.Volume{{Name: "data", VolumeSource: corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "data"}}}},
		Containers: []corev1.Container{{
			Name: "node", Image: "chain:v1", Args: []string{"start", "--home=/node"},
			Ports: []corev1.ContainerPort{{ContainerPort: defaultRPCPort}}, VolumeMounts: []corev1.VolumeMount{{Name: "data", MountPath: "/node"}},
		}},
	}}
}

func (s *site) add(o runtime.Object) { require.NoError(s.t, s.api.Tracker().Add(o)) }

func (s *site) pod(name string, template corev1.PodTemplateSpec, more labels.Set, owner []metav1.OwnerReference) {
	p := &corev1.Pod{ObjectMeta: named(name), Spec: template.Spec}
	p.Labels, p.OwnerReferences = labels.Merge(template.Labels, more), owner
	s.add(p)
}

func (s *site) set(name string, replicas int32, edits ...func(*appsv1.StatefulSet)) *appsv1.StatefulSet {
	set := &appsv1.StatefulSet{ObjectMeta: named(name), Status: appsv1.StatefulSetStatus{CurrentRevision: name, UpdateRevision: name}}
	set.Spec = appsv1.StatefulSetSpec{Replicas: &replicas, Template: nodeTemplate(name), Selector: &metav1.LabelSelector{MatchLabels: labels.Set{"app": name}}}
	for _, edit := range edits {
		edit(set)
	}
	raw, err := json.Marshal(set)
	require.NoError(s.t, err)
	s.add(set)
	s.add(&appsv1.ControllerRevision{ObjectMeta: named(name), Data: runtime.RawExtension{Raw: raw}})
	for i := range replicas {
		s.replica(set, i)
	}
	return set
}

func (s *site) replica(set *appsv1.StatefulSet, i int32) {
	name := fmt.Sprint(set.Name, "-", i)
	s.pod(name, set.Spec.Template, labels.Set{appsv1.StatefulSetPodNameLabel: name, appsv1.StatefulSetRevisionLabel: set.Name}, ownedBy("apps/v1", "StatefulSet", set.Name))
}

func (s *site) deployment(name string, replicas int32, strategy appsv1.DeploymentStrategyType, template corev1.PodTemplateSpec) {
	s.add(&appsv1.Deployment{ObjectMeta: named(name), Spec: appsv1.DeploymentSpec{
		Replicas: &replicas, Template: template, Selector: &metav1.LabelSelector{MatchLabels: template.Labels}, Strategy: appsv1.DeploymentStrategy{Type: strategy},
	}})
	for i := range replicas {
		s.pod(fmt.Sprint(name, "-hash-", i), template, labels.Set{appsv1.DefaultDeploymentUniqueLabelKey: "hash"}, ownedBy("apps/v1", "ReplicaSet", name+"-hash"))
	}
}

func (s *site) operatorPod(name string) {
	s.pod(name, nodeTemplate(name), labels.Set{instanceLabel: strings.TrimSuffix(name, "-pod")}, ownedBy("example.test/v1", "ChainNode", name))
}

// try runs the stages of Propose that query no node.
func (s *site) try(o Options) (*Proposal, error) {
	o.ChainID = "net"
	a, ctx := &adoption{Options: o, clients: s.clients}, s.t.Context()
	if err := a.takeInventory(ctx); err != nil {
		return nil, err
	}
	a.nodes = a.possibleNodes()
	for _, v := range a.nodes {
		v.key = bytes.Repeat([]byte(v.pod.Name), 32)[:32]
		v.status, v.stakingRecord.Status = chain.Node{ChainID: "net", Address: keys.Address(v.key)}, chain.Unstaked
		if strings.HasPrefix(v.pod.Name, "val") {
			stake(v)
		}
		if answer := s.answers[v.pod.Name]; answer != nil {
			answer(v)
		}
		a.totalPower += v.status.VotingPower
	}
	require.NoError(s.t, a.chooseChain())
	a.identifyWorkloads()
	if err := a.findNetwork(ctx); err != nil {
		return nil, err
	}
	a.network = a.existing.DeepCopy()
	if a.network == nil {
		a.network = newNetwork("ns", "net", "net")
	}
	if err := runStages(ctx, a.assignRoles, a.writeSpec, a.listWorkloads, a.planProtections, a.findHazards, a.predictOperations); err != nil {
		return nil, err
	}
	return a.proposal(), nil
}

func stake(v *node) { v.stakingRecord.Status, v.status.VotingPower = chain.Bonded, 100 }

func (s *site) adopt(o Options) *Proposal {
	s.t.Helper()
	p, err := s.try(o)
	require.NoError(s.t, err)
	require.NoError(s.t, p.Apply(s.t.Context()))
	return p
}

func hazardsOf(p *Proposal) (text string) {
	for _, h := range p.Hazards {
		text += h.Message + "; " + h.Advice.String() + "\n"
	}
	return text
}

func withImage(image string) func(*appsv1.StatefulSet) {
	return func(set *appsv1.StatefulSet) { set.Spec.Template.Spec.Containers[0].Image = image }
}
