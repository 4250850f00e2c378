package s3

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/ashlar/ashlar/client"
)

// keyParts has the sizes of the parts that an object was made of, such as 8388608*7,1234. It is left out
// if the parts have too many different sizes. Old objects have only this key, and not keyPartTable.
const (
	keyParts     = own + "parts"
	maxPartsText = 100
)

// formatParts writes the sizes of parts for keyParts, or returns an empty string.
func formatParts(sizes []int64) string {
	var out []string
	length := 0
	for i := 0; i < len(sizes); {
		same := i
		for same < len(sizes) && sizes[same] == sizes[i] {
			same++
		}
		one := fmt.Sprintf("%d*%d", sizes[i], same-i)
		if length += len(one) + 1; length > maxPartsText {
			return ""
		}
		out, i = append(out, one), same
	}
	return strings.Join(out, ",")
}

// partSizes parses the run-length encoded part sizes stored under the metadata key keyParts.
func partSizes(text string) (sizes []int64) {
	for one := range strings.SplitSeq(text, ",") {
		size, same, _ := strings.Cut(one, "*")
		bytes, err := strconv.ParseInt(size, 10, 64)
		count, wrong := strconv.ParseInt(same, 10, 64)
		if err != nil || wrong != nil || count < 1 || count > int64(maxParts-len(sizes)) || bytes < 0 || bytes > maxPartSize {
			return nil
		}
		sizes = append(sizes, slices.Repeat([]int64{bytes}, int(count))...)
	}
	return sizes
}

// countParts returns the number at the end of the ETag, or 0 if the object was not uploaded in parts.
func countParts(o client.Object) int {
	_, number, _ := strings.Cut(o.UserMetadata[keyETag], "-")
	count, _ := strconv.Atoi(number)
	return count
}

// loadParts returns the parts of an object, or nil if it came in one piece or their sizes are not known. Without
// details, the table may lack their numbers and checksums.
func (q *request) loadParts(o client.Object, details bool) (*partTable, error) {
	if o.IsEncrypted() {
		return q.loadEncryptedParts(details)
	}
	fits := func(t *partTable) bool {
		return t != nil && len(t.parts) > 0 && len(t.parts) == countParts(o) && t.size() == o.Size
	}
	plain := tableOfSizes(partSizes(o.UserMetadata[keyParts]))
	if o.UserMetadata[keyPartTable] != "" && (details || !fits(plain)) {
		encoded, err := q.gateway.readPartTable(q.ctx(), o)
		if t := decodePartTable(encoded); err != nil || fits(t) {
			return t, err
		}
	}
	if !fits(plain) {
		return nil, nil
	}
	return plain, nil
}

// foundPart is one part of one version of an object.
type foundPart struct {
	version      client.Version
	offset, size int64
	// count is the number of parts, or 0 if the object is served as if it had come in one piece.
	count int
	sum   *checksum
}

// findPart returns the part that r asks for. An object with unknown part boundaries is treated as a single part, like a
// copied object in S3, so clients that download part by part still get all of it.
func (q *request) findPart(o client.Object, r *byteRange) (*foundPart, error) {
	if r.found != nil && r.found.version == o.Version {
		return r.found, nil
	}
	t, err := q.loadParts(o, q.wantsChecksum())
	if err != nil {
		return nil, err
	}
	p := &foundPart{version: o.Version, size: o.Size}
	if t != nil {
		p.count = len(t.parts)
	}
	if count := max(p.count, 1); r.part > int64(count) {
		return nil, refuse("InvalidPartNumber", fmt.Sprintf("the object has %d parts; request a lower partNumber", count))
	}
	if t != nil {
		at := int(r.part - 1)
		p.offset, p.size, p.sum = t.sizeBefore(at), t.parts[at].size, t.checksum(at)
	}
	if whole := storedChecksum(o); p.sum == nil && p.size == o.Size && whole != nil && whole.kind() == fullObject {
		p.sum = whole
	}
	r.found = p
	return p, nil
}

func (q *request) wantsChecksum() bool {
	return strings.EqualFold(first(q.http.Header, "X-Amz-Checksum-Mode"), "ENABLED")
}

// describePart sets the headers of a response with one part. It returns the status and the number of bytes that follow.
func (q *request) describePart(o client.Object, r *byteRange) (status int, length int64, err error) {
	p, err := q.findPart(o, r)
	if err != nil {
		return 0, 0, err
	}
	h := q.response.Header()
	if p.count > 0 {
		h.Set("X-Amz-Mp-Parts-Count", strconv.Itoa(p.count))
	}
	if whole := storedChecksum(o); q.wantsChecksum() && p.sum != nil && whole != nil {
		h.Set(p.sum.algorithm.header, p.sum.value)
		h.Set(checksumType, whole.kind())
	}
	h.Set("Content-Length", strconv.FormatInt(p.size, 10))
	if p.size > 0 { // HTTP has no form for an empty range.
		h.Set("Content-Range", fmt.Sprintf("bytes %d-%d/%d", p.offset, p.offset+p.size-1, o.Size))
	}
	if o.Size == 0 {
		return http.StatusOK, 0, nil
	}
	return http.StatusPartialContent, p.size, nil
}
