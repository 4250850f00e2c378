package remote

import (
	"cmp"
	"fmt"
	"html"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/chance"
)

// habits are the ways in which a store's listings differ from those of S3.
type habits struct {
	pageSize int
	// names and markers choose one of encodings.
	names, markers int
	// confirms sends EncodingType, whether or not it is true.
	confirms bool
	// apart lists the delete markers of a page before (1) or after (2) its versions.
	apart int
	// repeats begins a page with the line that the marker names.
	repeats bool
	// latestOnEachPage calls the first line of a page the latest of its name.
	latestOnEachPage bool
	noVersionMarker  bool
	// onlyV1 responds to ListObjectsV2 as to ListObjects, without NextMarker.
	onlyV1 bool
	// silentEnd says IsTruncated only within a name.
	silentEnd bool
	// slashFirst sorts as a walk through folders does.
	slashFirst bool
}

var encodings = []func(string) string{func(name string) string { return name }, url.QueryEscape, url.PathEscape}

// oddStore has one bucket. Its lines are in the order of its listing.
type oddStore struct {
	habits
	lines []Version
}

func (s *oddStore) compare(x, y string) int {
	if s.slashFirst {
		x, y = strings.ReplaceAll(x, "/", "\x00"), strings.ReplaceAll(y, "/", "\x00")
	}
	return strings.Compare(x, y)
}

func newOddStore(r *rand.Rand) *oddStore {
	flip := func() bool { return r.IntN(3) == 0 }
	s := &oddStore{habits: habits{
		pageSize: 1 + r.IntN(8), names: r.IntN(3), markers: r.IntN(3), confirms: !flip(), apart: r.IntN(3), repeats: flip(), latestOnEachPage: flip(),
		noVersionMarker: flip(), onlyV1: flip(), silentEnd: flip(), slashFirst: flip(),
	}}
	if s.repeats {
		s.pageSize++
	}
	s.silentEnd = s.silentEnd && !s.slashFirst && !s.onlyV1
	parts, names := []string{"a", "b", "/", " ", "+", "%3A", "%20", "%", "ü", "&", "-"}, []string{}
	for range 1 + r.IntN(20) {
		name := "k"
		for range r.IntN(4) {
			name += parts[r.IntN(len(parts))]
		}
		names = append(names, name)
	}
	slices.SortFunc(names, s.compare)
	for _, name := range slices.Compact(names) {
		count := 1 + r.IntN(1+r.IntN(12))
		for i := range count {
			id := fmt.Sprint("v", len(s.lines))
			v := Version{Bucket: "docs", Name: name, ID: id, ETag: id, Modified: time.Unix(int64(1e9-len(s.lines)), 0).UTC(), Latest: i == 0}
			if v.Marker = i < count-1 && flip(); v.Marker {
				v.ETag = ""
			}
			s.lines = append(s.lines, v)
		}
	}
	return s
}

func (s *oddStore) current() (lines []Version) {
	for _, v := range s.lines {
		if v.ID = ""; v.Latest && !v.Marker {
			lines = append(lines, v)
		}
	}
	return lines
}

func (s *oddStore) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	if r.Method == http.MethodGet {
		_, _ = w.Write([]byte(s.list(q)))
		return
	}
	switch at := slices.IndexFunc(s.lines, func(v Version) bool { return "/docs/"+v.Name == r.URL.Path && v.ID == cmp.Or(q.Get("versionId"), v.ID) }); {
	case at < 0:
		w.WriteHeader(http.StatusNotFound)
	case s.lines[at].Marker:
		w.WriteHeader(http.StatusMethodNotAllowed)
	default:
		w.Header().Set("Etag", s.lines[at].ETag)
	}
}

func (s *oddStore) list(q url.Values) string {
	lines, root, after := s.lines, "ListVersionsResult", q.Get("key-marker")
	isV2 := q.Has("list-type") && !s.onlyV1
	if !q.Has("versions") {
		lines, root, after = s.current(), "ListBucketResult", q.Get("marker")
	}
	if isV2 {
		after = cmp.Or(strings.TrimPrefix(q.Get("continuation-token"), "after "), q.Get("start-after"))
	}
	first := slices.IndexFunc(lines, func(v Version) bool { return v.Name == after && v.ID != "" && v.ID == q.Get("version-id-marker") }) + 1
	if first == 0 {
		for first < len(lines) && s.compare(lines[first].Name, after) <= 0 {
			first++
		}
	}
	if s.repeats && first > 0 {
		first--
	}
	end, head := min(first+s.pageSize, len(lines)), ""
	if s.confirms {
		head = "<EncodingType>url</EncodingType>"
	}
	if end < len(lines) && (!s.silentEnd || lines[end].Name == lines[end-1].Name) {
		switch head += "<IsTruncated>true</IsTruncated>"; {
		case isV2:
			head += "<NextContinuationToken>after " + html.EscapeString(lines[end-1].Name) + "</NextContinuationToken>"
		case q.Has("versions"):
			if head += "<NextKeyMarker>" + html.EscapeString(encodings[s.markers](lines[end-1].Name)) + "</NextKeyMarker>"; !s.noVersionMarker {
				head += "<NextVersionIdMarker>" + lines[end-1].ID + "</NextVersionIdMarker>"
			}
		}
	}
	var groups [3]string
	for i, v := range lines[first:end] {
		element, group := "Version", 1
		if v.Marker {
			element, group = "DeleteMarker", []int{1, 0, 2}[s.apart]
		} else if !q.Has("versions") {
			element = "Contents"
		}
		groups[group] += fmt.Sprintf("<%s><Key>%s</Key><VersionId>%s</VersionId><ETag>%s</ETag><IsLatest>%t</IsLatest><LastModified>%s</LastModified></%[1]s>",
			element, html.EscapeString(encodings[s.names](v.Name)), v.ID, v.ETag, v.Latest || i == 0 && s.latestOnEachPage, v.Modified.Format(time.RFC3339))
	}
	return "<" + root + ">" + head + strings.Join(groups[:], "") + "</" + root + ">"
}

func connect(t *testing.T, h http.Handler) (s *Store, end func()) {
	server := httptest.NewServer(h)
	s, err := New(Config{Endpoint: server.URL, KeyID: "id", Secret: "secret", Backoff: time.Millisecond})
	if err != nil {
		t.Fatal(err)
	}
	return s, func() { s.Close(); server.Close() }
}

// listAll returns the lines by name, the newest first. A name that comes twice is an error.
func listAll(t *testing.T, s *Store, l Listing) (all []Version, err error) {
	seen := map[string]bool{}
	for lines, err := range s.Names(t.Context(), l) {
		if err != nil {
			return nil, err
		}
		if seen[lines[0].Name] {
			return nil, fmt.Errorf("%q comes twice", lines[0].Name)
		}
		slices.Reverse(lines)
		all, seen[lines[0].Name] = append(all, lines...), true
	}
	return byName(all), nil
}

func byName(lines []Version) []Version {
	return slices.SortedStableFunc(slices.Values(lines), func(x, y Version) int { return strings.Compare(x.Name, y.Name) })
}

func TestPagingHabits(t *testing.T) {
	first := chance.Seed(t)
	for seed := first; seed < first+200; seed++ {
		odd := newOddStore(rand.New(rand.NewPCG(seed, 0)))
		s, end := connect(t, odd)
		for versions, want := range map[bool][]Version{true: odd.lines, false: odd.current()} {
			if got, err := listAll(t, s, Listing{Bucket: "docs", Versions: versions}); err != nil || !slices.Equal(got, byName(want)) {
				t.Fatalf("ASHLAR_SEED=%d, %+v, versions %t: %v\ngot  %s\nwant %s", seed, odd.habits, versions, err, describe(got), describe(byName(want)))
			}
		}
		end()
	}
}

func describe(lines []Version) (text string) {
	for _, v := range lines {
		text += fmt.Sprintf("%q:%s ", v.Name, v.ID)
	}
	return text
}

func TestPagingThatCannotGoOn(t *testing.T) {
	odd := &oddStore{habits: habits{pageSize: 2}}
	for i, name := range []string{"a", "a", "a", "b", "c", "d"} {
		odd.lines = append(odd.lines, Version{Name: name, ID: fmt.Sprint("v", i), Modified: time.Unix(1e9, 0)})
	}
	for want, spoil := range map[string]func(url.Values){
		"does not advance within the versions": func(q url.Values) { q.Del("version-id-marker") },
		"or loops": func(q url.Values) {
			if q.Get("key-marker") > "a" {
				q.Del("key-marker")
			}
		},
	} {
		s, end := connect(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			q := r.URL.Query()
			spoil(q)
			_, _ = w.Write([]byte(odd.list(q)))
		}))
		if got, err := listAll(t, s, Listing{Bucket: "docs", Versions: true}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s, %v; want %q", describe(got), err, want)
		}
		end()
	}
}
