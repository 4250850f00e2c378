package advice

import (
	"fmt"
	"regexp"
	"strings"
	"unicode"
)

// plainWord matches words that need no quoting.
var plainWord = regexp.MustCompile(`^[\w@%+:,./-][\w@%+=:,./-]*$`)

// Join returns a line that a POSIX shell splits into words. The line has no control characters, so a terminal shows
// what the shell gets. The shell drops line feeds at the end of a word.
func Join(words ...string) string {
	quoted := make([]string, len(words))
	for i, word := range words {
		quoted[i] = quote(word)
	}
	return strings.Join(quoted, " ")
}

func quote(word string) string {
	if plainWord.MatchString(word) {
		return word
	}
	// Backquotes enclose a command in a line of text, so one inside would end it there.
	needsEscape := func(r rune) bool { return !unicode.IsPrint(r) || r == unicode.ReplacementChar || r == '`' }
	if !strings.ContainsFunc(word, needsEscape) {
		return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
	}
	var format strings.Builder
	for _, c := range []byte(word) {
		if c < unicode.MaxASCII && (unicode.IsLetter(rune(c)) || unicode.IsDigit(rune(c)) || c == '/') {
			format.WriteByte(c)
		} else {
			fmt.Fprintf(&format, `\%03o`, c)
		}
	}
	return `"$(printf '` + format.String() + `')"`
}

// WithName returns the arguments of a command that ends with a name, which must not be taken for a flag.
func WithName(name string, args ...string) []string {
	if strings.HasPrefix(name, "-") {
		args = append(args, "--")
	}
	return append(args, name)
}
