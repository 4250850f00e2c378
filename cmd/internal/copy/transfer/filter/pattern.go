package filter

import (
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/ashlar/ashlar/protocol"
)

type pattern struct {
	expression *regexp.Regexp
	// start is the common prefix of all matching names. It may be empty.
	start string
	// isOpen means that if a name matches, so does every name that has it as a prefix.
	isOpen bool
}

func parsePattern(text string) (p pattern, err error) {
	refuse := func(why string) (pattern, error) {
		return pattern{}, protocol.Errorf(protocol.InvalidArgument, "the pattern %s %s", protocol.Quote(text), why)
	}
	switch {
	case text == "":
		return refuse("is empty")
	case !utf8.ValidString(text):
		return refuse("is not valid UTF-8; write ? for each other byte")
	case strings.HasPrefix(text, "./"):
		return refuse(`begins with "./"; write "/" for the top of the source`)
	}
	rest := text
	if strings.HasSuffix(rest, "/") {
		rest += "**"
	}
	out := `(?s)(?:^|/)`
	if below, anchored := strings.CutPrefix(rest, "/"); anchored {
		out, rest, p.start = `(?s)^`, below, below[:strings.IndexAny(below+"*", `*?[{\`)]
	}
	braces := 0
	for rest != "" {
		part, n := "", 1
		switch c := rest[0]; {
		case strings.HasPrefix(rest, "**"):
			part, n, p.isOpen = ".*", 2, rest == "**"
		case c == '*':
			part = "[^/]*"
		case c == '?':
			part = "[^/]"
		case c == '[':
			if n = strings.IndexByte(rest, ']') + 1; n == 0 {
				return refuse(`has a [ without a ]; write \[ for the character itself`)
			}
			if part = rest[:n]; part[1] == '!' {
				part = "[^" + part[2:]
			}
			if _, err := regexp.Compile(part); err != nil {
				return refuse("has " + part + ", which is not a set of characters such as [a-z]")
			}
		case c == '{':
			part, braces = "(?:", braces+1
		case c == ',' && braces > 0:
			part = "|"
		case c == '}' && braces > 0:
			part, braces = ")", braces-1
		case rest == `\`:
			return refuse(`ends in \; write / between folders`)
		case c == '\\':
			part, n = regexp.QuoteMeta(rest[1:2]), 2
		default:
			part = regexp.QuoteMeta(rest[:1])
		}
		out, rest = out+part, rest[n:]
	}
	if braces > 0 {
		return refuse(`has a { without a }; write \{ for the character itself`)
	}
	if p.expression, err = regexp.Compile(out + "$"); err != nil {
		return refuse("is too complex")
	}
	return p, nil
}
