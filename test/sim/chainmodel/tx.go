package chainmodel

import (
	"errors"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

// Message is the kind of a transaction.
type Message string

// The messages.
const (
	Stake   Message = "stake"
	Unstake Message = "unstake"
	Unjail  Message = "unjail"
	Rotate  Message = "rotate"
	Propose Message = "propose"
	Vote    Message = "vote"
)

// Tx is a transaction of an operator.
type Tx struct {
	Hash     string
	Message  Message
	Operator string
	Key      string // consensus address
	Power    int64  // of a stake
	Sequence int64  // of the operator's account
	// Displaces is the key of the validator whose place the sender knows that it takes.
	Displaces string
	Timeout   int64 // the last block that may include it; 0 for none
	// Proposal is what a proposal submits, or the ID that a vote is for. Run is the proposal's origin.
	Proposal chain.Proposal
	Run      string
}

type result struct {
	Height  int64
	Failure string
}

// errDone means that the state is already what the transaction asks for.
var errDone = errors.New("nothing to do")

// errTooEarly means that the jail time has not passed.
var errTooEarly = errors.New("the validator is still jailed")

// check returns why a transaction has no effect.
func (s *state) check(tx Tx, now time.Time) error {
	v := s.validator(tx.Operator)
	staked := v != nil && v.Power > 0
	switch {
	case tx.Message.Governs():
		return s.checkGovernance(tx)
	case tx.Message == Unstake && !staked:
		return errDone
	case v != nil && v.Status != chain.Unstaked && v.Key != tx.Key && tx.Message != Rotate:
		return errors.New("the operator's validator has another consensus key")
	case tx.Message == Unstake:
		return nil
	case v != nil && v.Status == chain.Tombstoned:
		return errors.New("the consensus key is tombstoned")
	case slices.ContainsFunc(s.validators, func(o Validator) bool { return o.Key == tx.Key && o.Operator != tx.Operator }):
		return errors.New("another validator uses the consensus key")
	case !staked && tx.Message == Stake:
		return nil
	case !staked:
		return errors.New("the operator has no stake")
	case tx.Message == Unjail && v.Status == chain.Jailed && now.Before(v.JailedUntil):
		return errTooEarly
	case tx.Message == Unjail && v.Status == chain.Jailed:
		return nil
	case tx.Message == Rotate && v.Key == tx.Key:
		return errDone
	case v.Status == chain.Jailed:
		return errors.New("the validator is jailed")
	case tx.Message == Rotate:
		return nil
	}
	return errDone
}

func (s *state) apply(tx Tx, height int64, now time.Time) error {
	if err := s.check(tx, now); err != nil {
		return err
	}
	v := s.validator(tx.Operator)
	if v == nil {
		s.validators = append(s.validators, Validator{Operator: tx.Operator, Key: tx.Key})
		v = &s.validators[len(s.validators)-1]
	}
	v.sequence++
	switch tx.Message {
	case Stake:
		v.Status, v.Key, v.Power, v.Missed, v.countedFrom = chain.Bonded, tx.Key, tx.Power, 0, height
	case Unstake:
		v.Power, v.unstakedAt = 0, height
		if v.Status != chain.Tombstoned {
			v.Status = chain.Unstaking
		}
	case Unjail:
		v.Status = chain.Bonded
	case Rotate:
		v.Key = tx.Key
	case Propose, Vote:
		s.govern(tx, now)
	}
	return nil
}
