package precondition

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

func votedAt(h int64) change { return func(f *fakeNetwork) { f.chain.lastVote = h } }

func TestWhichKeyARestartAccepts(t *testing.T) {
	t.Parallel()
	staked, other := addressOf(stakedKey), addressOf(newKey)
	retired, jailed, secretMissing := outsideSet(chain.Unstaked), outsideSet(chain.Jailed), failing("secrets", errNotFound)
	couldDoubleSign := answer{fault.Refused, "the private key of a remote signer"}
	for name, c := range map[string]struct {
		changes []change
		want    answer
		noted   string // in the transition
	}{
		"the staked key":                        {noted: staked},
		"another key":                           {changes: []change{otherKeyInSecret}, want: refusedOtherKey},
		"another key of a retired validator":    {changes: []change{retired, otherKeyInSecret}, noted: other},
		"any key of a spare node":               {changes: []change{notInRoster, otherKeyInSecret}},
		"any key before one is recorded":        {changes: []change{noRecordedKey, otherKeyInSecret}},
		"no Secret":                             {changes: []change{secretMissing}, want: answer{code: fault.Config}},
		"no Secret of a retired validator":      {changes: []change{retired, secretMissing}},
		"an unknown Secret of that validator":   {changes: []change{retired, failing("secrets", errTimeout)}, want: unknown},
		"the public key of a remote signer":     {changes: []change{remoteSigner, publicKeyOnly}, noted: staked},
		"the public key without a signer":       {changes: []change{publicKeyOnly}, want: answer{fault.Refused, "holds only the public key"}},
		"the public key of a jailed validator":  {changes: []change{jailed, publicKeyOnly}, noted: staked},
		"a signer's private key":                {changes: []change{remoteSigner}, want: couldDoubleSign},
		"that key of a jailed validator":        {changes: []change{jailed, remoteSigner}, want: couldDoubleSign},
		"that key of a retired validator":       {changes: []change{retired, remoteSigner}, noted: staked},
		"that key, named while the signer runs": {changes: []change{remoteSigner, named, votedAt(height)}, want: couldDoubleSign},
		"that key, named after its silence":     {changes: []change{remoteSigner, named}, noted: staked},
		"a key that has moved away":             {changes: []change{outsideSet(chain.Moved), remoteSigner}, want: refusedSigner},
		"the key of a shared signer":            {changes: []change{sharedSigner}, want: refusedSibling},
	} {
		s, intended := sessionWith(c.changes...), &v1alpha1.Transition{}
		found := censusOf(s)
		c.want.require(t, CheckAndRecordKey(t.Context(), s, found, found.Validators[0], intended), name)
		require.Equal(t, c.noted, intended.ToKey, name)
	}
}

func TestTheRosterStandsInForACensus(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		changes []change
		want    answer
	}{
		"a spare node":                         {[]change{notInRoster}, admitted},
		"another key":                          {[]change{otherKeyInSecret}, refusedOtherKey},
		"the public key of a member":           {[]change{publicKeyOnly}, answer{code: fault.Refused}},
		"the public key of a jailed validator": {[]change{publicKeyOnly, outsideSet(chain.Jailed)}, admitted},
	} {
		s := sessionWith(c.changes...)
		c.want.require(t, CheckAndRecordKeyFromStatus(t.Context(), s, censusOf(s).NodeStates, 0, &v1alpha1.Transition{}), name)
	}
}

func TestAKeyIsSilentOnlyIfEveryRecentBlockIsKnown(t *testing.T) {
	t.Parallel()
	const blocks, oldest = 10, height - 9
	silent := func(edit func(*census.Census), changes ...change) bool {
		s := sessionWith(changes...)
		c := censusOf(s)
		edit(c)
		return HasNoRecentVotes(t.Context(), s, c, addressOf(stakedKey), blocks)
	}
	complete := func(*census.Census) {}
	require.True(t, silent(complete, votedAt(oldest-1)))
	require.False(t, silent(complete, votedAt(oldest)))
	require.False(t, silent(complete, func(f *fakeNetwork) { f.chain.lowest = oldest + 1 }), "the node has pruned a block")
	require.False(t, silent(func(c *census.Census) { c.Witnesses = nil }), "no node is synced")
	require.False(t, silent(func(c *census.Census) { c.Commits = nil }), "the census has no commit")
}

func TestNoKeyChangeIsAdvisedWithoutBlocks(t *testing.T) {
	t.Parallel()
	rotate := remedy.Text("rotate it")
	require.Equal(t, rotate, restoreKeyAdvice(&census.Census{Height: 5, Progress: census.ChainProducing}, rotate))
	require.Equal(t, restoreStakedKeyAdvice, restoreKeyAdvice(&census.Census{Height: 5, Progress: census.ChainHalted}, rotate))
	require.Equal(t, restoreStakedKeyAdvice, restoreKeyAdvice(&census.Census{Progress: census.ChainProducing}, rotate))
}

func TestWhichPodWouldBeASecondSigner(t *testing.T) {
	t.Parallel()
	arriving := outsideSet(chain.Moved)
	during := func(kind v1alpha1.TransitionKind) change { return inTransition(v1alpha1.Transition{Kind: kind}) }
	for name, c := range map[string]struct {
		changes []change
		want    answer
	}{
		"the only signer":                  {nil, admitted},
		"a spare node":                     {[]change{notInRoster}, admitted},
		"a signer's public key":            {[]change{remoteSigner, publicKeyOnly}, admitted},
		"a signer's private key":           {[]change{remoteSigner}, refusedSigner},
		"that key during a restart":        {[]change{remoteSigner, during(v1alpha1.TransitionRestart)}, refusedSigner},
		"that key during a rotation":       {[]change{remoteSigner, during(v1alpha1.TransitionRotate)}, admitted},
		"another key beside a signer":      {[]change{remoteSigner, otherKeyInSecret}, admitted},
		"no Secret":                        {[]change{remoteSigner, failing("secrets", errNotFound)}, admitted},
		"an unknown Secret":                {[]change{remoteSigner, failing("secrets", errTimeout)}, unknown},
		"the temporary key of an arrival":  {[]change{arriving}, admitted},
		"a key that has arrived too early": {[]change{arriving, otherKeyInSecret}, answer{fault.Refused, "no handover has accepted"}},
	} {
		c.want.require(t, CheckNoSecondSigner(t.Context(), sessionWith(c.changes...), 0), name)
	}
}

func TestWhichNodeMightSignBesideItsSiblings(t *testing.T) {
	t.Parallel()
	watched := func(f *fakeNetwork) { f.network.Spec.Workload.Nodes[0].Selector = "app=standby" }
	for name, c := range map[string]struct {
		changes []change
		want    answer
	}{
		"it has no siblings":      {nil, admitted},
		"it is not in the roster": {[]change{sharedSigner, notInRoster}, admitted},
		"it gets the public key":  {[]change{sharedSigner, publicKeyOnly}, admitted},
		"it gets the private key": {[]change{sharedSigner}, refusedSibling},
		"its Secret is missing":   {[]change{sharedSigner, failing("secrets", errNotFound)}, admitted},
		"its pod is unknown":      {[]change{sharedSigner, failing("pods", errTimeout)}, unknown},
	} {
		c.want.require(t, checkNoLocalKeyCopy(t.Context(), sessionWith(c.changes...), 0), name)
	}
	s := sessionWith(sharedSigner, watched)
	require.NoError(t, checkNoLocalKeyCopy(t.Context(), s, s.Layout.AuxiliaryNodes()[0]), "Rollcall does not start a node that it only watches")
}

func TestWhichKeyAnUpgradeAccepts(t *testing.T) {
	t.Parallel()
	differs := answer{fault.Refused, "differs from the key that it signs with"}
	doubleSigns := answer{fault.Refused, "its next pod could double-sign"}
	for name, c := range map[string]struct {
		changes         []change
		refuse, compare answer
	}{
		"the staked key":                     {nil, admitted, admitted},
		"a signer's public key":              {[]change{remoteSigner, publicKeyOnly}, admitted, admitted},
		"another key":                        {[]change{otherKeyInSecret}, differs, differs},
		"a signer's private key":             {[]change{remoteSigner}, doubleSigns, doubleSigns},
		"another key than the signer's":      {[]change{remoteSigner, otherKeyInSecret}, differs, differs},
		"the public key without a signer":    {[]change{publicKeyOnly}, differs, differs},
		"another key during a transition":    {[]change{otherKeyInSecret, inTransition(v1alpha1.Transition{})}, admitted, differs},
		"another key of a jailed validator":  {[]change{otherKeyInSecret, outsideSet(chain.Jailed)}, admitted, differs},
		"another key of a retired validator": {[]change{otherKeyInSecret, outsideSet(chain.Unstaked)}, admitted, admitted},
		"a spare node":                       {[]change{notInRoster}, admitted, admitted},
		"no Secret":                          {[]change{failing("secrets", errNotFound)}, answer{code: fault.Refused}, answer{code: fault.Refused}},
		"no permission":                      {[]change{failing("secrets", errForbidden)}, admitted, admitted},
		"an unknown Secret":                  {[]change{failing("secrets", errTimeout)}, unknown, unknown},
	} {
		s := sessionWith(c.changes...)
		c.refuse.require(t, CheckKeyForUpgrade(t.Context(), s, 0), name)
		c.compare.require(t, CheckStakedKeyForUpgrade(t.Context(), s, 0), name)
	}
}

func TestWhichKeyANodeMayStartWith(t *testing.T) {
	t.Parallel()
	staked, other := addressOf(stakedKey), addressOf(newKey)
	handover := func(side string) change {
		return inTransition(v1alpha1.Transition{Kind: v1alpha1.TransitionHandover, ToKey: staked, Side: side})
	}
	for name, c := range map[string]struct {
		changes []change
		want    answer
	}{
		"the staked key":                     {nil, admitted},
		"another key":                        {[]change{otherKeyInSecret}, refusedOtherKey},
		"another key of a retired validator": {[]change{otherKeyInSecret, outsideSet(chain.Unstaked)}, admitted},
		"another public key":                 {[]change{otherKeyInSecret, publicKeyOnly}, admitted},
		"any key of a spare node":            {[]change{otherKeyInSecret, notInRoster}, admitted},
		"any key before one is recorded":     {[]change{otherKeyInSecret, noRecordedKey}, admitted},
		"no Secret":                          {[]change{failing("secrets", errNotFound)}, admitted},
		"an unknown Secret":                  {[]change{failing("secrets", errTimeout)}, unknown},
		"the key of its transition":          {[]change{otherKeyInSecret, inTransition(v1alpha1.Transition{ToKey: other})}, admitted},
		"another key than its transition's":  {[]change{otherKeyInSecret, inTransition(v1alpha1.Transition{ToKey: staked})}, refusedOtherKey},
		"a key that a signer is to use":      {[]change{otherKeyInSecret, inTransition(v1alpha1.Transition{ToKey: other, RemoteSigner: true})}, refusedOtherKey},
		"a signer's private key":             {[]change{remoteSigner}, refusedSigner},
		"a key that a handover brings":       {[]change{remoteSigner, handover(plan.SideIn)}, admitted},
		"a key that a handover gives away":   {[]change{remoteSigner, handover(plan.SideOut)}, refusedSigner},
	} {
		c.want.require(t, checkKeyNotInUseElsewhere(t.Context(), Subject{Session: sessionWith(c.changes...), Purpose: Restart}), name)
	}
}

func TestAPlanChecksTheKeyByTheRulesOfItsOperation(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		purpose           Purpose
		changes           []change
		intended, foreign answer
	}{
		"a restart with another key":      {Restart, []change{otherKeyInSecret}, refusedOtherKey, admitted},
		"a scale-up with another key":     {Scaling, []change{otherKeyInSecret}, refusedOtherKey, refusedOtherKey},
		"a key change":                    {KeyChange, []change{otherKeyInSecret}, admitted, admitted},
		"an upgrade with a shared signer": {Upgrade, []change{sharedSigner}, refusedSibling, admitted},
		"an upgrade with a foreign key":   {Upgrade, []change{outsideSet(chain.Moved), remoteSigner}, admitted, admitted},
	} {
		s := sessionWith(c.changes...)
		subject := Subject{Session: s, Purpose: c.purpose, Plan: &Plan{Census: censusOf(s)}, PlannedTransition: &v1alpha1.Transition{}}
		c.intended.require(t, checkIntendedKey(t.Context(), subject), name)
		c.foreign.require(t, checkKeyNotInUseElsewhere(t.Context(), subject), name)
	}
}
