package main

import (
	"bytes"
	"go/ast"
	"go/parser"
	"go/token"
	"path"
	"regexp"
	"strings"
)

// kind decides which parts of a file users read.
type kind int

const (
	ignored  kind = iota
	markdown      // prose, and the comments in code blocks
	goSource      // string literals with a space, descriptions in api, package comments of steps
	manifest      // everything but YAML keys and names
	script        // string literals with a space
	page          // everything but tags
)

var (
	product     = regexp.MustCompile(`^(api|cmd|internal|steps|manifests|workflows|tools/templates)/`)
	testSupport = regexp.MustCompile(`_test\.go$`)
	stepPackage = regexp.MustCompile(`^steps/[^/]+/[^/]+$`)

	// The text of a generated file is reported at its source.
	generated = regexp.MustCompile(`\A(<!-- Code generated |---\napiVersion: apiextensions)`)

	codeSpan      = regexp.MustCompile("`[^`\n]*(\n[^`\n]+)?`")
	codeBlock     = regexp.MustCompile("(?ms)^ *```.*?\\n *```")
	shellComment  = regexp.MustCompile(`(?m)(^|\s)# .*$`)
	linkTarget    = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	commentMarker = regexp.MustCompile(`(?m)^[ \t]*(#|//)`)
	yamlKey       = regexp.MustCompile(`(?m)(^[ \t-]*|[{,] *)"?\w+"?:`)
	yamlName      = regexp.MustCompile(`\bname: [\w-]+`)
	htmlTag       = regexp.MustCompile(`<[^>]*>`)
	scriptToken   = regexp.MustCompile(`//.*|(?s:/\*.*?\*/)|"(\\.|[^"\\\n])*"|'(\\.|[^'\\\n])*'|` + "`[^`]*`")
	interpolation = regexp.MustCompile(`\$\{[^}]*\}`)
)

func kindOf(name string) kind {
	extension := path.Ext(name)
	if extension == ".md" {
		return markdown
	}
	if !product.MatchString(name) || testSupport.MatchString(name) {
		return ignored
	}
	return map[string]kind{".go": goSource, ".yaml": manifest, ".json": manifest, ".js": script, ".html": page}[extension]
}

// userText returns a copy of source in which every byte that users do not read is zero, so offsets stay valid.
func userText(name string, source []byte) ([]byte, error) {
	if generated.Match(source) {
		return nil, nil
	}
	text := bytes.Clone(source)
	switch kindOf(name) {
	case markdown:
		for _, block := range codeBlock.FindAllIndex(source, -1) {
			clear(text[block[0]:block[1]])
			for _, at := range shellComment.FindAllIndex(source[block[0]:block[1]], -1) {
				copy(text[block[0]+at[0]:], source[block[0]+at[0]:block[0]+at[1]])
			}
		}
		hideMatches(text, linkTarget)
	case goSource:
		if err := keepGoText(name, source, text); err != nil {
			return nil, err
		}
	case manifest:
		hideMatches(text, yamlName)
		hideMatches(text, yamlKey)
	case script:
		clear(text)
		for _, at := range scriptToken.FindAllIndex(source, -1) {
			if source[at[0]] != '/' {
				keepLiteral(source, text, at[0], at[1])
			}
		}
		hideMatches(text, interpolation)
	case page:
		hideMatches(text, htmlTag)
	}
	hideMatches(text, codeSpan)
	// A phrase may continue on the next line of a comment.
	return commentMarker.ReplaceAllFunc(text, func(marker []byte) []byte { return bytes.Repeat([]byte(" "), len(marker)) }), nil
}

func keepGoText(name string, source, text []byte) error {
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, name, source, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		return err
	}
	clear(text)
	positions := files.File(file.Pos())
	keepComment := func(group *ast.CommentGroup) {
		if group != nil {
			start, end := positions.Offset(group.Pos()), positions.Offset(group.End())
			copy(text[start:], source[start:end])
		}
	}
	api := strings.HasPrefix(name, "api/")
	if api || stepPackage.MatchString(name) {
		keepComment(file.Doc)
	}
	ast.Inspect(file, func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.BasicLit:
			if node.Kind == token.STRING {
				keepLiteral(source, text, positions.Offset(node.Pos()), positions.Offset(node.End()))
			}
		case *ast.GenDecl:
			if api && node.Tok == token.TYPE {
				keepComment(node.Doc)
			}
		case *ast.Field:
			if api {
				keepComment(node.Doc)
			}
		}
		return true
	})
	return nil
}

// keepLiteral copies the quoted string source[start:end] into text, unless it is a single word such as a key.
func keepLiteral(source, text []byte, start, end int) {
	if content := source[start+1 : end-1]; bytes.ContainsRune(content, ' ') {
		copy(text[start+1:], strings.NewReplacer(`\n`, "  ", `\t`, "  ").Replace(string(content)))
	}
}

func hideMatches(text []byte, pattern *regexp.Regexp) {
	for _, at := range pattern.FindAllIndex(text, -1) {
		clear(text[at[0]:at[1]])
	}
}
