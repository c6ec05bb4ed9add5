//go:build e2e

package e2e

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/rand"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/test/chainview"
	"github.com/rollcall-dev/rollcall/test/kubetest"
)

const chainID = "interactions-1"

// options describe a devnet.
type options struct {
	name         string
	validators   int           // 4 by default
	candidates   int           // validators with keys and funds; 6 by default
	votingPeriod time.Duration // 2 s by default
	// jailAfter is the number of missed blocks after which the chain jails a validator; 135 by default.
	jailAfter   int
	each        bool // one StatefulSet per validator
	onDelete    bool // the manifest specifies the update strategy OnDelete
	serverSide  bool // the manifest is applied server-side, as by Helm 4 or Flux
	validated   bool // the chain binary validates the genesis
	watched     bool // the manifest includes the watcher and the reconcile CronJob
	rotatesKeys bool // the chain supports the rotation of consensus keys
	noSlashing  bool // the chain has no x/slashing

	// The remaining options apply only to the first manifest.
	unjail      bool              // Rollcall may unjail validators
	appSettings string            // a further line of app.toml
	env         map[string]string // of the node container
	// smallVolumes are the ordinals of the validators whose volumes a scenario can fill.
	smallVolumes []int
	// onWorkers places the volume of validator i, and so its pod, on worker i.
	onWorkers bool
}

// rollcallRelease is a plugin, and the images that its manifests get.
type rollcallRelease struct{ plugin, image, nodeImage string }

var thisRelease = rollcallRelease{"kubectl-rollcall", rollcallImage, chainImage}

// network is a devnet in its own namespace. It has no watcher, and its reconcile CronJob is
// suspended, so that a scenario decides when reconcile runs.
type network struct {
	options
	installed rollcallRelease
	namespace string
	// objectName is the name of the ValidatorNetwork, if it is not that of the namespace.
	objectName string
	config     *rest.Config
	dir        string // for files that outlive a scenario
	kube       kubernetes.Interface
	dynamic    dynamic.Interface
	audit      *audit
	// host is the network whose nodes are audited, if this one has joined its chain.
	host *network
	// spread finds the pods of a network in several clusters.
	spread interface {
		podsOfMembers(t *testing.T, selector string) []corev1.Pod
		nodeInMember(pod string) chainview.Node
	}
	// onPoll runs during every wait, if it is set.
	onPoll func()

	image     string   // in the manifest
	upgrades  []string // that the chain has applied
	proposals int      // submitted so far
	voter     int      // the ordinal of the validator whose operator submits them
	operator  string   // the account of that operator
	cli       string   // the chain binary that signs transactions; the demo chain by default
	fee       string   // of a transaction, in JSON; none by default

	reconciles int // Jobs started so far
}

func newNetwork(t *testing.T, o options, dir string) *network {
	t.Helper()
	o.validators, o.candidates, o.jailAfter = cmp.Or(o.validators, 4), cmp.Or(o.candidates, 6), cmp.Or(o.jailAfter, 135)
	config, err := clientcmd.BuildConfigFromFlags("", os.Getenv("KUBECONFIG"))
	require.NoError(t, err)
	config.QPS, config.Burst = 100, 200
	n := &network{
		options: o, installed: thisRelease, namespace: o.name + "-" + rand.String(4), dir: dir, image: chainImage, audit: &audit{noSlashing: o.noSlashing},
		config: config, kube: kubernetes.NewForConfigOrDie(config), dynamic: dynamic.NewForConfigOrDie(config),
	}
	if o.rotatesKeys {
		n.image = n.imageWith(t)
	}
	return n
}

// start creates the network, and runs a first operation so that it has a roster.
func (n *network) start(t *testing.T) {
	t.Helper()
	objects := n.manifest(t)
	for _, o := range objects {
		n.adapt(t, o)
	}
	if len(n.smallVolumes) > 0 {
		n.apply(t, objects[:1]) // the namespace
	}
	for _, ordinal := range n.smallVolumes {
		recoverySmallVolume(t, n, ordinal)
	}
	if n.onWorkers {
		n.createClaims(t, workers(t))
	}

	n.apply(t, objects)
	n.installReconcile(t)
	n.awaitHealthy(t)
	n.rollcall(t, "scale", strconv.Itoa(n.validators), "--without-argo") // a Job starts faster
}

// adapt applies the options unjail, appSettings and env to an object of the manifest.
func (o options) adapt(t *testing.T, object *unstructured.Unstructured) {
	t.Helper()
	switch object.GetKind() {
	case "ValidatorNetwork":
		if o.unjail {
			require.NoError(t, unstructured.SetNestedField(object.Object, true, "spec", "safety", "unjail"))
		}
	case "ConfigMap":
		app, found, _ := unstructured.NestedString(object.Object, "data", "app.toml")
		if found && o.appSettings != "" {
			require.NoError(t, unstructured.SetNestedField(object.Object, app+o.appSettings+"\n", "data", "app.toml"))
		}
	case "StatefulSet":
		node := nodeContainer(t, object)
		for _, name := range slices.Sorted(maps.Keys(o.env)) {
			node["env"] = append(node["env"].([]any), map[string]any{"name": name, "value": o.env[name]})
		}
	}
}

// close deletes the namespace. After a failure it first logs the network's state.
func (n *network) close(t *testing.T) {
	t.Helper()
	// An interruption removes the cluster and its kubeconfig first. kubectl would then try its default server.
	kubeconfig, _, _ := strings.Cut(os.Getenv("KUBECONFIG"), string(os.PathListSeparator))
	require.FileExists(t, kubeconfig)
	if t.Failed() {
		n.logState(t)
		recoveryLogNodes(t, n)
	}
	n.kubectl(t, "delete", "namespace", n.namespace, "--ignore-not-found", "--wait=false")
}

// manifest returns the output of "new devnet" for the current image, adapted to the options.
func (n *network) manifest(t *testing.T) []*unstructured.Unstructured {
	t.Helper()
	objects := kubetest.Decode(t, []byte(execute(t, "", n.installed.plugin, "new", "devnet", "--chain=demo-chain",
		"--without-reconcile="+strconv.FormatBool(!n.watched),
		"--name="+n.namespace, "--chain-id="+chainID, "--validators="+strconv.Itoa(n.validators), "--accounts="+strconv.Itoa(n.candidates), "--each="+strconv.FormatBool(n.each),
		"--image="+n.image, "--node-image="+n.installed.nodeImage, "--rollcall-image="+n.installed.image)))
	for _, o := range objects {
		switch {
		case o.GetKind() == "ConfigMap" && o.GetName() == "chain-settings":
			require.NoError(t, unstructured.SetNestedField(o.Object, n.genesisSettings(), "data", "genesis.yaml"))
		case o.GetKind() == "StatefulSet":
			n.adaptStatefulSet(t, o)
		case o.GetKind() == "Job" && !n.validated:
			skipValidation(t, o)
		}
	}
	return objects
}

// skipValidation lets the genesis Job store a jail time below one minute, which the chain runs with
// but its command "genesis validate" rejects.
func skipValidation(t *testing.T, job *unstructured.Unstructured) {
	t.Helper()
	containers, _, err := unstructured.NestedFieldNoCopy(job.Object, "spec", "template", "spec", "initContainers")
	require.NoError(t, err)
	for _, c := range containers.([]any) {
		if c := c.(map[string]any); c["name"] == "validate" {
			c["command"] = slices.Insert(c["command"].([]any), 2, any("--validate=none"))
		}
	}
}

func (n *network) adaptStatefulSet(t *testing.T, set *unstructured.Unstructured) {
	t.Helper()
	if n.onDelete {
		require.NoError(t, unstructured.SetNestedStringMap(set.Object, map[string]string{"type": "OnDelete"}, "spec", "updateStrategy"))
	}
	// A saturated machine divides CPU time by requests. With a larger request than a run has, the
	// nodes would starve the run.
	require.NoError(t, unstructured.SetNestedField(nodeContainer(t, set), "10m", "resources", "requests", "cpu"))
}

// nodeContainer returns the node's container in a StatefulSet, not a copy.
func nodeContainer(t *testing.T, set *unstructured.Unstructured) map[string]any {
	t.Helper()
	containers, _, err := unstructured.NestedFieldNoCopy(set.Object, "spec", "template", "spec", "containers")
	require.NoError(t, err)
	return containers.([]any)[0].(map[string]any)
}

// genesisSettings let one validator pass a proposal within seconds. The signing window is barely
// longer than jailAfter, because the chain jails no validator during its first window.
func (n *network) genesisSettings() string {
	return fmt.Sprintf(`
gov: {params: {voting_period: %.0fs, expedited_voting_period: 1s, quorum: "0.1"}}
slashing: {params: {signed_blocks_window: "%d", min_signed_per_window: "0.1", downtime_jail_duration: 1s}}
staking: {params: {unbonding_time: 600s}}
`, cmp.Or(n.votingPeriod, 2*time.Second).Seconds(), n.jailAfter*10/9)
}

// desiredState returns the objects of the manifest that Rollcall also writes to.
func (n *network) desiredState(t *testing.T) (objects []*unstructured.Unstructured) {
	t.Helper()
	for _, o := range n.manifest(t) {
		if o.GetKind() == "StatefulSet" || o.GetKind() == "ValidatorNetwork" {
			objects = append(objects, o)
		}
	}
	return objects
}

// apply applies objects as their owner.
func (n *network) apply(t *testing.T, objects []*unstructured.Unstructured, flags ...string) {
	t.Helper()
	var stream strings.Builder
	for _, o := range objects {
		require.NoError(t, json.NewEncoder(&stream).Encode(o))
	}
	if n.serverSide {
		flags = append(flags, "--server-side", "--field-manager=gitops")
	}
	execute(t, stream.String(), "kubectl", append([]string{"apply", "-f", "-"}, flags...)...)
}

func (n *network) resourceName() string { return cmp.Or(n.objectName, n.namespace) }

func (n *network) resource(t *testing.T) *v1alpha1.ValidatorNetwork {
	t.Helper()
	return n.resourceNamed(t, n.resourceName())
}

// resourceNamed also works in a cleanup, where the test's context has ended.
func (n *network) resourceNamed(t *testing.T, name string) *v1alpha1.ValidatorNetwork {
	t.Helper()
	resource, err := n.readResource(request(t), name)
	require.NoError(t, err)
	return resource
}

func (n *network) readResource(ctx context.Context, name string) (*v1alpha1.ValidatorNetwork, error) {
	object, err := n.dynamic.Resource(v1alpha1.NetworkResource).Namespace(n.namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return nil, err
	}
	resource := &v1alpha1.ValidatorNetwork{}
	return resource, runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, resource)
}

func (n *network) patchResource(t *testing.T, patch string) {
	t.Helper()
	n.kubectl(t, "patch", "vnet", n.resourceName(), "--type=merge", "-p", patch)
}

func (n *network) rosterEntry(t *testing.T, ordinal int) v1alpha1.RosterEntry {
	t.Helper()
	for _, e := range n.resource(t).Status.Roster {
		if int(e.Ordinal) == ordinal {
			return e
		}
	}
	require.FailNow(t, "the roster has no entry for "+validator(ordinal))
	return v1alpha1.RosterEntry{}
}

// condition returns the status of a condition of the ValidatorNetwork; empty if it is absent.
func (n *network) condition(t *testing.T, name string) metav1.ConditionStatus {
	t.Helper()
	for _, c := range n.resource(t).Status.Conditions {
		if c.Type == name {
			return c.Status
		}
	}
	return ""
}

// logState logs what is needed to find the cause of a failure.
func (n *network) logState(t *testing.T) {
	t.Helper()
	for _, args := range [][]string{
		{"get", "pods,jobs", "-o", "wide", "--label-columns=controller-revision-hash"},
		{"get", "workflows"},
		{"get", "nodes"},
		{"events", "--types=Warning"},
		{"get", "statefulsets", "-o", "custom-columns=NAME:.metadata.name,STRATEGY:.spec.updateStrategy,CURRENT:.status.currentRevision,UPDATE:.status.updateRevision"},
		{"get", "vnet", "-o", "jsonpath={.items[*].status}"},
		{"events", "--for=vnet/" + n.resourceName()},
		{"logs", "--prefix", "--tail=25", "-l", "rollcall.dev/operation in (reconcile,repair)", "--all-containers"},
		{"logs", "--prefix", "--tail=5", "-l", "batch.kubernetes.io/job-name", "--all-containers"}, // includes the pods that a Job has retried
		{"logs", "--prefix", "--tail=5", "-l", validatorSelector},
	} {
		out, err := tryExecute(t, "", "kubectl", append([]string{"-n", n.namespace}, args...)...)
		if err != nil {
			out = err.Error()
		}
		t.Logf("kubectl %s\n%s", strings.Join(args, " "), out)
	}
}
