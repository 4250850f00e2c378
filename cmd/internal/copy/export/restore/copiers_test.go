//go:build scenarios

package restore

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/internal/copy/replicate"
	"github.com/ashlar/ashlar/integration/tier"
)

// These tests are about all commands that fill a bucket from outside the cluster. They are here, because this package imports the others.

// copier drives one such command.
type copier struct {
	// copy calls afterVersion after each object version that it has stored, and perhaps more often. It reports whether it
	// has left nothing out.
	copy func(ctx context.Context, b *bed, afterVersion func()) (isComplete bool)
	// giveUp is what the gap tells an operator to do about an abandoned copy.
	giveUp func(b *bed)
	wayOut string
}

var copiers = map[*carry.Path]copier{
	carry.Import:    {copyByImport, forgetImports, "ashlar import --forget"},
	carry.Export:    {copyByExport, forgetImports, "ashlar import --forget"},
	carry.Replicate: {copyByReplication, promote, "ashlar replicate promote"},
}

// otherPaths says why a path needs no copier.
var otherPaths = map[*carry.Path]string{
	carry.Fork:     "the cluster's job has the gap; see TestUnfinishedForkIsNotShort",
	carry.Restore:  "the cluster's job has the gap; see TestBucketThatReturnsHasAGapUntilItsJobEnds",
	carry.Undelete: "it brings back single objects, which somebody has deleted",
	carry.Copy:     "it writes as any client does, and makes no copy of a bucket",
	carry.Move:     "it writes as any client does, and makes no copy of a bucket",
	carry.Download: "its target is no bucket",
}

func copyByImport(ctx context.Context, b *bed, afterVersion func()) bool {
	key := s3.OneKey{ID: "source", Secret: "sourcesecret"}
	gateway, err := s3.New(s3.Config{Client: b.from, Keys: key})
	b.must(nil, err)
	server := httptest.NewServer(gateway)
	defer server.Close()
	var last s3.ImportProgress
	m := s3.Import{Client: b.to, Source: s3.ImportSource{Endpoint: server.URL, Key: key}, Parallel: 1}
	m.Problem = func(p s3.ImportProblem) { b.Logf("%+v", p) }
	m.Progress = func(p s3.ImportProgress) {
		if p.Copied > last.Copied {
			afterVersion()
		}
		last = p
	}
	return m.Run(ctx, s3.ImportPlace{Bucket: b.bucket}) == nil && last.Problems == 0
}

func copyByExport(ctx context.Context, b *bed, afterVersion func()) bool {
	b.export()
	var copied int64
	// The new run of the export takes over a bucket that is closed for the last one.
	_, problems, err := b.try(ctx, Config{AcceptWiderAccess: true, Progress: func(p s3.ImportProgress) {
		if p.Copied > copied {
			afterVersion()
		}
		copied = p.Copied
	}})
	b.Logf("%q, %v", problems, err)
	return err == nil && len(problems) == 0
}

func copyByReplication(ctx context.Context, b *bed, afterVersion func()) bool {
	filter, err := replicate.ParseFilter([]string{b.bucket}, nil)
	b.must(nil, err)
	done, err := replicate.Run(ctx, replicate.Config{
		Source: b.from, Target: b.to, Filter: filter, Stall: replicate.DefaultStall, Logger: slog.New(slog.NewTextHandler(b.Output(), nil)),
		Progress: func(r replicate.Result) {
			if r.Versions > 0 {
				afterVersion()
			}
		},
	})
	return err == nil && len(done.Buckets) == 1 && done.Buckets[0].IsComplete()
}

func forgetImports(b *bed) { b.must(s3.ForgetImports(b.Context(), b.to, b.bucket)) }

func promote(b *bed) {
	_, _, err := replicate.Promoter{Target: b.to}.Promote(b.Context(), b.bucket)
	b.must(nil, err)
}

// forEachCopier runs the cases with each copier, each in a bucket of its own.
func forEachCopier(t *testing.T, cases map[string]func(*bed, copier)) {
	tier.Need(t, tier.CI)
	start := func() *client.Client {
		return ashlartest.Start(t, ashlartest.WithMetaservers(1), ashlartest.WithBlockservers(1)).Client()
	}
	from, to := start(), start()
	for _, path := range carry.Paths {
		c, found := copiers[path]
		if !found {
			if otherPaths[path] == "" {
				t.Errorf("%s is neither in copiers nor in otherPaths. If it fills a bucket, it needs a carry.FirstCopy.", path.Name)
			}
			continue
		}
		for name, test := range cases {
			bucket := path.Name + "-" + name
			t.Run(bucket, func(t *testing.T) { test(&bed{t, from, to, bucket, t.TempDir()}, c) })
		}
	}
}

func (b *bed) copyAll(c copier, afterVersion func()) {
	b.Helper()
	if !c.copy(b.Context(), b, afterVersion) {
		b.Fatal("the copy is not complete")
	}
}

func (b *bed) interruptCopy(c copier) {
	b.create(client.BucketChange{})
	for _, name := range []string{"a", "b", "c"} {
		b.put(b.from, name, "content")
	}
	stopping, stop := context.WithCancel(b.Context())
	defer stop()
	c.copy(stopping, b, stop)
}

// expectGap requires that all ways to learn that an object does not exist fail with this advice, or that none does.
func (b *bed) expectGap(advice string) {
	b.Helper()
	_, missed := b.to.Stat(b.Context(), b.bucket, "missing")
	var listed error
	for _, err := range b.to.List(b.Context(), b.bucket) {
		listed = err
	}
	for _, err := range []error{missed, listed} {
		hasGap := errors.Is(err, client.ErrIncomplete)
		if hasGap != (advice != "") || hasGap && !strings.Contains(err.Error(), advice+" "+b.bucket) {
			b.Fatalf("got %v, want a gap with the advice %q", err, advice)
		}
	}
}

func TestEveryFirstCopyHasAGap(t *testing.T) {
	forEachCopier(t, map[string]func(*bed, copier){
		"resumed": func(b *bed, c copier) {
			b.interruptCopy(c)
			b.expectGap(c.wayOut)
			b.copyAll(c, func() {})
			b.expectGap("")
			b.expectContent("c", "content")
		},
		"abandoned": func(b *bed, c copier) {
			b.interruptCopy(c)
			c.giveUp(b)
			b.expectGap("")
		},
		"prepared": func(b *bed, c copier) {
			b.must(b.to.CreateBucket(b.Context(), b.bucket, client.BucketChange{}))
			b.interruptCopy(c)
			b.expectGap(c.wayOut)
		},
		"in-use": func(b *bed, c copier) {
			b.must(b.to.CreateBucket(b.Context(), b.bucket, client.BucketChange{}))
			b.put(b.to, "own", "content")
			b.interruptCopy(c)
			b.expectGap("")
		},
	})
}

// histories has what happens to one name at the source. A word is stored as content, "-" deletes the object, "~" imports a
// noncurrent version as an interrupted import leaves it, and "copy" runs the copier.
var histories = map[string]struct{ steps, current string }{
	"one":            {"a copy", "a"},
	"replaced":       {"a b c copy", "c"},
	"deleted":        {"a b - copy", ""},
	"back":           {"a - b copy", "b"},
	"replaced-later": {"a copy b c copy", "c"},
	"deleted-later":  {"a copy b - copy", ""},
	"back-later":     {"a - copy b copy", "b"},
	"provisional":    {"~ copy", ""},
	"covered":        {"~ a copy", "a"},
	"covered-later":  {"~ copy a copy", "a"},
}

func TestCopiersAgreeOnHistories(t *testing.T) {
	cases := map[string]func(*bed, copier){}
	for name, h := range histories {
		cases[name] = func(b *bed, c copier) {
			b.create(client.BucketChange{Versioning: client.VersioningEnabled})
			for step := range strings.FieldsSeq(h.steps) {
				switch step {
				case "-":
					b.must(nil, b.from.Delete(b.Context(), b.bucket, "name"))
				case "~":
					b.putHidden("name", "1")
				case "copy":
					b.copyAll(c, func() {})
				default:
					b.put(b.from, "name", step)
				}
			}
			b.expectContent("name", h.current)
			before := b.countVersions()
			b.copyAll(c, func() {})
			if after := b.countVersions(); after != before {
				b.Errorf("a repeated copy has made %d versions of %d", after, before)
			}
			b.expectContent("name", h.current)
		}
	}
	cases["watched"] = testNoOutdatedVersionIsServed
	forEachCopier(t, cases)
}

func (b *bed) countVersions() (n int) {
	for _, err := range b.to.ListVersions(b.Context(), b.bucket) {
		b.must(nil, err)
		n++
	}
	return n
}

// testNoOutdatedVersionIsServed reads as an operator, whom not even a closed bucket keeps out.
func testNoOutdatedVersionIsServed(b *bed, c copier) {
	b.create(client.BucketChange{Versioning: client.VersioningEnabled})
	for _, content := range []string{"first", "second", "current"} {
		b.put(b.from, "name", content)
	}
	b.copyAll(c, func() {
		r, err := b.to.Get(b.Context(), b.bucket, "name")
		if errors.Is(err, client.ErrIncomplete) {
			return
		}
		var content []byte
		if err == nil {
			defer r.Close()
			content, err = io.ReadAll(r)
		}
		if string(content) != "current" {
			b.Errorf("during the first copy, the object reads %q: %v", content, err)
		}
	})
}
