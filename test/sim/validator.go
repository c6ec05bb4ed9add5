package sim

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/test/sim/chainmodel"
	"github.com/rollcall-dev/rollcall/test/sim/cluster"
)

// Exit codes of rollcall-node.
const (
	exitFailure     = 1
	exitConfig      = 2
	exitRefused     = 5
	exitBadSettings = 78
	exitKilled      = 143
)

// validator is a volume, the container that uses it, and the signers outside the cluster.
type validator struct {
	index               int
	name, pod, operator string
	// cluster runs it, and specified is its cluster in the manifest of the network.
	cluster, specified *member

	disk     chainmodel.Disk
	diskKey  string // that the volume belongs to
	released release
	// container is the running container, or the last one.
	container      *container
	started        start
	isolatedUntil  time.Time
	secretEditedAt time.Time
	// shelved is true from a scale to zero of the validator's own StatefulSet until it signs again.
	shelved bool
	// editedUnborn is true if the user edited its new StatefulSet before that had a first revision.
	editedUnborn bool
	restart      *restart // until the next pod exists
	stopping     string   // the last pod that Rollcall or a ReplicaSet has deleted
	// paused is true during a restart for which the user has accepted a pause.
	paused bool
	// manualTx is the stake or unstake that a person has sent, until a request of the user confirms or undoes it.
	manualTx chainmodel.Message
	// delegations is what other accounts have delegated to it.
	delegations string

	handover  bool             // the user has asked for one
	signerKey string           // of the remote signer, once the user has started it
	elsewhere *chainmodel.Node // in another network

	// arriving is true until Rollcall has accepted its key from another network.
	arriving, destinationSynced bool

	// movable is true for the source and the destination of a move that the user has prepared.
	movable, moveRepeated bool

	// keyDueAt is the time before which the user supplies no key for a move.
	keyDueAt time.Time
	// mute is true if its nodes never vote, whatever their template.
	mute bool

	daemon  daemon
	standby standby
	// format is the edit of the template whose binary has last migrated the data.
	format     int
	migratedAt time.Time
	// restartedWithoutRollback is true if a roll with --no-rollback has created its pod, and keepsFormat if that pod has migrated the data.
	restartedWithoutRollback, keepsFormat bool
	// signatures counts the blocks that it has signed since its last stake or unjail.
	signatures int

	// flagsPod is the last pod that has loaded the mounted flags.
	flagsPod       types.UID
	hasBrokenFlags bool

	claimState
	follower
	volume
	blame
}

// restart is Rollcall's deletion of a pod.
type restart struct {
	job *job
	pod *corev1.Pod
	at  time.Time
}

// owner returns the validator of a pod.
func (w *world) owner(pod string) *validator {
	pod = cluster.Slot(pod)
	return w.validators[slices.IndexFunc(w.validators, func(v *validator) bool { return v.pod == pod })]
}

// entry returns a validator's roster entry, with a further node's own transition; the zero value if it has none.
func (w *world) entry(v *validator) v1alpha1.RosterEntry {
	if w.isFollower(v.index) && w.network() != nil {
		return v1alpha1.RosterEntry{Transition: w.followerTransition(v)}
	}
	if n := w.network(); n != nil {
		if i := slices.IndexFunc(n.Status.Roster, func(e v1alpha1.RosterEntry) bool { return w.hasEntry(v, e) }); i >= 0 {
			e := n.Status.Roster[i]
			if w.isSentry(v.index) {
				e.Transition = nil
				if i := slices.IndexFunc(e.FurtherNodes, func(node v1alpha1.FurtherNodeStatus) bool { return node.Name == v.name }); i >= 0 {
					e.Transition = &e.FurtherNodes[i].Transition
				}
			}
			return e
		}
	}
	return v1alpha1.RosterEntry{}
}

func (w *world) operatedBy(operator string) *validator {
	return w.validators[slices.IndexFunc(w.validators, func(v *validator) bool { return v.operator == operator })]
}

// container is a model of rollcall-node and the node that it runs.
type container struct {
	w       *world
	v       *validator
	pod     *corev1.Pod
	node    chainmodel.Node
	key     string // whose private half the process holds; empty with a remote signer
	waiting bool   // for the remote signer
	stopped bool
	code    int32
	log     string
	signed  bool // at least one block
	// fellBack is true when it runs the previous settings.
	fellBack bool
	// replacing is the request that precedes the start of the node, and sync the last report on one.
	replacing *replacement
	sync      nodeapi.ResyncStatus
}

// variable returns the value of a variable of the node's container.
func variable(p *corev1.PodSpec, name string) string {
	for _, e := range cluster.Main(p).Env {
		if e.Name == name {
			return e.Value
		}
	}
	return ""
}

func behavior(p *corev1.PodSpec) string { return variable(p, behaviorVariable) }

// editOf returns the number of the user's edit that a pod template has.
func editOf(p *corev1.PodSpec) int {
	n, _ := strconv.Atoi(variable(p, editsVariable))
	return n
}

func describe(p *corev1.PodSpec) string {
	text := fmt.Sprintf("%s, %s, edit %d", cluster.Main(p).Image, behavior(p), editOf(p))
	if height := variable(p, nodeapi.HaltHeightVariable) + variable(p, daemonHaltVariable); height != "" {
		text += ", halt height " + height
	}
	return text
}

// crashesIn is the behavior of a template that works for all other validators.
func crashesIn(v *validator) string { return crashes + " in " + v.name }

// broken reports whether no validator signs enough blocks with a pod template, at any height.
func broken(p *corev1.PodSpec) bool {
	return behavior(p) == crashes || behavior(p) == staysSilent || votesOneIn(p) > 0 || strings.HasSuffix(cluster.Main(p).Image, missingTag)
}

// Place implements cluster.Runtime.
func (w *world) Place(p *corev1.Pod) (string, time.Duration) {
	wait := w.delay(2500)
	if w.installed {
		wait += time.Duration(w.AttachSeconds) * time.Second
	}
	return w.nodeOf(w.owner(p.Name)), wait
}

// delay returns a random time of up to so many milliseconds; none while the network is installed.
func (w *world) delay(milliseconds int) time.Duration {
	if w.chain.Height() == initialHeight {
		return 0
	}
	return time.Duration(1+w.random.IntN(milliseconds)) * time.Millisecond
}

// run starts the container of a node.
func (w *world) run(v *validator, p *corev1.Pod, secrets map[string]*corev1.Secret) cluster.Container {
	secret := secrets[secretName(w.principal(v.index))]
	if w.isFollower(v.index) {
		secret = w.secret(v.index, privateEntry, followerKey(v.index).private)
	} else if w.Each {
		secret = secrets[cluster.SecretNames(p)[0]]
	}
	key, private := keyIn(secret)
	if private {
		w.checkSoleHolder(v, key.address)
	}
	w.blameStart(v, p, key.address, private)
	if strings.HasSuffix(cluster.Main(&p.Spec).Image, missingTag) || w.lacksEnv(v, p) {
		return nil
	}
	w.loseEphemeralData(v)
	w.loadFlags(v, p)
	c := &container{w: w, v: v, pod: p, node: chainmodel.Node{
		Host: v.cluster.host(p.Name), Disk: &v.disk, Version: version(&p.Spec), Mute: v.mute || behavior(&p.Spec) == staysSilent, ExitsAtUpgrade: w.ExitsAtHalt,
		Isolated: time.Now().Before(v.isolatedUntil), Fixed: fixed(&p.Spec), Forked: forked(&p.Spec), HaltHeight: w.haltHeightOf(&p.Spec),
		HaltsLate: w.LateHalt, ForgetsProposals: w.InternalWAL && v.container != nil, VotesOneIn: votesOneIn(&p.Spec),
	}}
	v.daemon.configure(&c.node)
	c.fellBack = w.badSettings && v.container != nil && v.container.pod.UID == p.UID
	v.container = c
	switch code, refusal := w.refuseKey(v, key.address); {
	case secret == nil:
		return c.exit(exitConfig, "no key for "+v.name)
	case private && refusal != "":
		return c.exit(code, refusal)
	case private:
		c.key, v.diskKey, v.released = key.address, key.address, release{}
	default:
		v.noteRelease()
	}
	request := w.request(v)
	c.prepareData(v, request, func() { c.launch(private, w.preparedFields(request)) })
	return c
}

// launch starts the chain binary. fields are added to rollcall-node's report.
func (c *container) launch(private bool, fields string) {
	if c.node.HaltHeight > 0 {
		fields += fmt.Sprintf(`,"haltHeight":%d`, c.node.HaltHeight)
	}
	if !c.w.Unguarded {
		c.log = fmt.Sprintf(`{"level":"INFO","msg":"node prepared","address":%q,"remoteSigner":%t,"previousSettings":%t%s}`+"\n", c.key, !private, c.fellBack, fields)
	}
	switch {
	case behavior(&c.pod.Spec) == crashes, behavior(&c.pod.Spec) == crashesIn(c.v), c.v.hasBrokenFlags:
		c.exit(exitFailure, "unknown flag: "+unknownFlag)
	case !c.migrate():
		c.exit(exitFailure, "unknown database version")
	case c.w.badSettings && !c.fellBack:
		c.exit(exitBadSettings, "error in config file")
	case private:
		c.start(c.key)
	default:
		c.waiting = true
	}
}

func (c *container) start(key string) {
	c.waiting, c.node.Key, c.node.Remote = false, key, c.waiting
	c.log += c.handshakeLine()
	loaded := time.Now()
	if c.w.StartSeconds > 0 && c.w.installed {
		loaded = loaded.Add(time.Duration(c.w.StartSeconds) * time.Second)
		c.node.ListensAt = loaded
	}
	c.node.SyncsAt = loaded.Add(c.w.delay(1500))
	c.node.VotesAt = c.node.SyncsAt.Add(c.w.delay(3000))
	c.w.chain.Start(&c.node)
}

func (c *container) exit(code int32, cause string) *container {
	c.w.chain.Stop(&c.node)
	c.code, c.node.Failure, c.node.Exited = code, cause, true
	return c
}

// running reports whether the process exists.
func (c *container) running() bool { return c != nil && !c.stopped && !c.node.Exited }

// Ready implements cluster.Container. A node that has halted for an upgrade stays ready until its
// peers are five blocks ahead.
func (c *container) Ready() bool {
	if c.w.BlockProbe && c.w.lastBlock.Before(c.node.SyncsAt) {
		return false
	}
	return c.node.Synced && (c.node.Failure == "" || c.w.chain.Height() <= c.node.Disk.Stored+5)
}

// Exited implements cluster.Container.
func (c *container) Exited() (int32, bool) { return max(c.code, exitFailure), c.node.Exited }

// Log implements cluster.Container.
func (c *container) Log() string {
	log := c.syncLine() + c.log
	switch {
	case c.node.Exited:
		return log + "rollcall-node: " + c.node.Failure + "\n"
	case c.node.Failure != "":
		return log + fmt.Sprintf(`{"level":"error","err":%q,"message":"CONSENSUS FAILURE!!!"}`+"\n", c.node.Failure)
	}
	return log
}

// Stop implements cluster.Container.
func (c *container) Stop() {
	if c.node.Exited && !c.stopped {
		c.w.tracef("container of %s exited: %s", c.pod.Name, c.node.Failure)
	}
	c.stopped = true
	c.w.chain.Stop(&c.node)
}

// runSigners advances resyncs, connects remote signers, ends isolations, and upgrades the nodes of other networks.
func (w *world) runSigners() {
	for _, v := range slices.Concat(w.validators, w.counterparts) {
		if c := v.container; c.running() {
			c.replaceData()
			c.runLivenessProbe()
			if c.waiting && v.signerKey != "" {
				c.start(v.signerKey)
			}
			c.node.Isolated = time.Now().Before(v.isolatedUntil)
		}
		if v.standby.takeover > 0 {
			w.runStandby(v)
		}
		if n := v.elsewhere; n != nil && n.Failure != "" {
			w.chain.Stop(n)
			if n.Disk.Diverged { // its operator follows the fork
				n.Forked, n.Disk = w.chain.Forked(), &chainmodel.Disk{Stored: w.chain.Height(), Executed: w.chain.Height()}
			}
			n.Fixed = n.Fixed || w.chain.PanicHeight > 0 && n.Disk.Stored == w.chain.PanicHeight // its operator deploys the fix
			n.Version, n.Failure, n.Exited = w.currentVersion(), "", false
			w.chain.Start(n)
		}
	}
}
