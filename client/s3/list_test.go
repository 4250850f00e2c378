package s3_test

import (
	"encoding/xml"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"
)

type listed struct {
	Prefix, NextMarker, NextContinuationToken string
	KeyCount                                  int
	IsTruncated                               bool
	Contents                                  []struct {
		Key, ETag string
		Size      int
	}
	CommonPrefixes []struct{ Prefix string }
}

// names returns the names and prefixes of a page, as the client sees them.
func (l listed) names(t *testing.T, encoded bool) (out []string) {
	t.Helper()
	for _, o := range l.Contents {
		out = append(out, o.Key)
	}
	for _, p := range l.CommonPrefixes {
		out = append(out, p.Prefix)
	}
	for i := range out {
		if encoded {
			var err error
			if out[i], err = url.QueryUnescape(out[i]); err != nil {
				t.Fatal(err)
			}
		}
	}
	return out
}

// testLists: pages of any size and of both versions together have every name once.
func testLists(t *testing.T, w *world) {
	w.must(200, "PUT", "/lists", "")
	names := []string{"a", "a b+c", "a/1", "a/2", "a/b/3", "b&<>", "b%21", "c/", "c/é", "z"}
	for _, name := range names {
		w.must(200, "PUT", "/lists/"+name, "x")
	}
	for _, delimiter := range []string{"", "/"} {
		for _, prefix := range []string{"", "a", "a/", "none"} {
			var want []string
			for _, name := range names {
				rest, found := strings.CutPrefix(name, prefix)
				if at := strings.Index(rest, "/"); delimiter != "" && at >= 0 {
					name = prefix + rest[:at+1]
				}
				if found {
					want = append(want, name)
				}
			}
			slices.Sort(want)
			want = slices.Compact(want)
			for _, size := range []int{1, 3, 1000} {
				for version := 1; version <= 2; version++ {
					got := w.listAll(version, fmt.Sprint("encoding-type=url&prefix=", url.QueryEscape(prefix), "&delimiter=", delimiter, "&max-keys=", size))
					slices.Sort(got)
					if !slices.Equal(got, want) {
						t.Errorf("version %d, prefix %q, delimiter %q, pages of %d: %q, not %q", version, prefix, delimiter, size, got, want)
					}
				}
			}
		}
	}
	body := w.must(200, "GET", "/lists", "").body
	for _, part := range []string{"<Prefix></Prefix>", "<Marker></Marker>", "<Key>b&amp;&lt;&gt;</Key>", "<IsTruncated>false</IsTruncated>", "<ETag>&#34;9dd4e461268c8034f5c8564e155c67a6&#34;</ETag>"} {
		if !strings.Contains(body, part) {
			t.Errorf("%s is not in %s", part, body)
		}
	}
	body = w.must(200, "GET", "/lists?versions&max-keys=1&key-marker=a", "").body
	for _, part := range []string{"<Key>a b+c</Key>", "<VersionId>null</VersionId>", "<IsLatest>true</IsLatest>", "<NextKeyMarker>a b+c</NextKeyMarker>", "<IsTruncated>true</IsTruncated>"} {
		if !strings.Contains(body, part) {
			t.Errorf("%s is not in %s", part, body)
		}
	}
	if body := w.must(200, "GET", "/lists?list-type=2&max-keys=0", "").body; strings.Contains(body, "<Key>") || !strings.Contains(body, "<IsTruncated>false") {
		t.Errorf("no keys: %s", body)
	}
	for size, more := range map[int]bool{len(names) - 1: true, len(names): false} {
		if body := w.must(200, "GET", fmt.Sprint("/lists?list-type=2&max-keys=", size), "").body; !strings.Contains(body, fmt.Sprint("<IsTruncated>", more)) {
			t.Errorf("a full page of %d: %s", size, body)
		}
	}
	if got := w.do("GET", "/lists?list-type=2&continuation-token=%25", ""); got.code() != "InvalidArgument" {
		t.Errorf("a wrong token: %s", got.body)
	}
}

// listAll follows all pages, as clients do.
func (w *world) listAll(version int, query string) (out []string) {
	w.t.Helper()
	next := ""
	for range 100 {
		var page listed
		if err := xml.Unmarshal([]byte(w.must(200, "GET", fmt.Sprint("/lists?list-type=", version, "&", query, next), "").body), &page); err != nil {
			w.t.Fatal(err)
		}
		names := page.names(w.t, true)
		out = append(out, names...)
		if version == 2 && page.KeyCount != len(names) {
			w.t.Errorf("KeyCount is %d, and there are %d names", page.KeyCount, len(names))
		}
		if !page.IsTruncated {
			return out
		}
		next = "&marker=" + page.NextMarker
		if version == 2 {
			next = "&continuation-token=" + url.QueryEscape(page.NextContinuationToken)
		}
	}
	w.t.Fatalf("%s does not end", query)
	return nil
}

func testDeleteObjects(t *testing.T, w *world) {
	w.must(200, "PUT", "/deletes", "")
	for _, name := range []string{"a", "b&", "c"} {
		w.must(200, "PUT", "/deletes/"+name, "x")
	}
	const body = `<Delete><Object><Key>a</Key></Object><Object><Key>b&amp;</Key></Object><Object><Key>none</Key></Object><Object><Key>c</Key><VersionId>1</VersionId></Object></Delete>`
	got := w.must(200, "POST", "/deletes?delete", body).body
	if strings.Count(got, "<Deleted>") != 3 || strings.Count(got, "<Error>") != 1 || !strings.Contains(got, "NoSuchVersion") {
		t.Errorf("answer: %s", got)
	}
	for name, status := range map[string]int{"a": 404, "b&": 404, "c": 200} {
		w.must(status, "HEAD", "/deletes/"+name, "")
	}
	if got := w.must(200, "POST", "/deletes?delete", `<Delete><Quiet>true</Quiet><Object><Key>c</Key></Object></Delete>`).body; strings.Contains(got, "<Key>") {
		t.Errorf("quiet answer: %s", got)
	}
	for _, wrong := range []string{"", "<Delete></Delete>", "<Delete><Object><Key>a</Key></Object></Delete><Delete>", "<Delete>" + strings.Repeat(" ", 2<<20) + "</Delete>", "<Delete><Object>", "<Delete>" + strings.Repeat("<Object><Key>a</Key></Object>", 1001) + "</Delete>"} {
		if got := w.do("POST", "/deletes?delete", wrong); got.code() != "MalformedXML" {
			t.Errorf("%.40s: %s", wrong, got.body)
		}
	}
}

// testControlCharacters: a listing that asks for a control character finds nothing special among plain names.
func testControlCharacters(t *testing.T, w *world) {
	w.must(200, "PUT", "/control", "")
	for _, name := range []string{"a", "a/b", "c"} {
		w.must(200, "PUT", "/control/"+name, "")
	}
	for query, want := range map[string]int{"prefix=%0A": 0, "delimiter=%0A": 3, "marker=%0A": 3, "marker=a%0Ab": 2, "marker=b%0A": 1, "prefix=%00": 0, "delimiter=%00": 3, "marker=a%00b": 2} {
		if got := w.must(200, "GET", "/control?"+query, ""); strings.Count(got.body, "<Contents>") != want {
			t.Errorf("%s: %s", query, got.body)
		}
	}
}
