package upgrade

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/remedy/edit"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// This file estimates whether the running binary already has the handler of a proposed upgrade. If it does,
// x/upgrade fails every block after the vote. No query lists the handlers, so the estimate relies on the convention
// that a handler is named after its release.

// likelihood is how strongly the evidence suggests that a binary has a handler.
type likelihood int

const (
	noEvidence likelihood = iota
	possible              // the plan warns
	probable              // the run refuses, unless spec.upgrades confirms the name
)

// handlerEvidence is evidence that a running binary has a handler.
type handlerEvidence struct {
	likelihood
	evidence string
}

var versionForm = regexp.MustCompile(`^v?(\d{1,9}(?:\.\d{1,9})*)([-+_].*)?$`)

// parseVersion returns the numbers of a text such as v2.1.0-rc1, and whether it has a suffix; nil for another form.
func parseVersion(text string) (numbers []int, suffixed bool) {
	m := versionForm.FindStringSubmatch(text)
	if m == nil {
		return nil, false
	}
	for digits := range strings.SplitSeq(m[1], ".") {
		n, _ := strconv.Atoi(digits) // the pattern allows at most nine digits
		numbers = append(numbers, n)
	}
	return numbers, m[2] != ""
}

// handlerIn estimates whether the release with the given version has the named handler. A release has the handler
// that is named after it or its series, and often the handlers of earlier releases.
func handlerIn(version, name string) likelihood {
	release, prerelease := parseVersion(version)
	series, nameSuffixed := parseVersion(name)
	if release == nil || series == nil {
		if version == name {
			return possible
		}
		return noEvidence
	}
	padded := slices.Concat(release, make([]int, len(series)))
	order := slices.Compare(series, padded[:len(series)])
	// A chain's first release has no handler, so its first upgrade may be named v1.
	firstSeries := series[0] <= 1 && !slices.ContainsFunc(series[1:], func(n int) bool { return n > 0 })
	switch {
	case order > 0:
		return noEvidence
	case order < 0, prerelease, nameSuffixed, firstSeries:
		return possible
	}
	return probable
}

// imageTag returns the tag of an image reference; empty if it has none.
func imageTag(image string) string {
	image, _, _ = strings.Cut(image, "@")
	_, tag, _ := strings.Cut(image[strings.LastIndex(image, "/")+1:], ":")
	return tag
}

// runningBinary identifies the binary that a validator runs.
type runningBinary struct {
	version string // from abci_info; empty if unknown
	image   string // empty if the image has several binaries
}

// sign returns the evidence that the binary has a handler. declared is the image in the upgrade's entry of spec.upgrades.
func (r runningBinary) sign(name, declared string) handlerEvidence {
	if r.image != "" && r.image == declared {
		return handlerEvidence{probable, fmt.Sprintf("runs %s, which spec.upgrades has as the image of that upgrade", r.image)}
	}
	byVersion := handlerEvidence{handlerIn(r.version, name), fmt.Sprintf("reports version %.100q", r.version)}
	byTag := handlerEvidence{handlerIn(imageTag(r.image), name), "runs " + r.image}
	if numbers, _ := parseVersion(r.version); numbers != nil { // the reported version is more reliable than an image tag
		byTag.likelihood = min(byTag.likelihood, possible)
	}
	if byTag.likelihood > byVersion.likelihood {
		return byTag
	}
	return byVersion
}

// findHandlerEvidence returns the strongest evidence among the validators. It queries one node for each image.
func (b *ballot) findHandlerEvidence(ctx context.Context, f *Facts, declared string) (strongest handlerEvidence) {
	inspector, inspects := b.s.Adapter.(chain.Inspector)
	asked := map[string]bool{}
	for _, o := range roster.WithoutFollowers(slices.Sorted(maps.Keys(f.Nodes))) {
		unit := f.Units.Each[o]
		running := runningBinary{image: workload.NodeContainer(unit.Pod).Image}
		if asked[running.image] {
			continue
		}
		asked[running.image] = true
		if unit.MaySwitch() {
			running.image = ""
		}
		if inspects {
			info, _ := inspector.Inspect(ctx, census.Endpoint(b.s.Network, o)) // the image remains as evidence
			running.version = info.Version
		}
		if sign := running.sign(b.upgrade.Name, declared); sign.likelihood > strongest.likelihood {
			strongest = handlerEvidence{sign.likelihood, b.s.Order.Title(o) + " " + sign.evidence}
		}
	}
	return strongest
}

// checkHandler refuses an upgrade name whose handler the running binary probably has, and returns a warning if it
// possibly has it. A user overrides the refusal with an entry in spec.upgrades that has the new image. Unlike a
// flag, that works for every way to start a run.
func (b *ballot) checkHandler(ctx context.Context, f *Facts, t Target) (warning remedy.Advice, err error) {
	entry, declared := network.UpgradeEntry(b.s.Network, t.Propose), ""
	if entry != nil {
		declared = entry.Image
	}
	sign := b.findHandlerEvidence(ctx, f, declared)
	confirmed := entry != nil && (t.Image == "" || t.Image == declared)
	switch {
	case sign.likelihood == noEvidence:
		return remedy.None, nil
	case sign.likelihood == possible, confirmed:
		return remedy.New("the running binary may have the handler %q, because %s; if it does, the chain halts after the vote",
			t.Propose, sign.evidence), nil
	}
	return remedy.None, fault.New(fault.Refused, "the running binary probably has the handler %q, so the chain would halt after the vote",
		t.Propose).
		Because("%s", sign.evidence).
		Hint("propose a handler that only the new binary has, or deploy an image without a new handler with %s; "+
			"if the running binary lacks this handler, put {name: %q, image: %q} into spec.upgrades with %s, and %s",
			remedy.Roll(), t.Propose, t.Image, edit.Network(b.s.Network), remedy.CommandAgain)
}
