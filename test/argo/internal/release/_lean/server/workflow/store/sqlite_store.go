package store

import (
	"errors"

	"k8s.io/client-go/tools/cache"
)

// WorkflowStore is the server's cache.
type WorkflowStore cache.Store

// SQLiteStore is never made.
type SQLiteStore struct {
	WorkflowStore
	WorkflowLister
}

// NewSQLiteStore always fails.
func NewSQLiteStore(any) (*SQLiteStore, error) {
	return nil, errors.New("this build of Argo Workflows has no SQLite: use ARGO=3.7")
}
