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

// documents reads the documents of a YAML file as nodes, which keep comments, order and style.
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

// encode writes documents.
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

// each is the tag of a list's item that is repeated for each validator, with the validator's
// number for <ordinal>.
const (
	each    = "!each"
	ordinal = "<ordinal>"
)

// What is tagged by one of these is only in the file of such a network.
const (
	newChain      = "!new"
	existingChain = "!existing"
	sharedSet     = "!shared"  // one StatefulSet runs all validators
	ownSets       = "!own"     // each has its own
	install       = "!install" // rollcall-node isn't in the chain's image
	funded        = "!funded"  // the genesis has accounts for users
)

var conditions = []string{newChain, existingChain, sharedSet, ownSets, install, funded}

// template fills the placeholders of a manifest.
type template struct {
	// is what kind of network: some of the conditions.
	is []string
	// values by their names; text, numbers, lists and maps.
	values map[string]any
	// count of validators that the items tagged !each are repeated for.
	count int
}

// fill replaces <name> by a value. What is a placeholder and nothing else becomes whatever
// the value is; the encoder quotes text that needs it, so that no value can be anything else.
func (t template) fill(n *yaml.Node) error {
	switch n.Kind {
	case yaml.ScalarNode:
		return t.scalar(n)
	case yaml.SequenceNode:
		t.choose(n, 1)
		t.repeat(n)
	case yaml.MappingNode:
		t.choose(n, 2)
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

// placeholder tells whether a text is one placeholder and nothing else.
func placeholder(text string) (name string, whole bool) {
	inner, opens := strings.CutPrefix(text, "<")
	inner, closes := strings.CutSuffix(inner, ">")
	return inner, opens && closes && inner != "" && !strings.ContainsAny(inner, "<> ")
}

// choose leaves out what is for another kind of network. An entry is one node in a list, and two
// in a map, of which the last one has the tag.
func (t template) choose(n *yaml.Node, entry int) {
	var all []*yaml.Node
	for i := 0; i < len(n.Content); i += entry {
		item := n.Content[i+entry-1]
		if slices.Contains(conditions, item.Tag) {
			if !slices.Contains(t.is, item.Tag) {
				continue
			}
			untag(item)
		}
		all = append(all, n.Content[i:i+entry]...)
	}
	n.Content = all
}

// documents leaves out the documents that are for another kind of network.
func (t template) documents(all []*yaml.Node) []*yaml.Node {
	return slices.DeleteFunc(all, func(d *yaml.Node) bool {
		t.choose(d, 1)
		return len(d.Content) == 0
	})
}

func untag(n *yaml.Node) { n.Tag, n.Style = "", n.Style&^yaml.TaggedStyle }

// repeat the items that are there for each validator.
func (t template) repeat(n *yaml.Node) {
	var all []*yaml.Node
	for _, item := range n.Content {
		if item.Tag != each {
			all = append(all, item)
			continue
		}
		untag(item)
		for o := range t.count {
			all = append(all, numbered(item, strconv.Itoa(o), o == 0))
		}
	}
	n.Content = all
}

// numbered copies a node for one validator; only the first has the comments.
func numbered(n *yaml.Node, o string, comments bool) *yaml.Node {
	c := *n
	c.Value = strings.ReplaceAll(n.Value, ordinal, o)
	if !comments {
		c.HeadComment, c.LineComment, c.FootComment = "", "", ""
	}
	c.Content = nil
	for _, child := range n.Content {
		c.Content = append(c.Content, numbered(child, o, comments))
	}
	return &c
}
