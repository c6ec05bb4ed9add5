// Package fieldmanager determines which client wrote a field of an object, from
// metadata.managedFields.
//
// The result is only as reliable as managedFields: a client chooses its own manager name, and a
// write of an unchanged value is recorded only with server-side apply.
package fieldmanager

import (
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"
)

// Rollcall is the name of its own writes. The admission policy keep-replicas knows them by
// it.
const Rollcall = "rollcall"

// Writer is who wrote a field.
type Writer struct {
	Name string
	Kind WriterKind
}

// WriterKind specifies what a writer's number means.
type WriterKind int

// The kinds of writers.
const (
	Manifest WriterKind = iota // a tool that applies files, and may repeat itself
	Hand                       // a person or an autoscaler, who means this very change
	Run                        // Rollcall
)

// hands are the managers of commands that change one field on purpose, and of web
// consoles, which are named after the browser.
var hands = []string{"kubectl-edit", "kubectl-patch", "Mozilla"}

// InCluster follows a manager's name where several clusters have their own manifests.
const InCluster = " in cluster "

// Of identifies the writer of an entry.
func Of(e metav1.ManagedFieldsEntry) Writer {
	is := func(name string) bool { return e.Manager == name || strings.HasPrefix(e.Manager, name+InCluster) }
	switch {
	case e.Subresource == "scale":
		return Writer{e.Manager + " scale", Hand}
	case slices.ContainsFunc(hands, is):
		return Writer{e.Manager, Hand}
	case is(Rollcall) && e.Operation == metav1.ManagedFieldsOperationUpdate:
		return Writer{e.Manager, Run}
	case is("kubectl-create"): // the first kubectl replace of a file
		return Writer{"kubectl-replace" + Cluster([]metav1.ManagedFieldsEntry{e}), Manifest}
	}
	return Writer{e.Manager, Manifest}
}

// Writers returns the writers of a field of an object, by its managed fields.
func Writers(fields []metav1.ManagedFieldsEntry, path ...string) (out []Writer) {
	for _, e := range fields {
		if w := Of(e); Has(e, path...) && !slices.Contains(out, w) {
			out = append(out, w)
		}
	}
	return out
}

// LastWithin returns the manager that wrote last among those that own something within a field; empty
// if there is none.
func LastWithin(fields []metav1.ManagedFieldsEntry, path ...string) string {
	name, _ := LastWrite(fields, path...)
	return name
}

// LastWrite is LastWithin with the time of that write, in whole seconds.
func LastWrite(fields []metav1.ManagedFieldsEntry, path ...string) (name string, last time.Time) {
	for _, e := range fields {
		s, ok := fieldSet(e)
		if !ok || e.Time == nil || e.Time.Time.Before(last) {
			continue
		}
		for _, element := range fieldPath(path) {
			s = s.WithPrefix(element)
		}
		if !s.Empty() {
			name, last = e.Manager, e.Time.Time
		}
	}
	return name, last
}

// Has reports whether a field is in an entry.
func Has(e metav1.ManagedFieldsEntry, path ...string) bool {
	// Parsing is slow, and most entries do not even mention the field.
	if raw := e.FieldsV1.GetRawString(); slices.ContainsFunc(path, func(name string) bool { return !strings.Contains(raw, `"f:`+name+`"`) }) {
		return false
	}
	s, ok := fieldSet(e)
	return ok && s.Has(fieldPath(path))
}

func fieldSet(e metav1.ManagedFieldsEntry) (*fieldpath.Set, bool) {
	s := &fieldpath.Set{}
	if e.FieldsV1 == nil || s.FromJSON(e.FieldsV1.GetRawReader()) != nil {
		return nil, false
	}
	return s, true
}

func fieldPath(names []string) (p fieldpath.Path) {
	for _, name := range names {
		p = append(p, fieldpath.PathElement{FieldName: &name})
	}
	return p
}

// Without takes a field out of what runs and hands own, and reports whether one owned it.
// Who applies a manifest without force would meet a conflict with them.
func Without(fields []metav1.ManagedFieldsEntry, path ...string) (out []metav1.ManagedFieldsEntry, changed bool) {
	for _, e := range fields {
		if Of(e).Kind != Manifest && Has(e, path...) {
			s, _ := fieldSet(e)
			rest, err := s.Difference(fieldpath.NewSet(fieldPath(path))).ToJSON()
			if err != nil {
				return fields, false
			}
			e.FieldsV1, changed = metav1.NewFieldsV1(string(rest)), true
		}
		out = append(out, e)
	}
	return out, changed
}

// Release removes the fields at and below the paths from what runs own, and reports whether a run
// owned any of them.
func Release(fields []metav1.ManagedFieldsEntry, paths ...[]string) (out []metav1.ManagedFieldsEntry, changed bool) {
	below := fieldpath.NewSet()
	for _, path := range paths {
		below.Insert(fieldPath(path))
	}
	for _, e := range fields {
		if s, ok := fieldSet(e); ok && Of(e).Kind == Run {
			if rest := s.RecursiveDifference(below); !rest.Equals(s) {
				raw, err := rest.ToJSON()
				if err != nil {
					return fields, false
				}
				e.FieldsV1, changed = metav1.NewFieldsV1(string(raw)), true
			}
		}
		out = append(out, e)
	}
	return out, changed
}

// Cluster is the suffix that names the cluster of the managed fields; empty for the only one.
func Cluster(fields []metav1.ManagedFieldsEntry) string {
	if len(fields) == 0 {
		return ""
	}
	if _, name, ok := strings.Cut(fields[0].Manager, InCluster); ok {
		return InCluster + name
	}
	return ""
}
