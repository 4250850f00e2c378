//go:build scenarios

package product

import (
	"bytes"
	"crypto/md5"
	"encoding/base64"
	"fmt"
	"hash/crc32"
	"net/http"
	"slices"
	"strings"
	"time"
)

var objectSteps = []step{
	{name: "put", weight: 24, run: putObject},
	{name: "upload", weight: 6, run: uploadObject},
	{name: "delete", weight: 6, run: deleteObject},
	{name: "delete-version", weight: 6, run: deleteVersion},
	{name: "tag", weight: 4, run: tagVersion},
	{name: "retain", weight: 3, run: retainVersion},
	{name: "hold", weight: 3, run: holdVersion},
}

const (
	// blockBytes is large enough for an erasure code, and inlineBytes small enough to be kept in the metadata.
	blockBytes, inlineBytes = 40_000, 100
	// stripedBytes is cut into two blocks for a stripe, in a bucket that codes its writes with 2+1.
	stripedBytes = 300_000
	minPartBytes = 5 << 20
)

// newContent does not compress, so that a fault can find the file of its block.
func (w *world) newContent(size int) []byte {
	content := make([]byte, size)
	for i := range content {
		content[i] = byte(w.Uint32())
	}
	if size == blockBytes {
		w.originals[describeContent(content)] = content
	}
	return content
}

// newDate returns the end of a retention, later than all before.
func (w *world) newDate() string {
	return time.Now().UTC().AddDate(0, 0, 2+w.next()).Truncate(time.Hour).Format("2006-01-02T15:04:05.000Z")
}

// newObject draws all of a put but its content.
func (w *world) newObject(b *bucket, padding int) (f facts, header []string) {
	metadata := fmt.Sprint(w.next(), strings.Repeat("x", padding))
	f.Type, f.Metadata = pick(w, "text/plain", "image/png"), describeMetadata(metadata)
	header = []string{"Content-Type", f.Type, "X-Amz-Meta-Put", metadata}
	if w.oneIn(3) {
		value := fmt.Sprint(w.next())
		f.Tags, header = describeDocument(tagging(value)), append(header, "X-Amz-Tagging", "n="+value)
	}
	if b.hasObjectLock() && w.oneIn(3) {
		f.Mode, f.Until = pick(w, governance, compliance), w.newDate()
		header = append(header, "X-Amz-Object-Lock-Mode", f.Mode, "X-Amz-Object-Lock-Retain-Until-Date", f.Until)
	}
	if b.hasObjectLock() && w.oneIn(5) {
		f.Hold, header = true, append(header, "X-Amz-Object-Lock-Legal-Hold", "ON")
	}
	return f, header
}

func tagging(value string) []byte {
	return []byte("<Tagging><TagSet><Tag><Key>n</Key><Value>" + value + "</Value></Tag></TagSet></Tagging>")
}

func checksumOf(content []byte) string {
	sum := crc32.NewIEEE()
	_, _ = sum.Write(content)
	return base64.StdEncoding.EncodeToString(sum.Sum(nil))
}

func (w *world) newPut(b *bucket, name string, size int) (facts, request) {
	f, header := w.newObject(b, 0)
	content := w.newContent(size)
	f.Content, f.ETag = describeContent(content), fmt.Sprintf(`"%x"`, md5.Sum(content))
	return f, request{key: b.owner, method: "PUT", path: b.path(name), header: header, body: content}
}

func (s *site) put(b *bucket, name string, size int) (content []byte) {
	f, q := s.w.newPut(b, name, size)
	a := s.change(q)
	if v := b.put(name, f); v.ID == "" {
		v.ID = a.Header.Get("X-Amz-Version-Id")
	}
	return q.body
}

// putUntilStored is for moments at which the site must keep serving, but a request may fail, as during an election.
func (s *site) putUntilStored(b *bucket, name string) {
	f, q := s.w.newPut(b, name, blockBytes)
	s.w.note("%s: %v", s.name, q)
	s.w.await(func() string {
		a, err := s.send(q)
		if err == nil && a.Status == http.StatusOK || s.read(request{key: b.owner, method: "GET", path: b.path(name)}).Header.Get("ETag") == f.ETag {
			return ""
		}
		return s.name + " stores nothing: " + describeFailure(a, err)
	})
	b.put(name, f)
	s.checkChanges()
}

func putObject(w *world) bool {
	b := w.pickBucket(anyBucket)
	if b != nil {
		w.active.put(b, pick(w, objectNames...), pick(w, 0, inlineBytes, blockBytes, blockBytes, blockBytes, stripedBytes))
	}
	return b != nil
}

// uploadObject makes a multipart upload. With long metadata, the table of its parts is an object of its own.
func uploadObject(w *world) bool {
	b := w.pickBucket(anyBucket)
	if b == nil {
		return false
	}
	name, parts := pick(w, objectNames...), [][]byte{w.newContent(pick(w, blockBytes, stripedBytes))}
	if w.oneIn(8) {
		parts = [][]byte{bytes.Repeat(w.newContent(64), minPartBytes/64), w.newContent(inlineBytes)}
	}
	f, header := w.newObject(b, pick(w, 0, 2000))
	q := request{key: b.owner, method: "POST", path: b.path(name), query: "uploads", header: append(header, "X-Amz-Checksum-Algorithm", "CRC32")}
	upload := "uploadId=" + valueOf(describeDocument(w.active.change(q).Body), "UploadId")
	listed, sums := "", md5.New()
	for i, part := range parts {
		q.method, q.query, q.header, q.body = "PUT", fmt.Sprint(upload, "&partNumber=", i+1), []string{"X-Amz-Checksum-Crc32", checksumOf(part)}, part
		w.active.change(q)
		sum := md5.Sum(part)
		_, _ = sums.Write(sum[:])
		listed += fmt.Sprintf("<Part><PartNumber>%d</PartNumber><ETag>%x</ETag><ChecksumCRC32>%s</ChecksumCRC32></Part>", i+1, sum, checksumOf(part))
	}
	q.method, q.query, q.header, q.body = "POST", upload, nil, []byte("<CompleteMultipartUpload>"+listed+"</CompleteMultipartUpload>")
	w.active.change(q)
	f.Content, f.ETag = describeContent(bytes.Join(parts, nil)), fmt.Sprintf(`"%x-%d"`, sums.Sum(nil), len(parts))
	f.Parts = describeParts(len(parts), len(parts[0]), checksumOf(parts[0]))
	b.put(name, f)
	return true
}

func deleteObject(w *world) bool {
	v, ok := w.pickVersion(located.isCurrent)
	if ok {
		w.active.change(request{key: v.b.owner, method: "DELETE", path: v.path()})
		v.b.delete(v.name)
	}
	return ok
}

func deleteVersion(w *world) bool {
	v, ok := w.pickVersion(func(v located) bool { return v.b.versioning() != "" })
	if !ok {
		return false
	}
	q, bypasses := v.request("DELETE", ""), w.oneIn(2)
	if bypasses {
		q.header = []string{"X-Amz-Bypass-Governance-Retention", "true"}
	}
	if v.Hold || v.Mode == compliance || v.Mode == governance && !bypasses {
		w.active.refuse(q, "the version is locked")
		v.b.changed[v.name] = true
		return true
	}
	w.active.change(q)
	v.b.remove(v.name, v.version)
	return true
}

// update sends a document to a subresource of a version.
func (s *site) update(v located, subresource string, document []byte) {
	q := v.request("PUT", subresource)
	q.body = document
	s.change(q)
	v.b.changed[v.name] = true
}

func tagVersion(w *world) bool {
	v, ok := w.pickVersion(func(v located) bool { return !v.Marker })
	if !ok {
		return false
	}
	// The model's snapshots keep no old tags, which a restore gives back to every version that existed then.
	v.b.snapshots = slices.DeleteFunc(v.b.snapshots, func(s snapshot) bool { return v.place < s.place })
	if v.Tags != "" && w.oneIn(2) {
		w.active.change(v.request("DELETE", "tagging"))
		v.Tags, v.b.changed[v.name] = "", true
	} else {
		document := tagging(fmt.Sprint(w.next()))
		w.active.update(v, "tagging", document)
		v.Tags = describeDocument(document)
	}
	return true
}

func isLockable(v located) bool { return !v.Marker && v.b.hasObjectLock() }

// retainVersion sets or extends a retention.
func retainVersion(w *world) bool {
	v, ok := w.pickVersion(isLockable)
	if !ok {
		return false
	}
	if v.Until = w.newDate(); v.Mode == "" {
		v.Mode = pick(w, governance, compliance)
	}
	w.active.update(v, "retention", fmt.Appendf(nil, "<Retention><Mode>%s</Mode><RetainUntilDate>%s</RetainUntilDate></Retention>", v.Mode, v.Until))
	return true
}

func holdVersion(w *world) bool {
	v, ok := w.pickVersion(isLockable)
	if ok {
		v.Hold = !v.Hold
		w.active.update(v, "legal-hold", []byte("<LegalHold><Status>"+map[bool]string{true: "ON", false: "OFF"}[v.Hold]+"</Status></LegalHold>"))
	}
	return ok
}
