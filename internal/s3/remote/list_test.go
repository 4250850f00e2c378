package remote

import (
	"slices"
	"strings"
	"testing"
)

// line returns a line of a listing from a text such as "v 2 latest". The ids of delete markers begin with m.
func line(text string) string {
	words, element := strings.Fields(text), "Version"
	if text[0] == 'm' {
		element = "DeleteMarker"
	}
	latest := "false"
	if len(words) > 2 {
		latest = "true"
	}
	return "<" + element + "><Key>a+b%2Bc</Key><VersionId>" + words[0] + "</VersionId><IsLatest>" + latest + "</IsLatest><LastModified>2020-01-01T00:00:0" + words[1] + ".000Z</LastModified></" + element + ">"
}

func TestOrderOfVersions(t *testing.T) {
	for name, c := range map[string]struct {
		lines []string
		want  string
	}{
		"a clock that went back":     {[]string{"v3 1 latest", "m2 3", "v1 2"}, "v1 m2 v3"},
		"markers after the versions": {[]string{"v3 3", "v1 1", "m4 4 latest", "m2 2"}, "v1 m2 v3 m4"},
		"one date":                   {[]string{"v1 1", "m2 1 latest"}, "v1 m2"},
	} {
		text := "<ListVersionsResult><Name>docs</Name><EncodingType>url</EncodingType>"
		for _, l := range c.lines {
			text += line(l)
		}
		page, err := parsePage([]byte(text+"</ListVersionsResult>"), "docs", true)
		if err != nil {
			t.Fatal(err)
		}
		decoder := nameDecoder{probes: maxNameProbes}
		err = decoder.decodePage(t.Context(), nil, page)
		var ids []string
		for _, v := range oldestFirst(page.lines) {
			if ids = append(ids, v.ID); v.Name != "a b+c" || v.Marker != (v.ID[0] == 'm') {
				t.Errorf("%s: read %+v", name, v)
			}
		}
		if got := strings.Join(ids, " "); got != c.want || page.IsTruncated || err != nil {
			t.Errorf("%s: %s, %v, %v; want %s", name, got, page.IsTruncated, err, c.want)
		}
	}
}

var brokenListings = []string{
	"",
	"<html>Please log in</html>",
	"<ListBucketResult/>",
	"<ListVersionsResult><IsTruncated>true</IsTruncated></ListVersionsResult>",
	"<ListVersionsResult><Version><Key>a</Key></Version></ListVersionsResult>",
	"<ListVersionsResult>" + line("v1 1"),
}

// A broken listing must not pass for a short one.
func TestBrokenListings(t *testing.T) {
	for _, text := range brokenListings {
		if page, err := parsePage([]byte(text), "docs", true); err == nil {
			t.Errorf("%q gives %v", text, page)
		}
	}
}

func FuzzListing(f *testing.F) {
	for _, text := range append(brokenListings, "<ListVersionsResult>"+line("v1 1")+line("m2 2 latest")+"</ListVersionsResult>") {
		f.Add([]byte(text), true)
	}
	f.Fuzz(func(t *testing.T, text []byte, versioning bool) {
		page, err := parsePage(text, "docs", versioning)
		decoder := nameDecoder{probes: maxNameProbes}
		if err != nil || decoder.decodePage(t.Context(), nil, page) != nil {
			return
		}
		p := pager{Listing: Listing{Versions: versioning}, kind: []string{"versions", ""}, recent: map[string]bool{}, openIDs: map[string]bool{}}
		lines := slices.Concat(append(p.take(page), p.open)...)
		if next := p.markerOf(page); len(next)%2 != 0 || slices.ContainsFunc(oldestFirst(lines), func(v Version) bool { return v.Name == "" || v.Size < 0 || (v.ID != "") != versioning }) {
			t.Fatalf("%+v, %q", page, next)
		}
	})
}
