package awsquery

import (
	"cmp"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

const (
	// MaxSize bounds the query and the body of a request together, in bytes.
	MaxSize = 256 << 10
	// maxParams bounds the parameters of a request.
	maxParams = 1000
)

// Params are the parameters of a request, by name.
type Params map[string]string

// Parse reads form-encoded texts, such as a query and a body. A name may be repeated only with the same value.
func Parse(texts ...string) (Params, error) {
	p, size, count := Params{}, 0, 0
	for _, text := range texts {
		if size += len(text); size > MaxSize {
			return nil, Errorf(http.StatusRequestEntityTooLarge, "RequestEntityTooLarge", "the parameters of a request must total at most %d bytes", MaxSize)
		}
		for pair := range strings.SplitSeq(text, "&") {
			if pair == "" {
				continue
			}
			if count++; count > maxParams {
				return nil, malformed("a request must have at most %d parameters", maxParams)
			}
			if err := p.add(pair); err != nil {
				return nil, err
			}
		}
	}
	return p, nil
}

// add parses one name=value pair. Its errors omit the value, which may be a secret token.
func (p Params) add(pair string) error {
	rawName, rawValue, _ := strings.Cut(pair, "=")
	name, nameErr := url.QueryUnescape(rawName)
	value, valueErr := url.QueryUnescape(rawValue)
	if nameErr != nil || valueErr != nil || !utf8.ValidString(name) || !utf8.ValidString(value) {
		return malformed("the parameter %.64q is not UTF-8, or has invalid percent-encoding", rawName)
	}
	if old, repeated := p[name]; repeated && old != value {
		return malformed("the parameter %.64q has several values", name)
	}
	p[name] = value
	return nil
}

func malformed(format string, args ...any) error {
	return Errorf(http.StatusBadRequest, "MalformedQueryString", format, args...)
}

// Require returns a ValidationError if one of the parameters is missing or empty.
func (p Params) Require(names ...string) error {
	for _, name := range names {
		if p[name] == "" {
			return Invalid("the parameter %s is missing", name)
		}
	}
	return nil
}

// Int returns a number from least to most, or fallback if the parameter is missing.
func (p Params) Int(name string, least, most, fallback int) (int, error) {
	text, found := p[name]
	if !found {
		return fallback, nil
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < least || n > most {
		return 0, Invalid("%s must be a number from %d to %d, not %.64q", name, least, most, text)
	}
	return n, nil
}

// List returns the values of NAME.member.1, NAME.member.2 and so on, in the order of Members.
func (p Params) List(name string) (values []string) {
	for _, member := range p.Members(name) {
		values = append(values, member[""])
	}
	return values
}

// Members returns a list of structures: NAME.member.1.Key is the field Key of the first. Members after a gap in the
// numbering are kept, because dropping one could drop an access restriction.
func (p Params) Members(name string) []Params {
	byNumber := map[string]Params{}
	for key, value := range p {
		rest, found := strings.CutPrefix(key, name+".member.")
		if !found {
			continue
		}
		number, field, _ := strings.Cut(rest, ".")
		if byNumber[number] == nil {
			byNumber[number] = Params{}
		}
		byNumber[number][field] = value
	}
	var members []Params
	for _, number := range slices.SortedFunc(maps.Keys(byNumber), compareNumbers) {
		members = append(members, byNumber[number])
	}
	return members
}

func compareNumbers(a, b string) int { return cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(a, b)) }
