package upgrade

import (
	"context"
	"math/big"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

var sdkVoteRules = chain.VoteRules{Quorum: big.NewRat(1, 3), Threshold: big.NewRat(1, 2), Veto: big.NewRat(1, 3)}

// fakeGovernance lists proposals, and adds those of the account "own".
type fakeGovernance struct {
	chain.UpgradeProposer
	proposals []chain.ProposalRecord
	// cannotVote has the error of a validator's preflight, by ordinal.
	cannotVote map[int]error
	votedFor   []uint64
}

func (g *fakeGovernance) UpgradeProposals(context.Context, int64) ([]chain.ProposalRecord, error) {
	return g.proposals, nil
}

func (g *fakeGovernance) PreflightVote(_ context.Context, k keys.Validator) error {
	return g.cannotVote[k.Ordinal]
}

func (g *fakeGovernance) Propose(_ context.Context, r chain.ProposeRequest) (chain.Receipt, error) {
	p := ownProposal(chain.InVotingPeriod, steptest.RunUID)
	p.ID, p.Upgrade = 8, r.Upgrade
	g.proposals = append(g.proposals, p)
	return chain.Receipt{Sent: true}, nil
}

func (g *fakeGovernance) Vote(_ context.Context, r chain.VoteRequest) (chain.Receipt, error) {
	g.votedFor = append(g.votedFor, r.Proposal)
	return chain.Receipt{Sent: true}, nil
}

// ownProposal returns proposal 7, which the network has submitted for upgrade v2.
func ownProposal(status chain.ProposalStatus, run string) (p chain.ProposalRecord) {
	p.ID, p.Name, p.Messages, p.Proposer, p.Status, p.Run = 7, "v2", 1, "own", status, run
	return p
}

func TestWhichUpgradeNeedsAVote(t *testing.T) {
	t.Parallel()
	record := func(name, image string, applied bool) v1alpha1.UpgradeStatus {
		return v1alpha1.UpgradeStatus{Name: name, Image: image, Height: 500, Applied: applied}
	}
	type records = []v1alpha1.UpgradeStatus
	for name, c := range map[string]struct {
		planned   string
		started   records
		appliedAt int64 // according to the chain
		noAnswer  bool
		needed    bool
		refusal   string
	}{
		"a new upgrade":                  {needed: true},
		"one after a complete upgrade":   {started: records{record("v1", "chain:v2", true)}, needed: true},
		"the chain plans it":             {planned: "v2"},
		"the run continues it":           {started: records{record("v2", "other", false)}},
		"the run repeats it":             {started: records{record("v2", "chain:v2", true)}},
		"the chain plans another":        {planned: "v3", refusal: "is already planned"},
		"another is incomplete":          {started: records{record("v1", "chain:v1", false)}, refusal: "is incomplete"},
		"no node responds":               {noAnswer: true, refusal: errNoResponse.Error()},
		"the status has used the name":   {started: records{record("v2", "other", true)}, refusal: "already took place at height 500"},
		"the chain has applied the name": {appliedAt: 400, refusal: "already took place at height 400"},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			f.Network.Status.Upgrades, f.UpgradeHeight = c.started, c.appliedAt
			s := f.Session(t)
			facts := &Observation{NodeStates: &workload.NodeStates{}, Head: steptest.StartHeight, planSource: fakeUpgradeHistory{UpgradeHistory: s.Adapter.(chain.UpgradeHistory)}}
			if c.planned != "" {
				facts.Planned = chain.Upgrade{Name: c.planned, Height: 2000}
			}
			if c.noAnswer {
				facts.Head = 0
			}
			needed, err := needsVote(t.Context(), s, facts, Target{Propose: "v2", Image: "chain:v2"})
			require.Equal(t, c.needed, needed)
			if c.refusal == "" {
				require.NoError(t, err)
			} else {
				require.ErrorContains(t, err, c.refusal)
			}
		})
	}
}

type fakeUpgradeHistory struct {
	chain.UpgradePlanReporter
	chain.UpgradeHistory
}

func TestANetworkProposesOnlyWhatItCanPassAlone(t *testing.T) {
	t.Parallel()
	poor, keyless := fault.New(fault.Chain, "insufficient funds"), fault.New(fault.Config, "no operator key")
	for name, c := range map[string]struct {
		external         int64
		offline, leaving bool
		cannotVote       map[int]error
		voters           int
		refusal          string
	}{
		"every validator votes":          {voters: 5},
		"one cannot pay":                 {cannotVote: map[int]error{0: poor}, voters: 4},
		"one has no operator key":        {cannotVote: map[int]error{0: keyless}, voters: 4},
		"one is leaving":                 {leaving: true, voters: 4},
		"too many cannot vote":           {cannotVote: map[int]error{0: poor, 1: keyless}, refusal: "validator-0 cannot vote: insufficient funds"},
		"external validators could veto": {external: 3 * steptest.VotingPower, refusal: "can veto"},
		"a preflight has no answer":      {cannotVote: map[int]error{0: fault.New(fault.Transient, "no response")}, refusal: "no response"},
		"the network signs offline":      {offline: true, refusal: "signs offline"},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			f.ExternalPower, f.Network.Spec.Keys.Offline = c.external, c.offline
			s := f.Session(t)
			found, err := s.TakeCensus(t.Context(), census.Options{})
			require.NoError(t, err)
			if c.leaving {
				found.Get(0).StakingRecord.Status = chain.Unstaking
			}
			b := &proposalVote{session: s, adapter: &fakeGovernance{cannotVote: c.cannotVote}, rules: sdkVoteRules}
			err = b.findVoters(t.Context(), found, Target{})
			if c.refusal != "" {
				require.ErrorContains(t, err, c.refusal)
				return
			}
			require.NoError(t, err)
			require.Len(t, b.voters, c.voters)
		})
	}
}

func TestTheValidatorsVoteOnlyForTheirOwnProposal(t *testing.T) {
	t.Parallel()
	voting := func(edit func(*chain.ProposalRecord)) chain.ProposalRecord {
		p := ownProposal(chain.InVotingPeriod, "")
		edit(&p)
		return p
	}
	foreign := func(p chain.ProposalRecord) chain.ProposalRecord {
		p.Proposer = "other"
		return p
	}
	const competing = "can plan only one upgrade"
	for name, c := range map[string]struct {
		proposal chain.ProposalRecord
		adopted  bool
		refusal  string
	}{
		"that of an earlier run":            {proposal: ownProposal(chain.InVotingPeriod, "earlier"), adopted: true},
		"that of another account":           {proposal: foreign(ownProposal(chain.InVotingPeriod, "")), refusal: competing},
		"one with a further message":        {proposal: voting(func(p *chain.ProposalRecord) { p.Messages = 2 }), refusal: competing},
		"one for another upgrade":           {proposal: voting(func(p *chain.ProposalRecord) { p.Name = "v3" }), refusal: competing},
		"its own lacks the deposit":         {proposal: ownProposal(chain.InDepositPeriod, "earlier"), refusal: "deposit period"},
		"this run's has passed":             {proposal: ownProposal(chain.ProposalPassed, steptest.RunUID), refusal: "does not report its plan"},
		"this run's was rejected":           {proposal: ownProposal(chain.ProposalRejected, steptest.RunUID), refusal: "was rejected"},
		"an earlier run's was rejected":     {proposal: ownProposal(chain.ProposalRejected, "earlier")},
		"an earlier run's was cancelled":    {proposal: ownProposal(chain.ProposalPassed, "earlier")},
		"another account's names this run":  {proposal: foreign(ownProposal(chain.ProposalRejected, steptest.RunUID))},
		"another account's lacks a deposit": {proposal: foreign(ownProposal(chain.InDepositPeriod, ""))},
	} {
		b := &proposalVote{session: &step.Session{}, adapter: &fakeGovernance{proposals: []chain.ProposalRecord{c.proposal}}, upgrade: chain.Upgrade{Name: "v2"}, accounts: []string{"own"}}
		b.session.Common.RunUID = steptest.RunUID
		err := b.findProposal(t.Context())
		require.Equal(t, c.adopted, b.proposalID != 0, name)
		if c.refusal == "" {
			require.NoError(t, err, name)
		} else {
			require.ErrorContains(t, err, c.refusal, name)
		}
	}
}

func TestAProposalIsSubmittedOnce(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ adopted, votedFor uint64 }{"a first run": {0, 8}, "a repeated run": {7, 7}} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			governance := &fakeGovernance{}
			b := &proposalVote{
				session: f.Session(t), adapter: governance, proposalID: c.adopted, upgrade: chain.Upgrade{Name: "v2"}, accounts: []string{"own"}, voters: []*voter{{}},
				plan: &plan.Plan{RollingRestart: &plan.RollingRestart{Upgrade: &plan.Upgrade{}}},
			}
			require.NoError(t, b.proposeAndVote(t.Context()))
			require.Equal(t, []uint64{c.votedFor}, governance.votedFor)
		})
	}
}

func TestVotesAreRepeatedOnlyWhileTheProposalNeedsThem(t *testing.T) {
	t.Parallel()
	for missing, want := range map[int]bool{1: false, 2: true} {
		voters := slices.Concat(slices.Repeat([]*voter{{power: 1}}, missing), slices.Repeat([]*voter{{power: 1, hasVoted: true}}, 5-missing))
		b := &proposalVote{rules: sdkVoteRules, voters: voters, voterPower: 5, totalPower: 5}
		require.Equal(t, want, b.lacksVotes(), "%d of 5 votes are missing", missing)
	}
}
