package hazard

import (
	"context"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/nodepod"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/remedy/edit"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file checks the addresses at which chain nodes reach each other, and at which Rollcall reaches their RPC
// servers.

// peerAddress matches the host and the port of a CometBFT peer address, ID@HOST:PORT. The host may contain shell
// variables.
var peerAddress = regexp.MustCompile(`@([A-Za-z0-9$(){}_.-]+):([0-9]+)`)

// checkPeerAddresses reports chain nodes whose peers' host names resolve to pod IP addresses. CometBFT resolves a
// persistent peer once, at its start, and keeps dialing that address after the peer's pod was replaced.
func (s *search) checkPeerAddresses(ctx context.Context) {
	var affectedPods, statefulSetPods []string
	var host, port string
	for _, node := range s.nodes {
		if node.StatefulSet != nil && workload.SourceWorkload(node.StatefulSet).Kind == roster.StatefulSet {
			statefulSetPods = append(statefulSetPods, node.NextPod.Name)
		}
		// The wrapper rollcall-node avoids the problem: before it starts the chain binary, it waits until the peers'
		// names resolve to their current addresses.
		if nodepod.UsesWrapper(workload.NodeContainer(node.NextPod)) {
			continue
		}
		if peerHost, peerPort := s.findPeerWithPodAddress(s.settingSources(ctx, node.NextPod)); peerHost != "" {
			affectedPods, host, port = append(affectedPods, node.NextPod.Name), peerHost, peerPort
		}
	}
	if len(affectedPods) == 0 {
		return
	}
	advice := remedy.Text("give each pod a ClusterIP Service with publishNotReadyAddresses: true, and list these Services as the peers")
	if len(statefulSetPods) == len(s.nodes) {
		expose := remedy.Kubectl(`expose pod $pod --name $pod-p2p --port %s --selector %s=$pod --labels app.kubernetes.io/component=p2p `+
			`--overrides '{"spec":{"publishNotReadyAddresses":true}}'`, port, appsv1.StatefulSetPodNameLabel).InNamespace(s.clients.Namespace)
		advice = remedy.New("list the peers as ID@POD-p2p:%s and run %s, after you have given each pod a ClusterIP Service: for pod in %s; do %s; done",
			port, remedy.Roll(), strings.Join(statefulSetPods, " "), expose)
	}
	areOrMayBe := "are"
	if !slices.ContainsFunc(ServiceNames(host, s.clients.Namespace), func(name string) bool { return s.service(name) != nil }) {
		areOrMayBe, advice = "may be", remedy.New("its Service could not be read, so check that with: %s", remedy.Doctor())
	}
	s.add(diag.Finding{Check: diag.PeerAddresses, Advice: advice, Message: fmt.Sprintf(
		"the peers of %s %s pod DNS names, such as %s: CometBFT resolves them only at its start, so restarted nodes can lose each other",
		fault.JoinNames(affectedPods), areOrMayBe, host)})
}

// findPeerWithPodAddress searches a chain node's settings (flags, environment variables and configuration files) for
// peer addresses. It returns the first peer whose host name resolves to a pod's IP address, through a headless Service.
func (s *search) findPeerWithPodAddress(sources []settingSource) (host, port string) {
	for _, candidate := range sources {
		for _, match := range peerAddress.FindAllStringSubmatch(candidate.text, -1) {
			if slices.ContainsFunc(ServiceNames(match[1], s.clients.Namespace), s.isHeadless) {
				return match[1], match[2]
			}
		}
	}
	return "", ""
}

// PeerHosts returns the hosts of the peer addresses in a node's settings.
func PeerHosts(settings string) (hosts []string) {
	for _, match := range peerAddress.FindAllStringSubmatch(withoutComments(settings), -1) {
		if match[1] != "sha256" { // the digest of an image
			hosts = append(hosts, match[1])
		}
	}
	return hosts
}

// ServiceNames returns the parts of a host name that could be the name of a Service in a namespace. A host name has
// the form SERVICE or POD.SERVICE, optionally followed by the namespace and the cluster's domain.
func ServiceNames(host, namespace string) (names []string) {
	labels := strings.Split(host, ".")
	for i, name := range labels[:min(2, len(labels))] {
		if rest := labels[i+1:]; len(rest) == 0 || rest[0] == namespace || strings.HasPrefix(rest[0], "$") {
			names = append(names, name)
		}
	}
	return names
}

func (s *search) service(name string) *corev1.Service {
	if i := slices.IndexFunc(s.services, func(service corev1.Service) bool { return service.Name == name }); i >= 0 {
		return &s.services[i]
	}
	return nil
}

func (s *search) isHeadless(name string) bool {
	if service := s.service(name); service != nil {
		return service.Spec.ClusterIP == corev1.ClusterIPNone
	}
	// The Service was not found, perhaps because Rollcall cannot list Services. Assume that it is headless if it is
	// the governing Service of a StatefulSet.
	return slices.ContainsFunc(s.nodes, func(node Node) bool { return node.StatefulSet != nil && node.StatefulSet.Spec.ServiceName == name })
}

// checkRPCServices reports each Service through which Rollcall reaches a node's RPC server, if that Service omits pods
// that are not ready. On a halted chain, it is possible that no pod is ready, and Rollcall could then reach no node.
func (s *search) checkRPCServices() {
	for _, node := range s.nodes {
		rpcURL, err := url.Parse(node.RPC)
		if err != nil {
			continue
		}
		for _, name := range ServiceNames(rpcURL.Hostname(), s.clients.Namespace) {
			if service := s.service(name); service != nil {
				if len(service.Spec.Selector) > 0 && !service.Spec.PublishNotReadyAddresses {
					s.add(OmitsUnreadyPodsFinding(service))
				}
				break
			}
		}
	}
}

// OmitsUnreadyPodsFinding returns the hazard of a Service that lacks publishNotReadyAddresses.
func OmitsUnreadyPodsFinding(service *corev1.Service) diag.Finding {
	return diag.Finding{
		Check:   diag.RPCServices,
		Message: fmt.Sprintf("Service %s omits pods that are not ready, so an upgrade or a recovery may reach no node of a halted chain", service.Name),
		Advice:  edit.Patch("Service", service, `{"spec":{"publishNotReadyAddresses":true}}`).Advice(),
	}
}
