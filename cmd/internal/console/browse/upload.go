package browse

import (
	"cmp"
	"context"
	"crypto/md5"
	"encoding/hex"
	"errors"
	"hash"
	"io"
	"strconv"
	"sync"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// maxPart bounds the body of one request. upload.js sends smaller ones.
	maxPart = 64 << 20
	// chunkSize is how much of a part is read before it is passed on.
	chunkSize = 256 << 10
)

// upload is a resumable browser upload: a single put whose content arrives in several HTTP requests (parts). Each
// request states its offset, and the response says how much has arrived. The browser can therefore resend any part,
// even while a broken request for it is still being read. Unlike a multipart upload, it needs only write permission for
// the name and leaves no parts behind, but it does not survive a restart of the console.
type upload struct {
	size int64
	// ctx is the context of the underlying put, and abort cancels it.
	ctx   context.Context
	abort context.CancelFunc
	// idle is the upload's inactivity timer. The registry (type uploads) sets it up.
	idle *time.Timer

	mu       sync.Mutex
	writer   *client.Writer
	etag     hash.Hash
	received int64
}

// uploadState is the JSON response to each part of a browser upload.
type uploadState struct {
	Received int64 `json:"received"`
	Done     bool  `json:"done,omitempty"`
	// Exists is set if an object with this name already exists. To overwrite it, the browser restarts the upload and
	// passes that object's version.
	Exists *existing `json:"exists,omitempty"`
}

type existing struct {
	// Version is anyVersion if the key may not read the object.
	Version string `json:"version"`
	Size    int64  `json:"size"`
}

const anyVersion = "any"

func newETagHash() hash.Hash { return md5.New() }

// withETag stores the MD5 of the content as a gateway does, because S3 clients compare it with that of their files.
func withETag(content hash.Hash) client.Option {
	return client.WithFinalMetadata(func() (map[string]string, error) {
		return map[string]string{protocol.ETagKey: hex.EncodeToString(content.Sum(nil)), protocol.GatewayMark: ""}, nil
	})
}

// receivePart handles one part of a browser upload. Its parameters are id, name, size and offset; the first part also
// has "type" and "replaces".
func (all *uploads) receivePart(r *web.Request) error {
	state, err := all.store(r)
	if errors.Is(err, client.ErrPreconditionFailed) {
		state, err = uploadState{Exists: &existing{Version: anyVersion}}, nil
		if o, err := r.Client.Stat(r.Context(), r.PathValue("bucket"), param(r, "name")); err == nil {
			state.Exists = &existing{o.Version.String(), o.Size}
		}
	}
	// Drain the body, because a browser does not read the response until it has sent its whole request.
	_, _ = io.Copy(io.Discard, io.LimitReader(r.Body, maxPart))
	if err != nil {
		return err
	}
	return r.JSON(state)
}

func (all *uploads) store(r *web.Request) (uploadState, error) {
	key := keyOfUpload(r)
	size, badSize := strconv.ParseUint(param(r, "size"), 10, 63)
	offset, badOffset := strconv.ParseUint(param(r, "offset"), 10, 63)
	if badSize != nil || badOffset != nil || key.id == "" || len(key.id) > maxUploadID ||
		r.ContentLength < 0 || r.ContentLength > min(maxPart, int64(size)-int64(offset)) {
		return uploadState{}, protocol.Errorf(protocol.InvalidArgument,
			"a part needs an id, an offset and a length of at most %d bytes, within the size of its file; load the page again", maxPart)
	}
	u, isDone := all.find(key)
	switch {
	case isDone:
		return uploadState{Received: int64(size), Done: true}, nil
	case u == nil && offset > 0:
		return uploadState{}, nil // it has ended, so the browser begins again
	case u == nil:
		var err error
		if u, err = beginUpload(r, int64(size)); err != nil {
			return uploadState{}, err
		}
		if u, err = all.add(key, u); err != nil {
			return uploadState{}, err
		}
	}
	state, err := u.readPart(int64(offset), r.Body)
	if err != nil || state.Done {
		all.end(key, u, state.Done)
	}
	return state, err
}

func beginUpload(r *web.Request, size int64) (*upload, error) {
	bucket, name := r.PathValue("bucket"), param(r, "name")
	u := &upload{size: size, etag: newETagHash()}
	opts := []client.Option{
		client.WithContentType(cmp.Or(param(r, "type"), transfer.ContentType(name))), withETag(u.etag), client.InBucket(bucket, client.Version{}),
		client.WithSizeHint(size),
	}
	if param(r, "replaces") != anyVersion {
		replaces, err := versionParam(r, "replaces")
		if err != nil {
			return nil, err
		}
		opts = append(opts, replacing(replaces))
	}
	if err := foreseeRefusal(r, bucket, name, size); err != nil {
		return nil, err
	}
	u.ctx, u.abort = context.WithCancel(r.SignInContext())
	var err error
	if u.writer, err = r.Client.NewWriter(u.ctx, bucket, name, opts...); err != nil {
		u.abort()
	}
	return u, err
}

// foreseeRefusal rejects an upload up front unless the metaservers confirm that it may be committed. Blocks are stored
// with the console's rights, so without this check a key that may not write could fill the disks.
func foreseeRefusal(r *web.Request, bucket, name string, size int64) error {
	if err := r.Client.CheckQuota(r.Context(), bucket, name, size); err != nil {
		return err
	}
	if size > r.ContentLength && param(r, "replaces") == "" {
		if _, err := r.Client.Stat(r.Context(), bucket, name); err == nil {
			return client.ErrPreconditionFailed
		}
	}
	return nil
}

// readPart copies a request body into the upload at offset. It fails only if the put has failed. If the request is
// interrupted, the bytes received so far are kept.
func (u *upload) readPart(offset int64, body io.Reader) (uploadState, error) {
	chunk := make([]byte, min(chunkSize, max(u.size, 1)))
	for {
		n, ended := io.ReadFull(body, chunk)
		state, err := u.add(offset, chunk[:n])
		if offset += int64(n); err != nil || ended != nil || state.Done || state.Received < offset {
			return state, err
		}
	}
}

// add writes the bytes at offset that were not received before, and commits the object after its last byte.
func (u *upload) add(offset int64, p []byte) (state uploadState, err error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.idle.Reset(maxUploadPause)
	if known := u.received - offset; known >= 0 && known < int64(len(p)) {
		u.etag.Write(p[known:])
		if _, err := u.writer.Write(p[known:]); err != nil {
			return state, err
		}
		u.received = offset + int64(len(p))
	}
	if u.received == u.size {
		err = u.writer.Close()
	}
	return uploadState{Received: u.received, Done: u.received == u.size && err == nil}, err
}
