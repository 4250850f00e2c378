package s3_test

import (
	"encoding/xml"
	"net/url"
	"slices"
	"strings"
	"testing"
)

// TestNamesWithControlCharacters: such a name works wherever another one does.
func TestNamesWithControlCharacters(t *testing.T) {
	w := newWorld(t)
	w.must(200, "PUT", "/lists", "")
	names := []string{"Icon", "Icon\r", "a\x01", "a\tb\n", "ab", strings.Repeat("n", 1020) + "\x1b", "\x7f"}
	for _, name := range names {
		path := "/lists/" + name
		id := between(w.must(200, "POST", path+"?uploads", "").body, "<UploadId>", "<")
		w.has(w.must(200, "GET", "/lists?uploads&encoding-type=url", ""), "<Key>"+escapePath(name)+"</Key>")
		w.must(200, "POST", path+"?uploadId="+id, completion(w.putPart(path, id, 1, name)))
		w.must(200, "PUT", path, "", "X-Amz-Copy-Source", escapePath(path), "X-Amz-Metadata-Directive", "REPLACE")
		w.must(200, "PUT", path+"?tagging", laterTags)
	}
	for _, name := range names {
		if got := w.must(200, "GET", "/lists/"+name, ""); got.body != name {
			t.Errorf("%.20q has %.20q", name, got.body)
		}
		w.has(w.must(200, "GET", "/lists/"+name+"?tagging", ""), "later")
	}
	for version := 1; version <= 2; version++ {
		if got := w.listAll(version, "encoding-type=url&max-keys=1"); !slices.Equal(got, names) {
			t.Errorf("version %d lists %.20q", version, got)
		}
	}
	w.has(w.must(200, "GET", "/lists?prefix=a%09&delimiter=%0A", ""), "<CommonPrefixes><Prefix>a&#x9;b&#xA;<")

	// Without encoding-type, the XML is valid and no object is skipped.
	var listed []string
	for marker, more := "", true; more && len(listed) <= len(names); {
		var page struct {
			Keys        []string `xml:"Contents>Key"`
			NextMarker  string
			IsTruncated bool
		}
		if err := xml.Unmarshal([]byte(w.must(200, "GET", "/lists?max-keys=3&marker="+url.QueryEscape(marker), "").body), &page); err != nil {
			t.Fatal(err)
		}
		listed, marker, more = append(listed, page.Keys...), page.NextMarker, page.IsTruncated
	}
	if len(listed) != len(names) || listed[1] != "Icon\r" || listed[2] != "a\ufffd" || listed[4] != "ab" {
		t.Errorf("listed %.20q", listed)
	}
	for _, query := range []string{"marker=", "versions&key-marker="} {
		w.has(w.must(400, "GET", "/lists?max-keys=1&"+query+"Icon%0D", ""), "encoding-type=url")
	}

	w.has(w.must(200, "POST", "/lists?delete", "<Delete><Object><Key>Icon&#xD;</Key></Object></Delete>"), "<Deleted><Key>Icon&#xD;<")
	w.must(200, "HEAD", "/lists/Icon", "")
	w.must(204, "DELETE", "/lists/a\x01", "")
	for _, name := range []string{"Icon\r", "a\x01"} {
		if got := w.must(404, "GET", "/lists/"+name, ""); got.code() != "NoSuchKey" {
			t.Errorf("%q: %q", name, got.body)
		}
	}

	// So much metadata leaves no room for the table of the parts.
	id := w.beginUpload("/lists/table\r", "X-Amz-Checksum-Algorithm", "SHA256", "X-Amz-Meta-Long", strings.Repeat("x", 2000))
	w.must(200, "POST", "/lists/table\r?uploadId="+id, completion(w.putPart("/lists/table\r", id, 1, "content")))
	w.must(200, "PUT", "/lists/copy\r", "", "X-Amz-Copy-Source", "lists/table%0D")
	if left := w.sweepTables(); left != 2 {
		t.Errorf("two objects have %d tables", left)
	}

	for _, name := range []string{"a", "b\x01", "bb"} {
		w.must(200, "POST", "/lists/"+name+"?uploads", "")
	}
	w.has(w.must(200, "GET", "/lists?uploads&max-uploads=2", ""), "<NextKeyMarker>a<")
	w.has(w.must(400, "GET", "/lists?uploads&max-uploads=1&key-marker=a", ""), "encoding-type=url")
}
