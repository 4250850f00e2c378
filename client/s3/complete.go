package s3

import (
	"cmp"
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

	"github.com/ashlar/ashlar/client"
)

type completeResult struct {
	XMLName  xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ CompleteMultipartUploadResult"`
	Location string
	Bucket   string
	Key      string
	ETag     string
	checksums
}

// completeUpload makes the object of the parts. A client that has missed the answer may ask again.
func (q *request) completeUpload() error {
	body, err := q.openBody()
	if err != nil {
		return err
	}
	// The MD5 in the header is that of this body, but a checksum there is that of the object.
	h := http.Header{}
	if sum := q.http.Header.Get("Content-Md5"); sum != "" {
		h.Set("Content-Md5", sum)
	}
	src, err := newContent(body, h)
	if err != nil {
		return err
	}
	wanted, err := decodeParts(src)
	if err != nil {
		return err
	}
	upload, id, err := q.openUpload()
	var o client.Object
	if err == nil {
		o, err = q.joinParts(upload, id, wanted)
	}
	if err != nil {
		// Another request may have completed the upload at any moment, so any step can fail for this reason.
		made, found := q.gateway.client.Stat(q.ctx(), q.bucket, q.name)
		if found != nil || id == "" || made.UserMetadata[keyUpload] != id {
			return err
		}
		o = made
	}
	q.writeXML(http.StatusOK, completeResult{
		Location: q.endpoint() + q.http.URL.EscapedPath(), Bucket: q.bucket, Key: q.name, ETag: etagOf(o), checksums: storedChecksum(o).forXML(),
	})
	return nil
}

func (q *request) joinParts(upload client.Object, id string, wanted []wantedPart) (o client.Object, err error) {
	if _, err := q.gateway.checkBucket(q.ctx(), q.bucket); err != nil {
		return o, err
	}
	condition, err := q.readWriteCondition()
	if err != nil {
		return o, err
	}
	parts, _, err := q.gateway.listParts(q.ctx(), id, 0, maxParts)
	if err != nil {
		return o, err
	}
	if parts, err = selectParts(parts, wanted); err != nil {
		return o, err
	}
	metadata := maps.Clone(upload.UserMetadata)
	if metadata == nil {
		metadata = map[string]string{}
	}
	delete(metadata, keyAlgorithm)
	delete(metadata, keyType)
	delete(metadata, keyNameEnd)
	metadata[keyUpload], metadata[keyETag] = id, joinETags(parts)
	if sizes := formatParts(parts); sizes != "" {
		metadata[keyParts] = sizes
	}
	sum, err := q.joinChecksums(upload, parts)
	if err != nil {
		return o, err
	}
	if err := q.checkWhole(parts, sum); err != nil {
		return o, err
	}
	if sum != nil {
		metadata[sum.algorithm.key] = sum.value
	}
	labels, err := q.loadUploadLabels(upload)
	if err != nil {
		return o, err
	}
	sources := make([]client.Source, len(parts))
	for i, p := range parts {
		sources[i] = client.Source{Bucket: StateBucket, Name: p.Name, Version: p.Version}
	}
	opts := append(condition.options, withContentKeys(metadata), client.WithContentType(upload.ContentType), client.Deleting(StateBucket, upload.Name, upload.Version))
	if o, err = q.gateway.client.Compose(q.ctx(), q.bucket, q.name, sources, labels.addTo(opts)...); err != nil {
		return o, q.explain(q.ctx(), condition, err)
	}
	if err := q.gateway.deleteParts(q.ctx(), id); err != nil {
		q.gateway.cfg.Logger.Debug("could not delete the parts of a completed upload; EndAbandonedUploads will", "upload", id, "err", err)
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
		return nil, refuse("InvalidPartOrder", "the parts are not in the order of their numbers")
	}
	out := make([]client.Object, len(wanted))
	for i, w := range wanted {
		p, found := known[w.number]
		switch {
		case i > 0 && w.number == wanted[i-1].number:
			return nil, refuse("InvalidPartOrder", fmt.Sprintf("part %d is there twice", w.number))
		case !found || !w.matches(p):
			return nil, refuse("InvalidPart", fmt.Sprintf("part %d was not uploaded, or has another ETag or checksum", w.number))
		case i < len(wanted)-1 && p.Size < minPartSize:
			return nil, refuse("EntityTooSmall", fmt.Sprintf("part %d has %d bytes; all but the last have at least %d", w.number, p.Size, minPartSize))
		}
		out[i] = p
	}
	return out, nil
}

// joinETags returns the ETag that S3 gives to an object of these parts: the MD5 of their MD5s, and their
// number.
func joinETags(parts []client.Object) string {
	all := md5.New()
	for _, p := range parts {
		tag := strings.Trim(etagOf(p), `"`)
		if raw, err := hex.DecodeString(tag); err == nil && len(raw) == md5.Size {
			all.Write(raw)
		} else {
			all.Write([]byte(tag)) // a copied part, whose MD5 nobody knows
		}
	}
	return hex.EncodeToString(all.Sum(nil)) + "-" + strconv.Itoa(len(parts))
}

// joinChecksums returns the checksum of the whole object, or nil if the client wants none.
func (q *request) joinChecksums(upload client.Object, parts []client.Object) (*checksum, error) {
	a := algorithmOf(upload)
	if a == nil {
		return nil, nil
	}
	whole := upload.UserMetadata[keyType] == fullObject
	all, sum := a.start(), uint64(0)
	for _, p := range parts {
		value := p.UserMetadata[a.key]
		raw, err := base64.StdEncoding.DecodeString(value)
		if err != nil || len(raw) != all.Size() { // An older gateway has stored the part.
			if raw, err = q.gateway.computeChecksum(q.ctx(), a, copiedObject{p}.source()); err != nil {
				return nil, err
			}
		}
		if whole {
			sum = a.join(sum, toNumber(raw), p.Size)
		} else {
			all.Write(raw)
		}
	}
	if whole {
		return &checksum{a, base64.StdEncoding.EncodeToString(fromNumber(sum, all.Size()))}, nil
	}
	return &checksum{a, base64.StdEncoding.EncodeToString(all.Sum(nil)) + "-" + strconv.Itoa(len(parts))}, nil
}

// checkWhole compares the joined parts with what the client says about the whole object.
func (q *request) checkWhole(parts []client.Object, sum *checksum) error {
	size := int64(0)
	for _, p := range parts {
		size += p.Size
	}
	if text := q.http.Header.Get("X-Amz-Mp-Object-Size"); text != "" && text != strconv.FormatInt(size, 10) {
		return refuse("InvalidRequest", fmt.Sprintf("the parts have %d bytes, not %s", size, text))
	}
	for _, a := range algorithms {
		want := q.http.Header.Get(a.header)
		switch {
		case want == "":
		case sum == nil || sum.algorithm != a:
			return refuse("InvalidRequest", "the "+a.name+" of the object cannot be checked: begin the upload with this checksum")
		// Some clients, such as mc, leave out the number of parts.
		case want != sum.value && want != strings.TrimSuffix(sum.value, "-"+strconv.Itoa(len(parts))):
			return refuse("BadDigest", "the "+a.name+" of the object is "+sum.value+", not the one that the client has sent")
		}
	}
	return nil
}
