// Package textfile reads the small files that people make: secrets, keys and certificates. It accepts the encodings and
// line ends in which editors and shells save them.
package textfile

import (
	"io"
	"os"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/ashlar/ashlar/protocol"
)

// maxSize bounds a file, in bytes. A bundle of all public CAs fits several times.
const maxSize = 4 << 20

// Read returns the decoded text of a file or a pipe. The error is that of the system, or TooLarge.
func Read(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	content, err := io.ReadAll(io.LimitReader(f, maxSize+1))
	if err != nil {
		return nil, err
	}
	if len(content) > maxSize {
		return nil, protocol.Errorf(protocol.TooLarge,
			"%s has more than %d bytes, so it is neither a secret nor a certificate; name the right file", path, maxSize)
	}
	return []byte(Decode(content)), nil
}

// Decode decodes UTF-8, or UTF-16 with a byte order mark, as PowerShell writes it. All lines then end in \n.
func Decode(content []byte) string {
	// Nop keeps bytes that are not UTF-8, because a secret must not change. No input makes these decoders fail.
	text, _, _ := transform.String(unicode.BOMOverride(transform.Nop), string(content))
	// Concatenated files have a byte order mark in the middle.
	return strings.NewReplacer("\uFEFF", "", "\r\n", "\n", "\r", "\n").Replace(text)
}
