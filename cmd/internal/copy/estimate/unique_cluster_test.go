package estimate

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// testCluster is a cluster in the process of the test.
type testCluster struct {
	*ashlartest.Cluster
	t      *testing.T
	c      *client.Client
	random *rand.Rand
}

const testNodes = 3

func startCluster(t *testing.T) *testCluster {
	tier.Need(t, tier.CI)
	cluster := ashlartest.Start(t, ashlartest.WithMetaservers(1), ashlartest.WithBlockservers(testNodes))
	return &testCluster{Cluster: cluster, t: t, c: cluster.Client(), random: chance.New(t)}
}

func (c *testCluster) must(_ any, err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *testCluster) createBucket(bucket string, settings client.BucketChange) {
	c.t.Helper()
	wait.Until(c.t, "the bucket is created", func() bool {
		_, err := c.c.CreateBucket(c.t.Context(), bucket, settings)
		return err == nil
	})
}

func (c *testCluster) put(bucket, name string, content []byte, blockSize int, opts ...client.Option) client.Object {
	c.t.Helper()
	o, err := c.c.Put(c.t.Context(), bucket, name, bytes.NewReader(content), append(opts, client.WithBlockSize(blockSize))...)
	c.must(nil, err)
	return o
}

// newContent returns distinct blocks that compress to half their size.
func (c *testCluster) newContent(blocks, blockSize int) (content []byte) {
	for range blocks {
		content = append(append(content, noise(c.random.Uint64(), blockSize/2)...), make([]byte, blockSize/2)...)
	}
	return content
}

func (c *testCluster) find(cfg UniqueConfig) Unique {
	c.t.Helper()
	if cfg.Progress = func(uint64) {}; cfg.Ask == nil {
		cfg.Ask = c.c.Ask
	}
	u, err := FindUnique(c.t.Context(), cfg)
	c.must(nil, err)
	return u
}

func (c *testCluster) beginUpload(bucket, name, digit string) (partPrefix string) {
	id := strings.Repeat(digit, protocol.MultipartIDLength)
	c.put(protocol.GatewayBucket, protocol.MultipartPrefix+bucket+"/"+name+"  "+id, nil, client.MinBlockSize)
	return protocol.PartPrefix + id + "/"
}

// smallBlock is too large to be stored inline. Compressed, its file takes one fileSystemBlock.
const smallBlock = 5000

func smallFiles(n uint64) DiskBytes { return DiskBytes{Bytes: n * fileSystemBlock} }

func TestUniqueOnACluster(t *testing.T) {
	c := startCluster(t)
	for _, part := range []struct {
		name string
		run  func(*testCluster)
	}{{"kinds", checkKinds}, {"pages", checkPages}, {"refusals", checkRefusals}} {
		t.Run(part.name, func(t *testing.T) { c.t = t; part.run(c) })
	}
}

func checkKinds(c *testCluster) {
	t, ctx := c.t, c.t.Context()
	c.createBucket("docs", client.BucketChange{Redundancy: new(1), Versioning: client.VersioningEnabled, ObjectLock: true, TrashKeep: new(time.Hour)})
	put := func(name string, blocks int, opts ...client.Option) client.Object {
		return c.put("docs", name, c.newContent(blocks, smallBlock), smallBlock, opts...)
	}
	trash := func(o client.Object) { c.must(nil, c.c.Delete(ctx, "docs", o.Name, client.WithVersionID(o.VersionID))) }
	hide := func(o client.Object) { c.must(nil, c.c.Delete(ctx, "docs", o.Name)) }

	gone, trashed, old := put("s/gone", 1), put("s/trashed", 2), put("s/old", 3)
	locked := put("s/locked", 4, client.WithLock(client.LockChange{LegalHold: new(true)}))
	put("s/current", 1)
	snapshot, err := c.c.CreateSnapshot(ctx, "docs", "monday")
	c.must(nil, err)
	trash(gone)
	c.must(c.c.EmptyTrash(ctx, "docs"))
	trash(trashed)
	hide(old)
	hide(locked)
	put("current", 1)
	hide(put("old", 2))
	trash(put("trashed", 3))
	c.put("docs", "small", []byte("inline"), smallBlock)

	want := KeptBy{Current: smallFiles(1), Noncurrent: smallFiles(2), Trash: smallFiles(3), Snapshots: smallFiles(7), Locks: smallFiles(4)}
	if u := c.find(UniqueConfig{Scope: Scope{Bucket: "docs"}}); u.KeptBy != want || u.Unique != smallFiles(17) || u.InlineBytes != 6 || u.ExaminedObjects != 9 {
		t.Errorf("the bucket: %+v", u)
	}
	if u := c.find(UniqueConfig{Scope: Scope{Bucket: "docs", Prefix: "s/"}}); u.Unique != smallFiles(11) || u.InlineBytes != 0 {
		t.Errorf("the prefix: %+v", u)
	}
	monday := UniqueConfig{Scope: Scope{Bucket: "docs", Snapshot: "monday"}}
	want = KeptBy{Trash: smallFiles(2), Noncurrent: smallFiles(3), Locks: smallFiles(4)}
	if u := c.find(monday); u.Unique != smallFiles(1) || *u.AlsoKeptBy != want {
		t.Errorf("the snapshot: %+v, %+v", u, u.AlsoKeptBy)
	}
	c.must(c.c.CreateSnapshot(ctx, "docs", "twin", client.At(snapshot.At)))
	if u := c.find(monday); u.Unique.Bytes != 0 {
		t.Errorf("one of two snapshots of the same version: %+v", u)
	}
}

// checkPages makes pages end between objects, between parts, and within the block lists of both.
func checkPages(c *testCluster) {
	const blockSize, distinct = client.MinBlockSize, 20
	t, scope := c.t, Scope{Bucket: "long"}
	c.createBucket("long", client.BucketChange{})
	content, parts, want := c.newContent(distinct, blockSize), c.beginUpload("long", "open", "1"), 0
	for i, repeats := range []int{1, 9, 9, 9, 9, 40} {
		c.put("long", fmt.Sprint(i), slices.Repeat(content, repeats), blockSize)
		c.put(protocol.GatewayBucket, parts+fmt.Sprintf("%05d", i+1), slices.Repeat(content, repeats), blockSize)
		want += 2 * repeats * distinct
	}
	var listed []*pb.BlockReference
	ask := func(ctx context.Context, path string, q, response rpc.Message) error {
		err := c.c.Ask(ctx, path, q, response)
		page := response.(*pb.ReferencesAnswer).References
		if listed = append(listed, page...); len(page) > 500+protocol.MaxBlocksPerPage {
			t.Errorf("a page has %d references", len(page))
		}
		return err
	}
	wait.Until(t, "all copies are recorded", func() bool {
		u := c.find(UniqueConfig{Scope: scope})
		return u.Unique.Bytes+u.Shared.Bytes == smallFiles(3*distinct).Bytes
	})
	if u := c.find(UniqueConfig{Scope: scope, Ask: ask}); len(listed) != want || u.KeptBy.Uploads != smallFiles(3*distinct) || u.ExaminedObjects != 7 {
		t.Errorf("%d of %d references are listed: %+v", len(listed), want, u)
	}

	// The leader's filter must not change the sample.
	unfiltered := sumReferences(t, distinct/2, listed)
	listed = nil
	u := c.find(UniqueConfig{Scope: scope, Ask: ask, maxBlocks: distinct / 2})
	if u.Exact || len(listed) >= want || u.CountedBlocks != unfiltered.CountedBlocks || u.Unique != unfiltered.Unique {
		t.Errorf("%d references give %+v, and all give %+v", len(listed), u, unfiltered)
	}
}

func checkRefusals(c *testCluster) {
	t := c.t
	for _, after := range []*pb.ReferencesCursor{{Range: 99}, {Key: []byte("other")}} {
		err := c.c.Ask(t.Context(), protocol.PathReferences, &pb.ReferencesRequest{Bucket: "docs", After: after}, &pb.ReferencesAnswer{})
		if protocol.KindOf(err) != protocol.InvalidArgument {
			t.Errorf("the cursor %v: %v", after, err)
		}
	}
}

// measureDisks waits until background work has ended, and returns the space of all block files.
func (c *testCluster) measureDisks() (space float64) {
	c.t.Helper()
	wait.Until(c.t, "background work has ended", func() bool {
		status, err := c.c.Status(c.t.Context())
		c.must(nil, err)
		n := status.Counters
		if n.UnreferenceJobs+n.UnreferencedBlocks+n.CondemnedBlocks+n.SpentBlocks+n.WaitingBlocks+n.FormingStripes+n.EndingStripes+
			n.UnderReplicatedBlocks+n.MovingBlocks+n.Holds > 0 || n.ParityBlocks*2 != n.CodedBlocks ||
			n.StripedCopiesBytes != n.CodedStoredBytes+n.ParityStoredBytes {
			return false
		}
		files := uint64(0)
		space = 0
		for i := range testNodes {
			paths, err := filepath.Glob(filepath.Join(c.BlockDir(i), "data", "??", "??", "*"))
			c.must(nil, err)
			for _, path := range paths {
				if info, err := os.Stat(path); err == nil {
					files, space = files+1, space+math.Ceil(float64(info.Size())/fileSystemBlock)*fileSystemBlock
				}
			}
		}
		return files == n.CountedCopies
	})
	return space
}

// compareWithDelete deletes the scope, and compares the freed space with the prediction.
func (c *testCluster) compareWithDelete(scope Scope) {
	t, ctx := c.t, c.t.Context()
	t.Helper()
	before, predicted := c.measureDisks(), float64(c.find(UniqueConfig{Scope: scope}).Unique.Bytes)
	if scope.Snapshot != "" {
		usage, err := c.c.Usage(ctx, scope.Bucket)
		c.must(nil, err)
		c.must(c.c.DeleteSnapshot(ctx, scope.Bucket, scope.Snapshot))
		wait.Until(t, "the snapshot's objects are released", func() bool {
			now, err := c.c.Usage(ctx, scope.Bucket)
			return err == nil && now.Snapshots != usage.Snapshots
		})
	} else {
		for e, err := range c.c.List(ctx, scope.Bucket, client.WithPrefix(scope.Prefix)) {
			c.must(nil, err)
			c.must(nil, c.c.Delete(ctx, scope.Bucket, e.Name))
		}
		c.must(c.c.EmptyTrash(ctx, scope.Bucket))
	}
	// Blocks that have waited for a partner may still be coded after the counters show no work.
	var freed float64
	wait.For(func() bool { freed = before - c.measureDisks(); return freed >= predicted/1.05 })
	t.Logf("%+v: %.0f bytes predicted, %.0f freed", scope, predicted, freed)
	if freed == 0 || math.Abs(predicted-freed) > 0.05*freed {
		t.Errorf("%+v: the prediction is off by more than 5 %%", scope)
	}
}

func TestUniqueIsWhatDeletingFrees(t *testing.T) {
	tier.Need(t, tier.Full)
	const blockSize = 100 << 10
	c, ctx := startCluster(t), t.Context()
	c.createBucket("coded", client.BucketChange{Code: new(client.Code(2<<8 | 1)), AcceptZoneLoss: true})
	c.createBucket("plain", client.BucketChange{TrashKeep: new(time.Hour)})
	put := func(bucket, name string, blocks int) { c.put(bucket, name, c.newContent(blocks, blockSize), blockSize) }
	remove := func(bucket, name string) { c.must(nil, c.c.Delete(ctx, bucket, name)) }

	for i := range 12 { // stripes mix the two prefixes
		put("coded", fmt.Sprint("left/", i), 1)
		put("coded", fmt.Sprint("right/", i), 1)
	}
	put("coded", "monday", 6)
	put("coded", "both", 8)
	put("coded", "forked", 10)
	c.must(c.c.CreateSnapshot(ctx, "coded", "monday"))
	remove("coded", "monday")
	c.must(c.c.CreateSnapshot(ctx, "coded", "tuesday"))
	remove("coded", "both")
	job, err := c.c.ForkBucket(ctx, "coded", "fork", client.Fork{})
	c.must(nil, err)
	c.must(c.c.WaitFork(ctx, job, nil))
	put("fork", "own", 4)
	put("plain", "overwritten", 3)
	put("plain", "overwritten", 2)
	// These blocks need copies only as long as the replicated bucket has them.
	c.must(c.c.Copy(ctx, client.Source{Bucket: "coded", Name: "forked"}, "plain", "copy"))
	c.must(admin.New(c.c).SetWork(ctx, &pb.WorkSetRequest{
		GraceMs: new(uint64(0)), CodeAfterMs: new(uint64(500)), RecodeWithinMs: new(uint64(1)), TranquilityPercent: new(uint32(0)),
	}))

	for _, scope := range []Scope{
		{Bucket: "coded", Snapshot: "monday"},
		{Bucket: "coded", Snapshot: "tuesday"},
		{Bucket: "fork"},
		{Bucket: "plain"},
		{Bucket: "coded", Prefix: "left/"},
		{Bucket: "coded"},
	} {
		c.compareWithDelete(scope)
	}
	if left := c.measureDisks(); left != 0 {
		t.Errorf("%.0f bytes are left", left)
	}
}
