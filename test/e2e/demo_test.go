//go:build e2e

package e2e

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/test/observe"
)

// The demo's names, from manifests/overlays/demo.
const (
	namespace   = "rollcall-demo"
	networkName = "demo"
	statefulSet = "validator"
)

const (
	requestLimit = 30 * time.Second // of one API request, on a busy machine
	commandLimit = 6 * time.Minute  // of one command that waits for a run
	runLimit     = 6 * time.Minute  // of one run, from submit to end
	lookEvery    = 200 * time.Millisecond
)

var workflowResource = schema.GroupVersionResource{Group: "argoproj.io", Version: "v1alpha1", Resource: "workflows"}

// demo is the network of make demo, with the methods of the scenarios that use Argo.
type demo struct {
	*network
	root  string // of the checkout
	first string // pod of the validator that is asked for blocks
	// scenario is the name of the current scenario, and results has its scenes.
	scenario string
	results  *table
	logs     *logKeeper
}

func newDemo(t *testing.T, dir, firstPod string) *demo {
	t.Helper()
	root, err := filepath.Abs(checkout)
	require.NoError(t, err)
	n := newNetwork(t, options{name: networkName}, dir)
	n.namespace, n.objectName = namespace, networkName
	return &demo{network: n, root: root, first: firstPod}
}

// demoIsUnused is true from the start of a demo's cluster until its first scenario.
var demoIsUnused bool

// start takes over the demo that the cluster has started with, or replaces a used one.
func (d *demo) start(t *testing.T) {
	t.Helper()
	if !demoIsUnused {
		d.ok(t, "kubectl", "delete", "namespace", namespace, "--ignore-not-found")
		shell(t, "test/demo/demo.sh demo")
	}
	demoIsUnused = false
	d.unwatched(t) // most scenes cause drift that must stay; the others call watched
	d.logs = keepLogs(d)
}

// beginScenario starts a new table of scenes, and returns the audit of the scenario's blocks.
func (d *demo) beginScenario(t *testing.T) func() {
	t.Helper()
	d.scenario = path.Base(t.Name())
	d.results = newTable(t, "RESULT", "CASE", "SEEN", "TIME")
	return func() { d.requireAudit(t) }
}

func (d *demo) close(*testing.T) {
	if d.logs != nil {
		d.logs.close()
	}
}

// command runs a command in the top folder of the checkout and returns its
// output and exit code.
func (d *demo) command(t *testing.T, name string, args ...string) (output string, code int) {
	t.Helper()
	output, code, err := d.try(context.WithoutCancel(t.Context()), name, args...)
	require.NoError(t, err)
	return output, code
}

// try is command for other goroutines than the test's.
func (d *demo) try(ctx context.Context, name string, args ...string) (output string, code int, err error) {
	ctx, cancel := context.WithTimeout(ctx, commandLimit)
	defer cancel()
	c := exec.CommandContext(ctx, name, args...)
	c.Dir = d.root
	out, err := c.CombinedOutput()
	var exit *exec.ExitError
	if ctx.Err() != nil || (err != nil && !errors.As(err, &exit)) {
		return "", 0, fmt.Errorf("%s %s: %w:\n%s", name, strings.Join(args, " "), errors.Join(ctx.Err(), err), out)
	}
	return string(out), c.ProcessState.ExitCode(), nil
}

// ok runs a command that must succeed.
func (d *demo) ok(t *testing.T, name string, args ...string) string {
	t.Helper()
	out, code := d.command(t, name, args...)
	require.Zero(t, code, "%s %s:\n%s", name, strings.Join(args, " "), out)
	return out
}

// eventually waits until cond is true, for at most limit, in a cleanup too. cond says what is
// missing; the last word is in the failure.
func eventually(t *testing.T, limit time.Duration, what string, cond func(ctx context.Context) (done bool, missing string)) {
	t.Helper()
	eventuallyEvery(t, lookEvery, limit, what, cond)
}

func eventuallyEvery(t *testing.T, every, limit time.Duration, what string, cond func(ctx context.Context) (done bool, missing string)) {
	t.Helper()
	observe.Until(t, limit, every, what, func(ctx context.Context) error {
		if done, missing := cond(ctx); !done {
			return errors.New(missing)
		}
		return nil
	})
}

func request(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(t.Context()), requestLimit)
	t.Cleanup(cancel)
	return ctx
}

// lock reads a network's lock; nil when it was never taken.
func (d *demo) lock(ctx context.Context, name string) (*v1alpha1.DeploymentLock, error) {
	u, err := d.dynamic.Resource(v1alpha1.LockResource).Namespace(namespace).Get(ctx, name, metav1.GetOptions{})
	l := &v1alpha1.DeploymentLock{}
	if apierrors.IsNotFound(err) { // the first run creates it
		return l, nil
	}
	if err != nil {
		return nil, err
	}
	return l, runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, l)
}

// requireFree checks that nobody holds a network's lock.
func (d *demo) requireFree(t *testing.T, name string) {
	t.Helper()
	l, err := d.lock(request(t), name)
	if statusOf(err).Code == 404 {
		return
	}
	require.NoError(t, err)
	require.Nil(t, l.Spec.Holder, "the lock %s is still held", name)
}

func statusOf(err error) metav1.Status {
	var s interface{ Status() metav1.Status }
	if errors.As(err, &s) {
		return s.Status()
	}
	return metav1.Status{}
}

func (d *demo) set(t *testing.T) *appsv1.StatefulSet {
	t.Helper()
	s, err := d.kube.AppsV1().StatefulSets(namespace).Get(request(t), statefulSet, metav1.GetOptions{})
	require.NoError(t, err)
	return s
}

// at brings the network to n validators, as a scene's starting point.
func (d *demo) at(t *testing.T, n int) {
	t.Helper()
	now, s := d.resource(t), d.set(t)
	var operation string
	switch from := int(*s.Spec.Replicas); {
	case from > n:
		operation = "scale-down"
	case from < n, int(now.Spec.Validators) != n, int(now.Status.Bonded) != n && now.Status.LastOperation != nil:
		operation = "scale-up"
	default:
		return
	}
	// By name: a scene may have described other networks.
	d.run(t, operation, n, "network="+networkName).succeeded(t)
}

// facts are what a run that changes nothing must leave as it was.
type facts struct {
	Replicas      int32
	Generation    int64 // of the StatefulSet
	Network       v1alpha1.ValidatorNetworkSpec
	NetGeneration int64
	Roster        []v1alpha1.RosterEntry
	Sequences     map[string]string // of the operators' accounts
	Pods          map[string]string // UIDs of the validators' pods by name
}

func (d *demo) facts(t *testing.T) facts {
	t.Helper()
	n, s := d.resource(t), d.set(t)
	f := facts{
		Replicas: *s.Spec.Replicas, Generation: s.Generation, Network: n.Spec, NetGeneration: n.Generation,
		Roster: n.Status.Roster, Sequences: map[string]string{}, Pods: map[string]string{},
	}
	for i := range f.Roster {
		f.Roster[i].Signing = false // a busy machine misses a signature now and then
		f.Sequences[f.Roster[i].Operator] = d.chain().sequence(t, f.Roster[i].Operator)
	}
	for _, p := range d.pods(t, metav1.FormatLabelSelector(s.Spec.Selector)) {
		f.Pods[p.Name] = string(p.UID)
	}
	return f
}

func (d *demo) requireUnchanged(t *testing.T, before facts) {
	t.Helper()
	after := d.facts(t)
	if len(before.Roster) == 0 {
		after.Roster, after.Sequences, before.Sequences = nil, nil, nil
	}
	// An unbonding period ends without a run, and the watcher records that.
	for i := range min(len(before.Roster), len(after.Roster)) {
		if before.Roster[i].State == v1alpha1.BondUnstaking && after.Roster[i].State == v1alpha1.BondUnstaked {
			after.Roster[i].State = v1alpha1.BondUnstaking
		}
	}
	require.Equal(t, before, after)
}

func object(t *testing.T, v any) *unstructured.Unstructured {
	t.Helper()
	m, err := runtime.DefaultUnstructuredConverter.ToUnstructured(v)
	require.NoError(t, err)
	return &unstructured.Unstructured{Object: m}
}
