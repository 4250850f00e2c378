package bench

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"encoding/xml"
	"errors"
	"fmt"
	"hash/crc32"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/client/s3/s3test"
)

// These are the defaults of aws and boto3: multipart_chunksize and max_concurrent_requests.
const (
	partSize    = 8 << 20
	partsAtOnce = 10
)

type sentPart struct {
	PartNumber          int
	ETag, ChecksumCRC32 string
}

// putInParts stores b with a multipart upload. If that fails, it aborts the upload.
func (s *s3Store) putInParts(ctx context.Context, name string, b []byte) error {
	path := s.pathOf(name)
	text, _, err := s.fetch(ctx, s3test.Request{
		Method: http.MethodPost, Path: path, Query: url.Values{"uploads": {""}}, Header: http.Header{"X-Amz-Checksum-Algorithm": {"CRC32"}},
	})
	if err != nil {
		return err
	}
	id := findElement(text, "UploadId")
	if id == "" {
		return fmt.Errorf("POST %s: the response has no UploadId", path)
	}
	if err = s.sendParts(ctx, path, id, b); err != nil {
		err = errors.Join(err, s.call(context.WithoutCancel(ctx), s3test.Request{Method: http.MethodDelete, Path: path, Query: url.Values{"uploadId": {id}}}))
	}
	return err
}

// sendParts sends all parts and completes the upload.
func (s *s3Store) sendParts(ctx context.Context, path, id string, b []byte) error {
	contents := slices.Collect(slices.Chunk(b, partSize))
	sent := make([]sentPart, len(contents))
	group, sending := errgroup.WithContext(ctx)
	group.SetLimit(partsAtOnce)
	for i, content := range contents {
		group.Go(func() error {
			sum := base64.StdEncoding.EncodeToString(binary.BigEndian.AppendUint32(nil, crc32.ChecksumIEEE(content)))
			_, header, err := s.fetch(sending, s3test.Request{
				Method: http.MethodPut, Path: path, Query: url.Values{"uploadId": {id}, "partNumber": {strconv.Itoa(i + 1)}}, Body: content,
				Header: http.Header{"X-Amz-Checksum-Crc32": {sum}},
			})
			sent[i] = sentPart{i + 1, header.Get("Etag"), sum}
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return err
	}
	body, err := xml.Marshal(struct {
		XMLName xml.Name `xml:"CompleteMultipartUpload"`
		Part    []sentPart
	}{Part: sent})
	if err != nil {
		return err
	}
	return s.call(ctx, s3test.Request{Method: http.MethodPost, Path: path, Query: url.Values{"uploadId": {id}}, Body: body})
}
