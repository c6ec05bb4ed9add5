package step

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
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

var (
	rollCommand = regexp.MustCompile(`kubectl rollcall roll\b( --allow-pause)?`)
	runAgain    = regexp.MustCompile(`run (the command )?again( to resume)?(;|$)`)
)

// completeHint makes the commands in a hint work as they are printed. A roll needs this run's consent
// again, and no user has typed the command of a repair, or of the operation behind tx submit.
func (s *Session) completeHint(hint string) string {
	if command := s.transactionCommand(); command != "" {
		hint = strings.ReplaceAll(hint, "run the operation again", "run "+command)
	}
	switch {
	case s.MayPause():
		return rollCommand.ReplaceAllString(hint, "kubectl rollcall roll --allow-pause")
	case s.Common.Repair && s.Common.Wanted > 0 && operation.Of(s.Common.Operation).Scales():
		return runAgain.ReplaceAllString(hint, fmt.Sprintf("run: kubectl rollcall scale %d$3", s.Common.Wanted))
	}
	return hint
}

// transactionCommand returns the command that prepares this run's transactions; empty if it is unknown.
func (s *Session) transactionCommand() string {
	switch op := operation.Of(s.Common.Operation); {
	case op.Scales() && len(s.Wanted) > 0:
		return fmt.Sprintf("kubectl rollcall scale %d", len(s.Wanted))
	case op.RegistersKey && len(s.Common.Names) == 1:
		return "kubectl rollcall rotate " + s.Common.Names[0]
	case op.Unjails && len(s.Common.Names) == 1:
		return "kubectl rollcall unjail " + s.Common.Names[0]
	}
	return ""
}
