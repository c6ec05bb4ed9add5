package sim

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/test/history"
	"github.com/rollcall-dev/rollcall/test/sim/cluster"
)

// This file names effects by what they change, so that a name outlasts the addition of other writes.

// statusFields are the fields that can name a write of the status. The first one that it changes does.
var statusFields = []string{
	"wanted", "retired", "members", "upgrades", "transactions", "rollouts", "failedRevisions", "supersededRevisions", "provenRevisions",
	"storage", "triedImages", "manifests", "token", "lockHolder", "lastOperation", "history", "roster", "followers", "conditions", "remedies",
	"validators", "bonded", "signing", "jailed", "selector", "height", "block", "observedGeneration", "revision",
}

// annotations are those of the domain rollcall.dev that can name a write.
var annotations = []string{
	"restart", "staged", "on-delete", "pinned-from", "kept", "hold", "held", "replicas", "scaled-by", "outdated-images", "reported-revision",
	"own-sync", "forget-transaction", "network", "token", "replicated",
}

// mergePatch is the part of a patch that its name depends on.
type mergePatch struct {
	Metadata struct {
		Annotations   map[string]json.RawMessage
		ManagedFields json.RawMessage
	}
	Spec, Status, Data map[string]json.RawMessage
}

// field returns the most significant field that a patch changes; empty if it changes none that is listed above.
func (p mergePatch) field() string {
	if len(p.Spec) > 0 {
		return "spec." + strings.Join(slices.Sorted(maps.Keys(p.Spec)), " and spec.")
	}
	if len(p.Data) > 0 {
		return "the data"
	}
	for _, name := range statusFields {
		if p.Status[name] != nil {
			return "status." + name
		}
	}
	for _, name := range annotations {
		if p.Metadata.Annotations["rollcall.dev/"+name] != nil {
			return "the annotation " + name
		}
	}
	if p.Metadata.ManagedFields != nil {
		return "the managedFields"
	}
	return ""
}

// effect is a write or a transaction that a process is about to send.
type effect struct {
	// request is its text in the trace.
	request string
	// name is called in the effect's event, before it is served.
	name func() string
	// incidental is true for a patch of fields that the simulator does not know. It takes no time, because
	// the time decides which later requests fail, and which block a step sees.
	incidental bool
}

func (p *process) writeEffect(to *member, write cluster.Write) effect {
	var patch mergePatch
	isMergePatch := json.Unmarshal(write.Patch, &patch) == nil
	return effect{
		request:    fmt.Sprintf("%s %s/%s%s", write.Verb, write.Resource, write.Name, to.suffix()),
		name:       func() string { return p.nameWrite(to, write, patch) + to.suffix() },
		incidental: isMergePatch && patch.field() == "",
	}
}

func (p *process) nameWrite(to *member, write cluster.Write, patch mergePatch) string {
	switch {
	case write.Resource == cluster.Locks:
		return nameLockWrite(write)
	case write.Resource == cluster.Pods && write.Verb == "delete":
		return "delete the pod of " + p.w.owner(write.Name).name
	case write.Resource == cluster.Jobs: // its name varies
		return write.Verb + " a Job"
	case patch.field() == "":
		return fmt.Sprintf("%s %s/%s", write.Verb, write.Resource, write.Name)
	case write.Resource != cluster.Networks:
		return fmt.Sprintf("write %s of %s/%s", patch.field(), write.Resource, write.Name)
	case patch.Status == nil:
		return "write " + patch.field()
	}
	return p.nameStatusWrite(to, patch)
}

func nameLockWrite(write cluster.Write) string {
	lock, isUpdate := write.Object.(*unstructured.Unstructured)
	if !isUpdate {
		return write.Verb + " the lock"
	}
	if holder, _, _ := unstructured.NestedFieldNoCopy(lock.Object, "spec", "holder"); holder == nil {
		return "release the lock"
	}
	return "take the lock"
}

// statusChange is the part of a status patch that tells what a run is doing.
type statusChange struct {
	Roster        []v1alpha1.RosterEntry
	Followers     []v1alpha1.FollowerStatus
	LastOperation struct {
		Step, Plan, Phase string
	}
}

func (p *process) nameStatusWrite(to *member, patch mergePatch) string {
	var change statusChange
	raw, err := json.Marshal(patch.Status)
	p.w.must(cmp.Or(err, json.Unmarshal(raw, &change)))
	op := change.LastOperation
	p.job.step = cmp.Or(op.Step, p.job.step)
	stored := cmp.Or(p.w.copyIn(to), &v1alpha1.ValidatorNetwork{}).Status
	switch transition := change.nameTransition(stored); {
	case transition != "":
		return transition
	case op.Phase != "" && op.Phase != string(v1alpha1.OperationRunning):
		return "record the phase " + op.Phase
	case op.Step != "":
		return "start the step " + op.Step
	case op.Plan != "":
		return "record the plan"
	case p.job.step == "":
		return "write " + patch.field()
	}
	return fmt.Sprintf("write %s in the step %s", patch.field(), p.job.step)
}

// nameTransition names the first change to a node's transition or transaction; empty if there is none.
func (c statusChange) nameTransition(stored v1alpha1.ValidatorNetworkStatus) string {
	for _, e := range c.Roster {
		var old v1alpha1.RosterEntry
		if i := slices.IndexFunc(stored.Roster, func(o v1alpha1.RosterEntry) bool { return o.Ordinal == e.Ordinal }); i >= 0 {
			old = stored.Roster[i]
		}
		node := cmp.Or(e.Name, validatorName(int(e.Ordinal)))
		name := cmp.Or(nameChange(old.Transition, e.Transition, "transition", node), nameChange(old.InFlight, e.InFlight, "transaction", node))
		if name != "" {
			return name
		}
	}
	for _, f := range c.Followers {
		var old v1alpha1.FollowerStatus
		if i := slices.IndexFunc(stored.Followers, func(o v1alpha1.FollowerStatus) bool { return o.Name == f.Name }); i >= 0 {
			old = stored.Followers[i]
		}
		if name := nameChange(old.Transition, f.Transition, "transition", f.Name); name != "" {
			return name
		}
	}
	return ""
}

func nameChange[T any](old, changed *T, what, node string) string {
	verb := "update"
	switch {
	case reflect.DeepEqual(old, changed):
		return ""
	case old == nil:
		verb = "record"
	case changed == nil:
		verb = "clear"
	}
	return fmt.Sprintf("%s the %s of %s", verb, what, node)
}

// nextEffect returns the name of the job's next effect, which counts the earlier ones that have the same text.
func (j *job) nextEffect(text string) history.Effect {
	name := history.Effect(text)
	for n := 2; slices.Contains(j.sent, name); n++ {
		name = history.Effect(fmt.Sprintf("%s #%d", text, n))
	}
	return name
}
