//go:build scenarios

package miniomove

import (
	"fmt"
	"html"
	"net/http"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/s3/sigv4"
)

// request can be sent to either side. Its texts may have the aliases of new version ids, $UPLOAD and $PART.
type request struct {
	method string
	// path is BUCKET or BUCKET/NAME.
	path string
	// query has parameters such as "versionId=null", and headers has lines such as "Range: bytes=0-1".
	query, headers []string
	document       string
	content        []byte
	// takes has the paths of the names that the request changes, or copies from.
	takes []string
}

func (r request) String() string {
	return fmt.Sprintf("%s %s %q %q %s (%d bytes)", r.method, r.path, r.query, r.headers, r.document, len(r.content))
}

func (r request) isListing() bool {
	return r.method == http.MethodGet && !strings.Contains(r.path, "/")
}

func (r request) isRead() bool { return r.method == http.MethodGet || r.method == http.MethodHead }

func (r request) hasAny(parameters ...string) bool {
	return slices.ContainsFunc(r.query, func(parameter string) bool { return slices.Contains(parameters, parameter) })
}

func (r request) isOfAttributes() bool {
	return r.hasAny("tagging", "retention", "legal-hold", "attributes")
}

// findDeletedID returns the id of the version that the request deletes for good, or "".
func (r request) findDeletedID() string {
	if r.method != http.MethodDelete || r.isOfAttributes() || len(r.query) == 0 {
		return ""
	}
	return strings.TrimPrefix(r.query[0], "versionId=")
}

func read(path string, query ...string) request {
	return request{method: http.MethodGet, path: path, query: query}
}

func change(method, path string, query ...string) request {
	return request{method: method, path: path, query: query, takes: []string{path}}
}

func (r request) with(headers ...string) request {
	r.headers = slices.Concat(r.headers, slices.DeleteFunc(headers, func(line string) bool { return line == "" }))
	return r
}

func (r request) sending(document string) request {
	r.document = document
	return r
}

func pick[T any](h *history, choices ...T) T { return choices[h.random.IntN(len(choices))] }

// drawFreshPath returns a name that shares its folders with others, and sorts around the delimiter. None lies below
// another, because MinIO would not list it.
func (h *history) drawFreshPath(bucket string) string {
	folder := pick(h, "", "flat/", "flat/", "flat-", "flat0/", "é é/", fmt.Sprintf("tree/%d/%d/", h.random.IntN(4), h.random.IntN(3)))
	return fmt.Sprintf("%s/%sn%02d%s", bucket, folder, h.random.IntN(30), pick(h, ".bin", ".txt"))
}

// drawPath prefers the names that have not moved.
func (h *history) drawPath() string {
	unmoved := slices.DeleteFunc(slices.Clone(h.originals), func(path string) bool { return !h.isUnmoved(path) })
	switch choice := h.random.IntN(10); {
	case choice < 5 && len(unmoved) > 0:
		return pick(h, unmoved...)
	case choice < 7 && len(h.changed) > 0:
		return pick(h, h.changed...)
	case choice < 9:
		return pick(h, h.originals...)
	}
	return h.drawFreshPath(pick(h, "plain", "versioned", "suspended"))
}

// drawVersion returns no parameter, or that for one of the versions that the name has or had.
func (h *history) drawVersion(path string) []string {
	if len(h.versions[path]) == 0 || h.random.IntN(2) == 0 {
		return nil
	}
	return []string{"versionId=" + pick(h, h.versions[path]...)}
}

// drawObjectVersion returns the parameter for a version that exists and is no delete marker, and its ETag and size. The
// manual lists how the stores differ in the conditions and attributes of others.
func (h *history) drawObjectVersion(path string) (version []string, etag, size string) {
	objects := slices.DeleteFunc(h.listVersionsOf(&h.there, path), func(fact string) bool { return !strings.HasPrefix(fact, "Version{") })
	if len(objects) == 0 {
		return nil, "", ""
	}
	fact := pick(h, objects[0], pick(h, objects...))
	if findField(fact, "IsLatest") == "" || h.random.IntN(3) == 0 {
		version = []string{"versionId=" + findField(fact, "VersionId")}
	}
	return version, `"` + findField(fact, "ETag") + `"`, findField(fact, "Size")
}

func (h *history) drawContent() []byte {
	content := make([]byte, pick(h, 0, 10, 10, 1000, 20_000, 200_000)+h.random.IntN(2))
	for i := range content {
		content[i] = byte(h.random.Uint32())
	}
	return content
}

const otherETag = `"0123456789abcdef0123456789abcdef"`

func (h *history) drawRead(path string) request {
	r := read(path, h.drawVersion(path)...)
	r.method = pick(h, http.MethodGet, http.MethodGet, http.MethodHead)
	if h.random.IntN(3) == 0 {
		return r
	}
	version, etag, size := h.drawObjectVersion(path)
	if etag == "" {
		return r
	}
	r.query = version
	var length int
	_, _ = fmt.Sscan(size, &length) // An empty object has no size.
	first := h.random.IntN(length + 1)
	choices := []request{
		r.with("X-Amz-Checksum-Mode: ENABLED"),
		r.with(pick(h, "If-Match: ", "If-None-Match: ") + pick(h, etag, otherETag)),
		read(path, append(version, "tagging")...),
		read(path, append(version, "attributes")...).with("X-Amz-Object-Attributes: ETag,ObjectSize"),
	}
	if length > 0 {
		ranged := r.with("Range: bytes=" + pick(h, fmt.Sprint(first, "-"), fmt.Sprint(first, "-", first+h.random.IntN(70_000)), fmt.Sprint("-", first+1)))
		choices = append(choices, ranged, ranged)
	}
	if strings.HasPrefix(path, "locked/") {
		choices = append(choices, read(path, append(version, "retention")...))
	}
	return pick(h, choices...)
}

func (h *history) drawListing(path string) request {
	bucket, name, _ := strings.Cut(path, "/")
	letters := []rune(name)
	prefix := pick(h, "", name[:strings.Index(name, "/")+1], name[:strings.LastIndex(name, "/")+1], string(letters[:1+h.random.IntN(len(letters))]))
	kind := pick(h, []string{"marker="}, []string{"start-after=", "list-type=2"}, []string{"key-marker=", "versions"})
	query := append(kind[1:], "prefix="+prefix, "max-keys="+pick(h, "7", "20", "1000"))
	if h.random.IntN(2) == 0 {
		query = append(query, "delimiter=/")
	} else if h.random.IntN(2) == 0 {
		query = append(query, kind[0]+name)
	}
	return read(bucket, query...)
}

func (h *history) drawTagging() string {
	return fmt.Sprintf("<Tagging><TagSet><Tag><Key>step</Key><Value>%d</Value></Tag></TagSet></Tagging>", h.random.Uint32())
}

// drawSimpleChange returns one request that changes only this name.
func (h *history) drawSimpleChange(path string) request {
	put := change(http.MethodPut, path).with("Content-Type: a/b", pick(h, "", "X-Amz-Meta-Color: red", "X-Amz-Tagging: a=b"))
	if !strings.HasSuffix(path, "/") {
		put.content = h.drawContent()
	}
	version, etag, _ := h.drawObjectVersion(path)
	choices := []request{put, put.with("If-None-Match: *")}
	if id := h.drawVersion(path); id != nil {
		choices = append(choices, change(http.MethodDelete, path, id...))
	}
	if h.canDelete(path) {
		choices = append(choices, change(http.MethodDelete, path), change(http.MethodDelete, path))
	}
	if etag == "" {
		return pick(h, choices...)
	}
	choices = append(choices, change(http.MethodPut, path, append(version, "tagging")...).sending(h.drawTagging()),
		pick(h, change(http.MethodDelete, path, append(version, "tagging")...), change(http.MethodDelete, path, version...)))
	if version == nil {
		choices = append(choices, put.with("If-Match: "+pick(h, etag, otherETag)))
	}
	if strings.HasPrefix(path, "locked/") {
		choices = append(choices,
			change(http.MethodPut, path, append(version, "legal-hold")...).sending("<LegalHold><Status>"+pick(h, "ON", "OFF")+"</Status></LegalHold>"),
			change(http.MethodPut, path, append(version, "retention")...).sending(fmt.Sprintf(
				"<Retention><Mode>GOVERNANCE</Mode><RetainUntilDate>%d-01-01T00:00:00Z</RetainUntilDate></Retention>", pick(h, 2060, 2110))),
			change(http.MethodDelete, path, version...).with("X-Amz-Bypass-Governance-Retention: true"))
	}
	return pick(h, choices...)
}

// canDelete avoids a difference that needs no move: MinIO adds no delete marker to a name without a current object.
func (h *history) canDelete(path string) bool {
	versions := h.listVersionsOf(&h.there, path)
	hasObject := len(versions) > 0 && strings.HasPrefix(versions[0], "Version{")
	return hasObject || strings.HasPrefix(path, "plain/") || strings.HasPrefix(path, "store/")
}

func (h *history) drawBatchDelete(path string) request {
	bucket, _, _ := strings.Cut(path, "/")
	r := request{method: http.MethodPost, path: bucket, query: []string{"delete"}, document: "<Delete>"}
	for _, one := range []string{path, h.drawPath(), h.drawPath(), h.drawPath()} {
		if name, isInBucket := strings.CutPrefix(one, bucket+"/"); isInBucket && !slices.Contains(r.takes, one) && h.canDelete(one) {
			r.takes = append(r.takes, one)
			r.document += "<Object><Key>" + html.EscapeString(name) + "</Key></Object>"
		}
	}
	return r.sending(r.document + "</Delete>")
}

// drawChange returns requests that may involve several names.
func (h *history) drawChange(path string) []request {
	choice := h.random.IntN(10)
	if choice > 3 || strings.HasSuffix(path, "/") {
		return []request{h.drawSimpleChange(path)}
	}
	if choice == 0 && h.canDelete(path) {
		return []request{h.drawBatchDelete(path)}
	}
	source := h.drawPath()
	version, etag, size := h.drawObjectVersion(source)
	// The stores give the copy of a multipart object different ETags, and copies from "store" would fill the drives.
	canCopy := size != "" && source != path && !strings.Contains(etag, "-") && !strings.HasPrefix(source, "store/")
	copyFrom := func(r request) request {
		r.takes = append(r.takes, source)
		return r.with("X-Amz-Copy-Source: " + strings.Join(append([]string{"/" + sigv4.Escape(source, true)}, version...), "?"))
	}
	if choice < 3 && canCopy {
		return []request{copyFrom(change(http.MethodPut, path))}
	}
	part := request{method: http.MethodPut, path: path, query: []string{"uploadId=$UPLOAD", "partNumber=1"}}
	if canCopy && h.random.IntN(2) == 0 {
		part = copyFrom(part)
	} else {
		part.content = append(h.drawContent(), 0)
	}
	return []request{
		change(http.MethodPost, path, "uploads").with("Content-Type: c/d"),
		part,
		change(http.MethodPost, path, "uploadId=$UPLOAD").sending(
			"<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>$PART</ETag></Part></CompleteMultipartUpload>"),
	}
}

// drawStep returns the requests of one step. A change is followed by a look at its name.
func (h *history) drawStep() []request {
	path := h.drawPath()
	switch choice := h.random.IntN(10); {
	case choice < 5:
		return []request{h.drawRead(path)}
	case choice < 7:
		return []request{h.drawListing(path)}
	}
	return append(h.drawChange(path), pick(h, read(path), listNear(path)))
}

// listNear returns the listing of all versions whose names begin with this one.
func listNear(path string) request {
	bucket, name, _ := strings.Cut(path, "/")
	return read(bucket, "versions", "prefix="+name)
}
