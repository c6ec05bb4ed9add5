package cluster

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"k8s.io/apiextensions-apiserver/pkg/apis/apiextensions"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/cel"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/defaulting"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/pruning"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	celconfig "k8s.io/apiserver/pkg/apis/cel"
	"sigs.k8s.io/yaml"
)

// definition is a compiled CRD.
type definition struct {
	schema    *schema.Structural
	rules     *cel.Validator
	hasStatus bool // as a subresource
}

var definitions = map[Resource]definition{}

// lastValid is the last change of each resource that its rules have accepted. Every member cluster gets the
// same change in turn, and the rules are slow.
var lastValid = map[Resource]any{}

// LoadCRDs compiles Rollcall's CRDs from a directory. It must be called once, before New.
func LoadCRDs(dir string) error {
	for _, r := range []Resource{Networks, Locks} {
		d, err := loadCRD(filepath.Join(dir, "rollcall.dev_"+string(r)+".yaml"))
		if err != nil {
			return fmt.Errorf("load the CRD of %s: %w", r, err)
		}
		definitions[r] = d
	}
	return nil
}

func loadCRD(path string) (definition, error) {
	raw, err := os.ReadFile(path)
	if err != nil {
		return definition{}, err
	}
	var crd apiextensionsv1.CustomResourceDefinition
	if err := yaml.Unmarshal(raw, &crd); err != nil {
		return definition{}, err
	}
	version := crd.Spec.Versions[0]
	var props apiextensions.JSONSchemaProps
	if err := apiextensionsv1.Convert_v1_JSONSchemaProps_To_apiextensions_JSONSchemaProps(version.Schema.OpenAPIV3Schema, &props, nil); err != nil {
		return definition{}, err
	}
	s, err := schema.NewStructural(&props)
	if err != nil {
		return definition{}, err
	}
	return definition{s, cel.NewValidator(s, true, celconfig.PerCallLimit), version.Subresources != nil && version.Subresources.Status != nil}, nil
}

// admitCustom applies the status subresource, the defaults and the rules of a CRD. old is nil for a creation.
func admitCustom(r Resource, old, o *unstructured.Unstructured, opts Options) error {
	d := definitions[r]
	var before any
	if old != nil {
		previous := maps.Clone(old.Object)
		if before = previous; d.hasStatus {
			// The part that the request cannot change was checked when it was written.
			kept := "status"
			if opts.Subresource == "status" {
				kept = "spec"
			}
			delete(o.Object, kept)
			delete(previous, kept)
			if part, ok := old.Object[kept]; ok {
				defer func() { o.Object[kept] = part }()
			}
		}
	}
	pruning.Prune(o.Object, d.schema, true)
	defaulting.PruneNonNullableNullsWithoutDefaults(o.Object, d.schema)
	defaulting.Default(o.Object, d.schema)
	previous, _ := before.(document)
	change := []any{o.Object["spec"], o.Object["status"], previous["spec"], previous["status"]}
	if equalJSON(change, lastValid[r]) {
		return nil
	}
	if errs, _ := d.rules.Validate(context.Background(), nil, d.schema, o.Object, before, celconfig.RuntimeCELCostBudget); len(errs) > 0 {
		return apierrors.NewInvalid(o.GroupVersionKind().GroupKind(), o.GetName(), errs)
	}
	lastValid[r] = change
	return nil
}

// equalJSON is a fast reflect.DeepEqual for decoded JSON.
func equalJSON(a, b any) bool {
	switch a := a.(type) {
	case document:
		b, ok := b.(document)
		return ok && maps.EqualFunc(a, b, equalJSON)
	case []any:
		b, ok := b.([]any)
		return ok && slices.EqualFunc(a, b, equalJSON)
	}
	return a == b
}
