//go:build controls

package control

import "os"

// Variable names the guard that is disabled in this process.
const Variable = "ROLLCALL_DISABLED_GUARD"

var disabled = os.Getenv(Variable)

// Disabled reports whether the named guard is disabled.
func Disabled(guard string) bool { return guard == disabled }
