package adopt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/concurrent"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

const (
	// CometBFT's default ports.
	defaultRPCPort, defaultP2PPort = 26657, 26656
	// rpcPortName is the conventional name of the RPC port in a container or a Service.
	rpcPortName = "rpc"
	// maxConcurrentRequests limits the requests in flight.
	maxConcurrentRequests = 16
	// maxStatusBytes limits the size of a chain node's response to /status, which is normally about 1 KiB.
	maxStatusBytes = 64 << 10
)

// findNodes queries every pod that declares an RPC port, and keeps the nodes of one chain.
func (a *adoption) findNodes(ctx context.Context) error {
	candidates := a.possibleNodes()
	var unreachable []string
	for i, err := range forEachConcurrently(candidates, func(chainNode *node) error { return a.probe(ctx, chainNode) }) {
		switch chainNode := candidates[i]; {
		case err == nil:
			a.nodes = append(a.nodes, chainNode)
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case fault.HasCode(err, fault.Config):
			return kube.WrapWithCluster(chainNode.cluster, err)
		case errors.Is(err, chain.ErrInvalidResponse) && chainNode.port != defaultRPCPort && a.RPCPort == 0:
			// The pod is skipped. It was queried only because of a port's name, and other applications also have ports named rpc.
		default:
			unreachable = append(unreachable, fmt.Sprintf("pod %s, port %d: %v", chainNode.podTitle(), chainNode.port, err))
		}
	}
	if unreachable != nil {
		return fault.New(fault.Transient, "a node is unreachable, so its chain and its consensus key are unknown").
			Because("%s", fault.JoinClauses(unreachable)).
			WithAdvice("%s when the pod is running and reachable, or exclude it with --selector; "+
				"if its RPC listens only on loopback, set rpc.laddr to tcp://0.0.0.0:PORT, "+
				"and restart one validator at a time, because Rollcall cannot guard that first restart", remedy.RunCommandAgain)
	}
	if err := a.chooseChain(); err != nil {
		return err
	}
	a.identifyWorkloads()
	return nil
}

// possibleNodes returns the selected pods that may serve a chain node's RPC.
func (a *adoption) possibleNodes() (all []*node) {
	for _, cluster := range a.clusters() {
		in := a.inventoryOf(cluster)
		for i := range in.pods {
			p := &in.pods[i]
			if a.Selector != nil && !a.Selector.Matches(labels.Set(p.Labels)) {
				continue
			}
			if port := cmp.Or(a.RPCPort, in.rpcPort(p)); port != 0 {
				all = append(all, &node{cluster: cluster, pod: p, port: port})
			}
		}
	}
	return all
}

// forEachConcurrently calls do for every node, and returns the errors in the order of the nodes.
func forEachConcurrently(nodes []*node, do func(*node) error) []error {
	return concurrent.Map(nodes, maxConcurrentRequests, do)
}

// rpcPort returns the port on which a pod probably serves CometBFT's RPC; 0 if nothing suggests one.
func (in *inventory) rpcPort(p *corev1.Pod) int32 {
	declares := func(port int32) bool {
		return slices.ContainsFunc(containerPorts(p), func(c corev1.ContainerPort) bool { return c.ContainerPort == port })
	}
	if declares(defaultRPCPort) {
		return defaultRPCPort
	}
	if port := kube.TargetPort(p, intstr.FromString(rpcPortName)); port != 0 {
		return port
	}
	for _, s := range in.services {
		for _, port := range s.Spec.Ports {
			target := kube.TargetPort(p, port.TargetPort)
			isRPC := port.Port == defaultRPCPort || target == defaultRPCPort || port.Name == rpcPortName
			if target != 0 && selects(s.Spec.Selector, p) && isRPC {
				return target
			}
		}
	}
	if declares(defaultP2PPort) {
		return defaultRPCPort
	}
	return 0
}

func containerPorts(p *corev1.Pod) (ports []corev1.ContainerPort) {
	for _, c := range p.Spec.Containers {
		ports = append(ports, c.Ports...)
	}
	return ports
}

// endpoint returns the node's RPC URL with the pod's name as host, which kube.PodProxyTransport routes through the API server.
func (n *node) endpoint() chain.Endpoint {
	return chain.Endpoint("http://" + net.JoinHostPort(n.pod.Name, strconv.Itoa(int(n.port))))
}

// probe queries a node's status and public consensus key. It returns a fault.Config for a problem that a retry
// cannot fix.
func (a *adoption) probe(ctx context.Context, chainNode *node) (err error) {
	switch p := chainNode.pod; {
	case p.DeletionTimestamp != nil:
		return errors.New("the pod is terminating")
	case p.Status.Phase != corev1.PodRunning:
		return errors.New(cmp.Or(workload.StartupProblem(p), "the pod has not started"))
	}
	proxy := kube.PodProxyTransport{Clients: a.clients.ForCluster(chainNode.cluster)}
	chainNode.status, err = comet.New(comet.WithTransport(proxy)).Status(ctx, chainNode.endpoint())
	if denial := permissionError(err); denial != nil {
		return kube.WrapAPIError(denial, "create", "pods/proxy", a.namespace, chainNode.pod.Name)
	}
	if trouble := workload.StartupProblem(chainNode.pod); err != nil && trouble != "" {
		return errors.New(trouble)
	}
	if err != nil {
		return err
	}
	// The parsed status has only the key's address, so the public key is read from the raw response.
	status, err := rawStatus(ctx, proxy, chainNode.endpoint())
	if denial := permissionError(err); denial != nil {
		return kube.WrapAPIError(denial, "get", "pods/proxy", a.namespace, chainNode.pod.Name)
	}
	if err != nil {
		return err
	}
	if chainNode.key, err = keys.ParsePublic(status); err != nil {
		return fault.New(fault.Config, "cannot use the consensus key of pod %s", chainNode.pod.Name).Because("%w", err).
			WithAdvice("exclude the pod with --selector")
	}
	if keys.Address(chainNode.key) != chainNode.status.Address {
		return errors.New("the node reported two different consensus keys")
	}
	return nil
}

func rawStatus(ctx context.Context, transport http.RoundTripper, endpoint chain.Endpoint) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, comet.DefaultTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, string(endpoint)+"/status", http.NoBody)
	if err != nil {
		return nil, err
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("GET /status: %s", response.Status)
	}
	return io.ReadAll(io.LimitReader(response.Body, maxStatusBytes))
}

// chooseChain keeps the nodes of the chain that the user has selected with --chain-id or --network. If the user has selected no chain,
// all nodes must run the same chain.
func (a *adoption) chooseChain() error {
	podsByChain := map[string][]string{}
	for _, chainNode := range a.nodes {
		podsByChain[chainNode.status.ChainID] = append(podsByChain[chainNode.status.ChainID], chainNode.podTitle())
	}
	var descriptions []string
	for _, chainID := range slices.Sorted(maps.Keys(podsByChain)) {
		descriptions = append(descriptions, fmt.Sprintf("%+q in %s", chainID, fault.JoinNames(podsByChain[chainID])))
	}
	chainID := a.ChainID
	if n := a.allNetworks().networkNamed(a.Network); n != nil {
		chainID = cmp.Or(chainID, n.Spec.Chain.ChainID)
	}
	switch {
	case len(podsByChain) == 0:
		return fault.New(fault.Config, "found no chain node in namespace %s", a.namespace).
			Because("no selected pod serves CometBFT's RPC on port %d, or on a port named %s", defaultRPCPort, rpcPortName).
			WithAdvice("check -n NAMESPACE; for another port, add --selector SELECTOR --rpc-port PORT")
	case chainID == "" && len(podsByChain) > 1:
		return fault.New(fault.Config, "namespace %s has nodes of %d chains", a.namespace, len(podsByChain)).
			Because("%s", strings.Join(descriptions, "; ")).
			WithAdvice("adopt one chain at a time: add --chain-id ID")
	case chainID != "" && podsByChain[chainID] == nil:
		return fault.New(fault.Config, "found no node of chain %+q in namespace %s", chainID, a.namespace).
			Because("the nodes run %s", strings.Join(descriptions, "; ")).
			WithAdvice("correct --chain-id or --network")
	}
	for _, chainNode := range a.nodes {
		if chainID != "" && chainNode.status.ChainID != chainID {
			a.inventoryOf(chainNode.cluster).findOwner(chainNode)
			a.otherChains = append(a.otherChains, chainNode)
		}
	}
	a.nodes = slices.DeleteFunc(a.nodes, func(chainNode *node) bool { return slices.Contains(a.otherChains, chainNode) })
	return nil
}

// requireDistinctKeys returns an error if two nodes report the same consensus key.
func requireDistinctKeys(nodes []*node) error {
	pods := map[string]string{}
	for _, chainNode := range nodes {
		if other, taken := pods[chainNode.status.Address]; taken {
			return fault.New(fault.Refused, "pods %s and %s run with the same consensus key %s", other, chainNode.podTitle(), chainNode.status.Address).
				Because("two processes with one key double-sign, and the chain then slashes the validator and bans it permanently").
				WithAdvice("stop one of the pods now; only if both use one remote signer, " +
					"give them priv_validator_laddr as a flag or a variable and no private key, or exclude all but one with --selector")
		}
		pods[chainNode.status.Address] = chainNode.podTitle()
	}
	return nil
}

// permissionError returns the StatusError that err wraps if RBAC has denied the request. It returns nil for any other error, including
// a denial by admission control, which has the same status Forbidden.
func permissionError(err error) error {
	status, ok := errors.AsType[*apierrors.StatusError](err)
	if ok && apierrors.IsForbidden(status) && kube.AdmissionAdvice(status.Error()).IsEmpty() {
		return status
	}
	return nil
}
