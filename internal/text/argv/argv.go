// Package argv serves the flags that name a command, which a server runs without a shell. It splits the command into
// words, and bounds its output.
package argv

import (
	"strings"
	"unicode"

	"github.com/ashlar/ashlar/protocol"
)

// Split splits at white space outside of single or double quotes. Nothing is expanded. Its errors name flag, and do
// not repeat the command, which may have secrets.
func Split(flag, command string) (words []string, err error) {
	var word strings.Builder
	var quote rune
	begun := false
	for _, r := range command + " " {
		switch {
		case quote != 0 && r == quote:
			quote = 0
		case quote != 0:
			word.WriteRune(r)
		case r == '\'' || r == '"':
			quote, begun = r, true
		case strings.ContainsRune("|<>;`", r):
			return nil, protocol.Errorf(protocol.InvalidArgument,
				"%s runs without a shell, so %q has no meaning; quote it, or use sh -c '...' or a script", flag, r)
		case !unicode.IsSpace(r):
			word.WriteRune(r)
			begun = true
		case begun:
			words, begun = append(words, word.String()), false
			word.Reset()
		}
	}
	if quote != 0 || len(words) == 0 {
		return nil, protocol.Errorf(protocol.InvalidArgument, "%s is empty, or has a quote that is not closed", flag)
	}
	if name, _, isPair := strings.Cut(words[0], "="); isPair && !strings.ContainsAny(name, `/\`) {
		return nil, protocol.Errorf(protocol.InvalidArgument, "%s runs without a shell, so it cannot begin with NAME=VALUE; set the variable for the server", flag)
	}
	return words, nil
}

// Head keeps the first Limit bytes that are written to it.
type Head struct {
	Limit int
	Bytes []byte
}

// Write never fails, so that the command can go on.
func (h *Head) Write(p []byte) (int, error) {
	h.Bytes = append(h.Bytes, p[:min(len(p), h.Limit-len(h.Bytes))]...)
	return len(p), nil
}
