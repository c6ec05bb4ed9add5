package upgrade

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/distribution/reference"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/remedy/edit"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// This file estimates whether the running binary already has the handler of a proposed upgrade. If it does, x/upgrade
// panics in every block after the vote ("BINARY UPDATED BEFORE TRIGGER"). No query lists the handlers, so the estimate
// relies on the convention that a handler is named after its release.

// likelihood is how strongly the evidence suggests that a binary has a handler.
type likelihood int

const (
	noEvidence      likelihood = iota // causes no message
	handlerPossible                   // causes a warning
	handlerProbable                   // causes an error, unless spec.upgrades confirms the name
)

// handlerEvidence is evidence that a running binary has a handler.
type handlerEvidence struct {
	likelihood
	evidence string
}

var versionPattern = regexp.MustCompile(`^v?(\d{1,9}(?:\.\d{1,9})*)([-+_].*)?$`)

// parseVersion returns the numbers of a text such as v2.1.0-rc1, and whether it has a suffix; nil for another form.
func parseVersion(text string) (numbers []int, suffixed bool) {
	match := versionPattern.FindStringSubmatch(text)
	if match == nil {
		return nil, false
	}
	for digits := range strings.SplitSeq(match[1], ".") {
		n, _ := strconv.Atoi(digits) // the pattern allows at most nine digits
		numbers = append(numbers, n)
	}
	return numbers, match[2] != ""
}

// handlerLikelihood estimates whether the release with the given version has the named handler. For example, release
// v2.1.0 probably has the handlers "v2" and "v2.1", possibly has "v1", and lacks "v3".
func handlerLikelihood(version, name string) likelihood {
	release, prerelease := parseVersion(version)
	handlerVersion, nameSuffixed := parseVersion(name)
	if release == nil || handlerVersion == nil {
		if version == name {
			return handlerPossible
		}
		return noEvidence
	}
	padded := slices.Concat(release, make([]int, len(handlerVersion)))
	comparison := slices.Compare(handlerVersion, padded[:len(handlerVersion)])
	// A chain's first release has no handler, so its first upgrade may be named v1.
	firstSeries := handlerVersion[0] <= 1 && !slices.ContainsFunc(handlerVersion[1:], func(n int) bool { return n > 0 })
	switch {
	case comparison > 0:
		return noEvidence
	case comparison < 0, prerelease, nameSuffixed, firstSeries:
		return handlerPossible
	}
	return handlerProbable
}

// imageTag returns the tag of an image reference; empty if it has none.
func imageTag(image string) string {
	named, _ := reference.ParseNormalizedNamed(image) // an invalid reference has no tag
	if tagged, ok := named.(reference.Tagged); ok {
		return tagged.Tag()
	}
	return ""
}

// runningBinary identifies the binary that a validator runs.
type runningBinary struct {
	version string // from abci_info; empty if unknown
	image   string // empty if the image may contain several binaries, as with Cosmovisor
}

// evidenceOfHandler returns the evidence that the binary has the named handler. declaredImage is the image in the
// upgrade's entry of spec.upgrades.
func (r runningBinary) evidenceOfHandler(name, declaredImage string) handlerEvidence {
	if r.image != "" && r.image == declaredImage {
		return handlerEvidence{handlerProbable, fmt.Sprintf("runs %s, which spec.upgrades has as the image of that upgrade", r.image)}
	}
	byVersion := handlerEvidence{handlerLikelihood(r.version, name), fmt.Sprintf("reports version %.100q", r.version)}
	byTag := handlerEvidence{handlerLikelihood(imageTag(r.image), name), "runs " + r.image}
	if numbers, _ := parseVersion(r.version); numbers != nil { // the reported version is more reliable than an image tag
		byTag.likelihood = min(byTag.likelihood, handlerPossible)
	}
	if byTag.likelihood > byVersion.likelihood {
		return byTag
	}
	return byVersion
}

// findHandlerEvidence returns the strongest evidence among the validators. It queries one node for each image.
func (vote *proposalVote) findHandlerEvidence(ctx context.Context, observed *Observation, declaredImage string) (strongest handlerEvidence) {
	inspector, canInspect := vote.session.Adapter.(chain.Inspector)
	queriedImages := map[string]bool{}
	for _, ordinal := range roster.WithoutFollowers(slices.Sorted(maps.Keys(observed.Nodes))) {
		state := observed.NodeStates.ByOrdinal[ordinal]
		running := runningBinary{image: workload.NodeContainer(state.Pod).Image}
		if queriedImages[running.image] {
			continue
		}
		queriedImages[running.image] = true
		if state.MightRunCosmovisor() {
			running.image = ""
		}
		if canInspect {
			info, _ := inspector.Inspect(ctx, census.Endpoint(vote.session.Network, ordinal)) // after an error, only the image is evidence
			running.version = info.Version
		}
		if found := running.evidenceOfHandler(vote.upgrade.Name, declaredImage); found.likelihood > strongest.likelihood {
			strongest = handlerEvidence{found.likelihood, vote.session.Layout.DisplayName(ordinal) + " " + found.evidence}
		}
	}
	return strongest
}

// checkHandler returns an error if the running binary probably has the handler of the proposed upgrade, and a warning
// if it possibly has it. A user overrides the error by adding the upgrade, with the new image, to spec.upgrades. A
// command-line flag would not do, because runs can also be started without the command line.
func (vote *proposalVote) checkHandler(ctx context.Context, observed *Observation, target Target) (warning remedy.Advice, err error) {
	entry, declaredImage := network.UpgradeEntry(vote.session.Network, target.Propose), ""
	if entry != nil {
		declaredImage = entry.Image
	}
	found := vote.findHandlerEvidence(ctx, observed, declaredImage)
	confirmed := entry != nil && (target.Image == "" || target.Image == declaredImage)
	switch {
	case found.likelihood == noEvidence:
		return remedy.None, nil
	case found.likelihood == handlerPossible, confirmed:
		return remedy.New("the running binary may have the handler %q, because %s; if it does, the chain halts after the vote",
			target.Propose, found.evidence), nil
	}
	return remedy.None, fault.New(fault.Refused, "the running binary probably has the handler %q, so the chain would halt after the vote",
		target.Propose).
		Because("%s", found.evidence).
		WithAdvice("propose a handler that only the new binary has, or deploy an image without a new handler with %s; "+
			"if the running binary lacks this handler, put {name: %q, image: %q} into spec.upgrades with %s, and %s",
			remedy.RollOutdated(), target.Propose, target.Image, edit.Network(vote.session.Network), remedy.RunCommandAgain)
}
