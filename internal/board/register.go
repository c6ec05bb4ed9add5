package board

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

// register writes the row of each validator.
func register(p *Picture, f *Facts, r *signers, s state) {
	blocks := len(f.Chain.Commits)
	p.Register = "Last recorded signing status"
	if blocks > 0 {
		p.Register = fmt.Sprintf("Signatures in the last %d blocks", blocks)
		p.First, p.Last = f.Chain.Commits[0].Height, f.Chain.Commits[blocks-1].Height
	}
	for _, m := range r.members {
		v := Validator{Name: m.name, Cluster: plain(f.clusterOf(m.ordinal)), Share: share(m.power, r.power.Total), Votes: m.votes}
		if blocks > 0 {
			v.Told = told(m.votes, p.First)
			v.Note, v.Wrong = r.note(f, m, s)
		} else {
			v.Note = "was not signing"
			if m.entry.Signing {
				v.Note = "was signing"
			}
		}
		if f.Unknown.Has(m.ordinal) && s != chainHalted {
			v.Note = cmp.Or(v.Note, "signing") + ", pod unknown"
		}
		p.Validators = append(p.Validators, v)
	}
	news := 0
	for _, v := range p.Validators {
		if v.Note != "" {
			news++
		}
	}
	switch rest := len(p.Validators) - news; {
	case news == 0 && rest > 0:
		p.More = fmt.Sprintf("Show all %d validators, which signed every block", rest)
	case rest > 0:
		p.More = fmt.Sprintf("Show %d more, which signed every block", rest)
	}
	if r.others > 0 && len(r.members) > 0 {
		p.Others = r.strangers() + r.ranks()
	}
}

// strangers tells of the validators that aren't ours.
func (r *signers) strangers() string {
	switch {
	case r.others == 1 && r.heard == 1:
		return "1 external validator is in the set and is signing."
	case r.others == 1:
		return "1 external validator is in the set and is not signing."
	case r.others == r.heard:
		return fmt.Sprintf("%d external validators are in the set, and all are signing.", r.others)
	}
	return fmt.Sprintf("%d external validators are in the set; %d of them are signing.", r.others, r.heard)
}

// note is the news of a validator; of one that signs every block there is none.
func (r *signers) note(f *Facts, m member, s state) (note string, wrong bool) {
	if s == chainHalted && f.Pods != nil && m.power > 0 {
		return f.podNote(m.ordinal)
	}
	blocks := len(m.votes) - strings.Count(m.votes, "-")
	missed := blocks - strings.Count(m.votes, "S")
	quiet := len(m.votes) - len(strings.TrimRight(m.votes, "AN"))
	switch {
	case m.place == joins && m.power == 0:
		return "joining", false
	case m.place == left:
		return fmt.Sprintf("left after block %d", f.Chain.Commits[0].Height+int64(strings.LastIndexAny(m.votes, "SAN"))), false
	case m.place == out:
		return "not in the set", true
	case m.place == signs && r.run.takes(m.ordinal):
		return "leaving", false
	case m.place == joins:
		return fmt.Sprintf("joining: %d of %d signed", r.census.Streak(m.address), r.proof), false
	case m.place == silent && quiet == len(m.votes):
		return fmt.Sprintf("missed last %d+ blocks", quiet), true
	case m.place == silent && quiet == 1:
		return "missed the last block", true
	case m.place == silent && quiet > 0:
		return fmt.Sprintf("missed last %d blocks", quiet), true
	case missed > 0:
		return fmt.Sprintf("missed %d of %d", missed, blocks), m.place == silent
	case blocks < len(m.votes):
		return fmt.Sprintf("signing since block %d", f.Chain.Commits[0].Height+int64(strings.LastIndex(m.votes, "-"))+1), false
	}
	return "", false
}

func (f *Facts) podNote(ordinal int) (note string, wrong bool) {
	switch {
	case f.Unknown.Has(ordinal):
		return "pod unknown", true
	case workload.Ready(f.Pods[ordinal]):
		return "pod ready", false
	}
	return "pod not ready", true
}

// told reads a strip of blocks aloud.
func told(votes string, first int64) string {
	var missed []string
	for i, v := range votes {
		if v == 'A' || v == 'N' {
			missed = append(missed, strconv.FormatInt(first+int64(i), 10))
		}
	}
	out := strings.Count(votes, "-")
	said := fmt.Sprintf("signed %d of %d blocks", len(votes)-out-len(missed), len(votes)-out)
	const few = 5
	switch {
	case len(missed) > few:
		said += ", missed " + strings.Join(missed[len(missed)-few:], ", ") + " and earlier blocks"
	case len(missed) > 0:
		said += ", missed " + strings.Join(missed, ", ")
	}
	if out > 0 {
		said += fmt.Sprintf(", was not in the set for %d", out)
	}
	return said
}
