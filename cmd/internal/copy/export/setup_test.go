package export

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"filippo.io/age"
	gocmp "github.com/google/go-cmp/cmp"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/cmd/internal/copy/export/target"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/protocol"
)

func must[T any](v T, err error) T {
	check(err)
	return v
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

var errRotten = protocol.Errorf(protocol.Unavailable, "the target has failed 6 times")

var errInjected = errors.New("injected failure")

// faulty is a real folder whose operations fail from the operation failAt on. It tracks durability instead of syncing.
type faulty struct {
	target.Target
	failAt int
	// takesEffect lets the failing operation happen, a move only halfway, as in S3. once lets later operations work.
	takesEffect, once bool
	refuse            func(name string) error
	// unlisted is the prefix of the files that listings omit, and rotten a file that fails as in MinIO.
	unlisted, rotten string
	// forbidden is a file that the target refuses to read.
	forbidden string
	// hidesRotten fails Stat and Put of that file too.
	hidesRotten   bool
	afterSnapshot func()

	mu       sync.Mutex
	count    int
	sent     []string
	unsynced []string
	written  int64
	listed   atomic.Int64
}

func (f *faulty) do(op func(failing bool) error) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch f.count++; {
	case f.failAt == 0 || f.count < f.failAt || f.count > f.failAt && f.once:
		return op(false)
	case f.count == f.failAt && f.takesEffect:
		_ = op(true)
	}
	return errInjected
}

// Limits is the only call between the snapshot of a bucket and its listing.
func (f *faulty) Limits() target.Limits {
	if f.afterSnapshot != nil {
		f.afterSnapshot()
	}
	return f.Target.Limits()
}

func (f *faulty) step() error { return f.do(func(bool) error { return nil }) }

func (f *faulty) Put(ctx context.Context, file target.File, r io.Reader) error {
	return f.do(func(bool) (err error) {
		if f.hidesRotten && file.Name == f.rotten {
			return errRotten
		}
		durable := file.Durable
		if file.Durable = false; f.refuse != nil {
			err = f.refuse(file.Name)
		}
		if err == nil {
			err = f.Target.Put(ctx, file, r)
		}
		f.written += file.Size
		if err == nil && !durable {
			f.unsynced = append(f.unsynced, file.Name)
		}
		if err == nil && (file.Name[0] != '.' || strings.HasPrefix(file.Name, versionsFolder)) {
			f.sent = append(f.sent, file.Name)
		}
		return err
	})
}

func (f *faulty) Move(ctx context.Context, from, to string) error {
	return f.do(func(failing bool) error {
		if from == f.rotten {
			return errRotten
		}
		if !failing {
			return f.Target.Move(ctx, from, to)
		}
		r, err := f.Target.Open(ctx, from)
		if err != nil {
			return err
		}
		defer r.Close()
		return f.Target.Put(ctx, target.File{Name: to, Size: target.UnknownSize}, r)
	})
}

func (f *faulty) Copy(ctx context.Context, from string, to target.File) error {
	return f.do(func(bool) error {
		if f.refuse != nil {
			if err := f.refuse(to.Name); err != nil {
				return err
			}
		}
		return f.Target.Copy(ctx, from, to)
	})
}

func (f *faulty) Remove(ctx context.Context, name string) error {
	return f.do(func(bool) error { return f.Target.Remove(ctx, name) })
}

func (f *faulty) Sync(context.Context) error {
	return f.do(func(bool) error { f.unsynced = nil; return nil })
}

func (f *faulty) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	if err := f.step(); err != nil {
		return nil, err
	}
	if name == f.rotten {
		return nil, errRotten
	}
	if name == f.forbidden {
		return nil, protocol.Errorf(protocol.Unauthorized, "access denied")
	}
	return f.Target.Open(ctx, name)
}

func (f *faulty) Stat(ctx context.Context, name string) (target.File, error) {
	if err := f.step(); err != nil {
		return target.File{}, err
	}
	if f.hidesRotten && name == f.rotten {
		return target.File{}, errRotten
	}
	return f.Target.Stat(ctx, name)
}

func (f *faulty) List(ctx context.Context, folder string) iter.Seq2[target.File, error] {
	if err := f.step(); err != nil {
		return func(yield func(target.File, error) bool) { yield(target.File{}, err) }
	}
	return func(yield func(target.File, error) bool) {
		for file, err := range f.Target.List(ctx, folder) {
			f.listed.Add(1)
			if (f.unlisted == "" || !strings.HasPrefix(file.Name, f.unlisted)) && !yield(file, err) {
				return
			}
		}
	}
}

// cutPower fills the files that no sync has covered with zeros.
func (f *faulty) cutPower() {
	for _, name := range f.unsynced {
		file := filepath.Join(f.Name(), name)
		if info, err := os.Stat(file); err == nil {
			check(os.WriteFile(file, make([]byte, info.Size()), 0o600))
			check(os.Chtimes(file, info.ModTime(), info.ModTime()))
		}
	}
}

// world is a cluster with the buckets "plain" and "versioned", and a folder for its export.
type world struct {
	*testing.T
	cluster *ashlartest.Cluster
	c       *client.Client
	dir     string
	cfg     Config
	notices string
	// states has the cluster's state at each run.
	states map[int64]state
}

// state describes the versions of each BUCKET/NAME, the oldest first.
type state map[string][]string

func newWorld(t *testing.T, opts ...ashlartest.Option) *world {
	tier.Need(t, tier.CI)
	cluster := ashlartest.Start(t, append(opts, ashlartest.WithMetaservers(1))...)
	w := &world{T: t, cluster: cluster, c: cluster.Client(), dir: t.TempDir(), states: map[int64]state{}}
	w.cfg = Config{Client: w.c, Keep: time.Hour, AcceptShorterKeep: true, TempDir: t.TempDir()}
	must(w.c.CreateBucket(t.Context(), "plain", client.BucketChange{}))
	must(w.c.CreateBucket(t.Context(), "versioned", client.BucketChange{Versioning: client.VersioningEnabled, ObjectLock: true}))
	return w
}

func newKeys() *target.Keys {
	//lint:ignore SA1019 Most users have such a key.
	id := must(age.GenerateX25519Identity())
	return &target.Keys{Identities: []age.Identity{id}, Recipients: []age.Recipient{id.Recipient()}, PublicKeys: []string{id.Recipient().String()}}
}

func (w *world) put(object, content string, opts ...client.Option) client.Object {
	bucket, name, _ := strings.Cut(object, "/")
	return must(w.c.Put(w.Context(), bucket, name, strings.NewReader(content), opts...))
}

func (w *world) delete(object string, opts ...client.Option) {
	bucket, name, _ := strings.Cut(object, "/")
	if err := w.c.Delete(w.Context(), bucket, name, opts...); !errors.Is(err, client.ErrNotFound) {
		check(err)
	}
}

// purgeNewest deletes the newest version or delete marker of a name in the bucket "versioned".
func (w *world) purgeNewest(name string) {
	for v, err := range w.c.ListVersions(w.Context(), "versioned", client.WithPrefix(name)) {
		if check(err); v.Name == name {
			w.delete("versioned/"+name, client.WithVersionID(v.VersionID))
			return
		}
	}
}

func (w *world) path(file string) string { return filepath.Join(w.dir, file) }

func (w *world) call(run func(context.Context, Config) (Result, error), f *faulty) (Result, error) {
	f.Target = must(target.OpenFolder(w.dir))
	defer f.Close()
	cfg := w.cfg
	w.notices, cfg.Target, cfg.Notice = "", f, func(n Notice) { w.notices += n.Text + "\n" }
	return run(w.Context(), cfg)
}

// export runs an export that must succeed, checks all kept runs, and returns the content files that it has sent.
func (w *world) export() []string {
	w.Helper()
	return w.exportTo(&faulty{})
}

func (w *world) exportTo(f *faulty) []string {
	w.Helper()
	before := w.live()
	result := w.expectProblems(f, 0)
	w.states[result.Run] = before
	w.checkRuns()
	return slices.Sorted(slices.Values(f.sent))
}

func (w *world) expectProblems(f *faulty, want int64) Result {
	w.Helper()
	result, err := w.call(Write, f)
	if err != nil || result.Problems != want {
		w.Fatalf("the run has %d problems, want %d: %v\n%s", result.Problems, want, err, w.notices)
	}
	return result
}

func (w *world) expectRefusal(want string) {
	w.Helper()
	before := w.files()
	if _, err := w.call(Write, &faulty{}); err == nil || !strings.Contains(err.Error(), want) {
		w.Fatalf("got %v, want an error with %q", err, want)
	}
	w.equal("files after a refusal", before, w.files())
}

func (w *world) expectNotice(want string) {
	w.Helper()
	if !strings.Contains(w.notices, want) {
		w.Fatalf("the notices lack %q:\n%s", want, w.notices)
	}
}

func (w *world) expectFile(file, want string) {
	w.Helper()
	w.equal(file, want, string(must(os.ReadFile(w.path(file)))))
}

func (w *world) equal(what string, want, got any) {
	w.Helper()
	if diff := gocmp.Diff(want, got); diff != "" {
		w.Fatalf("%s (-want +got):\n%s", what, diff)
	}
}

func describeVersion(o client.Object, latest bool, content io.ReadCloser) string {
	text := fmt.Sprintln(cmp.Or(o.VersionID, protocol.NullVersionID), o.Modified.UnixMilli(), latest)
	if content == nil {
		return text + "marker"
	}
	defer content.Close()
	return text + fmt.Sprintln(string(must(io.ReadAll(content))), o.ContentType, o.UserMetadata, o.Tags, o.ACL, o.ACL == nil, o.Owner,
		o.Lock.Mode, o.Lock.Until.UnixMilli(), o.Lock.LegalHold, o.Digest)
}

func (w *world) live() state {
	s := state{}
	for b, err := range w.c.ListBuckets(w.Context()) {
		if check(err); strings.HasPrefix(b.Name, "ashlar.") {
			continue
		}
		for v, err := range w.c.ListVersions(w.Context(), b.Name) {
			text := describeVersion(v.Object, v.Latest, nil)
			if check(err); !v.DeleteMarker {
				r := must(w.c.Get(w.Context(), b.Name, v.Name, client.WithVersionID(v.VersionID)))
				text = describeVersion(r.Object(), v.Latest, r)
			}
			s[b.Name+"/"+v.Name] = slices.Insert(s[b.Name+"/"+v.Name], 0, text)
		}
	}
	return s
}

func (w *world) open() *Reader {
	folder := must(target.OpenFolder(w.dir))
	w.Cleanup(func() { _ = folder.Close() })
	return must(Open(w.Context(), folder, w.cfg.Keys))
}

func (w *world) exported(r *Reader, run Run) state {
	s := state{}
	for _, b := range must(r.Buckets(w.Context(), run)) {
		for e, err := range r.Versions(w.Context(), run, b.Name, "") {
			var content io.ReadCloser
			if check(err); !e.DeleteMarker {
				content = must(r.Open(w.Context(), e))
			}
			s[b.Name+"/"+e.Name] = append(s[b.Name+"/"+e.Name], describeVersion(e.Object(), e.Latest, content))
			b.Versions--
		}
		w.equal("versions that the run counts beyond its catalog", int64(0), b.Versions)
	}
	return s
}

func (w *world) checkRuns() {
	w.Helper()
	r := w.open()
	for _, run := range r.Runs() {
		if run.Unreached != "" {
			w.states[run.Number] = w.unfinishedState(run)
		}
		w.equal(fmt.Sprint("run ", run.Number), w.states[run.Number], w.exported(r, run))
	}
}

// unfinishedState takes the buckets that a run has not reached from the run before it.
func (w *world) unfinishedState(run Run) state {
	s := state{}
	for _, number := range []int64{run.Number - 1, run.Number} {
		for object, versions := range w.states[number] {
			if bucket, _, _ := strings.Cut(object, "/"); (bucket < run.Unreached) == (number == run.Number) {
				s[object] = versions
			}
		}
	}
	return s
}

func (w *world) files() map[string]bool {
	files := map[string]bool{}
	check(fs.WalkDir(os.DirFS(w.dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() && !strings.HasPrefix(name, target.WorkFolder) {
			files[name] = true
		}
		return err
	}))
	return files
}

// checkNoLeaks compares the target's files with those that the kept runs need, and looks for leftovers elsewhere.
func (w *world) checkNoLeaks() {
	w.Helper()
	r := w.open()
	want := r.manifest.files()
	want[r.withSuffix(manifestPath)], want[copyOf(r.withSuffix(manifestPath))] = true, true
	for _, bucket := range r.Catalogs() {
		for _, p := range w.pages(bucket) {
			want[p.File], want[copyOf(p.File)] = true, true
		}
		for e, err := range r.Contents(w.Context(), bucket) {
			check(err)
			want[e.Location()] = true
		}
		w.equal("snapshots", 0, len(must(w.c.Past(w.Context(), bucket)).Snapshots))
	}
	w.equal("files", want, w.files())
	w.equal("temporary files", 0, len(must(os.ReadDir(w.cfg.TempDir))))
}

// tinyPages makes a deep tree of a few names, and spreads a name with many versions over several pages.
var tinyPages = pageSize{entries: 2, index: 2, maxBytes: 3000}

// beIncremental also turns verification off, which could hide what the comparison has missed.
func (w *world) beIncremental() {
	w.cfg.tuning, w.cfg.VerifyPercent = tuning{pageSize: tinyPages, prefersIncremental: true}, new(0.0)
}

// pages returns all pages of a catalog, each after those below it.
func (w *world) pages(bucket string) (pages []page) {
	r := w.open()
	check(r.walk(w.Context(), bucket, walker{read: r.readPage, visited: func(p page) error {
		pages = append(pages, p)
		return nil
	}}))
	return pages
}
