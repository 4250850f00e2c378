package client_test

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/integration/inorder"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
)

func (w *world) source(name string) client.Source { return client.Source{Bucket: w.bucket, Name: name} }

// TestCopy: a copy has the content of its source and no bytes of its own, whatever its size.
func TestCopy(t *testing.T) {
	w := newWorld(t)
	ctx := t.Context()
	before := w.counters().GetLivePlainBytes()
	stored := 0
	for _, size := range []int{0, 1, 4 << 10, 5000, 1 << 20, 5<<20 + 7} {
		content := randomBytes(w.rng, size)
		name := fmt.Sprint("source/", size)
		was := w.put(w.bucket, name, content, client.WithContentType("text/plain"), client.WithUserMetadata(map[string]string{"k": "v"}))
		if size > protocol.MaxInlineSizeLevel2 {
			stored += size
		}
		for _, bucket := range []string{w.bucket, "copies"} {
			var stats client.Stats
			o, err := w.c.Copy(ctx, w.source(name), bucket, "copy/"+name, client.WithStats(&stats))
			if err != nil {
				t.Fatalf("%d bytes to %s: %v", size, bucket, err)
			}
			if o.Digest != was.Digest || o.ContentType != "text/plain" || o.UserMetadata["k"] != "v" || o.Size != int64(size) || stats.BytesSent > 0 {
				t.Errorf("%d bytes to %s: %+v, %+v", size, bucket, o, stats)
			}
			w.get(bucket, "copy/"+name, content)
		}
	}
	// What tests deleted before may still be leaving.
	if grown := int(w.counters().GetLivePlainBytes() - before); grown > stored {
		t.Errorf("the cluster has %d more bytes in blocks, and only the sources with %d need any", grown, stored)
	}
	// Other metadata, also for the object itself.
	o, err := w.c.Copy(ctx, w.source("source/5000"), w.bucket, "source/5000", client.WithUserMetadata(nil), client.WithContentType(""))
	if err != nil || len(o.UserMetadata) != 0 || o.ContentType != "" || o.Size != 5000 {
		t.Errorf("%+v, %v", o, err)
	}
}

// testCompose: an object of ranges has exactly their bytes, wherever they begin and end.
func testCompose(t *testing.T, w *world) {
	tier.Need(t, tier.CI)
	ctx := t.Context()
	contents := map[string][]byte{}
	for i, size := range []int{10, 3000, 70_000, 300_000} {
		name := fmt.Sprint("part", i)
		contents[name] = randomBytes(w.rng, size)
		w.put(w.bucket, name, contents[name], client.WithBlockSize(1024))
	}
	names := slices.Sorted(func(yield func(string) bool) {
		for name := range contents {
			if !yield(name) {
				return
			}
		}
	})
	for round := range tier.Sample(8, 30, 30) {
		var sources []client.Source
		var want []byte
		for range w.rng.IntN(6) {
			s := w.source(names[w.rng.IntN(len(names))])
			content := contents[s.Name]
			if w.rng.IntN(3) > 0 {
				s.Offset = int64(w.rng.IntN(len(content)))
				s.Length = int64(1 + w.rng.IntN(len(content)-int(s.Offset)))
				if w.rng.IntN(2) == 0 && len(content) > 3000 {
					s.Offset, s.Length = 1024*int64(w.rng.IntN(3)), 1024*int64(1+w.rng.IntN(60))
				}
				content = content[s.Offset : s.Offset+s.Length]
			}
			sources, want = append(sources, s), append(want, content...)
		}
		o, err := w.c.Compose(ctx, w.bucket, "composed", sources)
		if err != nil || o.Size != int64(len(want)) {
			t.Fatalf("round %d: %+v: %+v, %v", round, sources, o, err)
		}
		w.get(w.bucket, "composed", want)
	}
}

// TestCopyRefusals: a call that fails stores and deletes nothing.
func TestCopyRefusals(t *testing.T) {
	tier.Need(t, tier.CI)
	w := newWorld(t)
	ctx := t.Context()
	big := randomBytes(w.rng, 300<<10)
	a := w.put(w.bucket, "a", big, client.WithBlockSize(1024))
	b := w.put(w.bucket, "b", []byte("b"))
	at := func(name string, v client.Version) client.Source {
		return client.Source{Bucket: w.bucket, Name: name, Version: v}
	}
	for _, c := range []struct {
		what string
		from client.Source
		opts []client.Option
		want error
	}{
		{"no source", w.source("none"), nil, client.ErrNotFound},
		{"a source that is gone", at("none", a.Version), nil, client.ErrChanged},
		{"another version", at("a", b.Version), nil, client.ErrChanged},
		{"an existing target", w.source("a"), []client.Option{client.IfAbsent()}, client.ErrPreconditionFailed},
		{"a changed target", w.source("a"), []client.Option{client.IfVersion(a.Version)}, client.ErrPreconditionFailed},
		{"a range beyond the end", client.Source{Bucket: w.bucket, Name: "a", Offset: 300 << 10}, nil, client.ErrRangeInvalid},
		{"a long range", client.Source{Bucket: w.bucket, Name: "a", Offset: 5, Length: 300 << 10}, nil, client.ErrRangeInvalid},
		{"a negative range", client.Source{Bucket: w.bucket, Name: "a", Offset: -1}, nil, client.ErrRangeInvalid},
		{"another object to delete that has changed", w.source("a"), []client.Option{client.Deleting(w.bucket, "a", b.Version)}, client.ErrChanged},
		{"an option of Get", w.source("a"), []client.Option{client.WithRange(0, 1)}, client.ErrInvalidArgument},
	} {
		if _, err := w.c.Copy(ctx, c.from, w.bucket, "b", c.opts...); !errors.Is(err, c.want) {
			t.Errorf("%s: %v", c.what, err)
		}
	}
	if _, err := w.c.Move(ctx, w.source("a"), w.bucket, "a"); !errors.Is(err, client.ErrInvalidArgument) {
		t.Error(err)
	}
	w.get(w.bucket, "a", big)
	w.get(w.bucket, "b", []byte("b"))
	wait.Until(t, "no upload stays open", func() bool { return w.counters().GetUploads() == 0 })
}

// testMove: a moved object has its new name only.
func testMove(t *testing.T, w *world) {
	for name, size := range inorder.Of(map[string]int{"inline": 9, "blocks": 5000, "pages": 300 << 10}) {
		content := randomBytes(w.rng, size)
		w.put(w.bucket, name, content, client.WithBlockSize(1024))
		if _, err := w.c.Move(t.Context(), w.source(name), "moved", name); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		w.get("moved", name, content)
		if _, err := w.c.Stat(t.Context(), w.bucket, name); !errors.Is(err, client.ErrNotFound) {
			t.Errorf("%s has its old name too: %v", name, err)
		}
	}
}

// testCopyWhileReplaced: a copy of an object that others replace is one of its contents, not a mixture, or
// the copy ends with ErrChanged.
func testCopyWhileReplaced(t *testing.T, w *world) {
	tier.Need(t, tier.CI)
	ctx := t.Context()
	contents := [][]byte{bytes.Repeat([]byte("first"), 100<<10), bytes.Repeat([]byte("other"), 100<<10)}
	w.put(w.bucket, "source", contents[0], client.WithBlockSize(1024))
	done := make(chan struct{})
	go func() {
		defer close(done)
		for i := range 20 {
			if _, err := w.c.Put(ctx, w.bucket, "source", bytes.NewReader(contents[i%2]), client.WithBlockSize(1024)); err != nil {
				t.Error(err)
				return
			}
		}
	}()
	copies, changed := 0, 0
	for running := true; running; {
		select {
		case <-done:
			running = false
		default:
		}
		name := fmt.Sprint("copy", copies+changed)
		o, err := w.c.Copy(ctx, w.source("source"), w.bucket, name)
		switch {
		case errors.Is(err, client.ErrChanged):
			changed++
			if _, err := w.c.Stat(ctx, w.bucket, name); !errors.Is(err, client.ErrNotFound) {
				t.Errorf("a failed copy left %s: %v", name, err)
			}
			continue
		case err != nil:
			t.Fatal(err)
		}
		copies++
		want := slices.IndexFunc(contents, func(c []byte) bool { return protocol.HashOf(c) == o.Digest })
		if want < 0 {
			t.Fatalf("%+v", o)
		}
		w.get(w.bucket, name, contents[want])
	}
	t.Logf("%d copies, %d changed", copies, changed)
}

// testCopyToMoreCopies: a copy to a bucket that asks for more copies of its blocks gets them first.
func testCopyToMoreCopies(t *testing.T, w *world) {
	tier.Need(t, tier.CI)
	w.setBucket(w.c, withCopies(1))
	for name, size := range inorder.Of(map[string]int{"short": 5000, "long": 300 << 10}) {
		content := randomBytes(w.rng, size)
		w.put(w.bucket, name, content, client.WithBlockSize(1024))
		if _, err := w.c.Copy(t.Context(), w.source(name), "three", name); err != nil {
			t.Fatal(err)
		}
		for i, copies := range w.countCopies(content, 1024) {
			if copies < 2 {
				t.Fatalf("block %d of %s has %d copies right after it was copied to a bucket that asks for 3", i, name, copies)
			}
		}
		w.get("three", name, content)
	}
}

// openThrough returns a client of a cluster with one metaserver. change may replace the path of each request.
func openThrough(w *world, change func(path string) string) *client.Client {
	server := httptest.NewServer(&httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(&url.URL{Scheme: "http", Host: w.Endpoints()[0]})
			r.Out.URL.Path = change(r.In.URL.Path)
		},
		ErrorHandler: func(http.ResponseWriter, *http.Request, error) {}, // the client has gone
	})
	w.t.Cleanup(server.Close)
	return w.Open(client.Config{Endpoints: []string{server.Listener.Addr().String()}})
}

// TestComposeKeepsSession: the session stays in use until the last bytes are stored, which can take long.
func TestComposeKeepsSession(t *testing.T) {
	w := newWorld(t, ashlartest.WithMetaservers(1), ashlartest.WithBlockservers(1))
	var kept atomic.Int32
	c := openThrough(w, func(path string) string {
		if path == protocol.PathUploadAbort { // a report (meta.Group.ReportUploads)
			kept.Add(1)
		}
		return path
	})
	c.SetKeepAlive(time.Millisecond)
	w.put(w.bucket, "a", randomBytes(w.rng, (protocol.MaxBlocksPerPage+2)<<10), client.WithBlockSize(1<<10))
	part := w.source("a")
	part.Length = (protocol.MaxBlocksPerPage+1)<<10 + 10
	_, err := c.Compose(t.Context(), w.bucket, "b", []client.Source{part}, client.WithProgress(func(done int64) {
		if done == part.Length {
			before := kept.Load()
			wait.Until(t, "the session is used", func() bool { return kept.Load() > before+1 })
		}
	}))
	if err != nil {
		t.Fatal(err)
	}
}
