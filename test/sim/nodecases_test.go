//go:build sim

package sim

import (
	"cmp"
	"fmt"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/test/history"
	"github.com/rollcall-dev/rollcall/test/nodecases"
	"github.com/rollcall-dev/rollcall/test/sim/chainmodel"
	"github.com/rollcall-dev/rollcall/test/sim/cluster"
)

// The real rollcall-node passes the same table in internal/wrapper/node.
func TestTheModelOfRollcallNode(t *testing.T) {
	for name, c := range nodecases.Table {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newCasePod(c)
				for n, s := range c.Starts {
					p.arrangeChain(s)
					require.Equal(t, s.Want, p.start(s), "start %d", n+1)
					require.Nil(t, p.w.Violation)
				}
			})
		})
	}
}

// casePod is a validator in a world whose clock has stopped, so that no kubelet starts its container.
type casePod struct {
	w             *world
	v             *validator
	first, second consensusKey
	pods          int
	before        chainmodel.Disk
}

func newCasePod(c nodecases.Case) *casePod {
	w := newWorld(history.History{Setup: history.Setup{Resyncs: true}}, false)
	w.install()
	w.shutDown()
	v := w.validators[1]
	if c.Joiner {
		v = w.validators[w.genesis()]
	}
	p := &casePod{w: w, v: v, first: consensusKeys()[v.index], second: consensusKeys()[w.maxValidators()]}
	// The peers are further, so every replacement changes the disk.
	w.validators[0].disk.Executed = nodecases.Height
	v.container, v.resyncRequested = nil, true
	v.disk, v.diskKey = chainmodel.Disk{Stored: nodecases.Signed, Executed: nodecases.Signed, Signed: nodecases.Signed}, p.first.address
	if c.NewVolume {
		v.disk, v.diskKey, v.lostState = chainmodel.Disk{}, "", nodecases.Signed
	}
	p.before = v.disk
	return p
}

// arrangeChain gives the world a chain at nodecases.Height, on which two other validators have a quorum.
func (p *casePod) arrangeChain(s nodecases.Start) {
	member, voted := p.first.address, cmp.Or(s.Voted, nodecases.Signed)
	if s.Rotated {
		member = p.second.address
	}
	set := []chainmodel.Validator{{Operator: p.v.operator, Key: member, Power: 1, Status: chain.Bonded}}
	var peers []*chainmodel.Node
	for _, name := range []string{"a", "b"} {
		set = append(set, chainmodel.Validator{Operator: name, Key: name, Power: 10, Status: chain.Bonded})
		peers = append(peers, &chainmodel.Node{Host: name, Key: name, Version: 1, Synced: true, Disk: &chainmodel.Disk{Stored: voted, Executed: voted}})
	}
	c := chainmodel.New(chainID, set, voted, time.Now(), time.Second)
	for _, n := range peers {
		c.Start(n)
	}
	for range nodecases.Height - voted {
		c.Advance(time.Now())
	}
	if s.Twin {
		peers[0].Key = p.first.address
	}
	if s.Alone {
		c.Stop(peers[0])
		c.Stop(peers[1])
	}
	p.w.chain = c
}

// arrangePod sets the ConfigMap of a start, and returns its pod and its Secrets.
func (p *casePod) arrangePod(s nodecases.Start) (*corev1.Pod, map[string]*corev1.Secret) {
	w, v := p.w, p.v
	settings := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: settingsName}}
	if r := s.Request; r.ID != "" {
		urls := map[nodecases.Source]string{nodecases.GoodArchive: goodArchive, nodecases.DamagedArchive: damagedArchive, nodecases.BrokenArchive: brokenArchive}
		request := nodeapi.ResyncRequest{ID: r.ID, SnapshotURL: urls[r.Source], MinSigningHeight: r.MinSigningHeight}
		settings.Data = map[string]string{nodeapi.ResyncEntry(v.name): request.Encode()}
	}
	w.cluster.Remove(cluster.ConfigMaps, settingsName)
	w.cluster.Put(cluster.ConfigMaps, settings)
	w.badSettings = s.BadSettings
	if s.NewPod {
		p.pods++
	}
	if s.Signer {
		v.signerKey = p.first.address
	}
	node := corev1.Container{Name: "node", Image: oldImage, Env: []corev1.EnvVar{{Name: nodeapi.HaltHeightVariable, Value: strconv.FormatInt(s.HaltHeight, 10)}}}
	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: v.pod, UID: types.UID(fmt.Sprint(p.pods))}, Spec: corev1.PodSpec{Containers: []corev1.Container{node}}}
	return pod, map[string]*corev1.Secret{secretName(v.index): map[nodecases.Secret]*corev1.Secret{
		nodecases.FirstKey:  w.secret(v.index, privateEntry, p.first.private),
		nodecases.SecondKey: w.secret(v.index, privateEntry, p.second.private),
		nodecases.PublicKey: w.secret(v.index, publicEntry, p.first.public),
	}[s.Secret]}
}

// start runs the container until it exits or has decided everything, and then stops it.
func (p *casePod) start(s nodecases.Start) nodecases.Outcome {
	w, v := p.w, p.v
	pod, secrets := p.arrangePod(s)
	w.run(v, pod, secrets)
	c := v.container
	for range restoreTime/time.Second + 1 {
		if time.Sleep(time.Second); c.running() {
			c.node.Synced = c.replacing == nil && !s.Interrupted
			w.runSigners()
		}
	}
	exit := fault.OK
	if code, exited := c.Exited(); exited {
		exit = fault.Code(code)
	}
	o := nodecases.Observe(exit, c.Log())
	c.Stop()
	o.NewData = v.disk.Executed != p.before.Executed
	if v.disk.Signed != p.before.Signed {
		o.Raised = v.disk.Signed
	}
	return o
}
