package network

import (
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/textfile"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// This file converts the status that earlier releases have stored; see SchemaUpgrades.

// convertOperations gives the message of a run that has died its present prefix, and removes control characters from the user's
// name. It also removes the failure details that a release without that field has left in the record of a later operation.
func convertOperations(object map[string]any) (changed bool) {
	last, _, _ := unstructured.NestedFieldNoCopy(object, "status", "lastOperation")
	for _, op := range append(statusList(object, "history"), last) {
		op, _ := op.(map[string]any)
		message, _ := op["message"].(string)
		if step, found := strings.CutPrefix(message, "the run ended without a word in step "); found {
			op["message"], changed = ReasonRunDied+": the run ended unexpectedly in step "+step, true
		}
		if user, _ := op["user"].(string); textfile.Line(user) != user {
			op["user"], changed = textfile.Line(user), true
		}
		if failure, found := op["failure"].(map[string]any); found && failure["token"] != op["token"] {
			delete(op, "failure")
			changed = true
		}
	}
	return changed
}

// convertExternalNote rewords the note by which the condition Drifted records that external validators have been reported.
func convertExternalNote(object map[string]any) (changed bool) {
	const earlier, present = "others have validators in consensus, too", "ForeignValidator: the consensus set also has external validators"
	for _, condition := range statusList(object, "conditions") {
		condition, _ := condition.(map[string]any)
		if message, _ := condition["message"].(string); strings.Contains(message, earlier) {
			condition["message"], changed = strings.Replace(message, earlier, present, 1), true
		}
	}
	return changed
}

// restoreUpgradeRecords adds the records that a status of at most eight upgrades has dropped. Those are the entries of spec.upgrades on the
// far side of the oldest record, in whichever order the user has listed them. Their heights are lost.
func restoreUpgradeRecords(object map[string]any) (changed bool) {
	records := statusList(object, "upgrades")
	if _, isCurrent, _ := unstructured.NestedFieldNoCopy(object, "status", "crdRevision"); isCurrent || len(records) != recentUpgrades {
		return false
	}
	entries, _, _ := unstructured.NestedSlice(object, "spec", "upgrades")
	nameOf := func(item any) any {
		fields, _ := item.(map[string]any)
		return fields["name"]
	}
	indexIn := func(list []any, item any) int {
		return slices.IndexFunc(list, func(other any) bool { return nameOf(other) == nameOf(item) })
	}
	newest, oldest := indexIn(entries, records[0]), indexIn(entries, records[len(records)-1])
	if oldest < 0 {
		return false
	}
	older := entries[oldest+1:]
	if newest < 0 || newest > oldest {
		older = entries[:oldest]
		slices.Reverse(older)
	}
	for _, entry := range older {
		if indexIn(records, entry) < 0 {
			records = append(records, map[string]any{"name": nameOf(entry), "height": int64(0), "applied": true, "unvoted": true})
		}
	}
	return len(records) > recentUpgrades && unstructured.SetNestedSlice(object, records, "status", "upgrades") == nil
}

// statusList returns a list of the status. Its entries are not copies.
func statusList(object map[string]any, name string) []any {
	field, _, _ := unstructured.NestedFieldNoCopy(object, "status", name)
	list, _ := field.([]any)
	return list[:len(list):len(list)]
}
