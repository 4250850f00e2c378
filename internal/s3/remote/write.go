package remote

import (
	"context"
	"crypto/md5"
	"encoding/base64"
	"encoding/hex"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/ashlar/ashlar/internal/s3/sigv4"
)

const mtimeHeader = "X-Amz-Meta-Mtime"

// Writer changes the objects of one bucket. It is safe for concurrent use.
type Writer struct {
	Store  *Store
	Bucket string
}

func (w Writer) send(ctx context.Context, c call) ([]byte, http.Header, error) {
	if c.bucket = w.Bucket; c.body != nil {
		sum := md5.Sum(c.body)
		c.header = append(c.header, "Content-Md5", base64.StdEncoding.EncodeToString(sum[:]))
	}
	if c.method == http.MethodPut || c.method == http.MethodPost {
		c.onServerError = func() error { return w.checkNotFolder(ctx, c.name) }
	}
	return w.Store.fetch(ctx, c)
}

// checkNotFolder is for SeaweedFS, which keeps an empty folder for some minutes, and meanwhile fails to store an object
// of that name. Deleting the folder would lose data: the store's pending cleanup then deletes the object in its place.
func (w Writer) checkNotFolder(ctx context.Context, name string) error {
	if w.isFolder(ctx, name) {
		return &Refusal{Status: http.StatusConflict, Code: "ExistingObjectIsDirectory", role: w.Store.cfg.Role}
	}
	return nil
}

func (w Writer) isFolder(ctx context.Context, name string) bool {
	response, err := w.Store.send(ctx, call{bucket: w.Bucket, name: name})
	if err != nil {
		return false
	}
	if response.Body.Close(); response.ContentLength != 0 || etagIn(response.Header) != "" {
		return false
	}
	_, isObject, err := w.Store.Current(ctx, w.Bucket, name)
	return err == nil && !isObject
}

func objectHeaders(mtime string) []string {
	header := []string{"Content-Type", "application/octet-stream"}
	if mtime != "" {
		header = append(header, mtimeHeader, mtime)
	}
	return header
}

func (w Writer) copyHeaders(from string) []string {
	return []string{"X-Amz-Copy-Source", sigv4.Escape("/"+w.Bucket+"/"+from, true)}
}

// Put stores an object in one request. mtime is as in Version, or empty.
func (w Writer) Put(ctx context.Context, name, mtime string, content []byte) error {
	isDone := func() (bool, error) { return w.isStored(ctx, name, mtime, content) }
	_, _, err := w.send(ctx, call{method: http.MethodPut, name: name, header: objectHeaders(mtime), body: content, isDone: isDone})
	return err
}

// Copy makes a server-side copy of an object and its metadata in one request.
func (w Writer) Copy(ctx context.Context, from, to string) error {
	isDone := func() (bool, error) { return w.isCopied(ctx, from, to) }
	_, _, err := w.send(ctx, call{method: http.MethodPut, name: to, header: w.copyHeaders(from), result: "CopyObjectResult", isDone: isDone})
	return err
}

// Delete deletes an object. A missing one is no error.
func (w Writer) Delete(ctx context.Context, name string) error { return w.delete(ctx, name) }

func (w Writer) delete(ctx context.Context, name string, query ...string) error {
	c := call{method: http.MethodDelete, name: name, query: query}
	if len(query) == 0 {
		c.isDone = func() (bool, error) { return w.isDeleted(ctx, name) }
	}
	if _, _, err := w.send(ctx, c); StatusOf(err) != http.StatusNotFound {
		return err
	}
	return nil
}

// Upload is a multipart upload. Its parts may be sent concurrently, and must be numbered from 1 without gaps.
type Upload struct {
	writer   Writer
	name, id string
	mu       sync.Mutex
	etags    map[int]string
}

// BeginUpload creates a multipart upload.
func (w Writer) BeginUpload(ctx context.Context, name, mtime string) (*Upload, error) {
	text, _, err := w.send(ctx, call{method: http.MethodPost, name: name, query: []string{"uploads", ""}, header: objectHeaders(mtime)})
	if err != nil {
		return nil, err
	}
	var result struct {
		ID string `xml:"UploadId"`
	}
	if xml.Unmarshal(text, &result) != nil || result.ID == "" {
		return nil, fmt.Errorf("the store's response has no id of a multipart upload: %.80q", text)
	}
	return &Upload{writer: w, name: name, id: result.ID, etags: map[int]string{}}, nil
}

// PutPart sends one part.
func (u *Upload) PutPart(ctx context.Context, number int, content []byte) error {
	return u.sendPart(ctx, number, call{body: content})
}

// CopyPart makes a part from a range of another object.
func (u *Upload) CopyPart(ctx context.Context, number int, from string, offset, size int64) error {
	header := append(u.writer.copyHeaders(from), "X-Amz-Copy-Source-Range", fmt.Sprintf("bytes=%d-%d", offset, offset+size-1))
	return u.sendPart(ctx, number, call{header: header, result: "CopyPartResult"})
}

func (u *Upload) sendPart(ctx context.Context, number int, c call) error {
	c.method, c.name, c.query = http.MethodPut, u.name, []string{"partNumber", strconv.Itoa(number), "uploadId", u.id}
	text, header, err := u.writer.send(ctx, c)
	result := struct{ ETag string }{etagIn(header)}
	if err == nil && c.result != "" {
		err = xml.Unmarshal(text, &result)
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	u.etags[number] = strings.Trim(result.ETag, `"`)
	return err
}

// Complete makes the object visible. Every part must have succeeded.
func (u *Upload) Complete(ctx context.Context) error {
	type part struct {
		PartNumber int
		ETag       string
	}
	var list struct {
		XMLName xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ CompleteMultipartUpload"`
		Part    []part
	}
	var sums []byte
	for number := 1; number <= len(u.etags); number++ {
		list.Part = append(list.Part, part{number, `"` + u.etags[number] + `"`})
		sums, _ = hex.AppendDecode(sums, []byte(u.etags[number])) // Other ETags only fail the comparison below.
	}
	body, err := xml.Marshal(list)
	if err != nil {
		return err
	}
	_, _, err = u.writer.send(ctx, call{
		method: http.MethodPost, name: u.name, query: []string{"uploadId", u.id}, body: body, result: "CompleteMultipartUploadResult",
	})
	// After a lost response, the retry finds no upload.
	if StatusOf(err) == http.StatusNotFound {
		v, found, _ := u.writer.Store.Current(ctx, u.writer.Bucket, u.name)
		if found && v.ETag == fmt.Sprintf("%x-%d", md5.Sum(sums), len(list.Part)) {
			return nil
		}
	}
	return err
}

// Abort deletes the upload and its parts.
func (u *Upload) Abort(ctx context.Context) error {
	return u.writer.delete(ctx, u.name, "uploadId", u.id)
}

// AbortUploads aborts the multipart uploads of exactly this name, up to one page of them.
func (w Writer) AbortUploads(ctx context.Context, name string) error {
	text, _, err := w.send(ctx, call{query: []string{"uploads", "", "prefix", name}})
	if err != nil {
		return err
	}
	var page struct {
		Upload []struct {
			Key string
			ID  string `xml:"UploadId"`
		}
	}
	err = xml.Unmarshal(text, &page)
	for _, u := range page.Upload {
		if err == nil && u.Key == name && u.ID != "" {
			err = w.delete(ctx, name, "uploadId", u.ID)
		}
	}
	return err
}

// requestBody resets the idle timeout while a request is sent. The transport may still read after an early response, so
// Close detaches the caller's buffer.
type requestBody struct {
	mu      sync.Mutex
	rest    []byte
	silence *time.Timer
}

func (b *requestBody) Read(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.rest) == 0 {
		return 0, io.EOF
	}
	b.silence.Reset(maxSilence)
	n := copy(p, b.rest)
	b.rest = b.rest[n:]
	return n, nil
}

func (b *requestBody) Close() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.rest = nil
}
