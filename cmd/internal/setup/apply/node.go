package apply

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/ashlar/ashlar/cmd/internal/app/spell"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// maxExpanded bounds the bytes of a file with all its aliases expanded. Each value counts nodeCost more.
	maxExpanded = 16 << 20
	nodeCost    = 16
	// maxDepth bounds how deep values nest, also through aliases.
	maxDepth = 32

	// extensionPrefix begins the names of top-level fields that only hold anchors, as in Docker Compose.
	extensionPrefix = "x-"
)

// node is a value of the file. Scalars are read as they are written, so that YAML does not turn a bucket named
// 2024 or null into something else.
type node struct {
	*yaml.Node
	// name is the YAML key of this value, for error messages.
	name string
}

func newNode(n *yaml.Node, name string) node {
	if n.Kind == yaml.AliasNode {
		n = n.Alias
	}
	return node{n, name}
}

// checkExpanded refuses a document whose aliases make it too large or endless. After it, aliases can be followed freely.
func checkExpanded(n *yaml.Node, depth int, left *int) error {
	if *left -= nodeCost + len(n.Value); *left < 0 || depth > maxDepth {
		return fmt.Errorf("line %d: with its aliases expanded, the file has more than %d bytes or %d levels", n.Line, maxExpanded, maxDepth)
	}
	for _, inner := range newNode(n, "").Content {
		if err := checkExpanded(inner, depth+1, left); err != nil {
			return err
		}
	}
	if n.Kind == yaml.AliasNode {
		*left -= len(n.Alias.Value)
	}
	return nil
}

func (n node) errorf(format string, args ...any) error {
	return fmt.Errorf("line %d: %s: %s", n.Line, n.name, fmt.Sprintf(format, args...))
}

// locate adds the line and the field to an error about the value. It returns nil for nil.
func (n node) locate(err error) error {
	if err == nil {
		return nil
	}
	return n.errorf("%s", protocol.AsError(err).Detail)
}

func (n node) isEmpty() bool { return n.Kind == yaml.ScalarNode && n.Tag == "!!null" }

// text returns a scalar, which may be empty.
func (n node) text() (string, error) {
	switch {
	case n.Kind != yaml.ScalarNode:
		return "", n.errorf("expected one value, not a list or a mapping; put a value in quotes if it has a colon and a space, or begins with a bracket")
	case !strings.HasPrefix(n.Tag, "!!") && n.Tag != "":
		return "", n.errorf("the tag %s has no meaning here; put a value that begins with ! in quotes", protocol.Quote(n.Tag))
	}
	return n.Value, nil
}

// word returns a scalar that is not empty.
func (n node) word() (string, error) {
	text, err := n.text()
	if err == nil && text == "" {
		err = n.errorf("the value is missing")
	}
	return text, err
}

// items returns the items of a list. One value counts as a list of one.
func (n node) items() []node {
	switch {
	case n.isEmpty() && n.Value == "":
		return nil
	case n.Kind != yaml.SequenceNode:
		return []node{n}
	}
	items := make([]node, len(n.Content))
	for i, item := range n.Content {
		items[i] = newNode(item, n.name)
	}
	return items
}

func (n node) words() (words []string, err error) {
	for _, item := range n.items() {
		word, err := item.word()
		if err != nil {
			return nil, err
		}
		words = append(words, word)
	}
	return words, nil
}

// entry is one field of a mapping.
type entry struct{ key, value node }

// entries returns the fields of a mapping in their order, and after them those that it merges with <<.
func (n node) entries() ([]entry, error) {
	if n.isEmpty() {
		return nil, nil
	}
	if n.Kind != yaml.MappingNode {
		return nil, n.errorf("expected indented lines of the form NAME: VALUE, with a space after the colon")
	}
	var own, merged []entry
	lines := map[string]int{}
	for pair := range slices.Chunk(n.Content, 2) {
		key := newNode(pair[0], n.name)
		name, err := key.word()
		if err != nil {
			return nil, err
		}
		if first, twice := lines[name]; twice {
			return nil, key.errorf("%s is on line %d already; remove one of them", protocol.Quote(name), first)
		}
		lines[name] = key.Line
		if key.Tag != "!!merge" {
			own = append(own, entry{key, newNode(pair[1], text.SafeName(name))})
			continue
		}
		for _, from := range newNode(pair[1], n.name).items() {
			more, err := from.entries()
			if err != nil {
				return nil, err
			}
			merged = append(merged, more...)
		}
	}
	for _, e := range merged {
		if _, overridden := lines[e.key.Value]; !overridden {
			own, lines[e.key.Value] = append(own, e), e.key.Line
		}
	}
	return own, nil
}

// fields returns the values of a mapping by their names, and refuses names that are not known.
func (n node) fields(known ...string) (map[string]node, error) {
	entries, err := n.entries()
	if err != nil {
		return nil, err
	}
	return selectFields(entries, known)
}

func selectFields(entries []entry, known []string) (map[string]node, error) {
	fields := map[string]node{}
	for _, e := range entries {
		if !slices.Contains(known, e.key.Value) {
			return nil, e.key.errorf("unknown field %s; %s", protocol.Quote(e.key.Value), suggest(e.key.Value, known))
		}
		fields[e.key.Value] = e.value
	}
	return fields, nil
}

// synonyms maps terms from S3, other stores and common usage to the setup file's field names, for suggestions in
// errors.
var synonyms = map[string]string{
	"replication-factor": "copies", "replicas": "copies", "redundancy": "copies", "write-quorum": "quorum", "grace": "gc-grace",
	"erasure-coding": "code", "public": "acl", "grants": "allow", "access-key": "id", "secret-key": "secret-file",
	"allowedorigins": "origins", "allowedmethods": "methods", "allowedheaders": "headers", "maxageseconds": "max-age",
	"allowed-origins": "origins", "allowed-methods": "methods", "allowed-headers": "headers",
}

// suggest returns a hint for an unknown word: the closest valid word, if any, and the list of all choices.
func suggest(typed string, known []string) string {
	all := "the choices are " + strings.Join(known, ", ")
	typed = strings.ReplaceAll(strings.ToLower(typed), "_", "-")
	near := synonyms[typed]
	if at := slices.IndexFunc(known, func(word string) bool { return strings.EqualFold(word, typed) }); at >= 0 {
		near = known[at]
	}
	if !slices.Contains(known, near) {
		near = spell.Nearest(typed, known, nil)
	}
	if near == "" {
		return all
	}
	return "did you mean " + near + "? T" + all[1:]
}

// oneOf returns a parser for one of some words.
func oneOf[T ~string](choices ...T) func(node) (T, error) {
	return func(n node) (T, error) {
		word, err := n.word()
		if err != nil {
			return "", err
		}
		if i := slices.IndexFunc(choices, func(c T) bool { return strings.EqualFold(string(c), word) }); i >= 0 {
			return choices[i], nil
		}
		known := make([]string, len(choices))
		for i, c := range choices {
			known[i] = string(c)
		}
		return "", n.errorf("unknown value %s; %s", protocol.Quote(word), suggest(word, known))
	}
}

// parseWith adapts the parser of a flag to a YAML scalar.
func parseWith[T any](parse func(string) (T, error)) func(node) (T, error) {
	return func(n node) (value T, err error) {
		word, err := n.word()
		if err != nil {
			return value, err
		}
		value, err = parse(word)
		return value, n.locate(err)
	}
}

// expect is parseWith for a parser whose error only says what the value should be.
func expect[T any](parse func(string) (T, error)) func(node) (T, error) {
	return parseWith(func(word string) (T, error) {
		value, err := parse(word)
		if err != nil {
			err = fmt.Errorf("expected %w", err)
		}
		return value, err
	})
}

// parseTime returns a parser for a time from 0 to most that is a multiple of unit.
func parseTime(unit, most time.Duration) func(node) (time.Duration, error) {
	return parseWith(func(word string) (time.Duration, error) {
		d, err := text.ParseDuration(word)
		if err == nil && (d < 0 || d > most || d%unit != 0) {
			err = fmt.Errorf("expected a time from 0s to %s in steps of %s, not %s", text.Duration(most), unit, protocol.Quote(word))
		}
		return d, err
	})
}
