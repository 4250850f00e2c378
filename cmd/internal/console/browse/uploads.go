package browse

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// maxUploads limits the console's concurrent browser uploads, each of which buffers a block in memory.
	// maxKeyUploads is the limit per access key, across all its browser sessions.
	maxUploads    = 256
	maxKeyUploads = 32
	// maxUploadPause is how long an upload waits for its next bytes.
	maxUploadPause = 10 * time.Minute
	// maxFinishedUploads bounds the uploads that are remembered in case their last response was lost.
	maxFinishedUploads = 1024
	maxUploadID        = 64
)

// uploadKey identifies an upload. It includes the sign-in, so that nobody can append to another user's upload.
type uploadKey struct {
	signIn                        <-chan struct{}
	keyID, bucket, name, size, id string
}

func keyOfUpload(r *web.Request) uploadKey {
	return uploadKey{r.SignInContext().Done(), r.Who.Key.ID, r.PathValue("bucket"), param(r, "name"), param(r, "size"), param(r, "id")}
}

// uploads tracks one console's running and recently finished browser uploads.
type uploads struct {
	mu       sync.Mutex
	running  map[uploadKey]*upload
	finished []uploadKey
}

func newUploads() *uploads { return &uploads{running: map[uploadKey]*upload{}} }

func (all *uploads) find(key uploadKey) (u *upload, isDone bool) {
	all.mu.Lock()
	defer all.mu.Unlock()
	u = all.running[key]
	return u, u == nil && slices.Contains(all.finished, key)
}

// add registers u under key. If another upload already has that key, it aborts u and returns the other one.
func (all *uploads) add(key uploadKey, u *upload) (*upload, error) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if earlier := all.running[key]; earlier != nil {
		u.abort()
		return earlier, nil
	}
	own := 0
	for other := range all.running {
		if other.keyID == key.keyID {
			own++
		}
	}
	if own >= maxKeyUploads || len(all.running) >= maxUploads {
		u.abort()
		return nil, protocol.Errorf(protocol.Busy, "too many uploads are running: %d of yours, and %d in all; try again when some have finished",
			own, len(all.running))
	}
	all.running[key] = u
	u.idle = time.AfterFunc(maxUploadPause, u.abort)
	context.AfterFunc(u.ctx, func() { all.end(key, u, false) })
	return u, nil
}

func (all *uploads) end(key uploadKey, u *upload, isDone bool) {
	all.mu.Lock()
	defer all.mu.Unlock()
	u.idle.Stop()
	if u.abort(); all.running[key] != u {
		return
	}
	if delete(all.running, key); isDone {
		all.finished = append(all.finished[max(0, len(all.finished)+1-maxFinishedUploads):], key)
	}
}

func (all *uploads) cancel(r *web.Request) error {
	key := keyOfUpload(r)
	u, isDone := all.find(key)
	if u != nil {
		all.end(key, u, false)
	}
	return r.JSON(uploadState{Done: isDone})
}
