package cosmos

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// This file checks whether a governance proposal that passes can schedule an upgrade on the chain. Simulating the
// proposal's submission cannot answer this, because x/gov executes the proposal's message only after the vote.

const (
	pathAuthority       = "/cosmos.upgrade.v1beta1.Query/Authority"
	pathConsensusParams = "/cosmos.consensus.v1.Query/Params"
	pathDisabledList    = "/cosmos.circuit.v1.Query/DisabledList"
)

// upgradeAuthority returns the account of x/gov. It returns an error if that account cannot schedule an upgrade on
// this chain.
func (a *Adapter) upgradeAuthority(ctx context.Context, endpoint chain.Endpoint) (string, error) {
	if err := a.requireNoSignalling(ctx, endpoint); err != nil {
		return "", err
	}
	authority, _, err := queryAs(ctx, a, endpoint, pathAuthority, nil, atLatestHeight, nestedStringParser(fieldQueryResult))
	if err != nil {
		return "", a.explainUpgrade(err)
	}
	override, _, err := queryAs(ctx, a, endpoint, pathConsensusParams, nil, atLatestHeight, parseAuthorityOverride)
	if err != nil && !isQueryRejected(err) {
		return "", err
	}
	if override != "" {
		authority = override
	}
	govAddressHash := sha256.Sum256([]byte("gov"))
	if raw, err := a.decodeOperatorAddress(authority); err != nil || !bytes.Equal(raw, govAddressHash[:20]) {
		return "", a.cannotProposeError(fmt.Sprintf("account %.100q schedules its upgrades, and not x/gov", authority))
	}
	return authority, a.requireMessagesEnabled(ctx, endpoint)
}

// isQueryRejected reports whether a chain has rejected a query, as it does for a module that it lacks.
func isQueryRejected(err error) bool { return fault.HasCode(err, fault.Chain) }

// requireNoSignalling returns an error on a chain that upgrades through validators' signals instead of a vote, as
// Celestia does.
func (a *Adapter) requireNoSignalling(ctx context.Context, endpoint chain.Endpoint) error {
	_, err := a.SignalledUpgrade(ctx, endpoint)
	if isQueryRejected(err) {
		return nil
	}
	if err != nil {
		return err
	}
	return a.cannotProposeError("the chain upgrades by signalling, without a vote or a halt").
		WithAdvice("put the new image into the pod template, and deploy it with %s; then signal its version with the chain's own CLI",
			remedy.RollOutdated())
}

// requireMessagesEnabled returns an error if x/circuit has disabled a message that the upgrade needs.
func (a *Adapter) requireMessagesEnabled(ctx context.Context, endpoint chain.Endpoint) error {
	disabled, _, err := queryAs(ctx, a, endpoint, pathDisabledList, nil, atLatestHeight, parseDisabledList)
	if isQueryRejected(err) {
		return nil
	}
	if err != nil {
		return err
	}
	for _, url := range []string{urlSoftwareUpgrade, urlSubmitProposal, urlVote} {
		if slices.Contains(disabled, url) {
			return a.cannotProposeError("x/circuit disables "+url).
				WithAdvice("enable that message with the chain's own CLI (tx circuit reset), and %s", remedy.RunCommandAgain)
		}
	}
	return nil
}

// parseAuthorityOverride returns the consensus parameter that replaces every module's authority from
// Cosmos SDK 0.54 on; empty if it is not set.
func parseAuthorityOverride(raw []byte) (string, error) {
	text, err := nestedStringParser(fieldQueryResult, fieldConsensusAuthorityParams, fieldAuthorityParamsAuthority)(raw)
	// CometBFT 1.0 uses the same field numbers for a duration. An encoded duration contains unprintable bytes, and an
	// address does not, so treat an unprintable value as "not set".
	if strings.ContainsFunc(text, func(r rune) bool { return r < ' ' || r > '~' }) {
		return "", nil
	}
	return text, err
}

func parseDisabledList(raw []byte) (urls []string, err error) {
	err = forEachField(raw, func(f field) error {
		if f.matches(fieldQueryResult, protowire.BytesType) {
			urls = append(urls, string(f.bytes))
		}
		return nil
	})
	return urls, err
}
