package remote

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
)

var (
	// ErrGone means that the store has listed a version, and does not have it any more.
	ErrGone = errors.New("the source has listed it, and now says that it has no such version")
	// ErrChanged means that an object version at the source no longer matches its listing entry.
	ErrChanged = errors.New("it has changed at the source since it was listed; import again")

	errNoRest = errors.New("the connection broke, and the source cannot resume the download")
)

var withChecksums = []string{"X-Amz-Checksum-Mode", "ENABLED"}

// Has asks whether the store has a version or a delete marker.
func (s *Store) Has(ctx context.Context, v Version) (bool, error) {
	if s.hasGenerations.Load() && strings.HasPrefix(v.ID, madeMarkerPrefix) {
		_, isLive, err := s.Current(ctx, v.Bucket, v.Name)
		return err == nil && !isLive, err
	}
	_, _, err := s.fetch(ctx, v.call(http.MethodHead))
	switch StatusOf(err) {
	case http.StatusNotFound:
		return false, nil
	case http.StatusMethodNotAllowed: // a delete marker
		return true, nil
	}
	return err == nil, err
}

// Current asks for the current object with a name, without a listing. Its date has whole seconds, and its ID is empty if
// the store names none.
func (s *Store) Current(ctx context.Context, bucket, name string) (v Version, found bool, err error) {
	v = Version{Bucket: bucket, Name: name, Latest: true}
	_, h, err := s.fetch(ctx, v.call(http.MethodHead))
	if StatusOf(err) == http.StatusNotFound {
		return v, false, nil
	} else if err != nil {
		return v, false, err
	}
	v.Mtime = h.Get(mtimeHeader)
	v.ID, v.ETag = h.Get("X-Amz-Version-Id"), etagIn(h)
	if s.hasGenerations.Load() {
		v.ID = h.Get("X-Goog-Generation")
	}
	v.Size, _ = strconv.ParseInt(h.Get("Content-Length"), 10, 64) // Open refuses a wrong size.
	v.Modified, _ = http.ParseTime(h.Get("Last-Modified"))        // The caller sees a zero date.
	return v, true, nil
}

// etagIn returns the ETag without its quotes, also if it is marked as weak.
func etagIn(h http.Header) string {
	return strings.Trim(strings.TrimPrefix(h.Get("Etag"), "W/"), `"`)
}

// Part is one part of a multipart object.
type Part struct {
	Size int64
	// Header holds the response headers with the part's checksum, if the store keeps one.
	Header http.Header
}

// Parts returns the count parts of an object, or nil if the store does not report them.
func (s *Store) Parts(ctx context.Context, v Version, count int) (parts []Part, err error) {
	left := v.Size
	for number := 1; number <= count; number++ {
		c := v.call(http.MethodHead, "partNumber", strconv.Itoa(number))
		c.header = withChecksums
		_, header, err := s.fetch(ctx, c)
		if IsRefusal(err) && StatusOf(err) != http.StatusForbidden {
			return nil, nil
		} else if err != nil {
			return nil, err
		}
		size, err := strconv.ParseInt(header.Get("Content-Length"), 10, 64)
		if left -= size; err != nil || size < 0 || left < 0 {
			return nil, nil
		}
		parts = append(parts, Part{size, header})
	}
	if left > 0 {
		return nil, nil
	}
	return parts, nil
}

// Content reads an object version. After a broken connection, it continues where it was. It returns io.EOF only when
// the listed number of bytes have come.
type Content struct {
	// Header is that of the first response.
	Header http.Header

	ctx     context.Context
	store   *Store
	version Version
	body    io.ReadCloser
	done    int64
	// packed means that the store sends the stored bytes only if the request accepts gzip.
	packed bool
	// unsized means that the response has no length, so it may have more bytes than were listed.
	unsized bool
}

// Open begins to read a version. Errors of Open and Read may be ErrGone or ErrChanged.
func (s *Store) Open(ctx context.Context, v Version) (*Content, error) {
	c := &Content{ctx: ctx, store: s, version: v}
	return c, c.retry(c.connect)
}

// OpenCurrent is Current and Open, normally in one request. A missing object is ErrGone.
func (s *Store) OpenCurrent(ctx context.Context, bucket, name string) (*Content, error) {
	c := &Content{ctx: ctx, store: s, version: Version{Bucket: bucket, Name: name}}
	err := c.retry(func() error {
		response, err := c.get(false)
		if err == nil {
			c.Header, c.body = response.Header, response.Body
			c.version.ETag, c.version.Size = etagIn(c.Header), response.ContentLength
		}
		return err
	})
	// SeaweedFS serves a folder as an empty object without an ETag, but only to GET.
	if err != nil || c.version.Size >= 0 && c.version.ETag != "" {
		return c, err
	}
	c.Close()
	v, found, err := s.Current(ctx, bucket, name)
	if err != nil || !found {
		return nil, cmp.Or(err, ErrGone)
	}
	return s.Open(ctx, v)
}

func (c *Content) retry(try func() error) error {
	return c.store.retry(c.ctx, call{name: c.version.Name}, try)
}

func (c *Content) get(acceptsGzip bool) (*http.Response, error) {
	get := c.version.call(http.MethodGet)
	if get.header, get.acceptsGzip = withChecksums, acceptsGzip; c.done > 0 {
		get.header = []string{"Range", fmt.Sprintf("bytes=%d-", c.done)}
	}
	response, err := c.store.send(c.ctx, get)
	if r, refused := errors.AsType[*Refusal](err); refused && (r.Code == "NoSuchKey" || r.Code == "NoSuchVersion") {
		return nil, lasting{ErrGone}
	}
	return response, err
}

// How well the headers of a response fit the listed version. A greater number is better.
const (
	fitsNot = iota
	fitsWeakETag
	fitsETag
	fitsWeakETagAndSize
	fitsExactly
)

func (c *Content) fit(r *http.Response) int {
	v, weak := c.version, strings.HasPrefix(r.Header.Get("Etag"), "W/")
	switch sized := r.ContentLength >= 0; {
	case v.ETag != "" && etagIn(r.Header) != v.ETag, sized && r.ContentLength != v.Size-c.done:
		return fitsNot
	case sized && weak:
		return fitsWeakETagAndSize
	case sized:
		return fitsExactly
	case weak:
		return fitsWeakETag
	}
	return fitsETag
}

// connect accepts gzip only if that gives a better response. Some stores decompress a stored gzip object for clients
// that do not accept gzip, and some proxies compress an uncompressed object for clients that do.
func (c *Content) connect() error {
	response, err := c.get(c.packed)
	if err != nil {
		return err
	}
	if c.Header == nil && c.fit(response) != fitsExactly {
		other, err := c.get(true)
		if err != nil {
			response.Body.Close()
			return err
		}
		if c.packed = c.fit(other) > c.fit(response); c.packed {
			response, other = other, response
		}
		other.Body.Close()
	}
	switch {
	case c.done > 0 && response.StatusCode == http.StatusOK && etagIn(response.Header) == c.version.ETag:
		err = errNoRest
	case c.fit(response) == fitsNot:
		err = ErrChanged
	case c.done > 0 && !strings.HasPrefix(response.Header.Get("Content-Range"), fmt.Sprintf("bytes %d-", c.done)):
		err = errNoRest
	}
	if err != nil {
		response.Body.Close()
		return lasting{err}
	}
	if c.body, c.unsized = response.Body, response.ContentLength < 0; c.Header == nil {
		c.Header = response.Header
	}
	return nil
}

// Read implements io.Reader. Any progress resets the count of attempts.
func (c *Content) Read(p []byte) (n int, err error) {
	if c.done == c.version.Size {
		if c.unsized && c.body != nil {
			if more, _ := io.ReadFull(c.body, make([]byte, 1)); more > 0 {
				return 0, ErrChanged
			}
		}
		return 0, io.EOF
	}
	err = c.retry(func() (err error) {
		if c.body == nil {
			if err := c.connect(); err != nil {
				return err
			}
		}
		n, err = c.body.Read(p)
		if c.done += int64(n); c.done > c.version.Size {
			return lasting{ErrChanged}
		}
		if err == nil {
			return nil
		}
		if c.Close(); n > 0 {
			return nil
		}
		return fmt.Errorf("the object is truncated after %d of %d bytes: %v", c.done, c.version.Size, err) // An io.EOF must not be passed on.
	})
	if err == nil && c.done == c.version.Size {
		c.store.lastDownload.Store(new(c.version.call(http.MethodGet)))
	}
	return n, err
}

// Close ends the request.
func (c *Content) Close() {
	if c.body != nil {
		c.body.Close()
		c.body = nil
	}
}
