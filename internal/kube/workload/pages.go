package workload

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/kube"
)

// perPage bounds the memory that a list takes: most of it are specifications that nobody
// here reads.
const perPage = 100

// pages reads a list page by page. list reads one, and returns where the next one begins.
func pages(list func(metav1.ListOptions) (next string, err error)) error {
	o := metav1.ListOptions{Limit: perPage}
	for {
		next, err := list(o)
		if err != nil || next == "" {
			return err
		}
		o.Continue = next
	}
}

// eachPod shows the namespace's pods with a selector, those that are ending included,
// with only the Kubernetes node and the chain node's container left of their specifications.
func eachPod(ctx context.Context, c *kube.Clients, selector string, see func(*corev1.Pod)) error {
	return pages(func(o metav1.ListOptions) (string, error) {
		o.LabelSelector = selector
		l, err := c.Kube.CoreV1().Pods(c.Namespace).List(ctx, o)
		if err != nil {
			return "", kube.Explain(err, "list", "pods", c.Namespace, "")
		}
		for i := range l.Items {
			p := &l.Items[i]
			node := NodeContainer(p)
			p.Spec = corev1.PodSpec{NodeName: p.Spec.NodeName, Containers: []corev1.Container{{Name: node.Name, Image: node.Image, Command: node.Command, Env: haltVariable(node)}}}
			p.ManagedFields = nil
			see(p)
		}
		return l.Continue, nil
	})
}
