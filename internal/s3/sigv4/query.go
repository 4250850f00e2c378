package sigv4

import (
	"cmp"
	"net/url"
	"slices"
	"strings"
)

// Parameter is one decoded parameter of a query.
type Parameter struct{ Name, Value string }

// Parameters are those of a query, in its order.
type Parameters []Parameter

// ParseQuery reads a query. A semicolon is a character like any other.
func ParseQuery(raw string) (Parameters, error) {
	var out Parameters
	for pair := range strings.SplitSeq(raw, "&") {
		if pair == "" {
			continue
		}
		name, value, _ := strings.Cut(pair, "=")
		n, err := url.QueryUnescape(name)
		v, err2 := url.QueryUnescape(value)
		if err != nil || err2 != nil {
			return nil, refuse("InvalidURI", "the query has invalid percent-encoding: %q", pair)
		}
		out = append(out, Parameter{n, v})
	}
	return out, nil
}

func (p Parameters) index(name string) int {
	return slices.IndexFunc(p, func(one Parameter) bool { return one.Name == name })
}

// Has reports whether there is a parameter with this name.
func (p Parameters) Has(name string) bool { return p.index(name) >= 0 }

// Get returns the first value of a parameter, or an empty string.
func (p Parameters) Get(name string) string {
	if at := p.index(name); at >= 0 {
		return p[at].Value
	}
	return ""
}

// repeats says how a client signs a parameter that has several values.
type repeats int

const (
	// sortedValues sorts the values of a repeated parameter, as the SigV4 specification requires.
	sortedValues repeats = iota
	// sentValues keeps the values of a repeated parameter in the order sent, like clients that sign with Go's
	// url.Values.
	sentValues
	// firstValue signs only the first value of a repeated parameter, as S3 itself does. The other values must therefore
	// never affect the request.
	firstValue
)

// canonicalQuery returns the signed parameters, escaped and sorted. repeated means that a parameter has several values,
// so the result depends on the argument named how.
func (s *Signature) canonicalQuery(how repeats) (pairs Parameters, repeated bool) {
	for _, p := range s.query {
		if !s.presigned || p.Name != "X-Amz-Signature" {
			pairs = append(pairs, Parameter{Escape(p.Name, false), Escape(p.Value, false)})
		}
	}
	// Sort by parameter name rather than by the whole pair, so that select= comes before select-type=2.
	slices.SortStableFunc(pairs, func(a, b Parameter) int {
		if how == sortedValues {
			return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.Value, b.Value))
		}
		return strings.Compare(a.Name, b.Name)
	})
	for i := 1; i < len(pairs); i++ {
		repeated = repeated || pairs[i].Name == pairs[i-1].Name
	}
	if how == firstValue {
		pairs = slices.CompactFunc(pairs, func(a, b Parameter) bool { return a.Name == b.Name })
	}
	return pairs, repeated
}
