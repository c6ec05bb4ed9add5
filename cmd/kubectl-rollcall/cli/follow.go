package cli

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/sethvargo/go-retry"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/runs"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// follow shows what the containers of the pods with a label say, until the run is over: each
// pod's in the order of its containers, which is that of the steps.
func follow(ctx context.Context, d *step.Session, label string, over <-chan struct{}, out, trouble io.Writer) {
	config := rest.CopyConfig(d.Config)
	config.Timeout = 0 // logs are followed
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		return
	}
	pods := client.CoreV1().Pods(d.Clients.Namespace)
	seen, told := map[string]bool{}, ""
	for last := false; ctx.Err() == nil; {
		select {
		case <-over: // what was said since the last look is still to be shown
			last = true
		default:
		}
		l, err := pods.List(ctx, metav1.ListOptions{LabelSelector: label})
		if err != nil {
			fmt.Fprintf(trouble, "no progress to show: %v\n", kube.Explain(err, "list", "pods", d.Clients.Namespace, ""))
			return
		}
		for _, p := range l.Items {
			if why := workload.Trouble(&p); why != "" && why != told {
				told = why
				fmt.Fprintln(trouble, "waiting:", why)
			}
			if seen[p.Name] || p.Status.Phase == corev1.PodPending {
				continue
			}
			seen[p.Name] = true
			for _, c := range p.Spec.Containers {
				if c.Name == "wait" || c.Name == "supervisor" { // Argo's own
					continue
				}
				r, err := logOf(ctx, pods.GetLogs(p.Name, &corev1.PodLogOptions{Container: c.Name, Follow: true}))
				if err != nil {
					continue
				}
				if c.Name == runs.TryImage {
					reportTrial(out, c.Image, p.Spec)
				} else {
					retell(r, c.Name, out)
				}
				_ = r.Close()
			}
		}
		if last {
			return
		}
		select {
		case <-ctx.Done():
		case <-over:
		case <-time.After(time.Second):
		}
	}
}

// reportTrial prints where an image was tried, with a warning if that was the fallback node.
func reportTrial(out io.Writer, image string, pod corev1.PodSpec) {
	tell(out, runs.TryImage, image+" runs on machine "+pod.NodeName)
	if pod.Affinity == nil || pod.Affinity.NodeAffinity == nil {
		return
	}
	for _, term := range pod.Affinity.NodeAffinity.PreferredDuringSchedulingIgnoredDuringExecution {
		for _, name := range term.Preference.MatchFields {
			if !slices.Contains(name.Values, pod.NodeName) {
				tell(out, runs.TryImage, paint(out, yellow, fmt.Sprintf(
					"node %s did not accept the trial pod: its validators will pull %s only at the upgrade height", strings.Join(name.Values, ", "), image)))
			}
		}
	}
}

// logOf opens a container's log, as soon as the container has started.
func logOf(ctx context.Context, log *rest.Request) (r io.ReadCloser, err error) {
	err = retry.Do(ctx, retry.NewConstant(200*time.Millisecond), func(ctx context.Context) error {
		if r, err = log.Stream(ctx); apierrors.IsBadRequest(err) {
			return retry.RetryableError(err) // it waits to start
		}
		return err
	})
	return r, err
}

// retell turns a step's log into plain words; what isn't of the log, such as a
// table, passes as it is.
func retell(r io.Reader, name string, out io.Writer) {
	lines := bufio.NewScanner(r)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		var entry struct{ Msg, For, Level, Step string }
		if json.Unmarshal(lines.Bytes(), &entry) != nil {
			if text := lines.Text(); !strings.HasPrefix(text, "time=") { // Argo's own
				fmt.Fprintln(out, text)
			}
			continue
		}
		text := entry.Msg
		if entry.For != "" {
			text += " (" + entry.For + ")"
		}
		switch entry.Level {
		case "ERROR":
			text = paint(out, red, text)
		case "WARN":
			text = paint(out, yellow, text)
		}
		tell(out, cmp.Or(entry.Step, name), text)
	}
}

// tell writes what a step says.
func tell(out io.Writer, step, text string) { fmt.Fprintf(out, "  %-16s %s\n", step, text) }
