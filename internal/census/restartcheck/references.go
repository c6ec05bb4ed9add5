package restartcheck

import (
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// references checks that the objects exist without which the new pod would not start.
func (s *subject) references(ctx context.Context) (Result, error) {
	missing, unreadable, err := s.resolve(ctx, s.Revision)
	switch {
	case err != nil:
		return Result{}, err
	case missing != "" && s.Revision != "" && s.Revision != s.unit.Template:
		fix := remedy.New("restore it, or deploy the pending pod template first: %s", remedy.Roll())
		if s.Edits { // no roll starts shortly before an upgrade
			fix = remedy.New("%s; if the height is too near for that, put the new image into the pod template, and %s",
				fix, remedy.CommandAgain)
		}
		return Result{Verdict: Refused, Message: fmt.Sprintf("a new pod of revision %s cannot start, because %s", s.Revision, missing), Fix: fix}, nil
	case missing != "":
		return Result{Verdict: Refused, Message: "a new pod with the current template cannot start, because " + missing,
			Fix: remedy.New("restore it or %s, then %s", remedy.FixTemplate.As("correct the pod template"), remedy.CommandAgain)}, nil
	case len(unreadable) > 0:
		return Result{Verdict: Unknown, Message: "no permission to check that these objects exist: " + strings.Join(unreadable, ", "),
			Fix: remedy.New("an administrator of the namespace can check them with: %s", remedy.Doctor())}, nil
	}
	return Result{}, nil
}

// resolve describes the first missing object or key that a revision requires. It also lists the objects that it
// has no permission to read.
func (s *subject) resolve(ctx context.Context, revision string) (missing string, unreadable []string, _ error) {
	pod, err := s.Template(ctx, s.Ordinal, revision)
	if err != nil {
		return "", nil, err
	}
	for _, r := range workload.References(s.mounted(pod.Spec)) {
		// Kubernetes keeps a claim for as long as a pod uses it.
		if r.Optional || r.Kind == workload.KindClaim && revision == s.unit.Revision {
			continue
		}
		o, err := s.object(ctx, r)
		absent := slices.IndexFunc(r.Keys, func(key string) bool { return !slices.Contains(o.keys, key) })
		switch {
		case err != nil:
			return "", nil, err
		case o.forbidden:
			unreadable = append(unreadable, r.String())
		case o.missing:
			return r.String() + " does not exist", nil, nil
		case absent >= 0:
			return r.String() + " has no key " + r.Keys[absent], nil, nil
		}
	}
	slices.Sort(unreadable)
	return "", slices.Compact(unreadable), nil
}

// mounted leaves out the volumes that the kubelet does not set up: those that no container mounts,
// and those that a claim template replaces.
func (s *subject) mounted(pod corev1.PodSpec) *corev1.PodSpec {
	used := map[string]bool{}
	for _, c := range slices.Concat(pod.InitContainers, pod.Containers) {
		for _, m := range c.VolumeMounts {
			used[m.Name] = !slices.Contains(s.unit.Claims, m.Name)
		}
	}
	pod.Volumes = slices.DeleteFunc(slices.Clone(pod.Volumes), func(v corev1.Volume) bool { return !used[v.Name] })
	return &pod
}

// rollback checks that the node could return to its previous revision if the new one fails. If an object of the
// previous revision is missing, it only warns, because deploying the new revision fixes that.
func (s *subject) rollback(ctx context.Context) (Result, error) {
	trial := s.Fallback != "" && s.Fallback != s.Revision
	if s.unit.PrunesRevisions {
		r := Result{Verdict: Warning, Message: "with revisionHistoryLimit: 0, Kubernetes deletes the revision that a rollback needs",
			Fix: remedy.New("remove revisionHistoryLimit from the %s's manifest, or roll with --no-rollback",
				s.Units.Order.Workload(s.Ordinal).Kind)}
		if trial {
			r.Verdict = Refused
		}
		return r, nil
	}
	if !trial {
		return Result{}, nil
	}
	missing, _, err := s.resolve(ctx, s.Fallback)
	if missing == "" {
		return Result{}, err
	}
	return Result{Verdict: Warning, Message: "the running revision cannot be restored, because " + missing,
		Fix: remedy.Text("if the first node fails, revert the change with your deployment tool, and roll that node again")}, nil
}
