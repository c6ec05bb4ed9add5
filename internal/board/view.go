package board

import "github.com/rollcall-dev/rollcall/internal/census/verdict"

// View is everything that the page shows. The server composes all sentences, so that tests can check them without
// a browser.
type View struct {
	Version     string   `json:"version"` // the version of the page that can display this view
	Title       string   `json:"title"`   // the title of the browser tab
	Subtitle    string   `json:"where"`   // names the network, its namespace and its chain
	LatestBlock string   `json:"block"`
	Severity    Severity `json:"mood"`
	// Verdict is the evaluation of the network's health. Only its State is sent to the page.
	Verdict verdict.Verdict `json:"-"`
	State   verdict.State   `json:"state"`
	// Headline is shown in large type, so it contains no names.
	Headline string `json:"headline"`
	// SpokenHeadline is the headline for screen readers, which announce every change. It therefore omits the age of stale data, which
	// changes every second.
	SpokenHeadline string `json:"aloud"`
	Detail         string `json:"detail"`

	Power  *PowerBar `json:"power,omitempty"`
	Advice []Advice  `json:"advice,omitempty"`

	TableTitle  string         `json:"register"`        // the heading of the table of validators
	FirstHeight int64          `json:"first,omitempty"` // the first height in that table
	LastHeight  int64          `json:"last,omitempty"`  // the last height in that table
	Validators  []ValidatorRow `json:"validators,omitempty"`
	// ShowMoreLabel is the label of the button that expands a long table. Until then, such a table hides the validators whose Note is
	// empty.
	ShowMoreLabel   string `json:"more,omitempty"`
	ExternalSummary string `json:"others,omitempty"` // a summary of the validators that Rollcall does not manage

	Followers []FollowerRow `json:"followers,omitempty"`
	Domains   []DomainGroup `json:"domains,omitempty"`

	CurrentOperation CurrentOperation `json:"work"`
	Conditions       []Condition      `json:"conditions,omitempty"`
	History          []PastOperation  `json:"history,omitempty"`

	ScaleCommand string `json:"scale"`
	// RestartCommand serves this page again. It is empty for the page of the watcher.
	RestartCommand string `json:"restart,omitempty"`
}

// Severity is how urgently a network needs attention. It selects the page's color.
type Severity string

// The severities.
const (
	SeverityHealthy  Severity = "fine"   // the network is healthy, and tolerates a failure
	SeverityWarning  Severity = "thin"   // a validator has a problem, or one failure can halt the chain
	SeverityCritical Severity = "bad"    // the chain is halted
	SeverityUnknown  Severity = "unsure" // the state is unknown
)

// PowerBar is the voting power of each validator of the chain, split into the validators that are signing (live) and those
// that are not.
type PowerBar struct {
	Live       []int64 `json:"live"` // the weakest first
	NotSigning []int64 `json:"silent,omitempty"`
	// TolerableFailures is the number of live validators that can fail without halting the chain, in the worst case that those with the
	// most voting power fail.
	TolerableFailures int    `json:"faults"`
	ThresholdLabel    string `json:"needed"` // the label of the two-thirds threshold
	MarginLabel       string `json:"spare"`  // the label of the margin above that threshold
}

// DomainGroup lists the failure domains of one kind. A failure domain is a Kubernetes node, a zone or a cluster, whose
// validators can fail together.
type DomainGroup struct {
	Title   string   `json:"title"`
	Summary string   `json:"verdict"`
	Domains []Domain `json:"each,omitempty"`
}

// Domain is a Kubernetes node, a zone or a cluster, with its share of the voting power.
type Domain struct {
	Name           string `json:"name"`
	Share          string `json:"share,omitempty"`
	LossHaltsChain bool   `json:"halts,omitempty"` // its loss would halt the chain
}

// Advice is a recommended action, with its reason and its command.
type Advice struct {
	Title   string `json:"what"`
	Reason  string `json:"why,omitempty"`
	Command string `json:"run,omitempty"`
}

// ValidatorRow is the table row of a validator that Rollcall manages.
type ValidatorRow struct {
	Name    string `json:"name"`
	Cluster string `json:"cluster,omitempty"`
	Share   string `json:"share,omitempty"`
	// Votes has a letter for each block, the newest last: S signed, N voted nil, A absent, - not in the set.
	Votes      string `json:"votes,omitempty"`
	VotesText  string `json:"told,omitempty"` // Votes in words, for screen readers
	Note       string `json:"note,omitempty"` // empty if the validator has signed every block
	HasProblem bool   `json:"wrong,omitempty"`
}

// FollowerRow is the table row of a chain node that is not a validator: a sentry, an RPC node or a seed.
type FollowerRow struct {
	Name       string `json:"name"`
	Cluster    string `json:"cluster,omitempty"`
	Note       string `json:"note"`
	HasProblem bool   `json:"wrong,omitempty"`
}

// CurrentOperation describes the operation in progress. If no operation holds the network's lock, only Message is set.
type CurrentOperation struct {
	Message     string   `json:"said"`
	User        string   `json:"who,omitempty"`
	Activity    string   `json:"does,omitempty"`
	Reason      string   `json:"why,omitempty"`
	Steps       []string `json:"steps,omitempty"`
	StepIndex   int      `json:"at"`            // the index of the current step, or -1
	StepSummary string   `json:"now,omitempty"` // the summary of the current step
}

// Condition is a condition of the ValidatorNetwork's status, worded for the page.
type Condition struct {
	Label   string `json:"is"`
	Message string `json:"said"`
}

// PastOperation is an operation that has ended.
type PastOperation struct {
	Title   string `json:"what"`
	User    string `json:"who,omitempty"`
	Reason  string `json:"why,omitempty"`
	Age     string `json:"when"`
	Message string `json:"said"`
	Failed  bool   `json:"failed,omitempty"`
	// Superseded is true for a failure that needs no more attention, for example because a later operation has run.
	Superseded bool `json:"superseded,omitempty"`
}
