package s3

import (
	"cmp"
	"context"
	"crypto/md5"
	"encoding/base64"
	"encoding/hex"
	"encoding/xml"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3/internal/statebucket"
	"github.com/ashlar/ashlar/protocol"
)

// maxCompletion is the timeout of CompleteMultipartUpload, which keeps running if its client disconnects.
const maxCompletion = 6 * time.Hour

type completeResult struct {
	XMLName  xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ CompleteMultipartUploadResult"`
	Location string
	Bucket   string
	Key      string
	ETag     string
	checksums
}

// completeUpload assembles the object from its parts. It is idempotent, so a client that has missed the response may
// retry.
func (q *request) completeUpload() error {
	body, err := q.openBody()
	if err != nil {
		return err
	}
	// Verify the XML body only against Content-MD5. In this request, the x-amz-checksum headers describe the assembled
	// object.
	h := http.Header{}
	if sum := q.http.Header.Get("Content-Md5"); sum != "" {
		h.Set("Content-Md5", sum)
	}
	src, err := q.newContent(body, h)
	if err != nil {
		return err
	}
	wanted, err := q.decodeParts(src)
	if err != nil {
		return err
	}
	// A client that times out asks again. If its disconnect canceled the completion, each retry would start over.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(q.ctx()), maxCompletion)
	defer cancel()
	attached := q.http
	q.http = attached.WithContext(ctx)
	defer func() { q.http = attached }() // Only the client's own context says whether it got the response.
	upload, id, err := q.openUpload()
	var o client.Object
	if err == nil {
		o, err = q.joinParts(upload, id, wanted)
	}
	if err != nil {
		// Any of the errors above may be due to another request having completed this multipart upload, so check for
		// the finished object.
		made, found := q.gateway.client.Stat(q.ctx(), q.bucket, q.name)
		if found != nil || id == "" || made.UserMetadata[keyUpload] != id {
			return err
		}
		if err := q.unlockCompletion(made, wanted); err != nil {
			return err
		}
		if err := q.checkSameParts(q.reveal(made), wanted); err != nil {
			return err
		}
		o = made
	}
	q.endWrite()
	q.describeNewVersion(o)
	q.showNewExpiration(o)
	q.showETagLikeMinIO(o)
	q.writeXML(http.StatusOK, completeResult{
		Location: q.endpoint() + q.http.URL.EscapedPath(), Bucket: q.bucket, Key: q.name, ETag: etagOf(o), checksums: storedChecksum(q.reveal(o)).forXML(),
	})
	return nil
}

// checkSameParts fails unless the finished object is the one that the request asks for.
func (q *request) checkSameParts(made client.Object, wanted []wantedPart) error {
	other := refuse("NoSuchUpload", "the upload was completed already, with other parts")
	etags := make([]string, len(wanted))
	for i, w := range wanted {
		etags[i] = w.etag
	}
	if joinETags(etags) != made.UserMetadata[keyETag] {
		return other
	}
	table, err := q.loadParts(made, true)
	if err != nil {
		return err
	}
	if table != nil {
		for i, w := range wanted {
			if int64(w.number) != table.parts[i].number || w.contradicts(table.checksum(i)) {
				return other
			}
		}
	}
	return q.checkWhole(made.Size, len(wanted), storedChecksum(made))
}

func (q *request) joinParts(upload client.Object, id string, wanted []wantedPart) (o client.Object, err error) {
	q.inheritCondition(upload)
	condition, err := q.beginWrite()
	if err == nil {
		err = q.unlockCompletion(upload, wanted)
	}
	if err != nil {
		return o, err
	}
	stored, _, err := q.gateway.listParts(q.ctx(), id, 0, maxParts)
	if err != nil {
		return o, err
	}
	at := q.readUploadAttributes(upload)
	for i, p := range stored {
		stored[i] = q.reveal(p)
	}
	parts, err := selectParts(stored, wanted)
	if err != nil {
		return o, err
	}
	metadata := maps.Clone(upload.UserMetadata)
	if metadata == nil {
		metadata = map[string]string{}
	}
	maps.DeleteFunc(metadata, func(key, _ string) bool { return strings.HasPrefix(key, factPrefix) })
	for _, kept := range keptConditions {
		delete(metadata, kept.key)
	}
	delete(metadata, keyAlgorithm)
	delete(metadata, keyType)
	delete(metadata, keyNameEnd)
	delete(metadata, keyNameEnd+statebucket.EncodedName)
	etags, sources := make([]string, len(parts)), make([]client.Source, len(parts))
	for i, p := range parts {
		etags[i], sources[i] = etagOf(p), copiedObject{Object: p}.source()
	}
	metadata[keyUpload], metadata[keyETag] = id, joinETags(etags)
	table, err := q.tabulateParts(parts, q.readableAlgorithm(upload))
	if err != nil {
		return o, err
	}
	sum := table.joinChecksums(upload.UserMetadata[keyType])
	if err := q.checkWhole(table.size(), len(parts), sum); err != nil {
		return o, err
	}
	if sum != nil {
		metadata[sum.algorithm.key] = sum.value
	}
	if err := takeLock(&at, metadata); err != nil {
		return o, err
	}
	if err := q.checkAbsentEarly(table.size()); err != nil {
		return o, err
	}
	defer q.keepAlive(table.size())()
	opts := append(q.storeOptions(at, metadata), condition.options...)
	if upload.IsEncrypted() {
		opts, err = q.joinEncrypted(upload, parts, table, metadata, opts)
	} else {
		err = q.savePartTable(table, metadata)
	}
	if err != nil {
		return o, err
	}
	opts = append(opts, withContentKeys(metadata), client.WithContentType(upload.ContentType), client.Deleting(StateBucket, upload.Name, upload.Version))
	if o, err = q.gateway.client.Compose(q.ctx(), q.bucket, q.name, sources, opts...); err != nil {
		return o, q.explain(q.ctx(), condition, err)
	}
	if err := q.gateway.deleteListedParts(context.WithoutCancel(q.ctx()), stored); err != nil {
		q.gateway.cfg.Logger.Debug("could not delete the parts of a completed upload; the hourly cleanup will", "upload", id, "err", err)
	}
	return o, nil
}

// selectParts returns the stored parts that the client wants, in its order.
func selectParts(stored []client.Object, wanted []wantedPart) ([]client.Object, error) {
	known := make(map[int]client.Object, len(stored))
	for _, p := range stored {
		known[numberOf(p)] = p
	}
	inOrder := func(a, b wantedPart) int { return cmp.Compare(a.number, b.number) }
	if !slices.IsSortedFunc(wanted, inOrder) {
		return nil, refuse("InvalidPartOrder", "the parts are not in ascending order of their numbers")
	}
	out := make([]client.Object, len(wanted))
	for i, w := range wanted {
		p, found := known[w.number]
		switch {
		case i > 0 && w.number == wanted[i-1].number:
			return nil, refuse("InvalidPartOrder", fmt.Sprintf("part %d is listed twice; list each part once", w.number))
		case !found || !w.matches(p):
			return nil, refuse("InvalidPart", fmt.Sprintf("part %d was not uploaded, or has another ETag or checksum", w.number))
		case i < len(wanted)-1 && p.Size < minPartSize:
			return nil, refuse("EntityTooSmall",
				fmt.Sprintf("part %d has %d bytes; every part but the last must have at least %d", w.number, p.Size, minPartSize))
		}
		out[i] = p
	}
	return out, nil
}

// joinETags returns S3's multipart ETag for parts with these ETags: the MD5 of their MD5s, followed by the part count.
func joinETags(etags []string) string {
	all := md5.New()
	for _, tag := range etags {
		tag = strings.Trim(tag, `"`)
		if raw, err := hex.DecodeString(tag); err == nil && len(raw) == md5.Size {
			all.Write(raw)
		} else {
			all.Write([]byte(tag)) // a copied part, whose MD5 nobody knows
		}
	}
	return hex.EncodeToString(all.Sum(nil)) + "-" + strconv.Itoa(len(etags))
}

// tabulateParts describes the parts, with their checksums unless a is nil.
func (q *request) tabulateParts(parts []client.Object, a *algorithm) (*partTable, error) {
	table := newPartTable(parts)
	if table.algorithm = a; a == nil {
		return table, nil
	}
	defer q.keepAlive(0)()
	size := a.start().Size()
	for i, p := range parts {
		sum, err := base64.StdEncoding.DecodeString(p.UserMetadata[a.key])
		if err != nil || len(sum) != size { // An older gateway has stored the part.
			if sum, err = q.computeChecksum(a, copiedObject{Object: p}.source()); err != nil {
				return nil, err
			}
		}
		table.parts[i].sum = sum
	}
	return table, nil
}

// joinChecksums returns the checksum of the whole object with this type, or nil if the parts have none.
func (t *partTable) joinChecksums(kind string) *checksum {
	a := t.algorithm
	if a == nil {
		return nil
	}
	all, sum := a.start(), uint64(0)
	for _, p := range t.parts {
		if kind == fullObject {
			sum = a.join(sum, toNumber(p.sum), p.size)
		} else {
			all.Write(p.sum)
		}
	}
	if kind == fullObject {
		return &checksum{a, base64.StdEncoding.EncodeToString(fromNumber(sum, all.Size()))}
	}
	return &checksum{a, base64.StdEncoding.EncodeToString(all.Sum(nil)) + "-" + strconv.Itoa(len(t.parts))}
}

// checkWhole compares the joined parts with what the client says about the whole object.
func (q *request) checkWhole(size int64, parts int, sum *checksum) error {
	if text := q.http.Header.Get("X-Amz-Mp-Object-Size"); text != "" && text != strconv.FormatInt(size, 10) {
		return refuse("InvalidRequest", fmt.Sprintf("the parts have %d bytes, not %s", size, text))
	}
	if kind := first(q.http.Header, checksumType); kind != "" && sum != nil && kind != sum.kind() {
		return refuse("BadDigest", fmt.Sprintf("the upload began with the x-amz-checksum-type %s, not %s", sum.kind(), protocol.Quote(kind)))
	}
	for _, a := range algorithms {
		want := q.http.Header.Get(a.header)
		switch {
		case want == "":
		case sum == nil || sum.algorithm != a:
			return refuse("InvalidRequest", "the "+a.name+" of the object cannot be checked: begin the upload with this checksum")
		// Some clients, such as mc, leave out the number of parts.
		case want != sum.value && want != strings.TrimSuffix(sum.value, "-"+strconv.Itoa(parts)):
			return refuse("BadDigest", "the "+a.name+" of the object is "+sum.value+", not the one that the client has sent")
		}
	}
	return nil
}
