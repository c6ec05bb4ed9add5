package step

import (
	"crypto/sha256"
	"fmt"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/operation"
)

// identifyCall gives a run that is one step of a user's Workflow a UID of its own. Otherwise two such steps would share the
// lock, and the second would count as a retry of the first. A run that is the whole Workflow keeps the Workflow's UID.
func (c *Common) identifyCall() {
	if c.RunNode != "" && c.RunNode != c.RunName && c.RunNode != c.RunName+operation.Get(c.Operation).NodeOfSubmission() {
		hash := sha256.Sum256([]byte(c.RunNode))
		c.RunUID += fmt.Sprintf("%s%x", v1alpha1.CallSeparator, hash[:6])
	}
}
