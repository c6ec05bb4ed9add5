package plan

import (
	"fmt"
	"strings"
)

// CountNoun formats a number with a noun in the singular or plural: "1 pod", "2 pods".
func CountNoun(count int, singular string) string {
	switch {
	case count == 1:
		return "1 " + singular
	case strings.HasSuffix(singular, "ch"):
		return fmt.Sprintf("%d %ses", count, singular)
	}
	return fmt.Sprintf("%d %ss", count, singular)
}

// CountNounWithVerb is like CountNoun, and adds the verb: "1 pod is", "2 pods are".
func CountNounWithVerb(count int, singular string) string {
	if count == 1 {
		return CountNoun(count, singular) + " is"
	}
	return CountNoun(count, singular) + " are"
}
