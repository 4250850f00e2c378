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

// MatchName reports whether the name of an object matches a pattern of [path.Match]. A pattern without a slash is
// compared with the last part of the name, any other with the whole name. The empty pattern matches every name.
func MatchName(pattern, name string) bool {
	if pattern == "" {
		return true
	}
	if !strings.Contains(pattern, "/") {
		name = path.Base(name)
	}
	matches, _ := path.Match(pattern, name)
	return matches
}

// MatchBelow is [MatchName] in a search below prefix. There, a pattern that begins and ends with ** is compared with all
// that follows the prefix, and its wildcards match slashes too.
func MatchBelow(pattern, prefix, name string) bool {
	if strings.HasPrefix(pattern, "**") && strings.HasSuffix(pattern, "**") {
		return MatchName(hideSlashes(pattern), hideSlashes(strings.TrimPrefix(name, prefix)))
	}
	return MatchName(pattern, name)
}

func hideSlashes(text string) string { return strings.ReplaceAll(text, "/", "\x00") }
