// Package literal finds typed values that are taken literally, but look like a pattern, a list or months. Its functions
// return warnings, and change no value: an object's name may have any of these characters, and a setup file must give
// the same rights and delete the same objects after an upgrade.
package literal

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
)

// mistake is a suspicious pattern and its warning.
type mistake struct {
	form   *regexp.Regexp
	advice string
}

var (
	lineBreak = mistake{regexp.MustCompile(`[\r\n]`), "its line break is a part of it; give each value by itself"}
	outer     = mistake{regexp.MustCompile(`^[\s\pZ]|[\s\pZ]$`), "the space at its beginning or end is a part of it; remove that"}
	quotes    = mistake{regexp.MustCompile(`^["'].*["']$`), "its quotes are a part of it; remove them"}
	variable  = mistake{regexp.MustCompile(`\$\{|\{\{`), "variables work only in policies; write the value"}
	star      = mistake{regexp.MustCompile(`\*`), "* is not a wildcard here, and matches only a star; leave it out"}
	slash     = mistake{
		regexp.MustCompile(`^(\.?/|s3://|ashlar://)`), "names of objects do not usually begin like that; begin with the first folder, as in logs/",
	}
	paths  = mistake{regexp.MustCompile(`[,;|]|/\s`), oneValue}
	words  = mistake{regexp.MustCompile(`[,;|\s]`), oneValue}
	pairs  = mistake{regexp.MustCompile(`=.*[,;&\s][\w:.-]+=[^=]`), oneValue}
	equals = mistake{regexp.MustCompile(`^[^=]*(\s=|=\s)`), "the space beside = is a part of the key or the value; remove it"}
	// A value with equals signs is not flagged as a list, because an LDAP group name contains both commas and equals
	// signs.
	groups = mistake{regexp.MustCompile(`^[^=]*[,;][^=]*$`), oneValue}
)

const oneValue = "it is one value, not a list; give each value by itself"

func warn(what, text string, mistakes ...mistake) []string {
	for _, m := range append([]mistake{lineBreak, outer, quotes}, mistakes...) {
		if m.form.MatchString(text) {
			return []string{fmt.Sprintf("%s %s is taken literally: %s", what, protocol.Quote(text), m.advice)}
		}
	}
	return nil
}

// WarnOfPrefix warns if an object name prefix, which is matched literally, looks like a pattern, a list or a variable.
func WarnOfPrefix(text string) []string {
	return warn("the prefix", text, variable, paths, star, slash)
}

// WarnOfSuffix warns if an object name suffix, which is matched literally, looks like a pattern, a list or a variable.
func WarnOfSuffix(text string) []string { return warn("the suffix", text, variable, words, star) }

// WarnOfWord warns if a single-word value, such as an OIDC audience, looks like a pattern, a list or a variable.
func WarnOfWord(text string) []string { return warn("the value", text, variable, words, star) }

// WarnOfGroup checks the name of a group at an OIDC provider.
func WarnOfGroup(text string) []string { return warn("the group", text, variable, groups, star) }

// WarnOfPair warns of likely mistakes in a KEY=VALUE argument, such as several pairs in one value.
func WarnOfPair(text string) []string { return warn("the pair", text, pairs, equals) }

// WarnOfItem warns of stray white space in a value of a repeated flag, as left by splitting a list.
func WarnOfItem(text string) []string { return warn("the value", text) }

var (
	// escapedParts matches the parts of a glob pattern in which a comma is legitimate: escapes, character classes and
	// braces.
	escapedParts = regexp.MustCompile(`\\.|\[[^\]]*\]|\{.*\}`)
	patternList  = regexp.MustCompile(`,|(\*\.\w+|/\*\*|/)[;|\s]+\S*(\*|/$)`)
)

// IsPatternList reports whether a pattern for names looks like several, such as ".env,*.key" or "a/ b/".
func IsPatternList(text string) bool {
	return patternList.MatchString(escapedParts.ReplaceAllString(text, "x"))
}

// PatternAdvice is the hint for a user who has put several glob patterns into one flag value.
const PatternAdvice = `repeat the flag for each pattern, or put \ before a comma or a space that is a part of the name`

// WarnOfPattern warns if a glob pattern looks like a list of several patterns.
func WarnOfPattern(text string) []string {
	if IsPatternList(text) {
		return []string{protocol.Quote(text) + " is one pattern, not a list; " + PatternAdvice}
	}
	return WarnOfItem(text)
}

// WarnOfGrants checks the prefixes of grants, which are written as VERBS:PLACE.
func WarnOfGrants(texts ...string) (warnings []string) {
	for _, text := range texts {
		g, _ := access.ParseGrant(text) // The caller reports that error.
		path := strings.TrimSuffix(g.Path(), "*")
		if second := findGrant(path); second != "" {
			warnings = append(warnings, fmt.Sprintf("the prefix %s is taken literally: %s is a part of it, and allows nothing; give each permission by itself",
				protocol.Quote(path), protocol.Quote(second)))
		} else {
			warnings = append(warnings, WarnOfPrefix(path)...)
		}
	}
	return warnings
}

var laterWord = regexp.MustCompile(`[,;\s]+([^;\s]*[^,;\s])`)

// findGrant returns a word after the first in prefix that itself parses as a grant, or "". Such a word suggests that
// two grants were written as one.
func findGrant(prefix string) string {
	for _, match := range laterWord.FindAllStringSubmatch(prefix, -1) {
		word := strings.Trim(match[1], `"'`)
		if _, err := access.ParseGrant(word); err == nil {
			return word
		}
	}
	return ""
}
