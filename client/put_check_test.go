package client_test

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/ashlartest"
)

func TestRefusedPutSendsNoContent(t *testing.T) {
	w := newWorld(t, ashlartest.WithMetaservers(1), ashlartest.WithBlockservers(1))
	ctx, content := t.Context(), randomBytes(w.rng, 1<<20)
	old := w.put(w.bucket, "taken", []byte("old"))
	current := w.put(w.bucket, "taken", []byte("current"))
	for _, tc := range []struct {
		name, object string
		option       client.Option
		want         error
	}{
		{"the name exists", "taken", client.IfAbsent(), fs.ErrExist},
		{"another version", "taken", client.IfVersion(old.Version), client.ErrPreconditionFailed},
		{"no object", "missing", client.IfVersion(old.Version), client.ErrPreconditionFailed},
		{"no object lock", "missing", client.WithLock(client.LockChange{LegalHold: new(true)}), client.ErrNoObjectLock},
	} {
		sized := bytes.NewReader(content)
		for _, source := range []io.Reader{sized, struct{ io.Reader }{bytes.NewReader(content)}} {
			var s client.Stats
			_, err := w.c.Put(ctx, w.bucket, tc.object, source, tc.option, client.WithBlockSize(256<<10), client.WithStats(&s))
			if read := len(content) - sized.Len(); !errors.Is(err, tc.want) || s.BytesSent != 0 || read != 0 {
				t.Errorf("%s, %T: %d bytes were sent, and %d read of a known size: %v", tc.name, source, s.BytesSent, read, err)
			}
		}
	}
	w.put(w.bucket, "taken", content, client.IfVersion(current.Version))

	// The name is taken only after the early check.
	rival := onFirstRead{bytes.NewReader(content), func() { w.put(w.bucket, "raced", []byte("rival")) }}
	_, err := w.c.Put(ctx, w.bucket, "raced", &rival, client.IfAbsent(), client.WithSizeHint(int64(len(content))))
	if !errors.Is(err, fs.ErrExist) {
		t.Errorf("the commit has not refused the put: %v", err)
	}
}

type onFirstRead struct {
	io.Reader
	happens func()
}

func (r *onFirstRead) Read(p []byte) (int, error) {
	if r.happens != nil {
		r.happens()
		r.happens = nil
	}
	return r.Reader.Read(p)
}
