package jsonbody

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/ashlar/ashlar/protocol"
)

// maxJSONDepth bounds the nesting of a JSON body; Ashlar's messages need far less.
const maxJSONDepth = 16

func invalid(format string, args ...any) error {
	return protocol.Errorf(protocol.InvalidArgument, format, args...)
}

// Check accepts text that is exactly one JSON value and means the same to every reader.
// encoding/json accepts more: it replaces invalid UTF-8 by U+FFFD, so that two names can
// become one, and of duplicate names, in any case, it keeps the last.
func Check(text []byte) error {
	_, err := parse(text)
	return err
}

// Memory returns an upper bound of the memory that Check and Decode need for text, in bytes.
func Memory(text []byte) int {
	const perByte, perObject, perValue = 6, 512, 64
	count := func(c byte) int { return bytes.Count(text, []byte{c}) }
	return perByte*len(text) + perObject*count('{') + perValue*(count(',')+count('['))
}

// parse reads one JSON value into maps, slices, strings and json.Numbers.
func parse(text []byte) (any, error) {
	if err := checkText(text); err != nil {
		return nil, err
	}
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	tree, err := readTree(d, 0)
	switch {
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return nil, invalid("unexpected end of JSON input")
	case err != nil:
		return nil, invalid("%s", protocol.AsError(err).Detail)
	}
	if rest := bytes.TrimLeft(text[d.InputOffset():], " \t\r\n"); len(rest) > 0 {
		return nil, invalid("unexpected data after the JSON value, at byte %d", len(text)-len(rest))
	}
	return tree, nil
}

// checkText refuses what a JSON reader would replace by U+FFFD: invalid UTF-8, and
// escapes of half a character (RFC 8259, 8.1 and 8.2).
func checkText(text []byte) error {
	for i := 0; i < len(text); {
		switch c := text[i]; {
		case c == '\\':
			n := escapeLength(text[i:])
			if n == 0 {
				return invalid("the escape at byte %d is an unpaired UTF-16 surrogate; write both halves, or the character itself", i)
			}
			i += n
		case c < utf8.RuneSelf:
			i++
		default:
			r, n := utf8.DecodeRune(text[i:])
			if r == utf8.RuneError && n == 1 {
				return invalid("JSON must be UTF-8; byte %d (%#02x) is not", i, c)
			}
			i += n
		}
	}
	return nil
}

// escapeLength returns the length of the escape at the start of text, and 0 for half of a
// surrogate pair. It leaves invalid escapes to the parser.
func escapeLength(text []byte) int {
	first, ok := parseCodeUnit(text)
	if !ok {
		return min(2, len(text))
	}
	if !utf16.IsSurrogate(first) {
		return 6
	}
	if second, ok := parseCodeUnit(text[6:]); ok && utf16.DecodeRune(first, second) != utf8.RuneError {
		return 12
	}
	return 0
}

// parseCodeUnit parses \uXXXX.
func parseCodeUnit(text []byte) (rune, bool) {
	if len(text) < 6 || text[0] != '\\' || text[1] != 'u' {
		return 0, false
	}
	n, err := strconv.ParseUint(string(text[2:6]), 16, 16)
	return rune(n), err == nil
}

// readTree reads one JSON value. Unlike encoding/json, it refuses names that occur twice
// in an object, in any case.
func readTree(d *json.Decoder, depth int) (any, error) {
	if depth > maxJSONDepth {
		return nil, invalid("a JSON body must be nested at most %d levels deep", maxJSONDepth)
	}
	token, err := d.Token()
	if err != nil {
		return nil, err
	}
	switch token {
	case json.Delim('{'):
		return readObject(d, depth)
	case json.Delim('['):
		list := []any{}
		for d.More() {
			value, err := readTree(d, depth+1)
			if err != nil {
				return nil, err
			}
			list = append(list, value)
		}
		_, err = d.Token()
		return list, err
	}
	return token, nil
}

func readObject(d *json.Decoder, depth int) (any, error) {
	object, seen := map[string]any{}, map[string]bool{}
	for d.More() {
		token, err := d.Token()
		if err != nil {
			return nil, err
		}
		name, _ := token.(string)
		folded := strings.ToLower(name)
		if seen[folded] {
			return nil, invalid("the name %s occurs twice", protocol.Quote(name))
		}
		seen[folded] = true
		if object[name], err = readTree(d, depth+1); err != nil {
			return nil, err
		}
	}
	_, err := d.Token()
	return object, err
}
