// Package resync is the step that replaces one validator's chain data, by state sync, from a
// snapshot archive or from another validator, and verifies that the validator signs again.
//
// The signing state stays on the volume and is never lowered. If the key has not voted for 20 blocks,
// the state is raised to the chain's height, which protects a volume that has lost it. A validator
// that signs is stopped only if the chain can spare it. The previous data stays until the node has
// executed new blocks, and comes back if the new data fails or jailing is near. A jailed validator is unjailed if spec.safety.unjail allows it.
//
// The resync is recorded in the roster first, so that any later run can finish it. The step does not
// prevent a jailing after a deletion that --delete-first has allowed.
package resync

import (
	"context"
	"net/url"
	"strings"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/readiness"
	"github.com/rollcall-dev/rollcall/steps/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/unjail"
)

// Config of the step.
type Config struct {
	step.Common
	Source
	readiness.Patience
	unjail.Limits
}

// Source specifies where the new chain data comes from, and what happens to the previous data.
type Source struct {
	Snapshot    string `desc:"for a resync: HTTP or HTTPS URL of a snapshot archive; if empty, the node uses state sync"`
	SHA256      string `desc:"for a resync: SHA-256 of the archive, in hex"`
	From        string `desc:"for a resync on a halted chain: the validator whose chain data is copied"`
	DeleteFirst bool   `split_words:"true" desc:"for a resync: if the volume cannot hold both, delete the previous data of a signing validator before the new data works"`
	KeepOld     bool   `split_words:"true" desc:"for a resync: move the previous chain data to old-data on the volume instead of deleting it"`
	Home        string `desc:"for a resync of a node without rollcall-node: its home directory, if its command has no --home"`
}

// The CRD's limits.
const maxURL, maxHome = 2048, 512

// Request validates the source. Its errors never quote the URL, which may hold credentials.
func (s Source) Request() (r v1alpha1.ResyncRequest, err error) {
	r = v1alpha1.ResyncRequest{Snapshot: strings.TrimSpace(s.Snapshot), From: strings.TrimSpace(s.From), KeepOld: s.KeepOld, DeleteFirst: s.DeleteFirst, Home: strings.TrimSpace(s.Home)}
	if r.SHA256, err = nodeapi.ParseDigest(s.SHA256); err != nil {
		return r, err
	}
	switch u, invalid := url.Parse(r.Snapshot); {
	case len(r.Home) > maxHome:
		return r, fault.New(fault.Config, "the home directory is longer than %d characters", maxHome)
	case r.KeepOld && r.DeleteFirst:
		return r, fault.New(fault.Config, "--keep-old and --delete-first contradict each other").Hint("omit one of the two flags")
	case r.From != "" && r.Snapshot != "":
		return r, fault.New(fault.Config, "a resync has one source").Hint("omit --from or --snapshot")
	case r.Snapshot == "" && r.SHA256 != "":
		return r, fault.New(fault.Config, "a SHA-256 applies only to a snapshot archive").Hint("specify the archive with --snapshot URL")
	case r.Snapshot == "":
	case invalid != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || len(r.Snapshot) > maxURL:
		return r, fault.New(fault.Config, "the snapshot must be an HTTP or HTTPS URL of at most %d characters", maxURL).
			Hint("the node downloads the archive itself, so serve a local file at an address that its pod can reach")
	}
	return r, nil
}

// Describe names the source of a valid request, without credentials.
func Describe(r v1alpha1.ResyncRequest) string {
	if r.From != "" {
		return fault.Clip(r.From, 300)
	}
	u, err := url.Parse(r.Snapshot)
	if err != nil || r.Snapshot == "" {
		return "its peers by state sync"
	}
	return fault.Clip((&url.URL{Scheme: u.Scheme, Host: u.Host, Path: u.Path}).String(), 300)
}

// Step is resync.
var Step = step.New("resync", "replace a validator's chain data, and verify that it signs again", resync, step.UnderLock("no data is replaced"))

func resync(ctx context.Context, s *step.Session, c Config) (step.Result, error) {
	p, err := plan.Recorded(s.Network.Status.LastOperation)
	if err != nil {
		return step.Result{}, err
	}
	if p.Resyncing == nil {
		return step.Result{Message: "the plan has no data to replace"}, nil
	}
	o, gate := p.Subject(s.Order), transition.NewGate(s, c.Patience)
	if !p.Resyncing.Synced {
		if err := replace(ctx, gate, o, c.Source); err != nil {
			return step.Result{}, err
		}
	}
	if err := gate.Settle(ctx); err != nil {
		return step.Result{}, err
	}
	state, err := rejoin(ctx, s, gate, c.Limits, o)
	return step.Result{Message: "the chain data is replaced; " + state}, err
}

// rejoin unjails a synced validator where that is allowed. It returns the validator's state for users.
func rejoin(ctx context.Context, s *step.Session, gate *transition.Gate, limits unjail.Limits, ordinal int) (string, error) {
	c, err := gate.Census(ctx, ordinal)
	if err != nil {
		return "", err
	}
	switch v := c.Get(ordinal); {
	case v.Record.Status == chain.Jailed && !(s.Network.Spec.Safety.Unjail && s.Wanted.Has(ordinal)):
		return c.Title(ordinal) + " is synced, but still jailed: kubectl rollcall unjail " + s.Order.Name(ordinal), nil
	case v.Record.Status == chain.Jailed, v.Record.Status == chain.Bonded && !c.Signs(*v):
		return unjail.Validator(ctx, s, ordinal, limits)
	case v.Member == nil:
		return c.Title(ordinal) + " is synced; it is not in the consensus set", nil
	}
	return c.Title(ordinal) + " signs again", nil // the gate has proven it
}

func replace(ctx context.Context, gate *transition.Gate, ordinal int, source Source) error {
	request, err := source.Request()
	if err != nil {
		return err
	}
	u, err := gate.Pause(ctx)
	if err == nil && !gate.ContinuesResync(ordinal, u.Each[ordinal], request) {
		err = gate.BeginResync(ctx, ordinal, request)
	}
	if err != nil {
		return err
	}
	return gate.Resync(ctx, ordinal)
}
