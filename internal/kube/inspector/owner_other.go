//go:build !unix

package inspector

// otherOwner exists so that the kubectl plugin, which only reads results, compiles on Windows.
func otherOwner(string) *int64 { return nil }
