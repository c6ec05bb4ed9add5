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

// Connections are reused, because each takes a handshake with the API server and the kubelet.
const (
	idleForwards = 8
	forwardIdle  = 30 * time.Second
)

// forwarder returns a transport that connects to a pod or a Service by port forwarding. api is the transport to the API
// server.
func forwarder(c *Clients, api http.RoundTripper, to proxyTarget) *http.Transport {
	return &http.Transport{
		MaxIdleConnsPerHost: idleForwards, IdleConnTimeout: forwardIdle, TLSHandshakeTimeout: c.Timeout(),
		// As with the pod proxy, the API server identifies the pod, whose name is in no certificate.
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true},
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			ctx, cancel := context.WithTimeout(ctx, c.Timeout())
			defer cancel()
			pod := to.name
			_, port, err := net.SplitHostPort(address)
			if err == nil && to.resource == "services" {
				pod, port, err = backend(ctx, c, to, port)
			}
			if err != nil {
				return nil, err
			}
			u := c.Kube.CoreV1().RESTClient().Get().Namespace(to.namespace).Resource("pods").Name(pod).SubResource("portforward").URL()
			u.RawQuery = url.Values{"ports": {port}}.Encode()
			return portforward.Dial(ctx, api, u)
		},
	}
}

// backend returns a ready pod of a Service, and the target of one of the Service's ports.
func backend(ctx context.Context, c *Clients, to proxyTarget, servicePort string) (pod, port string, err error) {
	s, err := c.Kube.CoreV1().Services(to.namespace).Get(ctx, to.name, metav1.GetOptions{})
	if err != nil {
		return "", "", err
	}
	i := slices.IndexFunc(s.Spec.Ports, func(p corev1.ServicePort) bool { return strconv.Itoa(int(p.Port)) == servicePort })
	if i < 0 || len(s.Spec.Selector) == 0 {
		return "", "", fmt.Errorf("the Service %s selects no pods for port %s", s.Name, servicePort)
	}
	pods, err := c.Kube.CoreV1().Pods(to.namespace).List(ctx, metav1.ListOptions{LabelSelector: labels.FormatLabels(s.Spec.Selector)})
	if err != nil {
		return "", "", err
	}
	isReady := func(c corev1.PodCondition) bool { return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue }
	for _, p := range pods.Items {
		if number := TargetPort(&p, s.Spec.Ports[i].TargetPort); number != 0 && slices.ContainsFunc(p.Status.Conditions, isReady) {
			return p.Name, strconv.Itoa(int(number)), nil
		}
	}
	return "", "", fmt.Errorf("the Service %s has no ready pod", s.Name)
}

// TargetPort returns the number of a Service's target port in a pod; 0 if the pod lacks it.
func TargetPort(p *corev1.Pod, target intstr.IntOrString) int32 {
	for _, c := range p.Spec.Containers {
		for _, port := range c.Ports {
			if target.Type == intstr.String && port.Name == target.StrVal {
				return port.ContainerPort
			}
		}
	}
	return target.IntVal
}
