package s3

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/xml"
	"iter"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/s3/sigv4"
	"github.com/ashlar/ashlar/protocol"
)

type listedPrefix struct{ Prefix string }

// objectList is the response to ListObjects V1 and V2. Clients rely on empty elements being present, so
// version-specific fields are pointers, which are nil in the other version.
type objectList struct {
	XMLName               xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ ListBucketResult"`
	Name                  string
	Prefix                string
	Marker                *string
	NextMarker            *string
	ContinuationToken     *string
	NextContinuationToken *string
	StartAfter            *string
	Delimiter             string `xml:",omitempty"`
	KeyCount              *int
	MaxKeys               int
	EncodingType          string `xml:",omitempty"`
	IsTruncated           bool
	Contents              []byte `xml:",innerxml"`
	CommonPrefixes        []listedPrefix
}

// formatToken encodes a name as an opaque continuation token, so that clients do not build tokens themselves.
func formatToken(name string) string { return base64.URLEncoding.EncodeToString([]byte(name)) }

func parseToken(token string) (string, error) {
	name, err := base64.URLEncoding.DecodeString(token)
	if err != nil {
		return "", refuse("InvalidArgument", "the continuation token is invalid; pass NextContinuationToken unchanged, or list from the start")
	}
	return string(name), nil
}

// listQuery is what all listings of a bucket have in common.
type listQuery struct {
	prefix, delimiter string
	limit             int
	form              listedForm
	// isEscaped is set by encoding-type.
	isEscaped bool
}

func (l listQuery) escape(text string) string {
	if l.isEscaped {
		return sigv4.Escape(text, true)
	}
	return text
}

// show returns a name as it appears in the response.
func (l listQuery) show(name string) string { return l.escape(l.form.spell(name)) }

// readListQuery parses the parameters of a listing, and checks that the access key may list the prefix.
func (q *request) readListQuery(limitName string) (l listQuery, err error) {
	l = listQuery{prefix: q.query.Get("prefix"), delimiter: q.query.Get("delimiter"), form: q.listed, isEscaped: q.query.Get("encoding-type") == "url"}
	if !q.key.allows(List, q.bucket, l.prefix) {
		return l, refuse("AccessDenied", "the access key may not list this bucket or prefix; `ashlar key can` says why")
	}
	l.limit, err = q.readLimit(limitName)
	return l, cmp.Or(err, l.form.refusal)
}

// readObjectQuery is readListQuery for objects and versions.
func (q *request) readObjectQuery() (listQuery, error) {
	l, err := q.readListQuery("max-keys")
	if encoding := q.query.Get("encoding-type"); err == nil && encoding != "" && !l.isEscaped {
		err = refuse("InvalidArgument", "encoding-type must be url or absent, not "+protocol.Quote(encoding))
	}
	return l, err
}

// listObjects returns one page. The continuation marker is a name, so it does not matter which gateway serves the next
// page, or whether the name still exists. Each page reads the bucket's row, to authorize the listing and to distinguish
// an empty bucket from a missing one.
func (q *request) listObjects() error {
	l, err := q.readObjectQuery()
	if err != nil {
		return err
	}
	show := l.show
	out := &objectList{
		Name: q.bucket, Prefix: show(l.prefix), Delimiter: l.escape(l.delimiter), MaxKeys: l.limit, EncodingType: q.query.Get("encoding-type"),
	}
	version2 := q.query.Get("list-type") == "2"
	after, err := q.listStart(out, version2, show)
	if err != nil {
		return err
	}
	page, more, err := q.listPage(l, after)
	if more && !version2 && err == nil {
		page, err = endAtMarker(page, l.markerOf)
	}
	if err != nil {
		return err
	}
	found, err := q.lookUpListed(len(page), func(i int) (string, string) { return page[i].Name, "" })
	if err != nil {
		return err
	}
	lines := takeXMLBuffer()
	defer lines.release()
	withOwner := !version2 || strings.EqualFold(q.query.Get("fetch-owner"), "true")
	for i, e := range page {
		if e.IsPrefix() {
			out.CommonPrefixes = append(out.CommonPrefixes, listedPrefix{show(e.Prefix)})
			continue
		}
		o := latestOf(e.Object, found[i])
		lines.begin("Contents")
		lines.add("Key", show(e.Name))
		lines.addTime("LastModified", o.Modified.Truncate(time.Second))
		q.describe(lines, o, found[i], withOwner)
		lines.end("Contents")
	}
	out.Contents = lines.Bytes()
	if out.IsTruncated = more; more {
		last := page[len(page)-1].Key()
		if version2 {
			out.NextContinuationToken = new(formatToken(last))
		} else {
			out.NextMarker = new(show(last))
		}
	}
	if version2 {
		out.KeyCount = new(len(page))
	}
	q.writeXML(http.StatusOK, out)
	return nil
}

// listStart returns the name after which the page begins, and repeats it in the response.
func (q *request) listStart(out *objectList, version2 bool, show func(string) string) (string, error) {
	if !version2 {
		marker := q.query.Get("marker")
		out.Marker = new(show(marker))
		return marker, nil
	}
	after := q.query.Get("start-after")
	if q.query.Has("start-after") {
		out.StartAfter = new(show(after))
	}
	if !q.query.Has("continuation-token") {
		return after, nil
	}
	token := q.query.Get("continuation-token")
	out.ContinuationToken = &token
	if token == "" {
		return after, nil
	}
	return parseToken(token)
}

func (q *request) listPage(l listQuery, after string) (page []client.Entry, more bool, err error) {
	l, after = l.forSDK(after)
	view := q.gateway.cfg.Move.View(q.bucket)
	if view == nil {
		return takePage(q, l, q.gateway.client.List, client.StartAfter(after))
	}
	defer view.Close()
	merged, more, err := q.gateway.listMoving(q.ctx(), view, pageQuery{bucket: q.bucket, listQuery: l, after: after})
	page = make([]client.Entry, len(merged))
	for i, e := range merged {
		page[i] = e.Entry
	}
	return page, more, err
}

// shortPage is the number of entries after which a page gets its full capacity at once, because entries are large.
const shortPage = 64

// takePage returns at most l.limit entries of a listing of the SDK, and whether more follow.
func takePage[E any](
	q *request, l listQuery, list func(context.Context, string, ...client.Option) iter.Seq2[E, error], start client.Option,
) (page []E, more bool, err error) {
	if l.limit == 0 {
		return nil, false, nil
	}
	// The SDK requests another page only if more names follow, so the listing is truncated if our page is full. When a
	// snapshot is being served, those names may all be newer than the snapshot. The client's last page is then empty,
	// which S3 allows.
	endIfFull := client.OnPage(func(string) bool {
		more = len(page) == l.limit
		return !more
	})
	for e, err := range list(q.ctx(), q.bucket, client.WithPrefix(l.prefix),
		client.WithDelimiter(l.delimiter), start, client.WithPageSize(l.limit), endIfFull) {
		if err != nil || len(page) == l.limit {
			return page, err == nil, err
		}
		if len(page) == shortPage {
			page = slices.Grow(page, l.limit-len(page))
		}
		page = append(page, e)
	}
	return page, more, nil
}

// forSDK adjusts the query and the start-after name so that the SDK's listing has S3's semantics.
func (l listQuery) forSDK(after string) (listQuery, string) {
	// No name has a NUL, so none begins with such a prefix or has such a delimiter.
	if strings.Contains(l.prefix, "\x00") {
		l.limit = 0
	}
	if strings.Contains(l.delimiter, "\x00") {
		l.delimiter = ""
	}
	after, _, _ = strings.Cut(after, "\x00")
	// S3 lists a common prefix only if it sorts after the start. The SDK also lists the one that contains the start.
	if rest, below := strings.CutPrefix(after, l.prefix); below && l.delimiter != "" {
		if folder, _, found := strings.Cut(rest, l.delimiter); found {
			after = l.prefix + folder + l.delimiter
		}
	}
	return l, after
}

func (l listQuery) markerOf(e client.Entry) string { return l.show(e.Key()) }

// endAtMarker shortens a truncated page until its last name survives XML encoding unchanged. The client sends that name
// back as its marker, and with a changed one it would skip objects.
func endAtMarker[E any](page []E, markerOf func(E) string) ([]E, error) {
	for i, e := range slices.Backward(page) {
		if fitsXML(markerOf(e)) {
			return page[:i+1], nil
		}
	}
	return nil, refuse("InvalidArgument", "the names of this page have characters that XML cannot hold; list with encoding-type=url")
}

// latestOf returns found, the result of a later lookup of o's name, if o was overwritten in between. found may be nil.
func latestOf(o client.Object, found *client.Object) client.Object {
	if found != nil && found.Version != o.Version {
		return *found
	}
	return o
}

// describe adds the elements that follow an object's name and date in a listing. found is from lookUpListed.
func (q *request) describe(lines *xmlBuffer, o client.Object, found *client.Object, withOwner bool) {
	lines.add("ETag", etagOf(o))
	if sum := storedChecksum(o); sum != nil {
		lines.add("ChecksumAlgorithm", sum.algorithm.name)
		lines.add("ChecksumType", sum.kind())
	}
	lines.add("Size", strconv.FormatInt(sizeOf(o), 10))
	lines.add("StorageClass", storageClassOf(o))
	if withOwner {
		lines.addOwner(q.ownerOf(o))
	}
	if found != nil {
		lines.addMetadata(found)
	}
}
