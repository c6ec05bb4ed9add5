package steplog

import (
	"regexp"
	"slices"
	"strings"
	"time"
)

// This file selects what a brief Printer leaves out. What remains is the plan's goal, each change, long waits, warnings and the proof.

// tableHeading matches the first line of the tables of a plan or a verification. They last until the next log entry.
var tableHeading = regexp.MustCompile(`^((VALIDATOR|NODE) +STATE |Batches, )`)

// trivialPlacement begins the line of a plan whose validators all share one failure domain.
const trivialPlacement = "Placement: all scheduled validators share "

// shortWait is how long a usual wait lasts. In a pipe, where a line cannot be erased, a shorter wait is not printed.
const shortWait = 10 * time.Second

// isRoutine reports whether an entry only confirms what the other lines show.
func (p *Printer) isRoutine(entry logEntry) bool {
	switch {
	case entry.Level != "INFO":
		return false
	case entry.WaitingFor != "":
		elapsed, _ := time.ParseDuration(entry.Elapsed) // 0 if the entry has none
		return p.terminal.Width() == 0 && elapsed < shortWait &&
			slices.Contains([]string{"scale", "wait-ready", "stake", "unstake", "verify-consensus", "roll"}, entry.Step)
	}
	return routineMessage.MatchString(entry.Step + ": " + strings.TrimSpace(entry.Message))
}

// routineMessage matches the usual results of the steps that every operation has, and the reports before and after a validator's transaction.
var routineMessage = regexp.MustCompile(`^(` + strings.Join([]string{
	`acquire-lock: .* started by `,
	`load-keys: keys of \d+ validators? (is|are) valid$`,
	`plan: .*: \d+ (pods? to start|validators? to restart)`,
	`(un)?stake: (sending a transaction |\d+ validators? (un)?staked with )`,
	`release-lock: lock released `,
}, "|") + `)`)
