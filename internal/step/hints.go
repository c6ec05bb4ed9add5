package step

import (
	"strings"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// Plugin is the caller of AdaptHints for kubectl rollcall.
const Plugin = "kubectl"

// spellings replace the names of variables for users who never see a step's environment.
var spellings = map[string]*strings.Replacer{
	"Workflow": strings.NewReplacer(Prefix+"_NETWORK", "-p network=NAME", Prefix+"_NAMESPACE", "-n NAMESPACE"),
	Plugin:     strings.NewReplacer(Prefix+"_NETWORK", "--network NAME", Prefix+"_NAMESPACE", "-n NAMESPACE"),
}

// AdaptHints replaces the variables that the hints in err name by the caller's parameters or
// flags. The caller is the kind of the run, or Plugin. Other text is unchanged.
func AdaptHints(caller string, err error) error {
	if r := spellings[caller]; r != nil {
		return fault.RewriteHints(err, r.Replace)
	}
	return err
}
