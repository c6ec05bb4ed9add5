// Package yamltext reads and writes the YAML that users edit. It keeps every digit of a number, and limits what aliases
// and nesting can cost.
package yamltext

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/big"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v4"
)

// maxDepth is how deeply mappings and lists may be nested.
const maxDepth = 100

// Decode returns the mapping in a YAML document, with numbers as json.Number. An empty document gives nil. maxBytes
// limits the size of the text, and of its keys and values after aliases are expanded.
func Decode(text []byte, maxBytes int) (map[string]any, error) {
	if len(text) > maxBytes {
		return nil, fmt.Errorf("the document exceeds the limit of %d bytes", maxBytes)
	}
	root, err := onlyDocument(text)
	if root == nil {
		return nil, err
	}
	value, err := (&decoder{maxBytes: maxBytes}).value(root, 0)
	mapping, isMapping := value.(map[string]any)
	if err == nil && !isMapping {
		return nil, fmt.Errorf("line %d: the document is not a mapping of names to values", root.Line)
	}
	return mapping, err
}

// onlyDocument returns the content of the only document that has any; nil if there is none.
func onlyDocument(text []byte) (root *yaml.Node, _ error) {
	for documents := yaml.NewDecoder(bytes.NewReader(text)); ; {
		var document yaml.Node
		switch err := documents.Decode(&document); {
		case errors.Is(err, io.EOF):
			return root, nil
		case err != nil:
			return nil, err
		case document.Content[0].ShortTag() == "!!null":
		case root != nil:
			return nil, fmt.Errorf("line %d: a second document begins; merge it into the first, and remove the \"---\"", document.Line)
		default:
			root = document.Content[0]
		}
	}
}

type decoder struct{ maxBytes, usedBytes int }

func (d *decoder) value(n *yaml.Node, depth int) (any, error) {
	if depth > maxDepth {
		return nil, fmt.Errorf("line %d: the nesting exceeds the limit of %d levels", n.Line, maxDepth)
	}
	d.usedBytes += 1 + len(n.Value)
	if d.usedBytes > d.maxBytes {
		return nil, fmt.Errorf("with its aliases expanded, the document exceeds the limit of %d bytes", d.maxBytes)
	}
	switch n.Kind {
	case yaml.AliasNode:
		return d.value(n.Alias, depth+1)
	case yaml.MappingNode:
		return d.mapping(n, depth+1)
	case yaml.SequenceNode:
		list := make([]any, len(n.Content))
		for i, item := range n.Content {
			var err error
			if list[i], err = d.value(item, depth+1); err != nil {
				return nil, err
			}
		}
		return list, nil
	default:
		return scalar(n), nil
	}
}

func (d *decoder) mapping(n *yaml.Node, depth int) (map[string]any, error) {
	mapping := map[string]any{}
	var inherited []any // the values of merge keys, "<<"
	for i := 0; i < len(n.Content); i += 2 {
		key := n.Content[i]
		d.usedBytes += len(key.Value)
		value, err := d.value(n.Content[i+1], depth)
		if err != nil {
			return nil, err
		}
		_, isRepeated := mapping[key.Value]
		list, isList := value.([]any)
		switch {
		case key.ShortTag() == "!!merge" && isList:
			inherited = append(inherited, list...)
		case key.ShortTag() == "!!merge":
			inherited = append(inherited, value)
		case key.Kind != yaml.ScalarNode:
			return nil, fmt.Errorf("line %d: a key is not a name; quote a value that starts with \"{\"", key.Line)
		case isRepeated:
			return nil, fmt.Errorf("line %d: key %q is repeated", key.Line, key.Value)
		default:
			mapping[key.Value] = value
		}
	}
	for _, value := range inherited {
		defaults, isMapping := value.(map[string]any)
		if !isMapping {
			return nil, fmt.Errorf("line %d: \"<<\" must refer to a mapping", n.Line)
		}
		for name, value := range defaults {
			if _, isSet := mapping[name]; !isSet {
				mapping[name] = value
			}
		}
	}
	return mapping, nil
}

var (
	plainNumber = regexp.MustCompile(`^-?(0|[1-9][0-9]*)(\.[0-9]+)?$`)
	// otherDecimal matches numbers such as +5, .5 and 1e18. Leading zeros and 0x are left out: such a value is an identifier.
	otherDecimal = regexp.MustCompile(`^[-+]?((0|[1-9][0-9]{0,99})(\.[0-9]{0,99})?|\.[0-9]{1,99})([eE][-+]?[0-9]{1,2})?$`)
)

func scalar(n *yaml.Node) any {
	switch n.ShortTag() {
	case "!!null":
		return nil
	case "!!bool":
		return strings.EqualFold(n.Value, "true")
	case "!!int", "!!float":
		digits := strings.ReplaceAll(n.Value, "_", "")
		if plainNumber.MatchString(digits) {
			return json.Number(digits)
		}
		if otherDecimal.MatchString(digits) {
			number, _ := new(big.Rat).SetString(digits)
			decimals, _ := number.FloatPrec()
			return json.Number(number.FloatString(decimals))
		}
	}
	return n.Value
}

// Encode returns the JSON form of a value as YAML in block style.
func Encode[T any](value T) ([]byte, error) {
	asJSON, err := json.Marshal(value)
	if err != nil {
		return nil, err
	}
	var document yaml.Node
	if err := yaml.Unmarshal(asJSON, &document); err != nil {
		return nil, err
	}
	clearStyle(&document)
	return EncodeDocuments([]*yaml.Node{&document})
}

// EncodeDocuments returns a YAML file with these documents. It wraps no line.
func EncodeDocuments(documents []*yaml.Node) ([]byte, error) {
	return yaml.Dump(documents, yaml.WithV3Defaults(), yaml.WithIndent(2), yaml.WithLineWidth(-1), yaml.WithAllDocuments())
}

func clearStyle(n *yaml.Node) {
	n.Style = 0
	for _, child := range n.Content {
		clearStyle(child)
	}
}
