package s3

import (
	"encoding/xml"
	"testing"
)

func FuzzListedTextEqualsMarshal(f *testing.F) {
	for c := range 256 {
		f.Add(string([]byte{'a', byte(c)}))
	}
	f.Add("")
	f.Add("日本\ufffe]]>")
	f.Fuzz(func(t *testing.T, text string) {
		want, err := xml.Marshal(struct {
			XMLName xml.Name `xml:"Owner"`
			owner
		}{owner: owner{text, "name"}})
		lines := takeXMLBuffer()
		defer lines.release()
		lines.addOwner(owner{text, "name"})
		if err != nil || lines.String() != string(want) {
			t.Errorf("%q is written as %s, not %s: %v", text, lines, want, err)
		}
	})
}
