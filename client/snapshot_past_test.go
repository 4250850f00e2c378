package client_test

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/embedded"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
)

func (w *world) snapshot(name string, opts ...client.Option) client.Snapshot {
	w.t.Helper()
	s, err := w.c.CreateSnapshot(w.t.Context(), w.bucket, name, opts...)
	if err != nil {
		w.t.Fatal(err)
	}
	return s
}

func (w *world) namesAt(v client.Version, opts ...client.Option) (names []string) {
	w.t.Helper()
	for e, err := range w.c.List(w.t.Context(), w.bucket, append(opts, client.At(v))...) {
		if err != nil {
			w.t.Fatal(err)
		}
		names = append(names, e.Key())
	}
	return names
}

// testSnapshots reads and copies the past of a bucket without a trash.
func testSnapshots(t *testing.T, w *world) {
	tier.Need(t, tier.CI)
	ctx := t.Context()
	old := randomBytes(w.rng, 5*client.MinBlockSize+7000)
	was := w.put(w.bucket, "dir/a", old, client.WithBlockSize(client.MinBlockSize), client.WithTags(client.Tags{"k": "v"}))
	w.put(w.bucket, "b", []byte("inline"))
	s := w.snapshot("before")
	w.put(w.bucket, "dir/a", []byte("new"))
	w.put(w.bucket, "c", []byte("later"))
	if err := w.c.Delete(ctx, w.bucket, "b"); err != nil {
		t.Fatal(err)
	}

	w.get(w.bucket, "dir/a", old, client.At(s.At))
	w.get(w.bucket, "b", []byte("inline"), client.At(s.At))
	w.get(w.bucket, "dir/a", []byte("new"), client.At(client.Version{}))
	if o, err := w.c.Stat(ctx, w.bucket, "dir/a", client.At(s.At)); err != nil || o.Version != was.Version {
		t.Errorf("%+v, %v; want version %s", o, err, was.Version)
	}
	if got := w.namesAt(s.At, client.WithDelimiter("/"), client.WithPageSize(1)); !slices.Equal(got, []string{"b", "dir/"}) {
		t.Errorf("the snapshot lists %q", got)
	}
	if got := w.usage().Snapshots; got != (client.Amount{Objects: 2, Bytes: int64(len(old) + len("inline"))}) {
		t.Errorf("only snapshots keep %+v", got)
	}
	if found, err := w.c.Snapshot(ctx, w.bucket, "before"); err != nil || found != s {
		t.Errorf("found %+v, %v; want %+v", found, err, s)
	}

	from := client.Source{Bucket: w.bucket, Name: "dir/a", At: s.At}
	if _, err := w.c.Copy(ctx, from, w.bucket, "dir/a"); err != nil {
		t.Fatal(err)
	}
	w.get(w.bucket, "dir/a", old)
	if o, err := w.c.Stat(ctx, w.bucket, "dir/a"); err != nil || o.Tags["k"] != "v" {
		t.Errorf("the copy is %+v, %v", o, err)
	}
	from.Offset, from.Length = 10, 3*client.MinBlockSize
	if _, err := w.c.Copy(ctx, from, w.bucket, "range"); err != nil {
		t.Fatal(err)
	}
	w.get(w.bucket, "range", old[10:10+3*client.MinBlockSize])

	stat := func(name string, opts ...client.Option) error {
		_, err := w.c.Stat(ctx, w.bucket, name, opts...)
		return err
	}
	_, taken := w.c.CreateSnapshot(ctx, w.bucket, "before")
	_, moved := w.c.Move(ctx, client.Source{Bucket: w.bucket, Name: "b", At: s.At}, w.bucket, "d")
	for i, c := range []struct{ got, want error }{
		{stat("c", client.At(s.At)), client.ErrNotFound},
		{stat("dir/a", client.At(was.Version)), client.ErrBeyondHorizon},
		{stat("b", client.At(s.At), client.WithVersionID(protocol.NullVersionID)), client.ErrInvalidArgument},
		{taken, client.ErrPreconditionFailed},
		{moved, client.ErrInvalidArgument},
	} {
		if !errors.Is(c.got, c.want) {
			t.Errorf("case %d: %v, want %v", i, c.got, c.want)
		}
	}
}

// testMoments reads a bucket with a trash at a date, and keeps that moment when the trash is emptied.
func testMoments(t *testing.T, w *world) {
	tier.Need(t, tier.CI)
	ctx := t.Context()
	w.createWith(withTrash(time.Hour))
	first := w.put(w.bucket, "a", []byte("first"))
	date := time.Now().Truncate(time.Second).Add(time.Second)
	wait.Until(t, "the next second has begun", func() bool { return time.Now().Round(0).After(date) })
	second := w.put(w.bucket, "a", []byte("second"))
	then, err := w.c.VersionAt(ctx, w.bucket, date.Add(time.Millisecond))
	if err != nil || then.Version.Less(first.Version) || !then.Version.Less(second.Version) || !then.Time.Equal(date) {
		t.Fatalf("%+v, %v; want a version from %s and before %s", then, err, first.Version, second.Version)
	}
	s := w.snapshot("then", client.At(then.Version))
	if _, err := w.c.EmptyTrash(ctx, w.bucket); err != nil {
		t.Fatal(err)
	}
	w.get(w.bucket, "a", []byte("first"), client.At(s.At))
	if past, err := w.c.Past(ctx, w.bucket); err != nil || past.Horizon != second.Version || !slices.Equal(past.Snapshots, []client.Snapshot{s}) {
		t.Errorf("%+v, %v", past, err)
	}
	if _, err := w.c.DeleteSnapshot(ctx, w.bucket, "then"); err != nil {
		t.Fatal(err)
	}
	if _, err := w.c.VersionAt(ctx, w.bucket, date); !errors.Is(err, client.ErrBeyondHorizon) {
		t.Errorf("without the trash and the snapshot: %v", err)
	}
}

// The blocks of a snapshot outlive garbage collection, and those of a running read outlive the snapshot.
func TestSnapshotKeepsBlocksUntilItIsDeleted(t *testing.T) {
	tier.Need(t, tier.CI)
	w := newWorldWithoutGrace(t, func(c *embedded.Config) { c.Timing.TrashTick = 20 * time.Millisecond })
	content := w.putSmallBlocks("object", protocol.MaxBlocksPerPage+5)
	s := w.snapshot("before")
	w.putSmallBlocks("object", 6)
	w.deleteAndCollect("object")
	r, err := w.Open(client.Config{ReadAhead: -1}).Get(t.Context(), w.bucket, "object", client.At(s.At))
	if err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "the read is held", func() bool { return w.counters().Holds == 1 })
	if _, err := w.c.DeleteSnapshot(t.Context(), w.bucket, s.Name); err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "the leader has freed the object", func() bool { return w.counters().SnapshotObjects == 0 })
	if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, content) {
		t.Errorf("%d of %d bytes, %v", len(got), len(content), err)
	}
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	w.awaitNothingLeft()
}
