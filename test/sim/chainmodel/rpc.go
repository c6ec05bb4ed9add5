package chainmodel

import (
	"errors"
	"slices"
	"strconv"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

// Method is an RPC method of a node.
type Method string

// The methods.
const (
	methodStatus  Method = "status"
	methodSet     Method = "validators"
	methodCommits Method = "commits"
	methodRecord  Method = "record"
	methodPlan    Method = "plan"
	methodApplied Method = "applied"
	methodInspect Method = "abci_info"
	methodCheck   Method = "simulate"
	methodResult  Method = "tx"
	// MethodBroadcast is the only method that changes the chain.
	MethodBroadcast Method = "broadcast"
)

// Query is a request to a node.
type Query struct {
	Method   Method
	From, To int64
	Tx       Tx // or only the operator of a record, or its key
}

// Answer is a node's response. Every answer includes the node's status.
type Answer struct {
	Node       chain.Node
	Missing    bool // the node does not have the height
	Set        chain.Set
	Commits    []chain.Commit
	Record     chain.Record
	Missed     int64
	Plan       chain.Upgrade
	Result     result
	Inspection chain.Inspection
	// Sequence is the number of transactions that the operator has executed.
	Sequence int64
	// Done, Early and Refusal are the outcomes of a simulated transaction that has no effect.
	Done, Early bool
	Refusal     string
}

// Serve answers a query to the node with the host name. It reports false when no node listens there.
func (c *Chain) Serve(host string, q Query) (Answer, bool) {
	for _, n := range c.nodes {
		if n.Host == host {
			return c.answer(n, q), true
		}
	}
	return Answer{}, false
}

func (c *Chain) answer(n *Node, q Query) Answer {
	d := n.Disk
	a := Answer{Node: chain.Node{
		ChainID: c.ID, Height: d.Stored, Earliest: max(1, d.Earliest), BlockTime: c.blocks[d.Stored].Time,
		CatchingUp: !n.Synced, Peers: c.peers(n), Address: n.Key,
	}}
	app := &c.blocks[d.Executed]
	switch q.Method {
	case methodStatus:
		m, _ := c.Set(d.Stored + 1).Find(n.Key)
		a.Node.VotingPower = m.Power
	case methodSet:
		if q.From == 0 {
			q.From = d.Stored
		}
		if a.Missing = q.From < a.Node.Earliest || q.From > d.Stored+1; !a.Missing {
			a.Set = c.Set(q.From)
		}
	case methodCommits:
		if a.Missing = q.From < a.Node.Earliest || q.To >= d.Stored; !a.Missing {
			a.Commits = make([]chain.Commit, 0, max(0, q.To-q.From+1))
			for h := q.From; h <= q.To; h++ {
				a.Commits = append(a.Commits, c.blocks[h].Commit)
			}
		}
	case methodRecord:
		a.Record = chain.Record{Status: chain.Unstaked, Tokens: "0", Height: d.Executed}
		if i := slices.IndexFunc(app.validators, func(v Validator) bool { return v.Key == q.Tx.Key }); q.Tx.Operator == "" && i >= 0 {
			q.Tx.Operator = app.validators[i].Operator
		}
		if v := app.validator(q.Tx.Operator); v != nil {
			a.Missed = v.Missed
			a.Record = chain.Record{
				Status: v.Status, Tokens: strconv.FormatInt(v.Power*powerReduction, 10), Power: v.Power,
				JailedUntil: v.JailedUntil, Height: d.Executed, Address: v.Key, Operator: v.Operator,
			}
		}
	case methodInspect:
		a.Inspection = d.inspection()
	case methodPlan:
		a.Plan = app.plan
	case methodApplied:
		if d.Executed >= c.upgraded.Height {
			a.Plan = c.upgraded
		}
	case methodCheck:
		err := app.check(q.Tx, app.Time)
		a.Done, a.Early = errors.Is(err, errDone), errors.Is(err, errTooEarly)
		if err != nil {
			a.Refusal = err.Error()
		}
		if v := app.validator(q.Tx.Operator); v != nil {
			a.Sequence = v.sequence
		}
	case methodResult:
		if r := c.results[q.Tx.Hash]; r.Height <= d.Executed {
			a.Result = r
		}
	case MethodBroadcast:
		if !n.Isolated {
			c.Broadcast(q.Tx)
		}
	}
	return a
}
