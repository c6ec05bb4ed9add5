package cluster

import (
	"context"
	"fmt"
	"hash/maphash"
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
	// valid has the digests of changes that the rules have accepted. The rules are slow, and member
	// clusters and similar histories get the same changes.
	valid map[uint64]bool
}

// maxValid bounds the memory of a long run.
const maxValid = 100_000

// CRDs are the compiled CRDs of one version of Rollcall.
type CRDs map[Resource]*definition

// defaultCRDs are those of a new cluster.
var defaultCRDs CRDs

// LoadCRDs sets the CRDs of new clusters. It must be called once, before New.
func LoadCRDs(dir string) (err error) {
	defaultCRDs, err = ReadCRDs(dir)
	return err
}

// ReadCRDs compiles Rollcall's CRDs from a directory.
func ReadCRDs(dir string) (CRDs, error) {
	crds := CRDs{}
	for _, r := range []Resource{Networks, Locks} {
		d, err := loadCRD(filepath.Join(dir, "rollcall.dev_"+string(r)+".yaml"))
		if err != nil {
			return nil, fmt.Errorf("load the CRD of %s: %w", r, err)
		}
		crds[r] = &d
	}
	return crds, nil
}

// InstallCRDs replaces the CRDs. Stored objects lose their unknown fields, which an API server prunes when it reads them.
func (c *Cluster) InstallCRDs(crds CRDs) {
	c.crds = crds
	for _, r := range slices.Sorted(maps.Keys(crds)) {
		for _, o := range all[*unstructured.Unstructured](c, r) {
			pruned := o.DeepCopy()
			if pruning.Prune(pruned.Object, crds[r].schema, true); !equalJSON(pruned.Object, o.Object) {
				c.Put(r, pruned)
			}
		}
	}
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
	hasStatus := version.Subresources != nil && version.Subresources.Status != nil
	return definition{schema: s, rules: cel.NewValidator(s, true, celconfig.PerCallLimit), hasStatus: hasStatus, valid: map[uint64]bool{}}, nil
}

// admit applies the status subresource, the defaults and the rules of a CRD. old is nil for a creation.
func (d *definition) admit(old, o *unstructured.Unstructured, opts Options) error {
	var before any
	if old != nil {
		previous := maps.Clone(old.Object)
		before = previous
		if d.hasStatus {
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
	unknown := pruning.PruneWithOptions(o.Object, d.schema, true, schema.UnknownFieldPathOptions{TrackUnknownFieldPaths: true})
	if opts.Strict && len(unknown) > 0 {
		return apierrors.NewBadRequest(fmt.Sprintf("strict decoding error: unknown field %q", unknown[0]))
	}
	defaulting.PruneNonNullableNullsWithoutDefaults(o.Object, d.schema)
	defaulting.Default(o.Object, d.schema)
	previous, _ := before.(document)
	change := digest([]any{o.Object["spec"], o.Object["status"], previous["spec"], previous["status"]})
	if d.valid[change] {
		return nil
	}
	if errs, _ := d.rules.Validate(context.Background(), nil, d.schema, o.Object, before, celconfig.RuntimeCELCostBudget); len(errs) > 0 {
		return apierrors.NewInvalid(o.GroupVersionKind().GroupKind(), o.GetName(), errs)
	}
	if len(d.valid) == maxValid {
		clear(d.valid)
	}
	d.valid[change] = true
	return nil
}

var digestSeed = maphash.MakeSeed()

// digest hashes decoded JSON.
func digest(value any) (sum uint64) {
	switch value := value.(type) {
	case document:
		sum = '{'
		for key, field := range value {
			sum += maphash.Comparable(digestSeed, [2]uint64{maphash.String(digestSeed, key), digest(field)})
		}
	case []any:
		sum = '['
		for _, item := range value {
			sum = maphash.Comparable(digestSeed, [2]uint64{sum, digest(item)})
		}
	default:
		sum = maphash.Comparable(digestSeed, value)
	}
	return sum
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
