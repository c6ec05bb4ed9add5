package plan

import (
	"fmt"
	"strings"
)

// Count formats a number with a noun in the singular or plural: "1 pod", "2 pods".
func Count(n int, one string) string {
	switch {
	case n == 1:
		return "1 " + one
	case strings.HasSuffix(one, "ch"):
		return fmt.Sprintf("%d %ses", n, one)
	}
	return fmt.Sprintf("%d %ss", n, one)
}

// CountAre is like Count, and adds the verb: "1 pod is", "2 pods are".
func CountAre(n int, one string) string {
	if n == 1 {
		return Count(n, one) + " is"
	}
	return Count(n, one) + " are"
}
