//go:build controls

package guardswitch

import "os"

// Variable is the environment variable that names the one safety check (guard) to disable in this process. This file is
// compiled only with the build tag "controls". As in a control experiment, a test turns one check off, and verifies
// that the failure which the check prevents then occurs and is detected.
const Variable = "ROLLCALL_DISABLED_GUARD"

var disabled = os.Getenv(Variable)

// DisabledByTest reports whether a test has disabled the named safety check.
func DisabledByTest(guard string) bool { return guard == disabled }
