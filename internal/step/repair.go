package step

import "strings"

// RepairPrefix starts the reason of every run that reconcile starts.
const RepairPrefix = "drift: "

// IsRepair reports whether reconcile has started the run.
func (c Common) IsRepair() bool { return strings.HasPrefix(c.Reason, RepairPrefix) }
