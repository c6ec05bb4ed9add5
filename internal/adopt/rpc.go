package adopt

import (
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
)

// adoptedLabel marks the objects that adoption creates. Its value is the name of the network.
const adoptedLabel = "rollcall.dev/adopted-by"

// address is the host and port at which pods in the namespace reach a node's RPC.
type address struct {
	host string
	port int32
}

func (at address) url() string { return fmt.Sprintf("http://%s.{namespace}:%d", at.host, at.port) }

// finder searches the Services of a node's cluster for its address.
type finder func(*inventory, *node) (address, bool)

// addressOf returns an address that leads only to this node. The address must work while the pod is not ready, for
// example on a halted chain. If no such address exists, addressOf proposes a new Service.
func (a *adoption) addressOf(v *node) (address, error) {
	in := a.inventoryOf(v.cluster)
	// In a shared StatefulSet the pod's DNS name is preferred, because the same pattern also fits pods that are
	// added later.
	finders := []finder{(*inventory).ownService, (*inventory).podDNS}
	if a.shared != nil {
		slices.Reverse(finders)
	}
	for _, find := range finders {
		if at, ok := find(in, v); ok && !a.ambiguous(v, at, find) {
			return at, nil
		}
	}
	selector, err := in.selectorOf(v)
	if err != nil {
		return address{}, err
	}
	s := rpcService(a.network.ObjectMeta, dnsLabel("rollcall-rpc-"+v.name), selector, v.port)
	if i := slices.IndexFunc(in.services, func(other corev1.Service) bool { return other.Name == s.Name }); i >= 0 {
		// An interrupted adoption may have created this Service, if the node's other address is ambiguous across clusters.
		if at, ok := (&inventory{pods: in.pods, services: in.services[i : i+1]}).ownService(v); ok {
			return at, nil
		}
		return address{}, fault.New(fault.Config,
			"no Service with publishNotReadyAddresses selects only pod %s, and the name %s for a new Service is taken", v.pod.Name, s.Name).
			Hint("create a Service with publishNotReadyAddresses: true that selects only that pod and exposes its port %d", v.port)
	}
	setCluster(&s.ObjectMeta, v.cluster)
	a.newServices = append(a.newServices, s)
	return address{s.Name, v.port}, nil
}

// ownService finds a Service that selects only the node's pod. It prefers the type ClusterIP,
// because an external Service is more likely to lose its RPC port.
func (in *inventory) ownService(v *node) (at address, ok bool) {
	for _, s := range in.services {
		i := slices.IndexFunc(s.Spec.Ports, func(p corev1.ServicePort) bool { return kube.TargetPort(v.pod, p.TargetPort) == v.port })
		usable := i >= 0 && s.Spec.Type != corev1.ServiceTypeExternalName && s.Spec.PublishNotReadyAddresses
		if !usable || !in.matchesOnly(s.Spec.Selector, v.pod) {
			continue
		}
		at, ok = address{s.Name, s.Spec.Ports[i].Port}, true
		if headless(s) { // its name resolves to the pod, so no port is translated
			at.port = v.port
		}
		if s.Spec.Type == corev1.ServiceTypeClusterIP {
			break
		}
	}
	return at, ok
}

// podDNS finds the name that a headless Service gives a pod with a hostname and a subdomain.
func (in *inventory) podDNS(v *node) (address, bool) {
	pod := v.pod.Spec
	hasService := slices.ContainsFunc(in.services, func(s corev1.Service) bool {
		return s.Name == pod.Subdomain &&
			headless(s) &&
			s.Spec.PublishNotReadyAddresses &&
			selects(s.Spec.Selector, v.pod)
	})
	return address{pod.Hostname + "." + pod.Subdomain, v.port}, hasService && pod.Hostname != ""
}

func headless(s corev1.Service) bool { return s.Spec.ClusterIP == corev1.ClusterIPNone }

func rpcService(network metav1.ObjectMeta, name string, selector labels.Set, port int32) *corev1.Service {
	return &corev1.Service{
		TypeMeta:   metav1.TypeMeta{APIVersion: "v1", Kind: "Service"},
		ObjectMeta: metav1.ObjectMeta{Name: name, Namespace: network.Namespace, Labels: map[string]string{adoptedLabel: network.Name}},
		Spec: corev1.ServiceSpec{
			Selector: selector, Ports: []corev1.ServicePort{{Name: rpcPortName, Port: port, TargetPort: intstr.FromInt32(port)}},
			PublishNotReadyAddresses: true, // Rollcall also queries nodes that are not ready
		},
	}
}

// earlierServices returns the Services that an earlier adoption has created for the network.
func (a *adoption) earlierServices() (all []*corev1.Service) {
	for _, cluster := range a.clusters() {
		for _, s := range a.inventoryOf(cluster).services {
			if s.Labels[adoptedLabel] == a.Network && len(s.Spec.Ports) > 0 {
				earlier := rpcService(a.network.ObjectMeta, s.Name, s.Spec.Selector, s.Spec.Ports[0].Port)
				setCluster(&earlier.ObjectMeta, cluster)
				all = append(all, earlier)
			}
		}
	}
	return all
}
