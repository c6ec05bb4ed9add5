package cluster

import (
	"reflect"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"
)

// The model records the managers of spec fields only, and treats every list as atomic.

// differing adds the paths of the leaves of a that b lacks or has with another value.
func differing(set *fieldpath.Set, path fieldpath.Path, a, b any) {
	fields, nested := a.(document)
	if !nested {
		if a != nil && !reflect.DeepEqual(a, b) {
			set.Insert(path)
		}
		return
	}
	other, _ := b.(document)
	for name, value := range fields {
		differing(set, append(slices.Clip(path), fieldpath.PathElement{FieldName: &name}), value, other[name])
	}
}

func leaves(a, b any) *fieldpath.Set {
	set := &fieldpath.Set{}
	differing(set, nil, a, b)
	return set
}

func specDocument(o Object) (document, error) {
	if o == nil {
		return document{}, nil
	}
	spec := specOf(o)
	if _, decoded := spec.(document); decoded || spec == nil {
		return document{"spec": spec}, nil
	}
	doc, err := runtime.DefaultUnstructuredConverter.ToUnstructured(spec)
	return document{"spec": doc}, err
}

func owned(e metav1.ManagedFieldsEntry) *fieldpath.Set {
	set := &fieldpath.Set{}
	if e.FieldsV1 != nil {
		_ = set.FromJSON(e.FieldsV1.GetRawReader()) // the API server drops entries that it cannot parse
	}
	return set
}

func (o Options) entry() metav1.ManagedFieldsEntry {
	e := metav1.ManagedFieldsEntry{Manager: o.Manager, Subresource: o.Subresource, Operation: metav1.ManagedFieldsOperationUpdate, FieldsType: "FieldsV1", APIVersion: "v1"}
	if o.applied != nil {
		e.Operation = metav1.ManagedFieldsOperationApply
	}
	return e
}

func (o Options) wrote(e metav1.ManagedFieldsEntry) bool {
	return e.Manager == o.Manager && e.Subresource == o.Subresource && e.Operation == o.entry().Operation
}

// abandoned returns the fields that only the applier owns and that its manifest no longer has.
func abandoned(old Object, opts Options) (paths [][]string) {
	mine, others := &fieldpath.Set{}, leaves(opts.applied, nil)
	for _, e := range old.GetManagedFields() {
		if opts.wrote(e) {
			mine = owned(e)
		} else {
			others = others.Union(owned(e))
		}
	}
	mine.Difference(others).Iterate(func(p fieldpath.Path) {
		var names []string
		for _, element := range p {
			names = append(names, *element.FieldName)
		}
		paths = append(paths, names)
	})
	return paths
}

// recordManager makes the writer the owner of the fields that it changed or applied.
func recordManager(old, o Object, opts Options) error {
	before, err := specDocument(old)
	if err != nil {
		return err
	}
	after, err := specDocument(o)
	if err != nil {
		return err
	}
	written := leaves(after, before)
	lost := written.Union(leaves(before, after))
	entries := slices.Clone(o.GetManagedFields())
	if !slices.ContainsFunc(entries, opts.wrote) {
		entries = append(entries, opts.entry())
	}
	var kept []metav1.ManagedFieldsEntry
	for _, e := range entries {
		set := owned(e).Difference(lost)
		if opts.wrote(e) {
			set = set.Union(written)
			if opts.applied != nil {
				set = leaves(opts.applied, nil)
			}
			if !written.Empty() {
				e.Time = new(now())
			}
		}
		raw, err := set.ToJSON()
		if err != nil {
			return err
		}
		e.FieldsV1 = metav1.NewFieldsV1(string(raw))
		if !set.Empty() {
			kept = append(kept, e)
		}
	}
	o.SetManagedFields(kept)
	return nil
}
