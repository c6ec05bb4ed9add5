package network

import (
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

// MaxStorage is the CRD's limit for the length of status.storage.
const MaxStorage = 64

// SetStorage adds a record to the front of status.storage, and removes an older record of the same layout. A layout is
// an identifier for the way in which a pod mounts its volumes. Its record shows whether pods with that layout have kept
// their chain data across a restart.
func SetStorage(n *v1alpha1.ValidatorNetwork, record v1alpha1.StorageStatus) {
	others := slices.DeleteFunc(n.Status.Storage, func(other v1alpha1.StorageStatus) bool { return other.Layout == record.Layout })
	n.Status.Storage = slices.Insert(others[:min(len(others), MaxStorage-1)], 0, record)
}
