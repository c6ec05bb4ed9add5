package chainmodel

import (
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
	methodRanking Method = "ranking"
	methodPlan    Method = "plan"
	methodApplied Method = "applied"
	methodInspect Method = "abci_info"
	methodConfig  Method = "config"
	methodCheck   Method = "simulate"
	methodResult  Method = "tx"
	// MethodPeers lists the peers, and MethodMayMiss reads the missed blocks of a validator.
	MethodPeers   Method = "net_info"
	MethodMayMiss Method = "signing_info"
	// MethodProposals lists the upgrades in their voting period.
	MethodProposals Method = "proposals"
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
	Record     chain.StakingRecord
	Candidates []chain.SetMember
	MayMiss    int64
	Plan       chain.Upgrade
	Proposals  []chain.Proposal
	Submitted  []chain.ProposalRecord
	Inspection chain.NodeInspection
	Config     *Config
	// AppHash is the one in the header of the block of a Set.
	AppHash string
	// Applied are the upgrades that the node has executed.
	Applied []chain.Upgrade
	// Host is the node's own, and Peers are the hosts of its peers.
	Host  string
	Peers []string
	TxAnswer
}

// Serve answers a query to the node with the host name. It reports false when no node listens there.
func (c *Chain) Serve(host string, q Query) (Answer, bool) {
	for _, n := range c.nodes {
		if n.Host == host && !n.loading {
			return c.answer(n, q), true
		}
	}
	return Answer{}, false
}

func (c *Chain) answer(n *Node, q Query) Answer {
	d, peers := n.Disk, c.Peers(n)
	a := Answer{Node: chain.Node{
		ChainID: c.ID, Height: d.Stored, Earliest: max(1, d.Earliest), BlockTime: c.blocks[d.Stored].Time,
		CatchingUp: !n.Synced, Peers: len(peers), Address: n.Key,
	}}
	app := &c.blocks[d.Executed]
	switch q.Method {
	case methodStatus:
		m, _ := c.Set(d.Stored + 1).Find(n.Key)
		a.Node.VotingPower = m.Power
	case MethodPeers:
		a.Host = n.Host
		for _, peer := range peers {
			a.Peers = append(a.Peers, peer.Host)
		}
	case methodSet:
		if q.From == 0 {
			q.From = d.Stored
		}
		a.Missing = q.From < a.Node.Earliest || q.From > d.Stored+1
		if !a.Missing {
			a.Set, a.AppHash = c.Set(q.From), c.headerHash(d, q.From)
		}
	case methodCommits:
		a.Missing = q.From < a.Node.Earliest || q.To >= d.Stored
		if !a.Missing {
			a.Commits = make([]chain.Commit, 0, max(0, q.To-q.From+1))
			for h := q.From; h <= q.To; h++ {
				a.Commits = append(a.Commits, c.blocks[h].Commit)
			}
		}
	case methodRecord, MethodMayMiss:
		c.answerRecord(app, q, &a)
	case methodRanking:
		for _, v := range app.rank() {
			a.Candidates = append(a.Candidates, chain.SetMember{Address: v.Key, Power: v.Power})
		}
	case methodConfig:
		a.Config = n.config()
	case methodInspect:
		a.Inspection = c.inspection(n)
	case methodPlan, MethodProposals:
		c.answerProposals(app, &a)
	case methodApplied:
		a.Applied = c.upgrades[:c.Version(d.Executed)-1]
	default:
		c.answerTx(n, q, &a)
	}
	return a
}

// answerRecord adds the staking record and the jail budget of a validator, as of a block.
func (c *Chain) answerRecord(app *block, q Query, a *Answer) {
	a.Record = chain.StakingRecord{Status: chain.Unstaked, Tokens: "0", Height: app.Height}
	if i := slices.IndexFunc(app.validators, func(v Validator) bool { return v.Key == q.Tx.Key }); q.Tx.Operator == "" && i >= 0 {
		q.Tx.Operator = app.validators[i].Operator
	}
	a.MayMiss = c.MaxMissed()
	if v := app.validator(q.Tx.Operator); v != nil && v.Status != chain.Unstaked {
		a.MayMiss -= v.Missed
		a.Record = chain.StakingRecord{
			Status: v.Status, Tokens: strconv.FormatInt(v.Power*powerReduction, 10), Power: v.Power,
			JailedUntil: v.JailedUntil, Height: app.Height, Address: v.Key, Operator: v.Operator,
		}
	}
	c.hideStake(app, q.Tx.Key, a)
}
