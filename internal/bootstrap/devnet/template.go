package devnet

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

// documents parses a multi-document YAML file into nodes, which preserve comments, order and style.
func documents(text []byte) (all []*yaml.Node, err error) {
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

// encode serializes nodes as a multi-document YAML file.
func encode(all []*yaml.Node) ([]byte, error) {
	var b bytes.Buffer
	e := yaml.NewEncoder(&b)
	e.SetIndent(2)
	for _, n := range all {
		if err := e.Encode(n); err != nil {
			return nil, fmt.Errorf("write manifest: %w", err)
		}
	}
	if err := e.Close(); err != nil {
		return nil, fmt.Errorf("write manifest: %w", err)
	}
	return b.Bytes(), nil
}

// A list item with eachTag is repeated for each validator. In each copy, the validator's index replaces
// ordinalPlaceholder.
const (
	eachTag            = "!each"
	ordinalPlaceholder = "<ordinal>"
)

// These YAML tags are conditions. A tagged node is included only if its condition is true for the network.
const (
	newChain      = "!new"
	existingChain = "!existing"
	sharedSet     = "!shared"  // one StatefulSet runs all validators
	ownSets       = "!own"     // each validator has its own StatefulSet
	installsNode  = "!install" // the chain's image lacks rollcall-node
	funded        = "!funded"  // the genesis has accounts for users
)

var conditions = []string{newChain, existingChain, sharedSet, ownSets, installsNode, funded}

// template fills the placeholders of a manifest.
type template struct {
	// enabled lists the conditions that are true for the network.
	enabled []string
	// values holds a string, number, list or map for each placeholder name.
	values map[string]any
	// count is how many times an item with the tag !each is repeated.
	count int
}

// fill recursively applies the tags, and replaces each <name> with its value. A scalar that consists of a single
// placeholder takes the value's type. The YAML encoder quotes strings where necessary, so a value cannot change the
// document's structure.
func (t template) fill(n *yaml.Node) error {
	switch n.Kind {
	case yaml.ScalarNode:
		return t.scalar(n)
	case yaml.SequenceNode:
		t.applyConditions(n, 1)
		t.repeat(n)
	case yaml.MappingNode:
		t.applyConditions(n, 2)
	}
	for _, c := range n.Content {
		if err := t.fill(c); err != nil {
			return err
		}
	}
	return nil
}

func (t template) scalar(n *yaml.Node) error {
	if name, whole := placeholder(n.Value); whole {
		value, ok := t.values[name]
		if !ok {
			return fmt.Errorf("fill manifest: no value for %s", n.Value)
		}
		var v yaml.Node
		if err := v.Encode(value); err != nil {
			return fmt.Errorf("fill manifest: %s: %w", n.Value, err)
		}
		if v.Kind == yaml.SequenceNode { // a command
			v.Style = yaml.FlowStyle
		}
		v.HeadComment, v.LineComment, v.FootComment = n.HeadComment, n.LineComment, n.FootComment
		*n = v
		return nil
	}
	for name, value := range t.values {
		if text, ok := value.(string); ok {
			n.Value = strings.ReplaceAll(n.Value, "<"+name+">", text)
		}
	}
	for _, comment := range []*string{&n.HeadComment, &n.FootComment} {
		*comment = strings.ReplaceAll(*comment, "<name>", fmt.Sprint(t.values["name"]))
	}
	return nil
}

// placeholder reports whether text consists of exactly one <name>, and returns that name.
func placeholder(text string) (name string, whole bool) {
	inner, opens := strings.CutPrefix(text, "<")
	inner, closes := strings.CutSuffix(inner, ">")
	isName := inner != "" && !strings.ContainsAny(inner, "<> ")
	return inner, opens && closes && isName
}

// applyConditions removes the entries of a list or mapping whose condition is false. entrySize is the number of
// nodes per entry: 1 in a list, and 2 in a mapping, where the value has the tag.
func (t template) applyConditions(n *yaml.Node, entrySize int) {
	var all []*yaml.Node
	for i := 0; i < len(n.Content); i += entrySize {
		item := n.Content[i+entrySize-1]
		if slices.Contains(conditions, item.Tag) {
			if !slices.Contains(t.enabled, item.Tag) {
				continue
			}
			untag(item)
		}
		all = append(all, n.Content[i:i+entrySize]...)
	}
	n.Content = all
}

// documents removes the documents whose condition is false.
func (t template) documents(all []*yaml.Node) []*yaml.Node {
	return slices.DeleteFunc(all, func(d *yaml.Node) bool {
		t.applyConditions(d, 1)
		return len(d.Content) == 0
	})
}

func untag(n *yaml.Node) { n.Tag, n.Style = "", n.Style&^yaml.TaggedStyle }

// repeat replaces each list item that has the tag !each with one copy per validator.
func (t template) repeat(n *yaml.Node) {
	var all []*yaml.Node
	for _, item := range n.Content {
		if item.Tag != eachTag {
			all = append(all, item)
			continue
		}
		untag(item)
		for index := range t.count {
			all = append(all, copyForValidator(item, strconv.Itoa(index), index == 0))
		}
	}
	n.Content = all
}

// copyForValidator returns a deep copy of a node, with index in place of ordinalPlaceholder. It drops the comments
// unless keepComments is true.
func copyForValidator(n *yaml.Node, index string, keepComments bool) *yaml.Node {
	c := *n
	c.Value = strings.ReplaceAll(n.Value, ordinalPlaceholder, index)
	if !keepComments {
		c.HeadComment, c.LineComment, c.FootComment = "", "", ""
	}
	c.Content = nil
	for _, child := range n.Content {
		c.Content = append(c.Content, copyForValidator(child, index, keepComments))
	}
	return &c
}
