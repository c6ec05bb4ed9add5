package candidate

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/bootstrap/genesis"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/cosmos"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// planPayment plans one transaction that funds the operator accounts of the candidates (new validators that are not staked yet). It skips the
// accounts that already have enough funds.
func (p *Plan) planPayment(ctx context.Context) (err error) {
	// If all requested validators are staked, nothing needs funding. Do not query the chain in that case: the user is repeating the command
	// to restore reverted key mounts, and the chain may be halted until they are restored.
	if len(p.AlreadyStaked) == len(p.Validators) {
		return nil
	}
	funding := cosmos.FundRequest{Stake: p.network.Spec.Stake.Amount, Amount: p.request.Amount, MinHeight: p.minHeight}
	if funding.From, err = p.loadFunderKey(ctx); err != nil {
		return err
	}
	for _, v := range p.Validators {
		if p.AlreadyStaked.Has(v.Ordinal) { // its balance may be low, but only because it has staked the earlier payment
			continue
		}
		if v.Account == "" { // with spec.keys.offline, the cluster has no operator key
			p.addManualTask(remedy.New("create and fund an operator account, and add {name: %s, operator: ADDRESS} to spec.stake.validators", v.Name))
			continue
		}
		funding.To = append(funding.To, v.Keys)
	}
	quote, err := p.adapter.QuoteFunding(ctx, funding)
	if err != nil {
		return err
	}
	// Store the amount in the request. Apply plans again, and a new gas price must not change the amount that the user has confirmed.
	funding.Amount, p.request.Amount = quote.Amount, quote.Amount
	p.Fee = quote.Fee
	funding.To = slices.DeleteFunc(funding.To, func(k keys.Validator) bool { return !slices.Contains(quote.Unfunded, k.Ordinal) })
	var payments []string
	for _, name := range p.layout.Names(quote.Unfunded) {
		if p.request.From == "" {
			p.addManualTask(remedy.New("send %s to the operator account of %s, or repeat this command with --from", quote.Amount, name))
		} else {
			payments = append(payments, fmt.Sprintf("send %s to the operator of %s, from account %s", quote.Amount, name, quote.Funder))
		}
	}
	if len(payments) > 0 {
		p.addEffect(func(ctx context.Context) error { return p.pay(ctx, funding, p.layout.Names(quote.Unfunded)) }, payments...)
	}
	return nil
}

func (p *Plan) pay(ctx context.Context, funding cosmos.FundRequest, names []string) error {
	return p.session.SendRecordedTransactions(ctx, v1alpha1.TxFund, func(origin chain.Origin) error {
		funding.Origin = origin
		funding.Origin.OnSending = func(hash string) { p.session.Log.Info("sending transaction " + hash) }
		receipt, err := p.adapter.Fund(ctx, funding)
		if receipt.Sent {
			note := fmt.Sprintf("%s funded with %s: transaction %s in block %d", fault.JoinNames(names), funding.Amount, receipt.Hash, receipt.Height)
			p.session.RecordEvent(ctx, network.EventNormal, v1alpha1.EventFunded, note)
		}
		return err
	})
}

// loadFunderKey returns the key of the paying account that Request.From names, or the zero value if From is empty.
func (p *Plan) loadFunderKey(ctx context.Context) (key keys.Validator, _ error) {
	from := strings.TrimSpace(p.request.From)
	kind, reference, _ := strings.Cut(from, "/")
	ordinal, known := p.session.Layout.Ordinal(from)
	isOtherValidator := known && !roster.IsAuxiliary(ordinal) && !p.candidateOrdinals().Has(ordinal)
	switch {
	case p.request.From == "":
		return key, nil
	case strings.EqualFold(kind, "secret") && reference != "":
		name, entry, _ := strings.Cut(reference, "/")
		return p.loadFunderKeyFromSecret(ctx, name, entry)
	case !isOtherValidator || p.network.Spec.Keys.Offline:
		// The error does not repeat the value of --from, because the user may have typed a mnemonic.
		return key, fault.New(fault.Config, "--from is neither a validator with an operator key in the cluster, nor secret/NAME").
			WithAdvice("specify another validator, or store the account's key with: %s",
				remedy.Kubectl("create secret generic funder --from-file=%s=FILE", genesis.OperatorEntry).InNamespace(p.network.Namespace))
	}
	loaded, err := p.session.ReadKeys(ctx, []int{ordinal})
	if err != nil {
		return key, fault.ReplaceAdvice(err, "specify another account with --from")
	}
	return p.session.WithOperatorKey(ctx, loaded[ordinal])
}

func (p *Plan) loadFunderKeyFromSecret(ctx context.Context, name, entry string) (key keys.Validator, _ error) {
	clients := p.session.Clients
	secret, err := clients.Kube.CoreV1().Secrets(clients.Namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return key, kube.WrapAPIError(err, "get", "secrets", clients.Namespace, name)
	}
	if entries := slices.Sorted(maps.Keys(secret.Data)); entry == "" && len(entries) == 1 {
		entry = entries[0]
	} else if entry == "" {
		return key, fault.New(fault.Config, "Secret %s has %d entries", name, len(entries)).
			WithAdvice("select the key with --from secret/%s/ENTRY", name)
	}
	key.Source = "Secret " + clients.Namespace + "/" + name
	key.Operator, err = keys.LoadOperator(secret.Data, key.Source, entry)
	return key, err
}
