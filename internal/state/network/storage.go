package network

import (
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

// MaxStorage is the CRD's limit for status.storage.
const MaxStorage = 64

// SetStorage replaces the record of a storage layout.
func SetStorage(n *v1alpha1.ValidatorNetwork, record v1alpha1.StorageStatus) {
	others := slices.DeleteFunc(n.Status.Storage, func(other v1alpha1.StorageStatus) bool { return other.Layout == record.Layout })
	n.Status.Storage = slices.Insert(others[:min(len(others), MaxStorage-1)], 0, record)
}
