package s3

import (
	"cmp"
	"crypto/md5"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"net/http"
	"strconv"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
)

func (q *request) partNumber() (int, error) {
	n, err := strconv.Atoi(q.query.Get("partNumber"))
	if err != nil || n < 1 || n > maxParts {
		return 0, refuse("InvalidArgument", fmt.Sprintf("partNumber must be from 1 to %d, not %s", maxParts, protocol.Quote(q.query.Get("partNumber"))))
	}
	return n, nil
}

// openPart returns the name in StateBucket of the requested part, and the checksum algorithm that its upload requires,
// or nil.
func (q *request) openPart() (name string, needed *algorithm, err error) {
	number, err := q.partNumber()
	if err != nil {
		return "", nil, err
	}
	upload, id, err := q.openUpload()
	if err == nil {
		err = q.unlockUpload(upload)
	}
	return partName(id, number), algorithmOf(upload), err
}

// algorithmOf returns the checksum that an upload asks for, or nil.
func algorithmOf(upload client.Object) *algorithm {
	return checksumOf(checksumHeader + upload.UserMetadata[keyAlgorithm])
}

// partChecksum returns the part's checksum for the algorithm that its multipart upload requires, or else any checksum
// that the part has.
func partChecksum(part client.Object, needed *algorithm) *checksum {
	if needed != nil && part.UserMetadata[needed.key] != "" {
		return &checksum{needed, part.UserMetadata[needed.key]}
	}
	return storedChecksum(part)
}

// putPart stores a part, replacing an earlier one with the same number.
func (q *request) putPart() error {
	name, needed, err := q.openPart()
	if err != nil {
		return err
	}
	o, sum, err := q.storePart(name, needed)
	if err != nil {
		return err
	}
	q.response.Header().Set("Etag", etagOf(o))
	sum.write(q.response.Header())
	partChecksum(q.reveal(o), needed).write(q.response.Header())
	q.response.WriteHeader(http.StatusOK)
	return nil
}

// storePart stores the body of the request under name. sum is the checksum that the client has sent, or nil.
func (q *request) storePart(name string, needed *algorithm) (o client.Object, sum *checksum, err error) {
	src, err := q.openContent()
	if err == nil {
		err = q.checkQuota(StateBucket, name, src)
	}
	if err != nil {
		return o, nil, err
	}
	var from io.Reader = src
	var added hash.Hash
	if needed != nil && (src.sum == nil || src.sum.algorithm != needed) {
		added = needed.start()
		from = io.TeeReader(src, added)
	}
	opts, err := q.reserveBlocks(src.body.Size)
	if err != nil {
		return o, nil, err
	}
	from, stop := q.keepUploading(from)
	defer stop()
	from, final := q.encrypt(from, func() (map[string]string, error) {
		metadata, err := src.metadata()
		if err == nil && added != nil {
			metadata[needed.key] = base64.StdEncoding.EncodeToString(added.Sum(nil))
		}
		return metadata, err
	})
	opts = append(opts, q.partOptions(src.body.Size)...)
	o, err = q.gateway.client.Put(q.ctx(), StateBucket, name, from, append(opts, q.inBucket(), client.WithSlowSource(), final)...)
	return o, src.sum, q.explainPartError(err)
}

// explainPartError returns NoSuchUpload if a part was refused because its multipart upload has ended meanwhile.
func (q *request) explainPartError(err error) error {
	if !errors.Is(err, client.ErrNotFound) {
		return err
	}
	_, _, missing := q.findUpload(asGateway(q.ctx()))
	return cmp.Or(missing, err)
}

// copyPart implements UploadPartCopy by sharing the source's blocks instead of moving bytes. So the ETag of a part
// copied from a range is not an MD5. It starts over if the source is replaced meanwhile.
func (q *request) copyPart() error {
	name, needed, err := q.openPart()
	if err != nil {
		return err
	}
	for again := 0; again <= maxReopens && !q.encryption.hasKey(); again++ {
		if err := q.copyPartOnce(name, needed); !errors.Is(err, client.ErrChanged) {
			return err
		}
	}
	return q.copyPartBytes(name, needed)
}

// readCopyRange returns the bytes of the source that a part takes. A length of 0 means all.
func (q *request) readCopyRange() (offset, length int64, err error) {
	text := q.http.Header.Get(copySource + "-Range")
	if text == "" {
		return 0, 0, nil
	}
	r := parseRange(text)
	if r == nil || r.fromEnd || r.last < 0 {
		return 0, 0, refuse("InvalidArgument", "the range of a copy must have the form bytes=FIRST-LAST, not "+protocol.Quote(text))
	}
	return r.first, r.last - r.first + 1, nil
}

func checkCopyRange(from client.Object, offset, length int64) error {
	if offset+length > from.Size {
		return refuse("InvalidRange", fmt.Sprintf("the range is outside of the copy source, which has %d bytes", from.Size))
	}
	return nil
}

// copyPartBytes is the fallback of UploadPartCopy when blocks cannot be shared: it reads the source and stores its
// bytes again.
func (q *request) copyPartBytes(part string, needed *algorithm) error {
	bucket, name, err := q.allowCopySource()
	if err != nil {
		return err
	}
	offset, length, err := q.readCopyRange()
	if err != nil {
		return err
	}
	source, err := q.openSource(bucket, name, offset, length)
	if err != nil {
		return err
	}
	defer source.close()
	length = cmp.Or(length, source.Object.Size)
	opts, err := q.reserveBlocks(length)
	if err != nil {
		return err
	}
	opts = append(opts, q.partOptions(length)...)
	from, final := q.encrypt(digestContent(source, needed, map[string]string{}))
	stop := q.keepAlive(length)
	o, err := q.gateway.client.Put(q.ctx(), StateBucket, part, from, append(opts, q.inBucket(), client.WithSlowSource(), final)...)
	stop()
	if err == nil {
		q.writeCopy("CopyPartResult", o, partChecksum(q.reveal(o), needed))
	}
	return q.explainPartError(err)
}

func (q *request) copyPartOnce(name string, needed *algorithm) error {
	from, err := q.findCopySource()
	if err != nil {
		return err
	}
	source, metadata := from.source(), map[string]string{}
	if source.Offset, source.Length, err = q.readCopyRange(); err != nil {
		return err
	}
	if err := checkCopyRange(from.Object, source.Offset, source.Length); err != nil {
		return err
	}
	if source.Length == 0 || source.Length == from.Size {
		metadata[keyETag] = from.UserMetadata[keyETag]
		if sum := storedChecksum(from.Object); sum != nil && sum.kind() == fullObject {
			metadata[sum.algorithm.key] = sum.value
		}
	} else {
		sum := md5.Sum(fmt.Appendf(nil, "%s %d %d", etagOf(from.Object), source.Offset, source.Length))
		metadata[keyETag] = hex.EncodeToString(sum[:]) + "-range"
	}
	stop := q.keepAlive(cmp.Or(source.Length, from.Size))
	o, err := q.storeCopiedPart(name, source, metadata, needed)
	stop()
	if err != nil {
		return q.explainPartError(err)
	}
	q.writeCopy("CopyPartResult", o, partChecksum(o, needed))
	return nil
}

func (q *request) storeCopiedPart(name string, source client.Source, metadata map[string]string, needed *algorithm) (client.Object, error) {
	if needed != nil && metadata[needed.key] == "" {
		sum, err := q.computeChecksum(needed, source)
		if err != nil {
			return client.Object{}, err
		}
		metadata[needed.key] = base64.StdEncoding.EncodeToString(sum)
	}
	compression := client.WithCompression(q.row.Compression)
	return q.gateway.client.Compose(q.ctx(), StateBucket, name, []client.Source{source}, withContentKeys(metadata), compression, q.inBucket())
}

// computeChecksum reads stored content and returns its checksum.
func (q *request) computeChecksum(a *algorithm, s client.Source) ([]byte, error) {
	r, err := q.gateway.client.Get(q.ctx(), s.Bucket, s.Name,
		client.IfVersion(s.Version), client.WithVersionID(s.VersionID), client.WithRange(s.Offset, s.Length),
		client.WithReadMemory(q.gateway.admission.blocks))
	if err != nil {
		return nil, err
	}
	defer r.Close()
	sum := a.start()
	_, err = io.Copy(sum, q.limit.Reader(r))
	return sum.Sum(nil), err
}
