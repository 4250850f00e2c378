//go:build scenarios

package heal

import (
	"context"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestFilesMendEveryKindOfObject(t *testing.T) {
	t.Parallel()
	b, ctx, folder := newBed(t, 3), t.Context(), t.TempDir()
	var lost []protocol.Hash
	put := func(bucket, name, path string, opts ...client.Option) (client.Object, []byte) {
		content := b.newContent(2*blockSize + 5000)
		o := b.put(bucket, name, content, opts...)
		lost = append(lost, b.hashesOf(bucket, name)...)
		writeFile(t, filepath.Join(folder, path), content)
		return o, content
	}
	b.createBucket("vault", client.BucketChange{Versioning: client.VersioningEnabled, ObjectLock: true})
	b.createBucket("bin", client.BucketChange{TrashKeep: new(time.Hour)})
	b.createBucket("shot", client.BucketChange{})
	lock := client.WithLock(client.LockChange{Retention: &client.Retention{Mode: client.Compliance, Until: time.Now().Add(time.Hour)}, LegalHold: new(true)})
	old, oldContent := put("vault", "a/report", "older/report.1", lock)
	_, current := put("vault", "a/report", "report", lock, client.CutByContent())
	_, trashed := put("bin", "gone", "bin/gone", client.WithBlockSize(30_001))
	must(t, b.c.Delete(ctx, "bin", "gone"))
	_, kept := put("shot", "kept", "renamed")
	snapshot, err := b.c.CreateSnapshot(ctx, "shot", "before")
	must(t, err)
	must(t, b.c.Delete(ctx, "shot", "kept"))
	put(protocol.GatewayBucket, protocol.PartTablePrefix+"vault/1/2", "table")
	before, err := b.c.Stat(ctx, "vault", "a/report", client.WithVersionID(old.VersionID))
	must(t, err)
	b.lose(lost...)

	all := []string{"noncurrent version vault/a/report", "object ashlar.s3/part-table/vault/1/2", "object of a snapshot shot/kept", "object vault/a/report", "trashed object bin/gone"}
	r := b.heal(Config{})
	if !slices.Equal(namesOf(r.Damaged), all) || r.LostBlocks != uint64(len(lost)) || protocol.KindOf(r.Err()) != protocol.DataLost {
		t.Fatalf("without a source: %+v", r)
	}
	var listed pb.DamagedAnswer
	must(t, b.c.Ask(ctx, protocol.PathDamaged, &pb.DamagedRequest{}, &listed))
	if len(listed.GetObjects()) != len(all) {
		t.Fatalf("`scrub damaged` does not agree: %v", &listed)
	}
	if err := b.c.Ask(ctx, protocol.PathContents, &pb.ContentsRequest{After: []byte("short")}, &pb.ContentsAnswer{}); protocol.KindOf(err) != protocol.InvalidArgument {
		t.Fatalf("a cursor that no page gave: %v", err)
	}
	if r := b.heal(Config{Buckets: []string{"vault"}, Quick: true}); !slices.Equal(namesOf(r.Damaged), []string{all[0], all[1], all[3]}) {
		t.Fatalf("of one bucket: %+v", r)
	}
	from := map[string]uint64{"files": uint64(len(lost))}
	b.healAll(Config{Files: []string{folder}, DryRun: true}, from)
	if _, err := b.read("vault", "a/report"); err == nil {
		t.Fatal("the dry run has stored blocks")
	}
	if r := b.healAll(Config{Files: []string{folder}, roundSize: 2}, from); r.MendedObjects != uint64(len(all)) {
		t.Fatalf("%+v", r)
	}
	b.expectStrength(3, lost...)
	b.expectContent("vault", "a/report", current)
	b.expectContent("vault", "a/report", oldContent, client.WithVersionID(old.VersionID))
	b.expectContent("shot", "kept", kept, client.At(snapshot.At))
	_, err = b.c.Undelete(ctx, "bin", "gone")
	must(t, err)
	b.expectContent("bin", "gone", trashed)
	if after, err := b.c.Stat(ctx, "vault", "a/report", client.WithVersionID(old.VersionID)); err != nil || !reflect.DeepEqual(after, before) {
		t.Fatalf("the version was %+v, and is %+v: %v", before, after, err)
	}
	b.healAll(Config{}, map[string]uint64{})
}

func TestAChangedFileMendsOnlyWhatItHas(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	b, folder := newBed(t, 3), t.TempDir()
	content := b.newContent(3 * blockSize)
	b.put("docs", "log", content)
	b.lose(b.hashesOf("docs", "log")...)
	changed := append(slices.Clone(content), "more"...)
	changed[blockSize] ^= 1
	writeFile(t, filepath.Join(folder, "docs", "log"), changed)
	r := b.heal(Config{Files: []string{folder}})
	if r.MendedBlocks != 2 || r.MendedObjects != 0 || r.LostBlocks != 1 || len(r.Damaged) != 1 || r.Damaged[0].MissingBlocks != 1 || r.Err() == nil {
		t.Fatalf("%+v", r)
	}
}

func TestAnInterruptedRunGoesOnInALargeObject(t *testing.T) {
	tier.Need(t, tier.Full)
	b, folder := newBed(t, 1), t.TempDir()
	const size, blocks = 1024, 4300 // more than one page of the listing
	content := b.newContent(size * blocks)
	b.put("docs", "large", content, client.WithBlockSize(size))
	writeFile(t, filepath.Join(folder, "large"), content)
	var lost []protocol.Hash
	for some := range slices.Chunk(b.hashesOf("docs", "large"), 100) {
		lost = append(lost, some[0], some[99])
	}
	b.lose(lost...)
	if r := b.heal(Config{roundSize: 10}); r.CheckedBlocks != blocks || len(r.Damaged) != 1 || r.Damaged[0].MissingBlocks != uint64(len(lost)) {
		t.Fatalf("%+v", r)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	_, err := Run(ctx, Config{Cluster: b.c, Files: []string{folder}, Quick: true, Progress: func(p Progress) {
		if p.Mended == 10 {
			cancel()
		}
	}})
	if protocol.KindOf(err) != protocol.Canceled {
		t.Fatal(err)
	}
	if r := b.heal(Config{Files: []string{folder}, Quick: true}); r.Err() != nil || r.MendedBlocks == 0 || r.MendedBlocks > uint64(len(lost)-10) {
		t.Fatalf("%+v", r)
	}
	b.expectContent("docs", "large", content)
}

func TestAFileWithAPendingDeleteIsStoredAgain(t *testing.T) {
	t.Parallel()
	b, ctx := newBed(t, 3), t.Context()
	content := b.newContent(blockSize)
	h := protocol.HashOf(content)
	b.setWork(&pb.WorkSetRequest{Pause: 1 << state.ClassDelete})
	b.createBucket("one", client.BucketChange{Redundancy: new(1)})
	b.put("three", "x", content)
	b.filesOf(h)
	b.put("one", "x", content)
	must(t, b.c.Delete(ctx, "three", "x"))
	wait.Until(t, "two copies are dropped", func() bool { return len(b.stat(h).Drops) == 2 })
	b.removeCounted(h)
	if r := b.heal(Config{}); r.Err() != nil {
		t.Fatalf("%+v", r)
	}
	b.setWork(&pb.WorkSetRequest{Resume: 1 << state.ClassDelete})
	b.awaitDeletes([]protocol.Hash{h})
	b.expectContent("one", "x", content)
}

func TestMissingCopiesAreNoSuccess(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	b, folder := newBed(t, 3), t.TempDir()
	content := b.newContent(blockSize)
	b.put("docs", "x", content)
	writeFile(t, filepath.Join(folder, "x"), content)
	b.lose(protocol.HashOf(content))
	b.heal(Config{})
	must(t, b.KillBlockserver(0))
	r := b.heal(Config{Files: []string{folder}, Wait: 100 * time.Millisecond})
	if r.MendedBlocks != 1 || r.UnprotectedBlocks != 1 || protocol.KindOf(r.Err()) != protocol.Unavailable {
		t.Fatalf("%+v", r)
	}
	b.expectContent("docs", "x", content)
	b.awaitSilence()
	if r := b.heal(Config{}); r.UnderReplicatedBlocks != 1 || protocol.KindOf(r.RepairErr()) != protocol.Unavailable {
		t.Fatalf("the next run: %+v", r)
	}
}

func TestASilentNodeIsNoReasonToDelete(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	b := newBed(t, 1)
	b.put("docs", "x", b.newContent(blockSize))
	must(t, b.KillBlockserver(0))
	b.awaitSilence()
	if r := b.heal(Config{}); r.DamagedObjects != 1 || !strings.Contains(r.Err().Error(), "delete no object") {
		t.Fatalf("%+v: %v", r, r.Err())
	}
}

func TestWrongFoldersAreRefused(t *testing.T) {
	missing := filepath.Join(t.TempDir(), "missing")
	for _, cfg := range []Config{{Files: []string{missing}}, {Disks: []string{missing}}, {Disks: []string{t.TempDir()}}} {
		if _, err := Run(t.Context(), cfg); protocol.KindOf(err) != protocol.InvalidArgument {
			t.Errorf("%+v: %v", cfg, err)
		}
	}
}
