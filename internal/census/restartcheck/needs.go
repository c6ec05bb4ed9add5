package restartcheck

import (
	"cmp"
	"context"
	"net/url"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/hazard"
	"github.com/rollcall-dev/rollcall/internal/kube/script"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

// Needs is the list of the objects without which a node's next pod would not work as its running pod does. Every check of an object
// takes it from this list. The followers that connect the node follow from its peers; see plan.ConnectingFollowers.
type Needs struct {
	// Objects are the claims of the running pod, and the claims, Secrets, ConfigMaps and ServiceAccount of the next pod.
	Objects []workload.Reference
	// PeerServices are the Services through which the node dials its peers. It needs one of them, unless it HasOtherPeers.
	PeerServices  []workload.Reference
	HasOtherPeers bool
}

// runningClaims returns the claims of a node's pod, including those from the templates of its StatefulSet.
func runningClaims(node workload.NodeState) []workload.Reference {
	if node.Pod == nil {
		return nil
	}
	return slices.DeleteFunc(workload.References(&node.Pod.Spec), func(r workload.Reference) bool { return r.Kind != workload.KindClaim })
}

// ClaimsOf returns the claims of a node's pod, or those from the templates of its StatefulSet while it has no pod.
func (c Checker) ClaimsOf(ordinal int) []workload.Reference {
	node := c.NodeStates.ByOrdinal[ordinal]
	claims := runningClaims(node)
	for i := 0; node.Pod == nil && i < len(node.VolumeClaimNames); i++ {
		claims = append(claims, workload.Reference{Kind: workload.KindClaim, Name: node.VolumeClaimNames[i] + "-" + c.NodeStates.Layout.PodName(ordinal)})
	}
	return claims
}

// ServiceOfURL returns the Service in a URL of a node. Its name is empty if there is none.
func (c Checker) ServiceOfURL(ordinal int, address string) workload.Reference {
	rpc, err := url.Parse(address)
	if err != nil {
		return workload.Reference{}
	}
	return workload.Reference{Kind: workload.KindService, Name: c.serviceOf(rpc.Hostname(), c.NodeStates.ByOrdinal[ordinal].Pod)}
}

// NeedsOf returns what a node needs if its next pod gets a revision. Without a pod template, the listed pod shows only its claims and ConfigMaps.
func (c Checker) NeedsOf(ctx context.Context, ordinal int, revision string) (Needs, error) {
	node := c.NodeStates.ByOrdinal[ordinal]
	if node.TemplateRevision == "" {
		return Needs{Objects: workload.References(&cmp.Or(node.Pod, &corev1.Pod{}).Spec)}, nil
	}
	next, err := c.PodFromRevision(ctx, ordinal, revision)
	if err != nil {
		return Needs{Objects: runningClaims(node)}, err
	}
	spec := withMountedVolumesOnly(next.Spec, node.VolumeClaimNames)
	needs := Needs{Objects: append(runningClaims(node), workload.References(spec)...), HasOtherPeers: len(spec.HostAliases) > 0 || spec.DNSConfig != nil}
	var hosts []string
	for _, container := range slices.Concat(spec.InitContainers, spec.Containers) {
		hosts = append(hosts, hazard.PeerHosts(script.Of(container).Text())...)
		for _, variable := range container.Env {
			hosts = append(hosts, hazard.PeerHosts(variable.Value)...)
		}
	}
	for _, name := range workload.NodeConfigMaps(next) {
		info, err := c.referencedObject(ctx, ordinal, workload.Reference{Kind: workload.KindConfigMap, Name: name})
		if err != nil && !fault.HasCode(err, fault.Config) {
			return needs, err
		}
		hosts, needs.HasOtherPeers = append(hosts, info.peerHosts...), needs.HasOtherPeers || info.forbidden
	}
	seen := map[string]bool{}
	for _, host := range hosts {
		if service := c.serviceOf(host, node.Pod); service == "" {
			needs.HasOtherPeers = true
		} else if !seen[service] {
			seen[service] = true
			needs.PeerServices = append(needs.PeerServices, workload.Reference{Kind: workload.KindService, Name: service})
		}
	}
	return needs, nil
}

// serviceOf returns the Service of this namespace that resolves a peer's host name; empty if there is none, or it is unknown.
func (c Checker) serviceOf(host string, pod *corev1.Pod) string {
	for _, name := range hazard.ServiceNames(host, c.Clients.Namespace) {
		// POD.SERVICE looks like a domain of the internet, so only the Service of the node's own StatefulSet counts.
		isFirstLabel, isSubdomain := strings.HasPrefix(host+".", name+"."), pod != nil && name == pod.Spec.Subdomain
		if (isFirstLabel || isSubdomain) && name != "localhost" && !strings.ContainsAny(name, "$({") {
			return name
		}
	}
	return ""
}

// withMountedVolumesOnly returns the pod spec without the volumes that the kubelet does not set up: volumes that no
// container mounts, and volumes that one of a StatefulSet's claim templates replaces.
func withMountedVolumesOnly(pod corev1.PodSpec, claimTemplates []string) *corev1.PodSpec {
	used := map[string]bool{}
	for _, c := range slices.Concat(pod.InitContainers, pod.Containers) {
		for _, m := range c.VolumeMounts {
			used[m.Name] = !slices.Contains(claimTemplates, m.Name)
		}
	}
	pod.Volumes = slices.DeleteFunc(slices.Clone(pod.Volumes), func(v corev1.Volume) bool { return !used[v.Name] })
	return &pod
}
