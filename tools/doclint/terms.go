package main

import (
	"bytes"
	"fmt"
	"regexp"
	"strings"
)

// term is a phrase that the Kubernetes and Cosmos SDK documentation would not use.
type term struct {
	phrase *regexp.Regexp
	use    string
}

// phrases compiles a pattern that matches whole words in any case. A space in it also matches a line break.
func phrases(pattern string) *regexp.Regexp {
	return regexp.MustCompile(`(?i)\b(?:` + strings.ReplaceAll(pattern, " ", `\s+`) + `)\b`)
}

var terms = []term{
	{phrases(`(a|one|each|every|last|next|first|another) look|look(s|ed|ing)? (at|again)`), "check, poll or reconciliation"},
	{phrases(`wish(es|ed)?|(is|are|was|were) wanted|wanted (count|number|validators?)`), "desired"},
	{phrases(`tell(s|ing)?|told`), "report, return or log"},
	{phrases(`say(s|ing)?|said`), "specify, report or print"},
	{phrases(`mend(s|ed|ing)?`), "fix"},
	{phrases(`(some|no|any|every)body|whoever`), "the noun: user, validator, controller or run"},
	{phrases(`anew`), "again, or recreated"},
	{phrases(`apart by (commas|spaces|a)`), "comma-separated"},
	{phrases(`the right to|rights`), "permission"},
	{phrases(`at work`), "in progress"},
	{phrases(`(go|goes|going|went) on`), "continue"},
	{phrases(`puts? ((it|them) )?back`), "roll back, or restore"},
	{phrases(`(a|by) hand`), "manually, or a manual change"},
	{phrases(`machines?`), "Kubernetes node, or host"},
	{phrases(`programs?`), "binary"},
	{phrases(`definitions`), "CRDs"},
	{phrases(`the record`), "the ValidatorNetwork's status"},
	{phrases(`(un)?park(s|ed|ing)?`), "pause the rollout"},
	{phrases(`chain (stands|stood)|standstill`), "is halted"},
	{phrases(`at once`), "immediately, or concurrently"},
	{phrases(`rehears(al|als|e|es|ed)`), "simulation"},
	{phrases(`last words`), "termination message"},
	{phrases(`story`), "history"},
	{phrases(`patience`), "timeout"},
	{phrases(`folders?`), "directory"},
	{phrases(`processors?`), "CPU, or architecture"},
}

// standard matches released names and ordinary uses that contain a term.
var standard = phrases(`new definitions|resource definitions|(virtual|state|Linux|local|your) machines?`)

func checkTerms(text []byte) []finding {
	text = bytes.Clone(text)
	hideMatches(text, standard)
	var findings []finding
	for _, t := range terms {
		for _, at := range t.phrase.FindAllIndex(text, -1) {
			if !partOfName(text, at[0], at[1]) {
				found := strings.Join(strings.Fields(string(text[at[0]:at[1]])), " ")
				findings = append(findings, finding{at[0], fmt.Sprintf("%q: use %s", found, t.use)})
			}
		}
	}
	return findings
}

// partOfName reports whether text[start:end] belongs to a name such as find-machines or .Program.
func partOfName(text []byte, start, end int) bool {
	return start > 0 && strings.IndexByte("-./${", text[start-1]) >= 0 ||
		end < len(text) && strings.IndexByte("-/=", text[end]) >= 0
}
