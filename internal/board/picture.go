package board

import "github.com/rollcall-dev/rollcall/internal/census/verdict"

// Picture is all that the page shows. Whatever is a sentence in it was made here, so that
// a test can hold it without a browser.
type Picture struct {
	Version  string   `json:"version"` // of the page that can draw it
	Title    string   `json:"title"`   // of the browser's tab
	Where    string   `json:"where"`   // network, namespace and chain
	Block    string   `json:"block"`
	Severity Severity `json:"mood"`
	// Verdict is what the picture presents. The page gets only its State.
	Verdict verdict.Verdict `json:"-"`
	State   verdict.State   `json:"state"`
	// Headline is read across a room, so it has no names. Aloud is the same for a screen
	// reader, which says it whenever it changes: without an age that does so all the time.
	Headline string `json:"headline"`
	Aloud    string `json:"aloud"`
	Detail   string `json:"detail"`

	Power  *Power   `json:"power,omitempty"`
	Advice []Advice `json:"advice,omitempty"`

	Register   string      `json:"register"` // heading of the validators
	First      int64       `json:"first,omitempty"`
	Last       int64       `json:"last,omitempty"`
	Validators []Validator `json:"validators,omitempty"`
	// More is what leads to the validators without news, when there are many.
	More   string `json:"more,omitempty"`
	Others string `json:"others,omitempty"`

	Followers []Follower `json:"followers,omitempty"`
	Domains   []Domains  `json:"domains,omitempty"`

	Work       Work        `json:"work"`
	Conditions []Condition `json:"conditions,omitempty"`
	History    []Past      `json:"history,omitempty"`
}

// Severity is how urgently a network needs attention. It selects the page's color.
type Severity string

// The severities.
const (
	Fine   Severity = "fine"   // the network is healthy, and tolerates a failure
	Thin   Severity = "thin"   // a validator has a problem, or one failure can halt the chain
	Bad    Severity = "bad"    // the chain is halted
	Unsure Severity = "unsure" // the state is unknown
)

// Power is the voting power, a number for each validator of the chain.
type Power struct {
	Live   []int64 `json:"live"` // the weakest first
	Silent []int64 `json:"silent,omitempty"`
	// Faults is how many of the strongest live ones may fail.
	Faults int    `json:"faults"`
	Needed string `json:"needed"`
	Spare  string `json:"spare"`
}

// Domains are the failure domains of one kind.
type Domains struct {
	Title   string   `json:"title"`
	Verdict string   `json:"verdict"`
	Each    []Domain `json:"each,omitempty"`
}

// Domain is a Kubernetes node or a zone, with its share of the voting power.
type Domain struct {
	Name  string `json:"name"`
	Share string `json:"share,omitempty"`
	Halts bool   `json:"halts,omitempty"` // its loss would halt the chain
}

// Advice is something to do, why, and a command for it.
type Advice struct {
	What string `json:"what"`
	Why  string `json:"why,omitempty"`
	Run  string `json:"run,omitempty"`
}

// Validator is one of this deployment's.
type Validator struct {
	Name    string `json:"name"`
	Cluster string `json:"cluster,omitempty"`
	Share   string `json:"share,omitempty"`
	// Votes has a letter for each block, the newest last: S signed, N voted for none, A
	// absent, - not in the set. Told says the same in words.
	Votes string `json:"votes,omitempty"`
	Told  string `json:"told,omitempty"`
	Note  string `json:"note,omitempty"` // the news of it; without any it signs
	Wrong bool   `json:"wrong,omitempty"`
}

// Follower is a sentry, an RPC node or a seed.
type Follower struct {
	Name    string `json:"name"`
	Cluster string `json:"cluster,omitempty"`
	Note    string `json:"note"`
	Wrong   bool   `json:"wrong,omitempty"`
}

// Work is what is being done to the network. Without a Who there is only Said.
type Work struct {
	Said  string   `json:"said"`
	Who   string   `json:"who,omitempty"`
	Does  string   `json:"does,omitempty"`
	Why   string   `json:"why,omitempty"`
	Steps []string `json:"steps,omitempty"`
	At    int      `json:"at"` // index of the present step, or -1
	Now   string   `json:"now,omitempty"`
}

// Condition is what the record says.
type Condition struct {
	Is   string `json:"is"`
	Said string `json:"said"`
}

// Past is an operation that has ended.
type Past struct {
	What   string `json:"what"`
	Who    string `json:"who,omitempty"`
	When   string `json:"when"`
	Said   string `json:"said"`
	Failed bool   `json:"failed,omitempty"`
	// Superseded is true for a failure that no longer stalls the network.
	Superseded bool `json:"superseded,omitempty"`
}
