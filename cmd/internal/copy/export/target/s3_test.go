package target

import (
	"errors"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/integration/otherstores"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/s3/remote"
)

func newStore(t *testing.T, endpoint, stateFolder string) *store {
	s, err := OpenS3(S3Config{
		URL: endpoint + "/" + otherstores.Bucket + "/some prefix/", StateFolder: stateFolder,
		Access: remote.Config{KeyID: otherstores.KeyID, Secret: otherstores.Secret, Backoff: time.Millisecond},
	})
	expect(t, err, nil)
	t.Cleanup(func() { _ = s.Close() })
	s.(*store).copyPartSize = minPartSize
	return s.(*store)
}

func TestOtherStores(t *testing.T) { otherstores.Each(t, checkStore) }

func checkStore(t *testing.T, endpoint string) {
	ctx, here := t.Context(), t.TempDir()
	checkContract(t, func() Target { return newStore(t, endpoint, here) })

	// A run stops in a multipart upload, and loses its file lock as a killed process does.
	killed := newStore(t, endpoint, here)
	expect(t, killed.Lock(ctx), nil)
	foreign, err := killed.writer.BeginUpload(ctx, killed.prefix+"large file of another program", "")
	expect(t, err, nil)
	resumed := newStore(t, endpoint, here)
	err = killed.upload(ctx, File{Name: "large file"}, func(u *remote.Upload) error {
		expect(t, u.PutPart(ctx, 1, []byte("x")), nil)
		expect(t, killed.lock.local.Close(), nil)
		expect(t, newStore(t, endpoint, t.TempDir()).Lock(ctx), ErrLocked)
		expect(t, resumed.Lock(ctx), nil)
		return nil
	})
	if remote.StatusOf(err) != http.StatusNotFound {
		t.Errorf("the abandoned upload was not aborted: %v", err)
	}
	expect(t, errors.Join(foreign.PutPart(ctx, 1, []byte("x")), foreign.Complete(ctx)), nil)

	other := newStore(t, endpoint, "")
	other.lock.plain.cfg.BreakLock = true
	expect(t, other.Lock(ctx), nil)
	expect(t, resumed.Put(ctx, File{Name: "manifest", Durable: true}, strings.NewReader("")), ErrLocked)
	expect(t, other.Close(), nil)
	expectNames(t, other, WorkFolder)

	var holders atomic.Int32
	var runs sync.WaitGroup
	for range 4 {
		s := newStore(t, endpoint, "")
		runs.Go(func() {
			if s.Lock(ctx) == nil && holders.Add(1) > 1 {
				t.Error("two runs hold the lock")
			}
		})
	}
	runs.Wait()

	other.bucket = "missing"
	_, err = get(t, other, "a")
	expect(t, err, fs.ErrInvalid)
}

// startGateway returns the URL of a store with this clock, which may be nil.
func startGateway(t *testing.T, now func() time.Time) string {
	tier.Need(t, tier.CI)
	c := ashlartest.Start(t, ashlartest.WithMetaservers(1), ashlartest.WithBlockservers(1))
	g, err := s3.New(s3.Config{Client: c.Client(), Keys: s3.OneKey{ID: otherstores.KeyID, Secret: otherstores.Secret}, Now: now})
	expect(t, err, nil)
	server := httptest.NewServer(g)
	t.Cleanup(server.Close)
	if !otherstores.CreateBucket(t, server.URL) {
		t.Fatal("the gateway creates no bucket")
	}
	return server.URL
}

func TestAStoreThatCopiesNoParts(t *testing.T) {
	s := newStore(t, otherstores.StandIn(t, otherstores.NewGCS(), startGateway(t, nil)), "")
	content := strings.Repeat("x", minPartSize+1)
	expect(t, put(t, s, "a", content), nil)
	expect(t, s.Move(t.Context(), "a", "b"), nil)
	if got, err := get(t, s, "b"); got != content {
		t.Errorf("%d bytes, %v", len(got), err)
	}
	expectNames(t, s, WorkFolder)
}

// TestTheStoreFencesASilentRun: the run's clock is ten minutes behind at first, so that the store's can pass the
// limit of its signatures and still accept those of the present.
func TestTheStoreFencesASilentRun(t *testing.T) {
	var ofStore, ofRun shiftedClock
	endpoint := startGateway(t, ofStore.now)
	ctx, next := t.Context(), newStore(t, endpoint, "")
	next.lock.now = ofStore.now
	begin := func() *store {
		s := newStore(t, endpoint, "")
		ofStore.shift(0)
		ofRun.shift(-10 * time.Minute)
		s.lock.now = ofRun.now
		expect(t, s.Lock(ctx), nil)
		expect(t, next.Lock(ctx), ErrLocked)
		return s
	}

	// A run that renews its lock keeps it.
	live := begin()
	ofRun.shift(0)
	ofStore.shift(10 * time.Minute)
	expect(t, put(t, live, "a", "of the live run"), nil)
	expect(t, next.Lock(ctx), ErrLocked)
	expect(t, live.Close(), nil)
	expectNames(t, next, WorkFolder)

	frozen := begin()
	ofStore.shift(10 * time.Minute)
	expect(t, next.Lock(ctx), nil)
	// If its clock has stood still, the store refuses it. Otherwise it finds out by itself, also after the successor's end.
	if err := put(t, frozen, "a", "too late"); err == nil || !strings.Contains(err.Error(), remote.CodeOfWrongDate) {
		t.Errorf("a put with the old date: %v", err)
	}
	ofRun.shift(0)
	expect(t, put(t, frozen, "a", "too late"), ErrLocked)
	expect(t, next.Close(), nil)
	expect(t, frozen.Remove(ctx, "a"), ErrLocked)
	if got, err := get(t, next, "a"); got != "of the live run" {
		t.Errorf("%q, %v", got, err)
	}

	// A run of 0.9 signs with the present date.
	expect(t, next.writer.Put(ctx, next.prefix+locksFolder+"/UNDATED", "", []byte("0.9")), nil)
	expect(t, next.Lock(ctx), ErrLocked)
}

// shiftedClock is the wall clock with an offset.
type shiftedClock struct{ offset atomic.Int64 }

func (c *shiftedClock) now() time.Time             { return time.Now().Add(time.Duration(c.offset.Load())) }
func (c *shiftedClock) shift(offset time.Duration) { c.offset.Store(int64(offset)) }

// One gateway of a store may refuse the date of a live run, while the others accept it.
func TestAGatewayWithAWrongClockFencesNobody(t *testing.T) {
	var ofGateway, ofRun shiftedClock
	endpoint := startGateway(t, ofGateway.now)
	live, next := newStore(t, endpoint, ""), newStore(t, endpoint, "")
	live.lock.now = ofRun.now
	for _, sign := range []time.Duration{1, -1} {
		ofRun.shift(-sign * 6 * time.Minute)
		expect(t, live.Lock(t.Context()), nil)
		ofGateway.shift(sign * 10 * time.Minute)
		expect(t, next.Lock(t.Context()), ErrLocked)
		ofGateway.shift(0)
		expect(t, live.Sync(t.Context()), nil)
		expect(t, live.lock.release(), nil)
	}
}

func TestARunOutlastsAnOutageDuringARenewal(t *testing.T) {
	var ofStore, ofRun shiftedClock
	var isOutageDue atomic.Bool
	gateway, err := url.Parse(startGateway(t, ofStore.now))
	expect(t, err, nil)
	proxy := httputil.NewSingleHostReverseProxy(gateway)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut && isOutageDue.Swap(false) {
			ofStore.shift(10 * time.Minute)
			ofRun.shift(10 * time.Minute)
		}
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	s := newStore(t, server.URL, "")
	s.lock.now = ofRun.now
	ofRun.shift(-13 * time.Minute)
	expect(t, s.Lock(t.Context()), nil)
	ofRun.shift(-10 * time.Minute)
	isOutageDue.Store(true)
	expect(t, put(t, s, "a", "after the outage"), nil)
}

func TestFailuresOfAStore(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Method == http.MethodHead:
		case r.Method == http.MethodDelete:
			t.Error("the original of a failed copy was deleted")
		case r.Header.Get("X-Amz-Copy-Source") != "":
			_, _ = io.WriteString(w, " <Error><Code>InternalError</Code></Error>")
		default:
			w.WriteHeader(http.StatusInsufficientStorage)
		}
	}))
	defer server.Close()
	s := newStore(t, server.URL, "")
	expect(t, put(t, s, "a", "x"), ErrFull)
	if err := s.Move(t.Context(), "a", "b"); err == nil || !strings.Contains(err.Error(), "InternalError") {
		t.Errorf("an error after the status 200: %v", err)
	}
}

// TestLoneFileUsesIdleTransfers: the store responds to no part until all that may be in flight have arrived.
func TestLoneFileUsesIdleTransfers(t *testing.T) {
	const parallel, parts = 4, 4 + spareParts
	var arrived atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		switch query := r.URL.Query(); {
		case query.Has("uploads"):
			_, _ = io.WriteString(w, "<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>")
		case query.Has("partNumber"):
			arrived.Add(1)
			if !wait.For(func() bool { return arrived.Load() == parts }) {
				t.Errorf("%d of %d parts are in flight", arrived.Load(), parts)
			}
			w.WriteHeader(http.StatusInsufficientStorage)
		}
	}))
	defer server.Close()
	s := newStore(t, server.URL, "")
	s.cfg.Parallel = parallel
	expect(t, put(t, s, "a", strings.Repeat("x", parts*minPartSize)), ErrFull)
	if left := s.buffered.Load(); left != 0 {
		t.Errorf("%d bytes still count as buffered", left)
	}
}

func TestFileOfOnePartCountsAsBuffered(t *testing.T) {
	var s atomic.Pointer[store]
	var buffered atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		buffered.Store(s.Load().buffered.Load())
		w.WriteHeader(http.StatusInsufficientStorage)
	}))
	defer server.Close()
	s.Store(newStore(t, server.URL, ""))
	expect(t, put(t, s.Load(), "a", strings.Repeat("x", minPartSize/2)), ErrFull)
	if buffered.Load() != minPartSize {
		t.Errorf("%d bytes have counted as buffered", buffered.Load())
	}
}

func TestBadURLs(t *testing.T) {
	for _, bad := range []string{"s3://b", "http://127.0.0.1:1", "http://127.0.0.1:1/b/../c", "http://id:hidden@127.0.0.1:1/b", "http://127.0.0.1:1/b?hidden"} {
		if _, err := OpenS3(S3Config{URL: bad}); err == nil || strings.Contains(err.Error(), "hidden") {
			t.Errorf("%s: %v", bad, err)
		}
	}
}
