package devnet

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"
)

// This file implements the small template language of network.yaml. It works on parsed YAML, so that the generated
// manifest keeps its comments. A placeholder is a word in angle brackets, such as <chainID>, and YAML tags such as !new mark the parts
// that are conditional or repeated.

// parseDocuments parses a multi-document YAML file into nodes, which preserve comments, order and style.
func parseDocuments(text []byte) (all []*yaml.Node, err error) {
	d := yaml.NewDecoder(bytes.NewReader(text))
	for {
		var n yaml.Node
		err := d.Decode(&n)
		if errors.Is(err, io.EOF) {
			return all, nil
		}
		if err != nil {
			return nil, fmt.Errorf("read manifest: %w", err)
		}
		all = append(all, &n)
	}
}

// A list item with tagEach is repeated for each validator. In each copy, the validator's index replaces
// ordinalPlaceholder.
const (
	tagEach            = "!each"
	ordinalPlaceholder = "<ordinal>"
)

// These YAML tags are conditions. A tagged node is included only if its condition is true for the network.
const (
	tagNewChain                = "!new"
	tagExistingChain           = "!existing"
	tagSharedStatefulSet       = "!shared"    // one StatefulSet runs all validators
	tagStatefulSetPerValidator = "!own"       // each validator has its own StatefulSet
	tagInstallsWrapper         = "!install"   // the chain's image lacks rollcall-node, so an init container installs it
	tagFundedAccounts          = "!funded"    // the genesis has accounts for users
	tagOwnsNamespace           = "!namespace" // the manifest creates the namespace, and its deletion deletes the keys and the volumes
)

// conditionTags lists all tags that are conditions.
var conditionTags = []string{
	tagNewChain, tagExistingChain, tagSharedStatefulSet, tagStatefulSetPerValidator, tagInstallsWrapper, tagFundedAccounts, tagOwnsNamespace,
}

// template fills the placeholders of a manifest.
type template struct {
	// trueConditions lists the conditions that are true for the network.
	trueConditions []string
	// values holds a string, number, list or map for each placeholder name.
	values map[string]any
	// repeatCount is how many times an item with the tag !each is repeated.
	repeatCount int
}

// fill recursively applies the tags, and replaces each placeholder with its value. A scalar that consists of a single
// placeholder takes the value's type. The YAML encoder quotes strings where necessary, so a value cannot change the
// document's structure.
func (t template) fill(n *yaml.Node) error {
	switch n.Kind {
	case yaml.ScalarNode:
		return t.fillScalar(n)
	case yaml.SequenceNode:
		const nodesPerItem = 1
		t.applyConditions(n, nodesPerItem)
		t.repeatItems(n)
	case yaml.MappingNode:
		const nodesPerKeyAndValue = 2
		t.applyConditions(n, nodesPerKeyAndValue)
	}
	for _, c := range n.Content {
		if err := t.fill(c); err != nil {
			return err
		}
	}
	return nil
}

func (t template) fillScalar(n *yaml.Node) error {
	if name, isPlaceholder := parsePlaceholder(n.Value); isPlaceholder {
		value, ok := t.values[name]
		if !ok {
			return fmt.Errorf("fill manifest: no value for %s", n.Value)
		}
		var replacement yaml.Node
		if err := replacement.Encode(value); err != nil {
			return fmt.Errorf("fill manifest: %s: %w", n.Value, err)
		}
		if replacement.Kind == yaml.SequenceNode { // print a list, such as a command, on one line
			replacement.Style = yaml.FlowStyle
		}
		replacement.HeadComment, replacement.LineComment, replacement.FootComment = n.HeadComment, n.LineComment, n.FootComment
		*n = replacement
		return nil
	}
	for name, value := range t.values {
		if str, ok := value.(string); ok {
			n.Value = strings.ReplaceAll(n.Value, "<"+name+">", str)
		}
	}
	for _, comment := range []*string{&n.HeadComment, &n.FootComment} {
		*comment = strings.ReplaceAll(*comment, "<name>", fmt.Sprint(t.values["name"]))
	}
	return nil
}

// parsePlaceholder reports whether value consists of exactly one placeholder, and returns its name without the angle brackets.
func parsePlaceholder(value string) (name string, isPlaceholder bool) {
	inner, opens := strings.CutPrefix(value, "<")
	inner, closes := strings.CutSuffix(inner, ">")
	isName := inner != "" && !strings.ContainsAny(inner, "<> ")
	return inner, opens && closes && isName
}

// applyConditions removes the entries of a list or mapping whose condition is false. entrySize is the number of
// nodes per entry: 1 in a list, and 2 in a mapping, where the value has the tag.
func (t template) applyConditions(n *yaml.Node, entrySize int) {
	var kept []*yaml.Node
	for i := 0; i < len(n.Content); i += entrySize {
		item := n.Content[i+entrySize-1]
		if slices.Contains(conditionTags, item.Tag) {
			if !slices.Contains(t.trueConditions, item.Tag) {
				continue
			}
			removeTag(item)
		}
		kept = append(kept, n.Content[i:i+entrySize]...)
	}
	n.Content = kept
}

// filterDocuments removes the documents whose condition is false.
func (t template) filterDocuments(all []*yaml.Node) []*yaml.Node {
	return slices.DeleteFunc(all, func(d *yaml.Node) bool {
		t.applyConditions(d, 1)
		return len(d.Content) == 0
	})
}

func removeTag(n *yaml.Node) { n.Tag, n.Style = "", n.Style&^yaml.TaggedStyle }

// repeatItems replaces each list item that has the tag !each with one copy per validator.
func (t template) repeatItems(n *yaml.Node) {
	var items []*yaml.Node
	for _, item := range n.Content {
		if item.Tag != tagEach {
			items = append(items, item)
			continue
		}
		removeTag(item)
		for index := range t.repeatCount {
			items = append(items, copyForValidator(item, strconv.Itoa(index), index == 0))
		}
	}
	n.Content = items
}

// copyForValidator returns a deep copy of a node, with index in place of ordinalPlaceholder. It drops the comments
// unless keepComments is true.
func copyForValidator(n *yaml.Node, index string, keepComments bool) *yaml.Node {
	clone := *n
	clone.Value = strings.ReplaceAll(n.Value, ordinalPlaceholder, index)
	if !keepComments {
		clone.HeadComment, clone.LineComment, clone.FootComment = "", "", ""
	}
	clone.Content = nil
	for _, child := range n.Content {
		clone.Content = append(clone.Content, copyForValidator(child, index, keepComments))
	}
	return &clone
}
