package forget

import (
	"context"
	"errors"
	"regexp"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/cmd/kubectl-rollcall/cli/live"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// ErrNothingRecorded is the result of Prepare for a running chain that has no record to contradict.
var ErrNothingRecorded = errors.New("the status records no chain")

func stopped(u *workload.Units) bool { return len(u.Pods()) == 0 }

// prove finds the evidence that the recorded history is gone: in the nodes, or else in the absence of their data.
func prove(ctx context.Context, s *step.Session, u *workload.Units, sets []nodeSet) (census.Reset, error) {
	n := s.Network
	if stopped(u) {
		return census.Reset{ChainID: n.Spec.Chain.ChainID, Evidence: "no node has a pod or a claim"}, requireNoData(ctx, s, sets)
	}
	t, err := live.Taker(ctx, s, n)
	if errors.Is(err, live.ErrInsideOnly) {
		return census.Reset{}, fault.New(fault.Refused, "cannot verify that the chain was reset").Wrap(err).
			Hint("for a new chain ID, run %s and apply the manifest with that ID; otherwise run: %s",
				remedy.Kubectl("delete vnet %s", n.Name).In(n.Namespace), census.ResetRemedy(n))
	}
	if err != nil {
		return census.Reset{}, err
	}
	reset, err := t.ProveReset(ctx, u)
	if op := n.Status.LastOperation; fault.Is(err, fault.Refused) && census.RecordedHeight(n) == 0 && op != nil && op.Type == Operation {
		err = ErrNothingRecorded
	}
	return reset, err
}

// requireNoData refuses stopped nodes that could continue the recorded history.
func requireNoData(ctx context.Context, s *step.Session, sets []nodeSet) error {
	refuse := func(format string, args ...any) *fault.Error {
		return fault.New(fault.Refused, "the nodes are stopped, but the recorded history may still exist").Because(format, args...).
			Hint("start the nodes on the new chain, then %s", remedy.CommandAgain)
	}
	if _, external := census.WitnessesOf(s.Network); len(external) > 0 {
		return refuse("spec.chain.witnesses lists nodes outside this network")
	}
	if len(sets) == 0 || slices.ContainsFunc(s.Order.Separate(), s.Order.Uneditable) {
		return refuse("the volumes of the nodes are unknown")
	}
	claims := map[string][]corev1.PersistentVolumeClaim{} // by cluster
	for _, set := range sets {
		if len(set.Spec.VolumeClaimTemplates)+len(set.namedClaims()) == 0 {
			return refuse("%s keeps its data in no claim", workload.Of(set.StatefulSet))
		}
		cluster := s.Order.Cluster(set.node)
		if _, listed := claims[cluster]; !listed {
			l, err := s.ClientsOf(set.node).Kube.CoreV1().PersistentVolumeClaims(set.Namespace).List(ctx, metav1.ListOptions{})
			if err != nil {
				return kube.Explain(err, "list", "persistentvolumeclaims", set.Namespace, "")
			}
			claims[cluster] = l.Items
		}
		if i := slices.IndexFunc(claims[cluster], set.uses); i >= 0 {
			return refuse("claim %s exists%s", claims[cluster][i].Name, kube.InCluster(cluster)).
				Hint("to reset the chain, delete the nodes' claims, or start the nodes on the new chain; then %s", remedy.CommandAgain)
		}
	}
	return nil
}

func (s nodeSet) namedClaims() []string {
	return workload.ReferencedNames(&s.Spec.Template.Spec, workload.KindClaim)
}

// uses reports whether a pod of the workload, with any ordinal, would mount a claim.
func (s nodeSet) uses(claim corev1.PersistentVolumeClaim) bool {
	return slices.Contains(s.namedClaims(), claim.Name) || slices.ContainsFunc(s.Spec.VolumeClaimTemplates, func(t corev1.PersistentVolumeClaim) bool {
		return regexp.MustCompile(`^` + regexp.QuoteMeta(t.Name+"-"+s.Name) + `-\d+$`).MatchString(claim.Name)
	})
}
