package kube

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/rollcall-dev/rollcall/internal/kube/portforward"
)

// Port-forwarding connections are reused, because each new connection needs a handshake with the API server and the
// kubelet.
const (
	maxIdleForwardConns = 8
	forwardIdleTimeout  = 30 * time.Second
)

// newPortForwardTransport returns a transport that connects to a pod or a Service by port forwarding. apiTransport is
// the transport to the API server.
func newPortForwardTransport(clients *Clients, apiTransport http.RoundTripper, target proxyTarget) *http.Transport {
	return &http.Transport{
		MaxIdleConnsPerHost: maxIdleForwardConns, IdleConnTimeout: forwardIdleTimeout, TLSHandshakeTimeout: clients.Timeout(),
		// The certificate is not verified, because no certificate contains the pod's name. The API server guarantees
		// that the connection reaches the right pod. Its pod proxy skips the verification too.
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true},
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			ctx, cancel := context.WithTimeout(ctx, clients.Timeout())
			defer cancel()
			pod := target.name
			_, port, err := net.SplitHostPort(address)
			if err == nil && target.resource == "services" {
				pod, port, err = readyServiceBackend(ctx, clients, target, port)
			}
			if err != nil {
				return nil, err
			}
			forwardURL := clients.Kube.CoreV1().RESTClient().Get().Namespace(target.namespace).Resource("pods").Name(pod).SubResource("portforward").URL()
			forwardURL.RawQuery = url.Values{"ports": {port}}.Encode()
			return portforward.Dial(ctx, apiTransport, forwardURL)
		},
	}
}

// readyServiceBackend returns the name of a ready pod of a Service, and the pod's port to which servicePort leads.
func readyServiceBackend(ctx context.Context, c *Clients, target proxyTarget, servicePort string) (pod, port string, err error) {
	service, err := c.Kube.CoreV1().Services(target.namespace).Get(ctx, target.name, metav1.GetOptions{})
	if err != nil {
		return "", "", err
	}
	i := slices.IndexFunc(service.Spec.Ports, func(p corev1.ServicePort) bool { return strconv.Itoa(int(p.Port)) == servicePort })
	if i < 0 || len(service.Spec.Selector) == 0 {
		return "", "", fmt.Errorf("the Service %s selects no pods for port %s", service.Name, servicePort)
	}
	pods, err := c.Kube.CoreV1().Pods(target.namespace).List(ctx, metav1.ListOptions{LabelSelector: labels.FormatLabels(service.Spec.Selector)})
	if err != nil {
		return "", "", err
	}
	isReady := func(c corev1.PodCondition) bool { return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue }
	for _, p := range pods.Items {
		if number := TargetPort(&p, service.Spec.Ports[i].TargetPort); number != 0 && slices.ContainsFunc(p.Status.Conditions, isReady) {
			return p.Name, strconv.Itoa(int(number)), nil
		}
	}
	return "", "", fmt.Errorf("the Service %s has no ready pod", service.Name)
}

// TargetPort resolves a Service's targetPort to a port number of a pod. It returns 0 if target is a name that none of
// the pod's container ports has.
func TargetPort(pod *corev1.Pod, target intstr.IntOrString) int32 {
	for _, c := range pod.Spec.Containers {
		for _, port := range c.Ports {
			if target.Type == intstr.String && port.Name == target.StrVal {
				return port.ContainerPort
			}
		}
	}
	return target.IntVal
}
