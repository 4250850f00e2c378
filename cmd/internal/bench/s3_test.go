package bench

import (
	"context"
	"errors"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/inorder"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/protocol"
)

// bed is a gateway of a real cluster.
type bed struct {
	*testing.T
	c       *client.Client
	gateway http.Handler
}

var bedKey = s3.OneKey{ID: "bench", Secret: "bench-secret"}

func TestOnS3(t *testing.T) {
	tier.Need(t, tier.CI)
	c := ashlartest.Start(t, ashlartest.WithMetaservers(1), ashlartest.WithBlockservers(1)).Client()
	g, err := s3.New(s3.Config{Client: c, Keys: bedKey})
	if err != nil {
		t.Fatal(err)
	}
	for name, test := range inorder.Of(map[string]func(bed){
		"AllOperations": testAllOperations, "ObjectsOfOthers": testObjectsOfOthers, "Mix": testMix, "Pages": testPages,
		"FailedUpload": testFailedUpload, "Interrupted": testInterrupted, "WrongResponses": testWrongResponses, "Versioning": testVersioning,
		"MissingBucket": testMissingBucket, "InterruptedPut": testInterruptedPut,
	}) {
		t.Run(name, func(t *testing.T) { test(bed{t, c, g}) })
	}
}

// options returns a run in which each worker runs once. before sees each request, and returns true if it has responded.
func (b bed) options(before func(http.ResponseWriter, *http.Request) bool, ops ...string) Options {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if before == nil || !before(w, r) {
			b.gateway.ServeHTTP(w, r)
		}
	}))
	b.Cleanup(server.Close)
	return Options{
		S3: Endpoint{URL: server.URL, Key: bedKey}, Ops: ops, Seed: 1, Dir: b.TempDir(), Sizes: []int{5000}, Concurrency: []int{2},
		SmallConcurrency: []int{2}, LargeSize: 100 << 10, Objects: 10, SetSize: 300,
	}
}

// inBucket creates a bucket, and lets o use it.
func (b bed) inBucket(o *Options, bucket string) *s3Store {
	b.Helper()
	o.S3.Bucket = bucket
	s, err := newS3Store(o.S3)
	b.must(err)
	b.Cleanup(s.close)
	b.must(s.createBucket(b.Context()))
	return s
}

func (b bed) must(err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

func (b bed) list(bucket string, opts ...client.Option) (names []string) {
	b.Helper()
	for e, err := range b.c.List(b.Context(), bucket, opts...) {
		b.must(err)
		names = append(names, e.Key())
	}
	return names
}

func ignoreResult(Result) {}

func testAllOperations(b bed) {
	o := b.options(nil, Ops...)
	o.LargeSize = partSize + 1
	report, err := Run(b.Context(), o, ignoreResult)
	b.must(err)
	var names []string
	for _, r := range report.Results {
		want := uint64(r.Concurrency)
		if r.Name == OpList || r.Name == OpDelete {
			want = uint64(o.Objects)
		}
		if names = append(names, r.Name); r.Operations != want {
			b.Errorf("%s has %d operations, not %d", r.Name, r.Operations, want)
		}
	}
	if !slices.Equal(names, Ops) {
		b.Errorf("measured %q", names)
	}
	for bucket, err := range b.c.ListBuckets(b.Context(), client.WithPrefix(sdkBucket)) {
		b.Errorf("bucket %s is left: %v", bucket.Name, err)
	}
}

// testObjectsOfOthers: an earlier run with the same seed keeps its objects, and so does somebody who writes below
// the run's own prefix.
func testObjectsOfOthers(b bed) {
	const bucket = "shared"
	o := b.options(nil, OpPut, OpMix)
	b.inBucket(&o, bucket)
	o.Keep = true
	earlier, err := Run(b.Context(), o, ignoreResult)
	b.must(err)
	want := b.list(bucket)
	if len(want) == 0 || !strings.HasPrefix(bucket+"/"+want[0], earlier.KeptIn) {
		b.Fatalf("kept %q in %s", want, earlier.KeptIn)
	}
	o.Keep, o.Ops = false, []string{OpPut, OpMix, OpDelete}
	_, err = Run(b.Context(), o, func(r Result) {
		if r.Name != OpPut {
			return
		}
		for _, name := range b.list(bucket) {
			if !slices.Contains(want, name) {
				_, err := b.c.Put(b.Context(), bucket, name+"-other", strings.NewReader("x"))
				b.must(err)
				want = append(want, name+"-other")
			}
		}
	})
	b.must(err)
	slices.Sort(want)
	if got := b.list(bucket); !slices.Equal(got, want) {
		b.Errorf("the bucket has\n%q, not\n%q", got, want)
	}
}

func testMix(b bed) {
	var mu sync.Mutex
	methods := map[string]int{}
	o := b.options(func(_ http.ResponseWriter, r *http.Request) bool {
		mu.Lock()
		defer mu.Unlock()
		methods[r.Method]++
		return false
	})
	l := newLoad(&o, b.inBucket(&o, "mix"), nil)
	do, err := l.prepareMix(b.Context(), (&runner{Options: o}).newContent(100), 1)
	b.must(err)
	before := len(b.list("mix"))
	mu.Lock()
	clear(methods)
	mu.Unlock()
	for n := range len(mixSteps) {
		b.must(do(b.Context(), 0, n))
	}
	mu.Lock()
	defer mu.Unlock()
	if added := len(b.list("mix")) - before; added != 1 || !maps.Equal(methods, map[string]int{"GET": 9, "HEAD": 6, "PUT": 3, "DELETE": 2}) {
		b.Errorf("%v have added %d objects", methods, added)
	}
}

// testPages has more objects than one request lists or deletes.
func testPages(b bed) {
	o := b.options(nil, OpList, OpDelete)
	o.Objects = deleteBatch + 1
	_, err := Run(b.Context(), o, ignoreResult)
	b.must(err)
}

func testFailedUpload(b bed) {
	o := b.options(func(w http.ResponseWriter, r *http.Request) bool {
		completes := r.Method == http.MethodPost && r.URL.Query().Has("uploadId")
		if completes {
			_, _ = io.WriteString(w, "  <Error><Code>InternalError</Code><Message>it&apos;s late</Message></Error>")
		}
		return completes
	}, OpMultipart)
	b.inBucket(&o, "failed")
	if _, err := Run(b.Context(), o, ignoreResult); err == nil || !strings.Contains(err.Error(), "InternalError: it's late") {
		b.Errorf("got %v", err)
	}
	if left := append(b.list("failed"), b.list(s3.StateBucket, client.WithPrefix(protocol.MultipartPrefix+"failed/"))...); len(left) > 0 {
		b.Errorf("left %q", left)
	}
}

func testInterrupted(b bed) {
	o := b.options(nil, OpPut, OpGet)
	b.inBucket(&o, "interrupted")
	ctx, cancel := context.WithCancel(b.Context())
	defer cancel()
	if _, err := Run(ctx, o, func(Result) { cancel() }); !errors.Is(err, context.Canceled) {
		b.Errorf("got %v", err)
	}
	if left := b.list("interrupted"); len(left) > 0 {
		b.Errorf("left %q", left)
	}
}

// testInterruptedPut: a put that is under way ends before its name is deleted.
func testInterruptedPut(b bed) {
	ctx, cancel := context.WithCancel(b.Context())
	defer cancel()
	var stored atomic.Bool
	o := b.options(func(w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Query().Has("delete") && !stored.Load() {
			b.Error("the delete has overtaken the put")
		}
		if !strings.Contains(r.URL.Path, "-first/") {
			return false
		}
		cancel()
		b.gateway.ServeHTTP(httptest.NewRecorder(), r)
		stored.Store(true)
		return true
	}, OpPut)
	b.inBucket(&o, "under-way")
	if _, err := Run(ctx, o, ignoreResult); !errors.Is(err, context.Canceled) || len(b.list("under-way")) > 0 {
		b.Errorf("got %v", err)
	}
}

func testMissingBucket(b bed) {
	o := b.options(nil, OpPut)
	o.S3.Bucket = "missing"
	if _, err := Run(b.Context(), o, ignoreResult); err == nil || !strings.Contains(err.Error(), "NoSuchBucket") || strings.Contains(err.Error(), "may be left") {
		b.Errorf("got %v", err)
	}
}

// testWrongResponses: a store that does less than it is asked for gets no figure.
func testWrongResponses(b bed) {
	for _, c := range []struct {
		op, want string
		isWrong  func(*http.Request) bool
	}{
		{OpRange, "got 0 bytes", func(r *http.Request) bool { return r.Header.Get("Range") != "" }},
		{OpList, "has 0 objects, not 10", func(r *http.Request) bool { return r.URL.Query().Has("list-type") }},
		{OpDelete, "has 10 objects, not 0", func(r *http.Request) bool { return r.URL.Query().Has("delete") }},
	} {
		o := b.options(func(_ http.ResponseWriter, r *http.Request) bool { return c.isWrong(r) }, c.op)
		b.inBucket(&o, "wrong-"+c.op)
		if _, err := Run(b.Context(), o, ignoreResult); err == nil || !strings.Contains(err.Error(), c.want) {
			b.Errorf("%s: got %v", c.op, err)
		}
	}
}

func testVersioning(b bed) {
	o := b.options(nil, OpPut)
	b.must(b.inBucket(&o, "versioned").call(b.Context(), s3test.Request{
		Method: http.MethodPut, Path: "/versioned", Query: map[string][]string{"versioning": {""}},
		Body: []byte("<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"),
	}))
	if _, err := Run(b.Context(), o, ignoreResult); protocol.KindOf(err) != protocol.InvalidArgument || len(b.list("versioned")) > 0 {
		b.Errorf("got %v", err)
	}
}

func TestEndpointHasOnlySchemeAndHost(t *testing.T) {
	for _, text := range []string{"127.0.0.1:9000", "ftp://127.0.0.1", "http://", "http://id:hidden@127.0.0.1", "http://127.0.0.1/hidden", "http://127.0.0.1?hidden"} {
		if _, err := newS3Store(Endpoint{URL: text}); protocol.KindOf(err) != protocol.InvalidArgument || strings.Contains(err.Error(), "hidden") {
			t.Errorf("%s: %v", text, err)
		}
	}
}
