package config

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"github.com/ashlar/ashlar/protocol"
)

// MaxFileSize bounds a configuration file, in bytes.
const MaxFileSize = 1 << 20

// maxDepth bounds how deep mappings nest; no command path is deeper.
const maxDepth = 4

// Entry is one key of a file with its values: one, or several for a list.
type Entry struct {
	Key    string
	Values []string
	Line   int
}

// ReadFile reads the entries of the file at path, in the order of the file.
func ReadFile(path string) ([]Entry, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, protocol.Errorf(protocol.InvalidArgument, "configuration: %w", err)
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, MaxFileSize+1))
	if err != nil {
		return nil, protocol.Errorf(protocol.InvalidArgument, "configuration: %w", err)
	}
	entries, err := Parse(text)
	if err != nil {
		return nil, protocol.Errorf(protocol.InvalidArgument, "%s: %w", path, err)
	}
	return entries, nil
}

// Parse reads one YAML document. It consists of nested mappings whose values are scalars
// or lists of scalars. Keys are joined by dots. Aliases, other shapes and keys that occur
// twice are errors that name the line.
func Parse(text []byte) ([]Entry, error) {
	if len(text) > MaxFileSize {
		return nil, fmt.Errorf("larger than %d bytes", MaxFileSize)
	}
	root, err := DecodeYAML(text)
	if root == nil {
		return nil, err
	}
	p := parser{seen: map[string]place{}}
	err = p.parseMapping("", root, 0)
	return p.entries, err
}

var noBreakIndent = regexp.MustCompile(`(?m)^ *\x{a0}`)

// DecodeYAML returns the file's single non-empty YAML document, or nil if there is none. Its errors name the line.
func DecodeYAML(text []byte) (root *yaml.Node, err error) {
	// Reject indentation with no-break spaces, which the YAML library would treat as part of the key.
	if at := noBreakIndent.FindIndex(text); at != nil {
		return nil, fmt.Errorf("line %d: begins with a no-break space, as web pages have them; YAML is indented by plain spaces",
			1+bytes.Count(text[:at[0]], []byte("\n")))
	}
	dec := yaml.NewDecoder(bytes.NewReader(text))
	for {
		var doc yaml.Node
		switch err := dec.Decode(&doc); {
		case errors.Is(err, io.EOF):
			return root, nil
		case err != nil:
			return nil, explainYAMLError(text, err)
		case len(doc.Content) != 1 || isNull(doc.Content[0]):
		case root != nil:
			return nil, fmt.Errorf("line %d: more than one document; join them, or put each into its own file", doc.Line)
		default:
			root = doc.Content[0]
		}
	}
}

// explainYAMLError adds the line number to an error of the YAML library.
func explainYAMLError(text []byte, err error) error {
	words := strings.TrimPrefix(err.Error(), "yaml: ")
	for i, line := range strings.Split(string(text), "\n") {
		bad := func(r rune) bool { return r < ' ' && r != '\t' && r != '\r' || r == 0x7f }
		switch {
		case !utf8.ValidString(line):
			return fmt.Errorf("line %d: not valid UTF-8; save the file as UTF-8", i+1)
		case strings.ContainsFunc(line, bad):
			return fmt.Errorf("line %d: a control character; remove it", i+1)
		case strings.HasPrefix(strings.TrimLeft(line, " "), "\t") && strings.TrimSpace(line) != "":
			return fmt.Errorf("line %d: begins with a tab; YAML is indented by spaces", i+1)
		case strings.Contains(line, ":\u00a0"):
			return fmt.Errorf("line %d: a no-break space follows the colon; type a plain space", i+1)
		case strings.HasPrefix(line, "```"):
			return fmt.Errorf("line %d: ``` is Markdown, not YAML; remove such lines", i+1)
		}
	}
	if !strings.HasPrefix(words, "line ") {
		// The YAML library omits the line number if the error is on the first line.
		words = "line 1: " + words
	}
	return errors.New(words)
}

type parser struct {
	entries []Entry
	seen    map[string]place
}

// place is where a key occurs. isSection: the key has other keys below it.
type place struct {
	line      int
	isSection bool
}

func (p *parser) parseMapping(prefix string, n *yaml.Node, depth int) error {
	if n.Kind != yaml.MappingNode || depth > maxDepth {
		return fmt.Errorf("line %d: want KEY: VALUE", n.Line)
	}
	for i := 0; i+1 < len(n.Content); i += 2 {
		name, value := n.Content[i], n.Content[i+1]
		if name.Kind != yaml.ScalarNode || name.Value == "" {
			return fmt.Errorf("line %d: a key must be a plain word", name.Line)
		}
		key := prefix + name.Value
		isSection := value.Kind == yaml.MappingNode
		if first, twice := p.seen[key]; twice {
			if first.isSection != isSection {
				return fmt.Errorf("line %d: %s is on line %d already. The file holds either a value or settings below it, not both; set the value as %s",
					name.Line, protocol.Quote(key), first.line, EnvName(key))
			}
			return fmt.Errorf("line %d: key %s is on line %d already; remove one of them", name.Line, protocol.Quote(key), first.line)
		}
		p.seen[key] = place{name.Line, isSection}
		if err := p.parseValue(key, name.Line, value, depth); err != nil {
			return err
		}
	}
	return nil
}

func (p *parser) parseValue(key string, line int, n *yaml.Node, depth int) error {
	switch n.Kind {
	case yaml.MappingNode:
		return p.parseMapping(key+".", n, depth+1)
	case yaml.ScalarNode:
		if isNull(n) {
			return fmt.Errorf("line %d: key %s has no value; give it one, or remove the line", line, protocol.Quote(key))
		}
		p.entries = append(p.entries, Entry{key, []string{n.Value}, line})
		return nil
	case yaml.SequenceNode:
		values := []string{}
		for _, item := range n.Content {
			if item.Kind != yaml.ScalarNode || isNull(item) {
				return fmt.Errorf("line %d: a list can hold only plain values", item.Line)
			}
			values = append(values, item.Value)
		}
		p.entries = append(p.entries, Entry{key, values, line})
		return nil
	default:
		return fmt.Errorf("line %d: key %s: want a value, a list or a mapping", line, protocol.Quote(key))
	}
}

func isNull(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.Tag == "!!null" }
