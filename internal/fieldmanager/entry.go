package fieldmanager

import (
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/structured-merge-diff/v7/fieldpath"
)

// UserOwnsListItem reports whether a field manager other than Rollcall owns the item with the given name in a list,
// such as an environment variable. The argument list is the path of that list in the object.
func UserOwnsListItem(fields []metav1.ManagedFieldsEntry, name string, list ...string) bool {
	itemPath := append(fieldPath(list), fieldpath.PathElement{Key: fieldpath.KeyByFields("name", name)})
	return slices.ContainsFunc(fields, func(e metav1.ManagedFieldsEntry) bool {
		s, ok := fieldSet(e)
		return ok && WriterOf(e).Kind != KindRollcall && s.Has(itemPath)
	})
}
