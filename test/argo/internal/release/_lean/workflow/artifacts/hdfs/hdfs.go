package hdfs

import "fmt"

// ValidateArtifact always fails.
func ValidateArtifact(field string, _ any) error {
	return fmt.Errorf("%s: this build of Argo Workflows stores no artifacts: use ARGO=3.7", field)
}
