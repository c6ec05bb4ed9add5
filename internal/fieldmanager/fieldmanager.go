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
	"sigs.k8s.io/structured-merge-diff/v7/fieldpath"
)

// RollcallName is the field manager name of Rollcall's own writes. The optional admission policy keep-replicas, which
// lets only Rollcall change a StatefulSet's replicas, recognizes those writes by this name.
const RollcallName = "rollcall"

// Writer is a field manager that has written a field.
type Writer struct {
	Name string
	Kind WriterKind
}

// WriterKind classifies a writer, so that a caller can distinguish a deliberate change from a manifest that was merely
// applied again.
type WriterKind int

// The kinds of writers.
const (
	KindManifest WriterKind = iota // a tool that applies files, and may reapply an outdated value
	KindManual                     // a user or an autoscaler that has changed this field on purpose
	KindRollcall                   // an operation of Rollcall
)

// manualManagers are the field managers of commands that change a single field, and of web consoles, which are
// named after the browser's user agent.
var manualManagers = []string{"kubectl-edit", "kubectl-patch", "Mozilla"}

// ClusterSeparator separates a manager's name from a cluster's name, as in "helm in cluster east". Rollcall appends the
// cluster's name when it compares the managed fields of an object's copies in several clusters.
const ClusterSeparator = " in cluster "

// WriterOf classifies the manager of a managedFields entry.
func WriterOf(e metav1.ManagedFieldsEntry) Writer {
	managerIs := func(name string) bool {
		return e.Manager == name || strings.HasPrefix(e.Manager, name+ClusterSeparator)
	}
	switch {
	case e.Subresource == "scale":
		return Writer{e.Manager + " scale", KindManual}
	case slices.ContainsFunc(manualManagers, managerIs):
		return Writer{e.Manager, KindManual}
	case managerIs(RollcallName) && e.Operation == metav1.ManagedFieldsOperationUpdate:
		return Writer{e.Manager, KindRollcall}
	case managerIs("kubectl-create"):
		// An object from kubectl create is later updated from the same file with kubectl replace. Report both under one
		// name, so that they count as the same writer.
		return Writer{"kubectl-replace" + ClusterSuffix([]metav1.ManagedFieldsEntry{e}), KindManifest}
	}
	return Writer{e.Manager, KindManifest}
}

// Writers returns the writers that own the field at path.
func Writers(fields []metav1.ManagedFieldsEntry, path ...string) (out []Writer) {
	for _, e := range fields {
		if w := WriterOf(e); OwnsField(e, path...) && !slices.Contains(out, w) {
			out = append(out, w)
		}
	}
	return out
}

// LastManager returns the most recent manager among those that own a field below path, or an empty string.
func LastManager(fields []metav1.ManagedFieldsEntry, path ...string) string {
	name, _ := LastWrite(fields, path...)
	return name
}

// LastWrite is like LastManager, and also returns the time of that write, in whole seconds.
func LastWrite(fields []metav1.ManagedFieldsEntry, path ...string) (name string, last time.Time) {
	for _, entry := range fields {
		owned, ok := fieldSet(entry)
		if !ok || entry.Time == nil || entry.Time.Time.Before(last) {
			continue
		}
		for _, element := range fieldPath(path) {
			owned = owned.WithPrefix(element)
		}
		if !owned.Empty() {
			name, last = entry.Manager, entry.Time.Time
		}
	}
	return name, last
}

// OwnsField reports whether a managedFields entry owns the field at path.
func OwnsField(e metav1.ManagedFieldsEntry, path ...string) bool {
	// Parsing is slow, and most entries do not even mention the field.
	raw := e.FieldsV1.GetRawString()
	if slices.ContainsFunc(path, func(name string) bool { return !strings.Contains(raw, `"f:`+name+`"`) }) {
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

// ReleaseField removes the writers of KindRollcall and KindManual as owners of the field at path, and reports whether
// any of them owned the field.
//
// Suppose that Rollcall has scaled a StatefulSet, and so owns spec.replicas. A later server-side apply of a manifest
// with another count fails with a conflict, unless it is forced. After the release, that apply succeeds.
func ReleaseField(fields []metav1.ManagedFieldsEntry, path ...string) (out []metav1.ManagedFieldsEntry, changed bool) {
	for _, entry := range fields {
		if WriterOf(entry).Kind != KindManifest && OwnsField(entry, path...) {
			owned, _ := fieldSet(entry)
			rest, err := owned.Difference(fieldpath.NewSet(fieldPath(path))).ToJSON()
			if err != nil {
				return fields, false
			}
			entry.FieldsV1, changed = metav1.NewFieldsV1(string(rest)), true
		}
		out = append(out, entry)
	}
	return out, changed
}

// ReleaseSubtrees gives up Rollcall's ownership of the fields at and below the paths, and reports whether Rollcall
// owned any of them.
func ReleaseSubtrees(fields []metav1.ManagedFieldsEntry, paths ...[]string) (out []metav1.ManagedFieldsEntry, changed bool) {
	subtrees := fieldpath.NewSet()
	for _, path := range paths {
		subtrees.Insert(fieldPath(path))
	}
	for _, entry := range fields {
		if owned, ok := fieldSet(entry); ok && WriterOf(entry).Kind == KindRollcall {
			if rest := owned.RecursiveDifference(subtrees); !rest.Equals(owned) {
				raw, err := rest.ToJSON()
				if err != nil {
					return fields, false
				}
				entry.FieldsV1, changed = metav1.NewFieldsV1(string(raw)), true
			}
		}
		out = append(out, entry)
	}
	return out, changed
}

// ClusterSuffix returns the suffix of the managers' names that identifies their cluster, including ClusterSeparator. It
// is empty if the names have no such suffix.
func ClusterSuffix(fields []metav1.ManagedFieldsEntry) string {
	if len(fields) == 0 {
		return ""
	}
	if _, name, ok := strings.Cut(fields[0].Manager, ClusterSeparator); ok {
		return ClusterSeparator + name
	}
	return ""
}
