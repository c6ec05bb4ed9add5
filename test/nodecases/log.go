package nodecases

import (
	"strings"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
)

// Observe returns the part of an Outcome that a container's exit code and log show.
func Observe(exit fault.Code, log string) Outcome {
	o, reports := Outcome{Exit: exit}, nodeapi.ParseReports(log)
	if s := reports.Sync; s != nil && (s.Phase == nodeapi.Replaced || s.Phase == nodeapi.ResyncFailed) {
		o.Result = s.Phase
	}
	if p := reports.Prepared; p != nil && exit == fault.OK {
		o.Request, o.HaltHeight, o.PreviousSettings = p.ResyncID, p.HaltHeight, strings.Contains(log, `"previousSettings":true`)
	}
	return o
}
