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

func (a address) url() string { return fmt.Sprintf("http://%s.{namespace}:%d", a.host, a.port) }

// addressFinder searches the Services of a chain node's cluster for an address of that node.
type addressFinder func(*inventory, *node) (address, bool)

// addressOf returns an address that leads only to this node. The address must work while the pod is not ready, for
// example on a halted chain. If no such address exists, addressOf proposes a new Service.
func (a *adoption) addressOf(chainNode *node) (address, error) {
	objects := a.inventoryOf(chainNode.cluster)
	// In a shared StatefulSet the pod's DNS name is preferred, because the same pattern also fits pods that are
	// added later.
	finders := []addressFinder{(*inventory).findDedicatedService, (*inventory).findPodDNSName}
	if a.sharedSet != nil {
		slices.Reverse(finders)
	}
	for _, find := range finders {
		if addr, ok := find(objects, chainNode); ok && !a.isAddressAmbiguous(chainNode, addr, find) {
			return addr, nil
		}
	}
	selector, err := objects.selectorOf(chainNode)
	if err != nil {
		return address{}, err
	}
	service := rpcService(a.network.ObjectMeta, dnsLabel("rollcall-rpc-"+chainNode.name), selector, chainNode.port)
	if i := slices.IndexFunc(objects.services, func(other corev1.Service) bool { return other.Name == service.Name }); i >= 0 {
		// A Service with this name exists, perhaps from an interrupted adoption. Reuse that Service if it leads to this node. The loop
		// above can overlook it: findDedicatedService returns only one Service, and the loop rejects that one if another cluster has
		// the same address.
		if addr, ok := (&inventory{pods: objects.pods, services: objects.services[i : i+1]}).findDedicatedService(chainNode); ok {
			return addr, nil
		}
		return address{}, fault.New(fault.Config,
			"no Service with publishNotReadyAddresses selects only pod %s, and the name %s for a new Service is taken", chainNode.pod.Name, service.Name).
			WithAdvice("create a Service with publishNotReadyAddresses: true that selects only that pod and exposes its port %d", chainNode.port)
	}
	setCluster(&service.ObjectMeta, chainNode.cluster)
	a.newServices = append(a.newServices, service)
	return address{service.Name, chainNode.port}, nil
}

// findDedicatedService finds a Service that selects only the node's pod. It prefers the type ClusterIP, because an externally exposed Service
// is more likely to have its RPC port removed.
func (in *inventory) findDedicatedService(chainNode *node) (addr address, ok bool) {
	for _, service := range in.services {
		i := slices.IndexFunc(service.Spec.Ports, func(p corev1.ServicePort) bool { return kube.TargetPort(chainNode.pod, p.TargetPort) == chainNode.port })
		usable := i >= 0 && service.Spec.Type != corev1.ServiceTypeExternalName && service.Spec.PublishNotReadyAddresses
		if !usable || !in.matchesOnly(service.Spec.Selector, chainNode.pod) {
			continue
		}
		addr, ok = address{service.Name, service.Spec.Ports[i].Port}, true
		if isHeadless(service) { // the Service's name resolves to the pod's IP address, so clients must use the pod's port
			addr.port = chainNode.port
		}
		if service.Spec.Type == corev1.ServiceTypeClusterIP {
			break
		}
	}
	return addr, ok
}

// findPodDNSName finds the DNS name that a headless Service gives a pod with a hostname and a subdomain.
func (in *inventory) findPodDNSName(chainNode *node) (address, bool) {
	pod := chainNode.pod.Spec
	hasService := slices.ContainsFunc(in.services, func(s corev1.Service) bool {
		return s.Name == pod.Subdomain &&
			isHeadless(s) &&
			s.Spec.PublishNotReadyAddresses &&
			selects(s.Spec.Selector, chainNode.pod)
	})
	return address{pod.Hostname + "." + pod.Subdomain, chainNode.port}, hasService && pod.Hostname != ""
}

func isHeadless(s corev1.Service) bool { return s.Spec.ClusterIP == corev1.ClusterIPNone }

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
