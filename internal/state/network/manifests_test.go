package network_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/managedfields"
	"k8s.io/apimachinery/pkg/util/managedfields/managedfieldstest"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

const lastAppliedAnnotation = "kubectl.kubernetes.io/last-applied-configuration"

// stage is a network in memory. Who owns which field is worked out by the API server's
// own code.
type stage struct {
	t     *testing.T
	fm    *managedfields.FieldManager
	o     *unstructured.Unstructured
	facts network.CountInputs
	helm  map[string]any // the last release's manifest
}

func newStage(t *testing.T) *stage {
	t.Helper()
	return &stage{t: t, fm: managedfieldstest.NewFakeFieldManager(managedfields.NewDeducedTypeConverter(), v1alpha1.NetworkKind)}
}

// manifest with a number; 0: without the line.
func manifest(number int) map[string]any {
	spec := map[string]any{"chain": map[string]any{"chainID": "test-1"}, "safety": map[string]any{"minValidators": int64(4)}}
	if number > 0 {
		spec["validators"] = int64(number)
	}
	return map[string]any{"apiVersion": v1alpha1.GroupVersion.String(), "kind": v1alpha1.NetworkKind.Kind, "metadata": map[string]any{"name": "demo"}, "spec": spec}
}

func (s *stage) empty() *unstructured.Unstructured {
	o := &unstructured.Unstructured{Object: map[string]any{}}
	o.SetGroupVersionKind(v1alpha1.NetworkKind)
	return o
}

// update is a request of a manager that isn't a server-side apply.
func (s *stage) update(manager string, change func(map[string]any)) {
	s.t.Helper()
	live := s.o
	if live == nil {
		live = s.empty()
	}
	next := live.DeepCopy()
	change(next.Object)
	got, err := s.fm.Update(live, next, manager)
	require.NoError(s.t, err)
	s.o = got.(*unstructured.Unstructured)
}

func (s *stage) setSpec(manager string, number int, fields ...string) {
	s.t.Helper()
	s.update(manager, func(o map[string]any) {
		for _, f := range fields {
			require.NoError(s.t, unstructured.SetNestedField(o, int64(number), "spec", f))
		}
	})
}

func (s *stage) serverSide(manager string, m map[string]any) {
	s.t.Helper()
	live := s.o
	if live == nil {
		live = s.empty()
	}
	got, err := s.fm.Apply(live, &unstructured.Unstructured{Object: runtime.DeepCopyJSON(m)}, manager, true)
	require.NoError(s.t, err)
	if got != nil {
		s.o = got.(*unstructured.Unstructured)
	}
}

// clientSide is a three-way merge by the annotation.
func (s *stage) clientSide(manager string, m map[string]any) {
	s.t.Helper()
	text, err := json.Marshal(m)
	require.NoError(s.t, err)
	s.update(manager, func(o map[string]any) {
		spec := m["spec"].(map[string]any)
		now, _ := o["spec"].(map[string]any)
		if now == nil {
			o["spec"] = runtime.DeepCopyJSON(spec)
		} else if v, ok := spec["validators"]; ok {
			now["validators"] = v
		} else if old, _, _ := unstructured.NestedString(o, "metadata", "annotations", lastAppliedAnnotation); strings.Contains(old, `"validators"`) {
			delete(now, "validators")
		}
		require.NoError(s.t, unstructured.SetNestedField(o, string(text), "metadata", "annotations", lastAppliedAnnotation))
	})
}

// replace puts a whole object, as kubectl replace does.
func (s *stage) replace(manager string, m map[string]any) {
	s.t.Helper()
	s.update(manager, func(o map[string]any) {
		o["spec"] = runtime.DeepCopyJSON(m)["spec"]
		delete(o["metadata"].(map[string]any), "annotations")
	})
}

// tools apply a manifest.
var tools = map[string]func(*stage, map[string]any){
	"kubectl apply":               func(s *stage, m map[string]any) { s.clientSide("kubectl-client-side-apply", m) },
	"kubectl apply --server-side": func(s *stage, m map[string]any) { s.serverSide("kubectl", m) },
	"kubectl replace": func(s *stage, m map[string]any) {
		if s.o == nil {
			s.update("kubectl-create", func(o map[string]any) {
				o["spec"], o["metadata"] = runtime.DeepCopyJSON(m)["spec"], map[string]any{"name": "demo"}
			})
			return
		}
		s.replace("kubectl-replace", m)
	},
	"Flux": func(s *stage, m map[string]any) {
		s.fluxTakesOver()
		s.serverSide("kustomize-controller", m)
	},
	"Argo CD":              func(s *stage, m map[string]any) { s.clientSide("argocd-controller", m) },
	"Argo CD, server-side": func(s *stage, m map[string]any) { s.serverSide("argocd-controller", m) },
	"Helm 4":               func(s *stage, m map[string]any) { s.serverSide("helm", m) },
	"Helm 3": func(s *stage, m map[string]any) { // the difference of two manifests
		before := s.helm
		s.helm = m
		s.update("helm", func(o map[string]any) {
			if before == nil {
				o["spec"] = runtime.DeepCopyJSON(m)["spec"]
				return
			}
			a, b := before["spec"].(map[string]any)["validators"], m["spec"].(map[string]any)["validators"]
			switch {
			case a == b:
			case b == nil:
				delete(o["spec"].(map[string]any), "validators")
			default:
				o["spec"].(map[string]any)["validators"] = b
			}
		})
	},
}

// fluxTakesOver is Flux's first request: what kubectl wrote is its own from now on.
func (s *stage) fluxTakesOver() {
	if s.o == nil {
		return
	}
	fields := s.o.GetManagedFields()
	for i, e := range fields {
		if strings.HasPrefix(e.Manager, "kubectl") && e.Subresource == "" {
			fields[i].Manager, fields[i].Operation = "kustomize-controller", metav1.ManagedFieldsOperationApply
		}
	}
	s.update("kustomize-controller", func(o map[string]any) {
		u := &unstructured.Unstructured{Object: o}
		u.SetManagedFields(fields)
		if a := u.GetAnnotations(); a != nil {
			delete(a, lastAppliedAnnotation)
			u.SetAnnotations(a)
		}
	})
}

// scale is kubectl scale, which an older definition has write spec.validators.
func (s *stage) scale(number int, old ...string) {
	s.t.Helper()
	const mark = "scaler"
	field := append(old, "wanted")[0]
	s.setSpec(mark, number, field)
	fields := s.o.GetManagedFields()
	for i := range fields {
		if fields[i].Manager == mark {
			fields[i].Manager, fields[i].Subresource = "kubectl", "scale"
		}
	}
	s.o.SetManagedFields(fields)
}

func (s *stage) network() *v1alpha1.ValidatorNetwork {
	s.t.Helper()
	n := &v1alpha1.ValidatorNetwork{}
	require.NoError(s.t, runtime.DefaultUnstructuredConverter.FromUnstructured(s.o.Object, n))
	return n
}

func (s *stage) wish() network.DesiredCount { return network.ResolveDesiredCount(s.network(), s.facts) }

// store writes a network as Rollcall does.
func (s *stage) store(n *v1alpha1.ValidatorNetwork) {
	s.t.Helper()
	s.write(n)
	fields, _ := fieldmanager.ReleaseField(s.o.GetManagedFields(), "spec", "validators")
	s.o.SetManagedFields(fields)
}

func (s *stage) write(n *v1alpha1.ValidatorNetwork) {
	s.t.Helper()
	s.update("rollcall", func(o map[string]any) {
		next, err := runtime.DefaultUnstructuredConverter.ToUnstructured(n)
		require.NoError(s.t, err)
		spec := o["spec"].(map[string]any)
		for _, f := range []string{"validators", "wanted", "token"} {
			if v, ok := next["spec"].(map[string]any)[f]; ok {
				spec[f] = v
			}
		}
		o["status"] = next["status"]
	})
}

// run is a run whose plan is accepted; 0: one without a number.
func (s *stage) run(number int) {
	s.t.Helper()
	n := s.network()
	if number == 0 {
		number = int(network.ResolveDesiredCount(n, s.facts).Count)
	}
	token := n.Status.Token + 1
	n.Status.LastOperation = &v1alpha1.Operation{Type: "scale-up", User: "ana", Validators: int32(number), Phase: v1alpha1.OperationSucceeded, Token: token}
	network.Accept(n, token, firstMembers(number))
	s.facts = network.CountInputs{RunningValidators: int32(number), LockToken: token}
	s.store(n)
}

// look is reconcile: it notes, and has a new wish run.
func (s *stage) look() int {
	s.t.Helper()
	w := s.wish()
	if w.ChangedBy != nil || s.facts.RunningValidators > 0 && s.facts.RunningValidators != w.Count {
		s.run(int(w.Count))
	}
	n := s.network()
	if network.SettleN(n, s.facts) {
		s.store(n)
	}
	return int(s.wish().Count)
}

// Git says 4, and a run by hand has made it 5; then each tool does what teams do.
func TestEveryToolChangesTheNumberOnlyByChangingIt(t *testing.T) {
	t.Parallel()
	for name, apply := range tools {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newStage(t)
			same := func(number, want int, what string) {
				t.Helper()
				apply(s, manifest(number))
				require.Equal(t, want, s.look(), what)
			}
			same(4, 4, "created")
			s.run(5)
			same(4, 5, "an old manifest")
			same(4, 5, "and again")
			same(6, 6, "a changed one")
			same(6, 6, "and again")
			same(4, 4, "changed back")
			same(6, 6, "and forth")
			same(0, 6, "the line is taken out")
			same(0, 6, "and again")
			same(6, 6, "the line is back")
			s.scale(4)
			require.Equal(t, 4, s.look(), "a scale")
			same(6, 4, "an old manifest after a scale")
			s.scale(6)
			require.Equal(t, 6, s.look(), "a scale to what the manifest says anyway")
			s.run(5)
			same(6, 5, "an old manifest after a run")
			same(7, 7, "a changed one")
		})
	}
}

func TestWhatCounts(t *testing.T) {
	t.Parallel()
	flux, argo := tools["Flux"], tools["Argo CD"]
	for name, c := range map[string]struct {
		story      func(*stage)
		want       int
		overridden string
		copied     string
	}{
		"a new network wants what it says":  {story: func(s *stage) { s.o = nil; flux(s, manifest(6)) }, want: 6},
		"nobody has said a number":          {story: func(s *stage) { s.o, s.facts = nil, network.CountInputs{}; flux(s, manifest(0)) }, want: 0},
		"an old manifest":                   {story: func(s *stage) { flux(s, manifest(4)) }, want: 5, overridden: "kustomize-controller says 4"},
		"a scale to what the manifest says": {story: func(s *stage) { s.scale(4) }, want: 4},
		"two tools say 4 and 6 in turn": {story: func(s *stage) {
			for range 5 {
				flux(s, manifest(4))
				s.look()
				argo(s, manifest(6))
				s.look()
			}
		}, want: 5, overridden: "argocd-controller says 6"},
		"a hand edits": {story: func(s *stage) { s.setSpec("kubectl-edit", 7, "validators") }, want: 7},
		"a hand edits, then the tool puts its number back": {story: func(s *stage) {
			s.setSpec("kubectl-edit", 7, "validators")
			s.look()
			flux(s, manifest(4))
			s.look()
			flux(s, manifest(4))
		}, want: 7, overridden: "kustomize-controller says 4"},
		"a web console": {story: func(s *stage) { s.setSpec("Mozilla", 7, "validators") }, want: 7},
		"a manifest and a scale, both while nobody looked": {story: func(s *stage) { flux(s, manifest(6)); s.scale(7) }, want: 7, overridden: "kustomize-controller says 6"},
		"a run that was killed between its two writes":     {story: func(s *stage) { s.setSpec("rollcall", 6, "wanted", "validators") }, want: 6},
		"an older version's run":                           {story: func(s *stage) { s.setSpec("rollcall", 6, "validators") }, want: 6},
		"spec.wanted is gone":                              {story: func(s *stage) { tools["kubectl replace"](s, manifest(4)) }, want: 5, overridden: "kubectl-replace says 4"},
		"a manifest that was copied from the cluster": {story: func(s *stage) {
			m := manifest(4)
			m["spec"].(map[string]any)["wanted"] = int64(9)
			flux(s, m)
		}, want: 5, overridden: "kustomize-controller says 4", copied: "kustomize-controller"},
		"deleted and made anew":                       {story: func(s *stage) { s.o = nil; flux(s, manifest(4)) }, want: 5, overridden: "kustomize-controller says 4"},
		"deleted and made anew, then scaled":          {story: func(s *stage) { s.o = nil; flux(s, manifest(4)); s.scale(6) }, want: 6, overridden: "kustomize-controller says 4"},
		"a tool that is new here":                     {story: func(s *stage) { argo(s, manifest(6)) }, want: 5, overridden: "argocd-controller says 6"},
		"a tool that was new here changes its number": {story: func(s *stage) { argo(s, manifest(6)); s.look(); argo(s, manifest(7)) }, want: 7},
		"another tool takes over an old manifest": {story: func(s *stage) {
			flux(s, manifest(6))
			s.look()
			s.run(5)
			argo(s, manifest(6))
			s.look()
			flux(s, manifest(6))
		}, want: 5, overridden: "argocd-controller says 6"},
		"the manifest follows, then changes": {story: func(s *stage) { flux(s, manifest(5)); s.look(); flux(s, manifest(4)) }, want: 4},
		"client-side, the manifest follows, then changes": {story: func(s *stage) {
			argo(s, manifest(4))
			s.look()
			s.run(6)
			argo(s, manifest(6)) // writes nothing but the annotation
			s.look()
			argo(s, manifest(4))
		}, want: 4},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newStage(t)
			flux(s, manifest(4))
			s.look()
			s.run(5)
			if strings.HasPrefix(name, "a new network") {
				s.facts = network.CountInputs{}
			}
			c.story(s)
			w := s.wish()
			require.EqualValues(t, c.want, w.Count)
			told := ""
			if w.OverriddenManifest != nil {
				told = fmt.Sprintf("%s says %d", w.OverriddenManifest.By, w.OverriddenManifest.Validators)
			}
			require.Equal(t, c.overridden, told)
			require.Equal(t, c.copied, w.IgnoredManager)
		})
	}
}

// Random stories: whatever happened before, a manifest that is applied again changes
// nothing, by whichever tool, and a tool that changes its number is followed or told of.
func TestUnchangedManifestsNeverCount(t *testing.T) {
	t.Parallel()
	names := []string{"kubectl apply", "kubectl apply --server-side", "kubectl replace", "Flux", "Argo CD", "Argo CD, server-side", "Helm 4"}
	for seed := range uint64(30) {
		r := rand.New(rand.NewPCG(seed, 1))
		s := newStage(t)
		// Each team has one manifest, which one or two of its tools apply.
		using := []string{names[r.IntN(len(names))], names[r.IntN(len(names))]}
		alone := using[0] == using[1] && using[0] != "kubectl replace"
		git := 4 + r.IntN(4)
		tools[using[0]](s, manifest(git))
		s.look()
		story := []string{fmt.Sprintf("%s applies %d", using[0], git)}
		for range 25 {
			number := 4 + r.IntN(4)
			switch r.IntN(6) {
			case 0:
				story = append(story, fmt.Sprintf("run to %d", number))
				s.run(number)
			case 1:
				story = append(story, fmt.Sprintf("scale to %d", number))
				s.scale(number)
				require.Equal(t, number, s.look(), "seed %d: %v", seed, story)
			case 2:
				story = append(story, fmt.Sprintf("Git says %d", number))
				if alone && number == git {
					continue // no change
				}
				git = number
				tools[using[0]](s, manifest(git))
				if got := s.look(); alone {
					require.Equal(t, git, got, "seed %d: %v", seed, story)
				}
			default:
				tool := using[r.IntN(2)]
				before := s.look()
				story = append(story, fmt.Sprintf("%s applies %d again", tool, git))
				tools[tool](s, manifest(git))
				require.EqualValues(t, s.wish().Count, before, "seed %d: %v", seed, story)
				require.Equal(t, before, s.look(), "seed %d: %v", seed, story)
			}
		}
	}
}

// firstMembers returns the membership of the first validators of the StatefulSet validator.
func firstMembers(count int) (m network.Membership) {
	for o := range count {
		m.Members = append(m.Members, fmt.Sprintf("validator-%d", o))
	}
	return m
}
