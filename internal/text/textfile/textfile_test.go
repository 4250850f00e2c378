package textfile

import (
	"strings"
	"testing"
)

func TestDecode(t *testing.T) {
	const text = "é😀\n"
	for _, c := range []struct{ name, content, want string }{
		{"an empty file", "", ""},
		{"UTF-8", text, text},
		{"UTF-8 with a byte order mark and CRLF", "\uFEFFé😀\r\n", text},
		{"CR", "é😀\r", text},
		{"UTF-16, little endian", "\xff\xfe\xe9\x00\x3d\xd8\x00\xde\r\x00\n\x00", text},
		{"UTF-16, big endian", "\xfe\xff\x00\xe9\xd8\x3d\xde\x00\x00\r\x00\n", text},
		{"UTF-16 that is longer as UTF-8", "\xff\xfe" + strings.Repeat("\xac\x20", 5000), strings.Repeat("€", 5000)},
		{"only a byte order mark", "\xff\xfe", ""},
		{"concatenated files", "\uFEFFa\r\n\uFEFFb\r\n", "a\nb\n"},
		{"a secret that is not UTF-8", "caf\xe9\xff", "caf\xe9\xff"},
	} {
		if got := Decode([]byte(c.content)); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}
