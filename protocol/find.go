package protocol

import (
	"path"
	"strings"
	"unicode/utf8"
)

// CheckPattern accepts a pattern for MatchName. Otherwise it returns InvalidArgument.
func CheckPattern(pattern string) error {
	if len(pattern) > MaxPatternLength || !utf8.ValidString(pattern) {
		return Errorf(InvalidArgument, "pattern %s must be valid UTF-8 of at most %d bytes", quoteShort(pattern), MaxPatternLength)
	}
	if _, err := path.Match(pattern, ""); err != nil {
		return Errorf(InvalidArgument,
			"the pattern %s is malformed; close each [ with ], and put a backslash before a [ or a backslash that is part of the name", Quote(pattern))
	}
	return nil
}

// MatchName reports whether the name of an object matches a pattern of [path.Match], in a search below prefix. A
// pattern without a slash is compared with the last part of the name, any other with the whole name. A pattern that
// begins and ends with ** is compared with all that follows the prefix, and its wildcards match slashes too. The empty
// pattern matches every name.
func MatchName(pattern, prefix, name string) bool {
	switch {
	case pattern == "":
		return true
	case strings.HasPrefix(pattern, "**") && strings.HasSuffix(pattern, "**"):
		pattern = hideSlashes(pattern)
		name = hideSlashes(strings.TrimPrefix(name, prefix))
	case !strings.Contains(pattern, "/"):
		name = path.Base(name)
	}
	matches, _ := path.Match(pattern, name)
	return matches
}

func hideSlashes(text string) string { return strings.ReplaceAll(text, "/", "\x00") }
