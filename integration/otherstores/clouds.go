package otherstores

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ashlar/ashlar/internal/s3/sigv4"
)

// Cloud adds the documented habits of a provider to a real store. No provider was contacted.
type Cloud func(w http.ResponseWriter, r *http.Request, store http.Handler)

// StandIn returns the URL of a proxy that plays the cloud in front of the store at endpoint.
func StandIn(t *testing.T, cloud Cloud, endpoint string) string {
	store := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.Out.URL.Scheme, r.Out.URL.Host, _ = strings.Cut(endpoint, "://")
		r.Out.Header.Del("Accept-Encoding")
		r.Out.Header.Del("Authorization")
		sigv4.Sign(r.Out, KeyID, Secret, "us-east-1", "", time.Now())
	}, Transport: &http.Transport{DisableCompression: true, DisableKeepAlives: true}}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { cloud(w, r, store) }))
	t.Cleanup(server.Close)
	return server.URL
}

func refuse(w http.ResponseWriter, status int, code string) {
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", code)
}

func hasAny(query url.Values, keys ...string) bool { return slices.ContainsFunc(keys, query.Has) }

func read(store http.Handler, r *http.Request, query string) *httptest.ResponseRecorder {
	own, got := r.Clone(r.Context()), httptest.NewRecorder()
	own.URL.RawQuery = query
	store.ServeHTTP(got, own)
	return got
}

func textOf(element, document string) string {
	_, rest, _ := strings.Cut(document, "<"+element+">")
	text, _, _ := strings.Cut(rest, "</"+element+">")
	return text
}

// B2 has no tags for objects (the page "Introduction to the S3-Compatible API" of Backblaze). Its buckets also keep
// every version ("S3-Compatible API Bucket Versions"), so a test enables versioning in the store.
func B2(w http.ResponseWriter, r *http.Request, store http.Handler) {
	if hasAny(r.URL.Query(), "tagging", "policy", "website") {
		refuse(w, http.StatusNotImplemented, "NotImplemented")
		return
	}
	store.ServeHTTP(w, r)
}

// R2 lacks versioning, tags, ACLs and policies (Cloudflare's page "S3 API compatibility"). It pages the list of buckets,
// and repeats the request's token in ContinuationToken (the page "Extensions"). Here, a page has one bucket.
func R2(w http.ResponseWriter, r *http.Request, store http.Handler) {
	query := r.URL.Query()
	if hasAny(query, "versioning", "versions", "tagging", "acl", "policy", "object-lock", "website") {
		refuse(w, http.StatusNotImplemented, "NotImplemented")
		return
	}
	if r.URL.Path != "/" {
		store.ServeHTTP(w, r)
		return
	}
	token := query.Get("continuation-token")
	rest := regexp.MustCompile(`<Bucket>.*?</Bucket>`).FindAllString(read(store, r, "").Body.String(), -1)
	rest = slices.DeleteFunc(rest, func(bucket string) bool { return textOf("Name", bucket) <= token })
	fmt.Fprintf(w, "<ListAllMyBucketsResult><Buckets>%s</Buckets><ContinuationToken>%s</ContinuationToken><IsTruncated>%t</IsTruncated>",
		rest[0], token, len(rest) > 1)
	if len(rest) > 1 {
		fmt.Fprintf(w, "<NextContinuationToken>%s</NextContinuationToken>", textOf("Name", rest[0]))
	}
	_, _ = io.WriteString(w, "</ListAllMyBucketsResult>")
}

// NewGCS plays Google Cloud Storage. It copies no parts (rclone's backend/s3/provider/GCS.yaml). It lists generations,
// the oldest first, in a ListBucketResult with its own markers (Google's reference of the header
// x-goog-interop-list-objects-format; minio/mc#3598), and has no delete markers. Here, a page has three generations.
func NewGCS() Cloud {
	g := &gcs{}
	return g.serve
}

type gcs struct {
	mu sync.Mutex
	// ids has the store's version ids, in the order in which they were first listed.
	ids []string
}

// firstGeneration makes the numbers grow by a digit.
const firstGeneration = 98

func (g *gcs) generationOf(id string) string {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !slices.Contains(g.ids, id) {
		g.ids = append(g.ids, id)
	}
	return fmt.Sprint(firstGeneration + slices.Index(g.ids, id))
}

func (g *gcs) findID(generation string) string {
	g.mu.Lock()
	defer g.mu.Unlock()
	for i, id := range g.ids {
		if fmt.Sprint(firstGeneration+i) == generation {
			return id
		}
	}
	return ""
}

func (g *gcs) serve(w http.ResponseWriter, r *http.Request, store http.Handler) {
	query := r.URL.Query()
	switch {
	case query.Has("uploadId") && r.Header.Get("X-Amz-Copy-Source") != "":
		refuse(w, http.StatusBadRequest, "NotImplemented")
	case hasAny(query, "versionId", "key-marker", "version-id-marker"):
		refuse(w, http.StatusBadRequest, "InvalidArgument")
	case query.Has("versions"):
		g.listGenerations(w, r, store)
	default:
		if query.Has("generation") {
			query.Set("versionId", g.findID(query.Get("generation")))
			query.Del("generation")
		}
		got := read(store, r, strings.ReplaceAll(query.Encode(), "+", "%20"))
		maps.Copy(w.Header(), got.Header())
		if id := w.Header().Get("X-Amz-Version-Id"); id != "" && r.Method == http.MethodHead {
			w.Header().Set("X-Goog-Generation", g.generationOf(id))
		}
		w.Header().Del("X-Amz-Version-Id")
		w.WriteHeader(got.Code)
		_, _ = got.Body.WriteTo(w)
	}
}

func (g *gcs) listGenerations(w http.ResponseWriter, r *http.Request, store http.Handler) {
	const pageSize = 3
	query := r.URL.Query()
	all := read(store, r, "versions=&prefix="+sigv4.Escape(query.Get("prefix"), false)).Body.String()
	lines := regexp.MustCompile(`<Version>.*?</Version>`).FindAllString(all, -1)
	slices.Reverse(lines)
	slices.SortStableFunc(lines, func(x, y string) int { return strings.Compare(textOf("Key", x), textOf("Key", y)) })
	var page bytes.Buffer
	var key, generation string
	count, marker, hasPassedMarker := 0, query.Get("marker"), false
	for _, line := range lines {
		id := textOf("VersionId", line)
		if name := textOf("Key", line); name < marker || name == marker && !hasPassedMarker {
			hasPassedMarker = name == marker && g.generationOf(id) == query.Get("generation-marker")
			continue
		}
		if count++; count > pageSize {
			fmt.Fprintf(&page, "<NextMarker>%s</NextMarker><NextGenerationMarker>%s</NextGenerationMarker>", key, generation)
			break
		}
		key, generation = textOf("Key", line), g.generationOf(id)
		page.WriteString(strings.Replace(line, "<VersionId>"+id+"</VersionId>", "<Generation>"+generation+"</Generation>", 1))
	}
	fmt.Fprintf(w, `<ListBucketResult xmlns="http://doc.s3.amazonaws.com/2006-03-01"><IsTruncated>%t</IsTruncated>%s</ListBucketResult>`,
		count > pageSize, &page)
}
