package s3

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"net/http"
	"strconv"
	"strings"

	"github.com/ashlar/ashlar/client"
)

// maxReopens bounds how many times a GET starts over because the object was replaced before anything was sent.
const maxReopens = 5

// byteRange is what a Range header asks for.
type byteRange struct {
	// first and last are offsets; last is included, and -1 means the end of the object.
	first, last int64
	// fromEnd marks a suffix range (bytes=-N). The field first then holds N.
	fromEnd bool
	// part, if not 0, selects a part of a multipart object, counted from 1. Then first and last are not used.
	part int64
	// found caches the requested part's offset and size from the last lookup.
	found *foundPart
}

// parseRange reads the header of one range. S3 ignores a header with several ranges, or with a
// wrong one, and so does this function: it returns nil.
func parseRange(header string) *byteRange {
	text, found := strings.CutPrefix(strings.ToLower(strings.ReplaceAll(header, " ", "")), "bytes=")
	first, last, dash := strings.Cut(text, "-")
	if !found || !dash || strings.Contains(text, ",") {
		return nil
	}
	if first == "" {
		n, err := parseOffset(last)
		if err != nil {
			return nil
		}
		return &byteRange{first: n, last: -1, fromEnd: true}
	}
	from, err := parseOffset(first)
	r := &byteRange{first: from, last: -1}
	if last != "" && err == nil {
		if r.last, err = parseOffset(last); r.last == math.MaxInt64 {
			r.last = -1 // The length of such a range would overflow.
		}
	}
	if err != nil || r.last >= 0 && r.last < r.first {
		return nil
	}
	return r
}

// parseOffset parses a number of a range. On overflow it returns the largest value.
func parseOffset(text string) (int64, error) {
	n, err := strconv.ParseUint(text, 10, 63)
	if errors.Is(err, strconv.ErrRange) {
		err = nil
	}
	return int64(n), err
}

// resolve returns the part of an object of size bytes that the range means.
func (r *byteRange) resolve(size int64) (offset, length int64, err error) {
	offset, end := r.first, size
	if r.fromEnd {
		offset = max(size-r.first, 0)
	}
	if r.last >= 0 && r.last < size {
		end = r.last + 1
	}
	if offset >= end {
		return 0, 0, &detailedError{
			refuse("InvalidRange", fmt.Sprintf("the range is outside of the object, which has %d bytes", size)), details{ActualObjectSize: &size},
		}
	}
	return offset, end - offset, nil
}

// readOptions adds OnDemand to opts for an open range that begins inside the object. Players and file systems seek that
// way, and soon hang up. r may be nil.
func (r *byteRange) readOptions(opts ...client.Option) []client.Option {
	if r != nil && !r.fromEnd && r.first > 0 && r.last < 0 {
		return append(opts, client.OnDemand())
	}
	return opts
}

// readTarget checks the parameters of a read.
func (q *request) readTarget() (*byteRange, error) {
	ranged := parseRange(first(q.http.Header, "Range"))
	if !q.query.Has("partNumber") {
		return ranged, nil
	}
	if ranged != nil {
		return nil, refuse("InvalidRequest", "send Range or partNumber, not both")
	}
	part, err := q.partNumber()
	return &byteRange{part: int64(part)}, err
}

// effectiveRange returns the range to serve, or nil for the whole object. It returns nil if If-Range differs from the
// object's ETag; a date never matches, because two versions can have the same one. It also returns nil for a suffix
// range of an empty object.
func (q *request) effectiveRange(o client.Object, ranged *byteRange) *byteRange {
	if ranged != nil && ranged.part == 0 {
		if tag := first(q.http.Header, "If-Range"); tag != "" && tag != etagOf(o) {
			return nil
		}
		if ranged.fromEnd && ranged.first > 0 && o.Size == 0 {
			return nil
		}
	}
	return ranged
}

func (q *request) headObject() error {
	ranged, err := q.readTarget()
	if err != nil {
		return err
	}
	o, err := q.statHeld()
	if err != nil {
		return q.explainMissing(err)
	}
	status, _, err := q.describeRead(o, ranged)
	if err != nil {
		return err
	}
	q.writeTagCount(o)
	q.response.WriteHeader(status)
	return nil
}

func (q *request) getObject() error {
	ranged, err := q.readTarget()
	if err != nil {
		return err
	}
	for again := 0; ; again++ {
		err := q.sendObject(ranged)
		if !errors.Is(err, client.ErrChanged) || q.response.written || again == maxReopens {
			return err
		}
	}
}

// sendObject responds with the current version of the object. If that is replaced before its first block has
// arrived, it returns ErrChanged and has sent nothing.
func (q *request) sendObject(ranged *byteRange) error {
	if q.held.original != nil {
		return q.sendUnmoved(ranged)
	}
	if q.encryption.key != nil {
		return q.sendDecrypted(ranged)
	}
	var status int
	var length int64
	// A request whose condition fails must not fetch any blocks.
	r, err := q.openObject(ranged, client.IfAccepted(func(o client.Object) (err error) {
		status, length, err = q.describeRead(o, ranged)
		return err
	}))
	if err != nil {
		return q.explainMissing(err)
	}
	defer r.Close()
	q.writeTagCount(r.Object())
	q.response.setStatus(status)
	if length == 0 {
		q.response.WriteHeader(status)
		return nil
	}
	_, err = r.WriteTo(q.response)
	return q.explainStall(err)
}

// beginDownload prepares the response with o, and returns which bytes must follow. If none do, the response is complete.
func (q *request) beginDownload(o client.Object, ranged *byteRange) (offset, length int64, err error) {
	status, length, err := q.describeRead(o, ranged)
	if err != nil {
		return 0, 0, err
	}
	q.writeTagCount(o)
	q.response.setStatus(status)
	o.Size = sizeOf(o)
	switch exact := q.effectiveRange(o, ranged); {
	case length == 0:
		q.response.WriteHeader(status)
	case exact != nil && exact.part > 0:
		offset = exact.found.offset
	case exact != nil:
		offset, _, _ = exact.resolve(o.Size) // describeRead has checked it.
	}
	return offset, length, nil
}

// explainStall returns the reason why the sending of content has ended with err.
func (q *request) explainStall(err error) error {
	if err != nil && q.ctx().Err() != nil {
		return refuse("RequestTimeout", "the client has closed the connection, or has read nothing for "+q.gateway.cfg.StallTimeout.String())
	}
	return err
}

// openObject opens an object at the range. One request to the metaservers is enough, unless only
// the size tells where the range begins or ends, or the range depends on If-Range.
func (q *request) openObject(ranged *byteRange, accept client.Option) (*client.Reader, error) {
	c := q.gateway.client
	if ranged == nil {
		return q.openReader(accept)
	}
	if !ranged.fromEnd && ranged.part == 0 && first(q.http.Header, "If-Range") == "" {
		length := int64(0)
		if ranged.last >= 0 {
			length = ranged.last - ranged.first + 1
		}
		r, err := q.openReader(ranged.readOptions(accept, client.WithRange(ranged.first, length))...)
		if !errors.Is(err, client.ErrRangeInvalid) {
			return r, err
		}
	}
	for again := 0; ; again++ {
		o, err := c.Stat(q.ctx(), q.bucket, q.name, q.inVersion())
		if err != nil {
			return nil, err
		}
		if _, _, err := q.describeRead(o, ranged); err != nil {
			return nil, err
		}
		opts := []client.Option{accept, client.IfVersion(o.Version)}
		exact := q.effectiveRange(o, ranged)
		if ranged.part > 0 {
			// describeRead has located the part. An empty part needs no read.
			if p := ranged.found; p.size > 0 {
				opts = append(opts, client.WithRange(p.offset, p.size))
			}
		} else if exact != nil {
			offset, length, err := exact.resolve(o.Size)
			if err != nil {
				return nil, err
			}
			opts = append(opts, client.WithRange(offset, length))
		}
		r, err := q.openReader(exact.readOptions(opts...)...)
		if !errors.Is(err, client.ErrChanged) || again == maxReopens {
			return r, err
		}
	}
}

// describeRead checks the conditions of a read and sets the headers of its response. It returns the
// status and the number of bytes that follow.
func (q *request) describeRead(o client.Object, ranged *byteRange) (status int, length int64, err error) {
	h := q.response.Header()
	if q.visit != nil {
		err = q.describePage(o)
	} else {
		o, err = q.describeObject(o)
	}
	if err != nil {
		return 0, 0, err
	}
	ranged = q.effectiveRange(o, ranged)
	if ranged != nil && ranged.part > 0 {
		return q.describePart(o, ranged)
	}
	status, length = http.StatusOK, o.Size
	if ranged != nil {
		var offset int64
		if offset, length, err = ranged.resolve(o.Size); err != nil {
			return 0, 0, err
		}
		h.Set("Content-Range", fmt.Sprintf("bytes %d-%d/%d", offset, offset+length-1, o.Size))
		status = http.StatusPartialContent
	} else if q.wantsChecksum() {
		// Send the checksum only with the whole object, because clients compare it with the bytes that they receive.
		storedChecksum(o).write(h)
	}
	if q.visit != nil && q.visit.isErrorDocument {
		status = http.StatusNotFound
	}
	h["Content-Length"] = []string{strconv.FormatInt(length, 10)}
	return status, length, nil
}

// describeObject is the part of describeRead that does not depend on the range. It returns o as decrypted with the
// request's SSE-C key.
func (q *request) describeObject(o client.Object) (_ client.Object, err error) {
	h := q.response.Header()
	if err := q.checkAllowed(o); err != nil {
		return o, err
	}
	writeMetadata(h, o)
	if q.isLikeMinIO {
		decodeUserMetadata(h, o)
		h.Set("X-Content-Type-Options", "nosniff") // Sites that serve their users' uploads rely on it.
	}
	writeOriginals(h, o)
	q.describeVersion(o)
	describeLock(h, o.Lock)
	q.showExpiration(o)
	q.showEncryption()
	if o, err = q.unlock(o); err != nil {
		return o, err
	}
	return o, cmp.Or(q.overrideHeaders(), checkRead(q.http.Header, o))
}

// overridable has the response headers that the query of a download can override.
var overridable = map[string]string{
	"response-cache-control": "Cache-Control", "response-content-disposition": "Content-Disposition", "response-content-encoding": "Content-Encoding",
	"response-content-language": "Content-Language", "response-content-type": "Content-Type", "response-expires": "Expires",
}

func (q *request) overrideHeaders() error {
	for name, values := range q.query {
		header, found := overridable[name]
		if !found {
			continue
		}
		if q.anonymous && !q.isLikeMinIO {
			return refuse("InvalidRequest", "only a signed request can override response headers; sign it, or remove the response-* parameters")
		}
		if !q.anonymous || asksForDownload(header, values[0]) {
			q.response.Header().Set(header, values[0])
		}
	}
	return nil
}

// asksForDownload reports whether an override makes browsers save the object. Any other could turn a public object
// into a web page, also "attachment=x", which browsers read as inline.
func asksForDownload(header, value string) bool {
	disposition, _, _ := strings.Cut(value, ";")
	return header == "Content-Disposition" && strings.EqualFold(strings.Trim(disposition, " "), "attachment")
}

// explainMissing tells a missing bucket from a missing object. The response to HEAD is the same for both.
func (q *request) explainMissing(err error) error {
	if q.visit != nil {
		return err
	}
	if refusal := q.explainMissingVersion(err); refusal != nil {
		return refusal
	}
	if !errors.Is(err, client.ErrNotFound) {
		return err
	}
	if q.http.Method != http.MethodHead {
		if err := q.freshRow(); err != nil {
			return err
		}
	}
	return refuse("NoSuchKey", "there is no such object")
}
