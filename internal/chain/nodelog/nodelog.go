// Package nodelog parses the logs and the termination messages of chain nodes. It is the only package
// that depends on the wording of CometBFT's and the Cosmos SDK's log messages.
package nodelog

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Kind classifies a log line. The kinds are ordered: if a line matches several, the later kind is the more specific
// cause of a failure.
type Kind int

// The kinds of log lines.
const (
	Unrecognized     Kind = iota // none of the kinds below
	Error                        // a command has failed with "Error: ..."
	Panic                        // a Go panic, or a fatal error of the runtime
	ConsensusFailure             // consensus has stopped, but the process continues
	StateSyncFailure             // state sync has failed, but the process continues
	SignerMissing                // the remote signer did not connect
	HaltReached                  // the node has reached its configured halt-height or halt-time
	BinaryTooOld                 // the old binary was started on data that is already upgraded
	BinaryTooNew                 // the new binary was started before the upgrade's height
	UpgradeNeeded                // the node has halted at an upgrade's height
)

// patterns match the messages of the Go runtime, CometBFT and the Cosmos SDK. Loggers may escape the quotes.
var patterns = [...]*regexp.Regexp{
	Error:            regexp.MustCompile(`^Error: `),
	Panic:            regexp.MustCompile(`^(?:panic|fatal error): `),
	ConsensusFailure: regexp.MustCompile(consensusFailure),
	StateSyncFailure: regexp.MustCompile(`State sync failed|Failed to (?:bootstrap node with new state|store last seen commit|switch to block sync)`),
	SignerMissing:    regexp.MustCompile(`can't get pubkey|error with private validator socket client`),
	// "halting node per configuration" is the wording before Cosmos SDK 0.50. Those older versions execute the block at
	// the halt height before they stop. The pattern captures no height from their message, because that height would
	// wrongly suggest that the node stopped before the upgrade's block.
	HaltReached:   regexp.MustCompile(`halt per configuration(?: height (?P<height>\d+))?|halting node per configuration`),
	BinaryTooOld:  regexp.MustCompile(`(?:wrong app version \d+, )?upgrade handler is missing(?: for (?P<upgrade>.+?) upgrade plan)?`),
	BinaryTooNew:  regexp.MustCompile(`BINARY UPDATED BEFORE TRIGGER(?:! UPGRADE \\*"(?P<upgrade>.+?)\\*")?`),
	UpgradeNeeded: regexp.MustCompile(`UPGRADE \\*"(?P<upgrade>.+?)\\*" NEEDED at(?: height:? *(?P<height>\d+))?`),
}

// keywords is a fast filter: every line that matches one of the patterns contains one of these strings. Parse can
// therefore skip the regular expressions for nearly all lines.
var keywords = []string{
	"UPGRADE", "BINARY", "upgrade", "per configuration", "pubkey", "socket client", "FAILURE", "sync failed",
	"Failed to ", "panic: ", "fatal error: ", "Error: ",
}

// Message is a known message in a log line.
type Message struct {
	Kind    Kind
	Upgrade string // the name of the upgrade plan, if the message has one
	Height  int64  // 0 if the message has none
	Offset  int    // byte offset of the message in its line
}

// Parse returns the most specific known message in a line (see Kind), or the zero value if there is none.
func Parse(line string) Message {
	if !containsAny(line, keywords) {
		return Message{}
	}
	for kind := UpgradeNeeded; kind > Unrecognized; kind-- {
		if m := matchKind(kind, line); m.Kind != Unrecognized {
			return m
		}
	}
	return Message{}
}

// LastMessage returns the last message of one of the kinds in a log; the zero value if there is none.
func LastMessage(log string, kinds ...Kind) (last Message) {
	for line := range strings.Lines(log) {
		if m := Parse(line); slices.Contains(kinds, m.Kind) {
			last = m
		}
	}
	return last
}

func matchKind(kind Kind, line string) Message {
	pattern := patterns[kind]
	indexes := pattern.FindStringSubmatchIndex(line)
	if indexes == nil {
		return Message{}
	}
	group := func(name string) string { return string(pattern.ExpandString(nil, "$"+name, line, indexes)) }
	message := Message{Kind: kind, Upgrade: group("upgrade"), Offset: indexes[0]}
	if height, err := strconv.ParseInt(group("height"), 10, 64); err == nil {
		message.Height = height
	}
	return message
}

const (
	consensusFailure = "CONSENSUS FAILURE"
	migrationStart   = "applying upgrade"
)

// ConsensusFailed reports whether CometBFT has stopped its consensus routine, for any cause.
func ConsensusFailed(log string) bool { return strings.Contains(log, consensusFailure) }

// unreadableData matches the errors of cosmos-db, BaseApp and LevelDB for a database that does not open.
var unreadableData = regexp.MustCompile(`failed to (?:initialize database|load latest version)|leveldb.*corrupt`)

// DataUnreadable reports whether a node could not open its databases.
func DataUnreadable(log string) bool { return unreadableData.MatchString(log) }

// MigrationStarted reports whether x/upgrade has started an upgrade handler.
func MigrationStarted(log string) bool { return strings.Contains(log, migrationStart) }

// SinceMigration returns the part of a log that begins where x/upgrade last started an upgrade handler. If no handler
// has started, it returns the whole log and false.
func SinceMigration(log string) (rest string, found bool) {
	start := strings.LastIndex(log, migrationStart)
	return log[max(0, start):], start >= 0
}

// HasAppHashMismatch reports whether CometBFT has logged an app hash mismatch, in block validation or in the replay at startup.
func HasAppHashMismatch(log string) bool {
	return strings.Contains(log, "wrong Block.Header.AppHash") || strings.Contains(log, "AppHash does not match AppHash after replay")
}

// HasDoubleSignPanic reports whether a node's log shows that double_sign_check_height has stopped it.
func HasDoubleSignPanic(log string) bool {
	return strings.Contains(log, "found signature from the same key")
}

// IsInfoOrDebug reports whether a line is a debug or info message, in the JSON or the plain format.
func IsInfoOrDebug(line string) bool {
	return containsAny(line[:min(len(line), 40)], []string{`"level":"info"`, `"level":"debug"`, "INF ", "DBG ", "INF\x1b", "DBG\x1b"})
}

func containsAny(line string, words []string) bool {
	return slices.ContainsFunc(words, func(word string) bool { return strings.Contains(line, word) })
}
