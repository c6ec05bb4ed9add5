package restartcheck

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// ConsentAnnotation of a ValidatorNetwork lists the nodes whose chain data a restart may lose.
const ConsentAnnotation = "rollcall.dev/accept-data-loss"

// Consents reports whether a user has accepted that a node loses its data.
func Consents(n *v1alpha1.ValidatorNetwork, name string) bool {
	return slices.Contains(strings.Fields(strings.ReplaceAll(strings.ToLower(n.Annotations[ConsentAnnotation]), ",", " ")), name)
}

// ConsentCommand returns the command that accepts the loss of a node's data.
func ConsentCommand(n *v1alpha1.ValidatorNetwork, name string) remedy.Advice {
	return remedy.Kubectl("annotate --overwrite vnet %s %s=%s", n.Name, ConsentAnnotation, name).In(n.Namespace).Advice()
}

// DataAdvice is the remedy for a node whose data does not outlive its pod.
func DataAdvice(n *v1alpha1.ValidatorNetwork, name string) remedy.Advice {
	return remedy.New("%s; then copy the data to it or let the node sync again, and allow the restart of one node at a time: %s",
		remedy.MountVolume.As("mount the volume at the node's home directory"), ConsentCommand(n, name))
}

// dataMove has the data's location before a restart, and the location at which the new pod expects it.
type dataMove struct{ from, to storage }

// keepsDataBySpec reports whether the specs alone show that the new pod finds the data.
func (m dataMove) keepsDataBySpec() bool {
	return m.from.persistence == persistent && m.to.persistence == persistent && m.from.layout == m.to.layout
}

func (c Checker) dataMoveOf(ctx context.Context, ordinal int, from, to string) (dataMove, error) {
	before, err := c.Template(ctx, ordinal, cmp.Or(from, to))
	if err != nil {
		return dataMove{}, err
	}
	after, err := c.Template(ctx, ordinal, to)
	if err != nil {
		return dataMove{}, err
	}
	claims := c.Units.Each[ordinal].Claims
	return dataMove{storageOf(before, claims), storageOf(after, claims)}, nil
}

func (c Checker) recordOf(m dataMove) v1alpha1.StorageStatus {
	if m.keepsDataBySpec() && m.from.managed && m.to.managed {
		return v1alpha1.StorageStatus{}
	}
	layout := fmt.Sprintf("%.8x", sha256.Sum256([]byte(m.from.layout+"\x00"+m.to.layout)))
	for _, record := range c.Network.Status.Storage {
		if record.Layout == layout {
			return record
		}
	}
	record, _ := load(c.Cache, &c.Cache.storage, layout)
	record.Layout = layout
	return record
}

// Record returns the entry of status.storage that shows whether data has survived restarts between two revisions.
// Its Layout is empty if one node's restart is no evidence about other nodes. settled is true if another
// successful restart need not be recorded.
func (c Checker) Record(ctx context.Context, ordinal int, from, to string) (record v1alpha1.StorageStatus, settled bool, err error) {
	m, err := c.dataMoveOf(ctx, ordinal, from, to)
	if err != nil {
		return record, true, err
	}
	record = c.recordOf(m)
	return record, record.KeptSince != nil || m.keepsDataBySpec() && record.LostBy == "", nil
}

// data checks that the new pod finds the chain data and the signing state. Evidence from a restart
// outweighs the spec, which shows neither symbolic links nor what a start script deletes.
func (s *subject) data(ctx context.Context) (Result, error) {
	if s.unit.Pod == nil {
		return Result{}, nil
	}
	m, err := s.dataMoveOf(ctx, s.Ordinal, s.unit.Revision, s.Revision)
	if err != nil {
		return Result{}, err
	}
	name, stay := s.Units.Order.Name(s.Ordinal), dataMove{m.from, m.from}
	// A user may have copied one node's data to a corrected mount, which shows nothing about the other nodes.
	if !s.survives(stay) && (m.from.persistence == ephemeral || s.recordOf(stay).LostBy != "") {
		m = stay
	}
	r := Result{Verdict: Refused, Fix: DataAdvice(s.Network, name)}
	switch lostBy := s.recordOf(m).LostBy; {
	case s.survives(m):
		return Result{}, nil
	case m.from.persistence == ephemeral:
		r.Message = m.from.problem + ", so a new pod loses the chain data and the signing state"
	case m.to.persistence == ephemeral:
		r.Message = "in the pending pod template, " + m.to.problem
		r.Fix = remedy.New("correct the mount or --home in the pod template, or accept the loss of the data: %s",
			ConsentCommand(s.Network, name))
	case lostBy != "":
		r.Message = lostBy + " has lost its chain data in a restart with the same mounts"
		r.Fix = remedy.New("if that node was reset on purpose, only set the annotation; otherwise %s", r.Fix)
	case m.keepsDataBySpec():
		return Result{}, nil
	default:
		r = Result{Verdict: Unknown, Fix: remedy.New("restart one node, which shows whether the data survives: %s", remedy.Roll(name)),
			Message: "the pod's spec does not show that the node keeps its data directory, and Rollcall has not seen its data survive a restart"}
	}
	if Consents(s.Network, name) {
		r.Verdict, r.Message, r.Fix = Warning, r.Message+"; the annotation "+ConsentAnnotation+" accepts a loss", remedy.Text("remove the annotation after the restart")
	}
	return r, nil
}

// survives reports whether an earlier restart shows that this pod's data survives the change m.
func (s *subject) survives(m dataMove) bool {
	record := s.recordOf(m)
	return record.KeptSince != nil &&
		(record.LostBy == "" || m.keepsDataBySpec() || !s.unit.Pod.CreationTimestamp.Before(record.KeptSince))
}
