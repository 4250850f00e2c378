// Package literal refuses typed values that may mean two things: a name that looks like a pattern or a list, and minutes
// that may be months. Commands, the console and setup files all read their values through it.
//
// An object's name may have any character, so [Marker] before such a value says that it is meant as it is. With an error,
// the functions still return the text. A setup file needs it to find out whether the cluster has that value already.
package literal

import (
	"cmp"
	"regexp"
	"strings"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
)

// Marker begins a value that only looks like a mistake.
const Marker = "literal:"

// mistake is a suspicious pattern and its advice.
type mistake struct {
	form   *regexp.Regexp
	advice string
}

var (
	marked    = mistake{regexp.MustCompile("^" + Marker), "this value needs no " + Marker + "; leave that out"}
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

func findMistake(text string, mistakes ...mistake) (advice string) {
	for _, m := range append([]mistake{marked, lineBreak, outer, quotes}, mistakes...) {
		if m.form.MatchString(text) {
			return m.advice
		}
	}
	return ""
}

func anyOf(mistakes ...mistake) func(string) string {
	return func(text string) string { return findMistake(text, mistakes...) }
}

// readValue returns text without its Marker. find returns the advice for a text that looks like a mistake, or "".
func readValue(what, text string, find func(string) string) (string, error) {
	if rest, isMarked := strings.CutPrefix(text, Marker); isMarked && find(rest) != "" {
		return rest, nil
	}
	if advice := find(text); advice != "" {
		return text, protocol.Errorf(protocol.InvalidArgument, "%s %s is ambiguous: %s. If you mean exactly these characters, write %s",
			what, protocol.Quote(text), advice, protocol.Quote(Marker+text))
	}
	return text, nil
}

// ReadAll reads all texts, and returns the first error.
func ReadAll(texts []string, read func(string) (string, error)) (values []string, first error) {
	for _, text := range texts {
		value, err := read(text)
		values = append(values, value)
		first = cmp.Or(first, err)
	}
	return values, first
}

var findInPrefix = anyOf(variable, paths, star, slash)

// ReadPrefix reads the beginning of object names, which has no wildcards.
func ReadPrefix(text string) (string, error) { return readValue("the prefix", text, findInPrefix) }

// ReadSuffix reads the end of object names, which has no wildcards.
func ReadSuffix(text string) (string, error) {
	return readValue("the suffix", text, anyOf(variable, words, star))
}

// ReadWord reads a single word, such as an OIDC audience.
func ReadWord(text string) (string, error) {
	return readValue("the value", text, anyOf(variable, words, star))
}

// ReadMirror reads PROVIDER:GROUP, a group at an OIDC provider.
func ReadMirror(text string) (string, error) {
	return readValue("the group", text, func(text string) string {
		_, group, _ := strings.Cut(text, ":")
		return cmp.Or(findMistake(text), findMistake(group, variable, groups, star))
	})
}

// ReadPair reads KEY=VALUE.
func ReadPair(text string) (string, error) { return readValue("the pair", text, anyOf(pairs, equals)) }

// ReadItem reads a value of a repeated flag, which may have stray white space from splitting a list.
func ReadItem(text string) (string, error) { return readValue("the value", text, anyOf()) }

// ReadBucketRule reads BUCKET, BUCKET/FOLDER/, BUCKET/PREFIX* or BEGINNING*.
func ReadBucketRule(text string) (string, error) {
	return readValue("the value", text, func(text string) string {
		bucket, prefix, _ := strings.Cut(strings.TrimPrefix(text, "ashlar://"), "/")
		return cmp.Or(findMistake(strings.TrimSuffix(bucket, "*"), variable, words, star), findInPrefix(strings.TrimSuffix(prefix, "*")))
	})
}

var (
	// escapedParts matches the parts of a glob pattern in which a comma is legitimate: escapes, character classes and
	// braces.
	escapedParts = regexp.MustCompile(`\\.|\[[^\]]*\]|\{.*\}`)
	patternList  = regexp.MustCompile(`,|(\*\.\w+|/\*\*|/)[;|\s]+\S*(\*|/$)`)
)

// ReadPattern reads one glob pattern, and refuses several, such as ".env,*.key" or "a/ b/". Patterns have their own
// escapes, and take no Marker.
func ReadPattern(text string) (string, error) {
	plain := escapedParts.ReplaceAllString(text, "x")
	if patternList.MatchString(plain) || findMistake(plain) != "" {
		return text, protocol.Errorf(protocol.InvalidArgument, "%s looks like several patterns, or a piece of a list; "+
			`repeat the flag for each pattern, or put \ before a comma, a space or a quote that is a part of the name`, protocol.Quote(text))
	}
	return text, nil
}

// ReadBarePrefix returns the prefix of a path in bucket, for work that cannot select one object and one folder together. So
// the path must end with a slash or a star.
func ReadBarePrefix(bucket, path string) (string, error) {
	place := access.Grant{}.WithPath(path)
	if !place.IsPlace {
		return place.Prefix, nil
	}
	name := bucket + "/" + path
	return path, protocol.Errorf(protocol.InvalidArgument, "%s is ambiguous; write %s for the folder, or %s for all names that begin with it",
		protocol.Quote(name), protocol.Quote(name+"/"), protocol.Quote(name+"*"))
}

// ReadPath reads the path of a grant, which may end with a star.
func ReadPath(text string) (string, error) { return readValue("the prefix", text, findInPath) }

// ReadGrant reads VERBS:PLACE. The caller parses the result, and reports other errors.
func ReadGrant(text string) (string, error) {
	return readValue("the permission", text, func(text string) string {
		g, _ := access.ParseGrant(text)
		return findInPath(g.Path())
	})
}

func findInPath(path string) (advice string) {
	path = strings.TrimSuffix(path, "*")
	if second := findGrant(path); second != "" {
		return protocol.Quote(second) + " is a part of the prefix, and allows nothing; give each permission by itself"
	}
	return findInPrefix(path)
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
