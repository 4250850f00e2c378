package client_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/tier"
)

func (w *world) createWith(settings client.BucketChange) {
	w.t.Helper()
	if _, err := w.c.CreateBucket(w.t.Context(), w.bucket, settings); err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) usage() client.Usage {
	w.t.Helper()
	u, err := w.c.Usage(w.t.Context(), w.bucket)
	if err != nil {
		w.t.Fatal(err)
	}
	return u
}

func testUsage(t *testing.T, w *world) {
	tier.Need(t, tier.CI)
	ctx := t.Context()
	w.createWith(client.BucketChange{QuotaBytes: new(int64(30)), TrashKeep: new(time.Hour)})
	w.put(w.bucket, "a", make([]byte, 10))
	w.put(w.bucket, "a", make([]byte, 20))
	got := w.usage()
	want := client.Usage{
		Bucket: w.bucket, Version: got.Version, Quota: client.Amount{Bytes: 30},
		Total: client.Amount{Objects: 2, Bytes: 30}, Current: client.Amount{Objects: 1, Bytes: 20}, Trash: client.Amount{Objects: 1, Bytes: 10},
	}
	if got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if _, err := w.c.Copy(ctx, client.Source{Bucket: w.bucket, Name: "a"}, w.bucket, "b"); !errors.Is(err, client.ErrQuotaExceeded) {
		t.Errorf("a copy in a full bucket: %v", err)
	}
	if _, err := w.c.SetBucket(ctx, w.bucket, client.BucketChange{QuotaBytes: new(int64(-1))}); !errors.Is(err, client.ErrInvalidArgument) {
		t.Errorf("a negative quota: %v", err)
	}

	// A deleted bucket is listed as long as its trash has objects.
	if err := w.c.Delete(ctx, w.bucket, "a"); err != nil {
		t.Fatal(err)
	}
	if _, err := w.c.DeleteBucket(ctx, w.bucket); err != nil {
		t.Fatal(err)
	}
	w.put(w.bucket+"-2", "a", make([]byte, 5))
	listed := ""
	for u, err := range w.c.ListUsage(ctx, client.WithPrefix(w.bucket), client.WithPageSize(1)) {
		listed += fmt.Sprint(u.Total, u.Trash, err)
	}
	if want := "{2 30} {2 30} <nil>{1 5} {0 0} <nil>"; listed != want {
		t.Errorf("listed %s, want %s", listed, want)
	}
	if _, err := w.c.Undelete(ctx, w.bucket, "a"); err != nil {
		t.Errorf("an undelete in a full bucket: %v", err)
	}
}

// testQuotaRace: of a hundred racing writers, exactly those that fit succeed.
func testQuotaRace(t *testing.T, w *world) {
	tier.Need(t, tier.CI)
	const size, fit = 5000, 37
	w.createWith(client.BucketChange{QuotaBytes: new(int64(fit*size + size - 1))})
	var stored atomic.Int64
	var writers sync.WaitGroup
	for i := range 100 {
		content := randomBytes(w.rng, size)
		writers.Go(func() {
			if _, err := w.c.Put(t.Context(), w.bucket, fmt.Sprint(i), bytes.NewReader(content)); err == nil {
				stored.Add(1)
			} else if !errors.Is(err, client.ErrQuotaExceeded) {
				t.Error(err)
			}
		})
	}
	writers.Wait()
	listed := 0
	for _, err := range w.c.List(t.Context(), w.bucket) {
		if listed++; err != nil {
			t.Fatal(err)
		}
	}
	if got := w.usage().Total; stored.Load() != fit || listed != fit || got != (client.Amount{Objects: fit, Bytes: fit * size}) {
		t.Errorf("%d puts have succeeded, %d objects are listed, and the usage is %v; want %d", stored.Load(), listed, got, fit)
	}
}

// testQuotaBoundsRunningPuts: puts that fit alone, but not together, store no blocks in vain.
func testQuotaBoundsRunningPuts(t *testing.T, w *world) {
	tier.Need(t, tier.CI)
	const size = 40 << 10
	w.createWith(client.BucketChange{QuotaBytes: new(int64(50 << 10))})
	var stored, progress atomic.Int64
	var writers sync.WaitGroup
	for i := range 16 {
		content := bytes.NewReader(randomBytes(w.rng, size))
		writers.Go(func() {
			var done int64
			_, err := w.c.Put(t.Context(), w.bucket, fmt.Sprint(i), content, client.WithBlockSize(4096), client.WithProgress(func(n int64) { done = n }))
			progress.Add(done)
			if err == nil {
				stored.Add(1)
			} else if !errors.Is(err, client.ErrQuotaExceeded) {
				t.Error(err)
			}
		})
	}
	writers.Wait()
	// One more may be admitted on a view from just before the first commit.
	if stored.Load() != 1 || progress.Load() > 2*size {
		t.Errorf("%d puts have succeeded, and all have stored %d bytes", stored.Load(), progress.Load())
	}
	w.put(w.bucket, "rest", randomBytes(w.rng, 10<<10))
}

// endlessZeros is content that no test could wait for.
type endlessZeros struct{}

func (endlessZeros) ReadAt(b []byte, _ int64) (int, error) {
	clear(b)
	return len(b), nil
}

// testQuotaEarly: a put that cannot fit ends without reading all its content.
func testQuotaEarly(t *testing.T, w *world) {
	w.c.SetAbortTimeout(time.Minute)
	w.createWith(client.BucketChange{QuotaBytes: new(int64(1 << 49))})
	if _, err := w.c.Put(t.Context(), w.bucket, "sized", io.NewSectionReader(endlessZeros{}, 0, 1<<50), client.WithBlockSize(1024)); !errors.Is(err, client.ErrQuotaExceeded) {
		t.Errorf("content of a known size: %v", err)
	}
	if _, err := w.c.SetBucket(t.Context(), w.bucket, client.BucketChange{QuotaBytes: new(int64(300 << 10))}); err != nil {
		t.Fatal(err)
	}
	stream := io.MultiReader(io.NewSectionReader(endlessZeros{}, 0, 1<<50))
	if _, err := w.c.Put(t.Context(), w.bucket, "stream", stream, client.WithBlockSize(1024)); !errors.Is(err, client.ErrQuotaExceeded) {
		t.Errorf("a stream: %v", err)
	}
	if u := w.usage(); u.Total != (client.Amount{}) || u.Puts != (client.Amount{}) {
		t.Errorf("left behind: %+v", u)
	}
}
