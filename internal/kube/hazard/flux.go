package hazard

import (
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/yaml"

	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// This file checks the settings of the Flux Kustomizations and HelmReleases that apply the chain nodes' StatefulSets.
// It reports settings with which Flux would revert Rollcall's changes, or report success before a commit is deployed.

var (
	kustomization = gitOpsOwnerKind{
		tool: "Flux", kind: "Kustomization", missingSettings: missingInKustomization,
		resource: schema.GroupVersionResource{Group: "kustomize.toolkit.fluxcd.io", Version: "v1", Resource: "kustomizations"},
	}
	helmRelease = gitOpsOwnerKind{
		tool: "Flux", kind: "HelmRelease", missingSettings: missingInHelmRelease,
		resource: schema.GroupVersionResource{Group: "helm.toolkit.fluxcd.io", Version: "v2", Resource: "helmreleases"},
	}
)

// fluxSpec has the fields of a Kustomization's and of a HelmRelease's spec that this file checks.
type fluxSpec struct {
	Ignore           []fluxRule
	DependsOn        []fluxReference
	Wait             bool
	HealthChecks     []fluxReference
	HealthCheckExprs []fluxReference

	DriftDetection struct {
		Mode   string
		Ignore []fluxRule
	}
	PostRenderers []struct{ Kustomize struct{ Patches []fluxPatch } }
	Upgrade       struct {
		DisableWait bool
		Strategy    struct{ Name string }
	}
}

type fluxReference struct{ Kind, Name string }

type fluxRule struct {
	Paths  []string
	Target fluxTarget
}

type fluxPatch struct {
	Patch  string
	Target fluxTarget
}

// fluxTarget selects objects. Kind, Name and Namespace are regular expressions.
type fluxTarget struct{ Kind, Name, Namespace, LabelSelector, AnnotationSelector string }

func (t fluxTarget) selects(set *appsv1.StatefulSet) bool {
	matches := func(pattern, text string) bool {
		found, _ := regexp.MatchString("^(?:"+pattern+")$", text) // an invalid pattern selects nothing
		return found || pattern == ""
	}
	has := func(selector string, all labels.Set) bool {
		s, err := labels.Parse(selector)
		return err == nil && s.Matches(all)
	}
	return matches(t.Kind, "StatefulSet") && matches(t.Name, set.Name) && matches(t.Namespace, set.Namespace) &&
		has(t.LabelSelector, set.Labels) && has(t.AnnotationSelector, set.Annotations)
}

// missingRule returns the ignore rule that a Flux object still needs, so that Flux leaves some fields of a StatefulSet
// alone. paths are those fields, and rules are the existing ignore rules. The result is nil if they cover all paths.
// format is the YAML around the new rule, with %s in the rule's place.
func missingRule(format string, requiredField versionedField, rules []fluxRule, set *appsv1.StatefulSet, paths []string) []missingSetting {
	paths = slices.DeleteFunc(slices.Clone(paths), func(path string) bool {
		return slices.ContainsFunc(rules, func(r fluxRule) bool { return r.Target.selects(set) && slices.Contains(r.Paths, path) })
	})
	if len(paths) == 0 {
		return nil
	}
	rule := fmt.Sprintf("ignore: [{paths: [%s], target: {kind: StatefulSet, name: %s}}]", strings.Join(paths, ", "), set.Name)
	return []missingSetting{{fmt.Sprintf(format, rule), describeRevert(set, paths), requiredField}}
}

func missingInKustomization(spec gitOpsOwnerSpec, set *appsv1.StatefulSet, paths []string) []missingSetting {
	return missingRule("%s", ignoreField, spec.Ignore, set, paths)
}

// missingInHelmRelease returns the settings that a HelmRelease lacks. A Helm upgrade disregards ignore rules, so a
// post-renderer must remove the update strategy from the manifest.
func missingInHelmRelease(spec gitOpsOwnerSpec, set *appsv1.StatefulSet, paths []string) (all []missingSetting) {
	strategyRemoved := false
	for _, r := range spec.PostRenderers {
		strategyRemoved = strategyRemoved || slices.ContainsFunc(r.Kustomize.Patches, func(p fluxPatch) bool {
			return p.Target.selects(set) && p.removesStrategy()
		})
	}
	userChoseOnDelete := set.Spec.UpdateStrategy.Type == appsv1.OnDeleteStatefulSetStrategyType && set.Annotations[workload.OnDeleteAnnotation] == ""
	if !strategyRemoved && !userChoseOnDelete {
		all = append(all, missingSetting{
			yaml: `postRenderers: [{kustomize: {patches: [{target: {kind: StatefulSet}, ` +
				`patch: "{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: all}, spec: {updateStrategy: null}}"}]}}]`,
			consequence: "resets the update strategy at each Helm upgrade, if its chart has that field",
		})
	}
	if !spec.Upgrade.DisableWait {
		all = append(all, missingSetting{yaml: "upgrade: {disableWait: true}", consequence: "fails every commit while one node crashes"})
	}
	if spec.Upgrade.Strategy.Name != "RetryOnFailure" {
		all = append(all, missingSetting{
			"upgrade: {strategy: {name: RetryOnFailure}}", "abandons or rolls back a commit that arrives during a restart", strategyField,
		})
	}
	if spec.DriftDetection.Mode == "enabled" && slices.Contains(paths, replicasPath) {
		all = append(all, missingRule("driftDetection: {%s}", versionedField{}, spec.DriftDetection.Ignore, set, []string{replicasPath})...)
	}
	return all
}

// removesStrategy reports whether the patch removes spec.updateStrategy. It understands JSON patches and strategic
// merge patches.
func (p fluxPatch) removesStrategy() bool {
	type edit struct{ Op, Path string }
	var edits []edit
	if yaml.Unmarshal([]byte(p.Patch), &edits) == nil {
		return slices.Contains(edits, edit{"remove", strategyPath})
	}
	var merged struct{ Spec map[string]json.RawMessage }
	return yaml.Unmarshal([]byte(p.Patch), &merged) == nil && string(merged.Spec["updateStrategy"]) == "null"
}

// checkFluxHealthChecks reports what is missing from the Kustomization that checks the health of the named
// ValidatorNetwork. owner is the Kustomization that applies that ValidatorNetwork; owner.name is empty if a HelmRelease
// applies the ValidatorNetwork instead.
func (s *search) checkFluxHealthChecks(ctx context.Context, owner gitOpsOwner, name string, statefulSets []*appsv1.StatefulSet) {
	kustomizations, err := s.listGitOpsOwners(ctx, owner, "")
	if err != nil {
		s.addUnchecked(diag.GitOpsResults, "cannot read Flux's health checks: %v", err)
		return
	}
	const example = "examples/gitops/flux/cluster/health.yaml"
	i := slices.IndexFunc(kustomizations, func(k gitOpsOwnerObject) bool {
		return k.checksHealthOf(fluxReference{"ValidatorNetwork", name}, owner)
	})
	if i < 0 {
		s.add(diag.Finding{
			Check: diag.GitOpsResults, Message: "no Flux Kustomization waits for the network, so Flux reports success after a rollback",
			Advice: remedy.New("add a Kustomization with healthChecks for ValidatorNetwork %s, like %s", name, example),
		})
		return
	}
	healthChecker := kustomizations[i]
	message := "Flux Kustomization " + healthChecker.Metadata.Name + " can report success for a commit that is not deployed"
	report := func(format string, args ...any) {
		s.add(diag.Finding{Check: diag.GitOpsResults, Message: message, Advice: remedy.New(format, args...)})
	}
	for _, kind := range []string{"ValidatorNetwork", "StatefulSet"} {
		if !slices.Contains(healthChecker.Spec.HealthCheckExprs, fluxReference{Kind: kind}) {
			advice := remedy.New("add the healthCheckExprs for %s from %s", kind, example)
			s.add(diag.Finding{Check: diag.GitOpsResults, Message: message, Advice: s.adviceForField(ctx, &kustomization, expressionsField, advice)})
		}
	}
	for _, set := range statefulSets {
		setOwner, _ := gitOpsOwnerOf(set)
		if !healthChecker.checksHealthOf(fluxReference{"StatefulSet", set.Name}, setOwner) {
			report("omit wait, and add to its healthChecks: {apiVersion: apps/v1, kind: StatefulSet, name: %s, namespace: %s}", set.Name, set.Namespace)
		}
		if setOwner.gitOpsOwnerKind == &helmRelease {
			release := setOwner
			setOwner = s.kustomizationWaitingFor(ctx, kustomizations, release)
			if setOwner.name == "" {
				report("in the Kustomization that applies the release, add to healthChecks: "+
					"{apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, name: %s, namespace: %s}", release.name, release.namespace)
			}
		}
		// The health check must run only after the ValidatorNetwork and the StatefulSet have been applied.
		for _, dependency := range []string{owner.name, setOwner.name} {
			if dependency != "" && dependency != healthChecker.Metadata.Name &&
				!slices.Contains(healthChecker.Spec.DependsOn, fluxReference{Name: dependency}) {
				report("add to its spec: dependsOn: [{name: %s}]", dependency)
			}
		}
	}
}

// checksHealthOf reports whether a Kustomization checks the health of an object that owner applies. With spec.wait, a
// Kustomization checks only the objects that it applies itself.
func (k gitOpsOwnerObject) checksHealthOf(object fluxReference, owner gitOpsOwner) bool {
	if k.Spec.Wait {
		return owner.gitOpsOwnerKind == &kustomization && owner.name == k.Metadata.Name
	}
	return slices.Contains(k.Spec.HealthChecks, object)
}

// kustomizationWaitingFor returns the Kustomization that waits for a HelmRelease; the zero value if there is none.
func (s *search) kustomizationWaitingFor(ctx context.Context, all []gitOpsOwnerObject, release gitOpsOwner) gitOpsOwner {
	var owner gitOpsOwner
	if object := s.readGitOpsOwner(ctx, release); object != nil {
		owner, _ = gitOpsOwnerOf(&object.Metadata)
	}
	for _, k := range all {
		if k.checksHealthOf(fluxReference{release.kind, release.name}, owner) {
			return gitOpsOwner{&kustomization, k.Metadata.Namespace, k.Metadata.Name}
		}
	}
	return gitOpsOwner{}
}
