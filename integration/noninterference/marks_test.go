//go:build scenarios

package noninterference

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/protocol/access"
)

// mark is a random word that only some keys may see.
type mark struct {
	kind access.Data
	// place is the folder of a live target, "" for its settings, or nobodys.
	place string
	// forms are the word and its encodings.
	forms [][]byte
}

// The places of marks. No drawn key may read the folder closed.
const (
	open, closed = "open/", "closed/"
	nobodys      = "a hidden or former bucket"
)

func (w *world) newMark(kind access.Data, place string) string {
	word := make([]byte, 14)
	for i := range word {
		word[i] = 'a' + byte(w.random.IntN(26))
	}
	w.marks = append(w.marks, mark{kind, place, formsOf(word)})
	return string(word)
}

// formsOf has base64 for each offset, without the characters that depend on the bytes around the word.
func formsOf(word []byte) [][]byte {
	inHex := hex.EncodeToString(word)
	forms := [][]byte{word, []byte(inHex), []byte(strings.ToUpper(inHex))}
	for offset := range 3 {
		for _, encoding := range []*base64.Encoding{base64.StdEncoding, base64.URLEncoding} {
			whole := word[offset:]
			forms = append(forms, []byte(encoding.EncodeToString(whole[:len(whole)/3*3])))
		}
	}
	return forms
}

var percentEscape = regexp.MustCompile(`%[0-9a-fA-F]{2}`)

func unescape(response []byte) []byte {
	return percentEscape.ReplaceAllFunc(response, func(escape []byte) []byte {
		plain, _ := url.PathUnescape(string(escape))
		return []byte(plain)
	})
}

func (m mark) isIn(unescaped []byte) bool {
	return slices.ContainsFunc(m.forms, func(form []byte) bool { return bytes.Contains(unescaped, form) })
}

// judge fails the test if a response has a mark that the key may not see.
func (v *visit) judge(request string, response []byte) {
	response = unescape(response)
	for _, m := range v.w.marks {
		if !m.isIn(response) {
			continue
		}
		if v.found[m.kind] = true; !v.key.maySee(m) {
			v.w.t.Errorf("%s sees %s of %q through %s: %s\n%.300q", v.key, m.kind, m.place, v.channel, request, response)
			return
		}
	}
}

func TestMarksAreFoundInEveryEncoding(t *testing.T) {
	const word = "qhzkwpxnvbrtyc"
	m := mark{forms: formsOf([]byte(word))}
	for _, before := range []string{"", "?", "??"} {
		text := []byte(before + word + "~")
		var escaped string
		for _, b := range []byte(base64.StdEncoding.EncodeToString(text)) {
			escaped += fmt.Sprintf("%%%02X", b)
		}
		for _, response := range []string{string(text), hex.EncodeToString(text), base64.RawURLEncoding.EncodeToString(text), escaped} {
			if !m.isIn(unescape([]byte(response))) {
				t.Errorf("the mark is not found in %s", response)
			}
		}
	}
	if m.isIn([]byte(word[:7])) {
		t.Error("a part of the mark is taken for it")
	}
}
