package state_test

import (
	"fmt"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func convertStepCommand(bucket string, count uint32) *record.Command {
	return &record.Command{Body: &record.Command_ConvertStep{ConvertStep: &record.ConvertStep{Bucket: bucket, Count: count}}}
}

// ask changes the bucket "coded".
func (b *stripeBed) ask(q *record.PutBucket) {
	b.tb.Helper()
	q.Bucket, q.IfVersion = "coded", b.bucketInfo("coded").GetVersion()
	b.mustApply(&record.Command{Body: &record.Command_PutBucket{PutBucket: q}})
}

// finishConversion takes steps of this length.
func (b *stripeBed) finishConversion(count uint32) {
	b.tb.Helper()
	for steps := 0; b.applies(convertStepCommand("coded", count)); steps++ {
		if steps > 1000 {
			b.tb.Fatal("the conversion does not end")
		}
	}
	if left, err := state.Conversions(b.table, 1); err != nil || len(left) > 0 {
		b.tb.Fatalf("a step did nothing, and left %v, %v", left, err)
	}
}

// unreferenceNext returns a step of the oldest job, or nil if there is none.
func (b *stripeBed) unreferenceNext(count uint32) *record.Command {
	jobs, err := state.ListUnreferenceJobs(b.table, 1)
	if b.require(err); len(jobs) == 0 {
		return nil
	}
	step := &record.UnreferenceStep{Job: versionPB(jobs[0].Job), Cursor: jobs[0].Cursor, Count: count}
	return &record.Command{Body: &record.Command_Unreference{Unreference: &record.Unreference{Steps: []*record.UnreferenceStep{step}}}}
}

// expectAsked checks what the one reference to each block asks for.
func (b *stripeBed) expectAsked(what string, blocks *pb.Blocks, want uint32) {
	b.tb.Helper()
	for hash := range slices.Chunk(blocks.Hashes, protocol.HashSize) {
		asked := uint32(0)
		if levels := b.block(hash).Levels; len(levels) > 0 {
			asked = levels[0].Redundancy
		}
		if refs := b.block(hash).Refs; asked != want || refs != 1 {
			b.tb.Fatalf("a block of %s has %d references, which ask for %d and not %d", what, refs, asked, want)
		}
	}
}

// putPages stores an object with a page for each list of blocks. Other objects have them first.
func (b *stripeBed) putPages(name string, pages ...*pb.Blocks) {
	b.tb.Helper()
	b.mustApply(b.uploadPages(name, pages...))
}

// uploadPages is putPages, but returns the commit.
func (b *stripeBed) uploadPages(name string, pages ...*pb.Blocks) *record.Command {
	b.tb.Helper()
	b.mustApply(openSessionCommand(name))
	sequence, upload, size := uint64(0), idOf(name), uint64(0)
	call := func() *pb.Call { sequence++; return b.sessionCall(name, sequence, sequence) }
	b.mustApply(&record.Command{Body: &record.Command_CreateUpload{CreateUpload: &record.CreateUpload{Call: call(), Upload: upload, Bucket: "coded"}}})
	for i, blocks := range pages {
		b.put("page", blocks)
		b.mustApply(&record.Command{Body: &record.Command_AppendUpload{AppendUpload: &pb.UploadAppendRequest{Call: call(), Upload: upload, Page: uint32(i), Blocks: blocks}}})
		b.remove("coded", "page")
		size += uint64(len(blocks.PlainSizes)) * pieceSize
	}
	return commitCommand(&pb.CommitRequest{Call: call(), Bucket: "coded", Name: name, Upload: upload, Size: size})
}

func TestConversionReachesEveryObject(t *testing.T) {
	tier.Need(t, tier.CI)
	for _, count := range []uint32{1, state.MaxBatch} {
		b := newStripeBed(t, 10)
		blocks := func(name string) *pb.Blocks { return madeUpBlocks(name, 2) }
		b.mustApply(createBucketCommand("coded", &pb.BucketChange{}))
		b.ask(&record.PutBucket{})
		b.putPages("large", blocks("page 1"), blocks("page 2"))
		b.put("in a snapshot", blocks("in a snapshot"))
		b.mustApply(createSnapshotCommand("coded", "first", nil))
		b.mustApply(deleteCommand("coded", "in a snapshot"))
		b.ask(&record.PutBucket{TrashKeepMs: 1000})
		b.put("in the trash", blocks("in the trash"))
		b.mustApply(deleteCommand("coded", "in the trash"))
		b.mustApply(updateBucketCommand("coded", &pb.BucketChange{Versioning: versioningEnabled}))
		b.put("photo", blocks("noncurrent"))
		b.mustApply(createSnapshotCommand("coded", "second", nil)) // for a shadow
		b.put("photo", blocks("current"))
		b.put("shared", blocks("shared"))
		b.reuse("other", "shared", blocks("shared"))
		b.mustApply(sizedCommit("coded", "inline", 1))
		before := b.usageOf("coded")

		for _, q := range []*record.PutBucket{{Code: uint32(sixThree)}, {Code: 4<<8 | 2}, {Redundancy: 2}} {
			q.Convert = true
			b.ask(q)
			b.finishConversion(count)
			for _, name := range []string{"page 1", "page 2", "in a snapshot", "in the trash", "noncurrent", "current"} {
				b.expectAsked(name, blocks(name), q.Code+q.Redundancy)
			}
			if code := state.BlockCode(b.block(blocks("shared").Hashes[:protocol.HashSize])); code != 0 {
				t.Errorf("a block that another bucket wants as copies has the code %s", code)
			}
		}
		b.ask(&record.PutBucket{Redundancy: 1, Convert: true})
		b.finishConversion(count)
		b.expectAsked("an object that had copies", blocks("current"), 2)
		if after := b.usageOf("coded"); !proto.Equal(after, before) {
			t.Errorf("the usage was %v, and is %v", before, after)
		}
	}
}

// Each change comes after each number of steps. The invariants count the references after every entry.
func TestChangeDuringConversion(t *testing.T) {
	tier.Need(t, tier.CI)
	first, second, trashed := madeUpBlocks("first", 2), madeUpBlocks("second", 2), madeUpBlocks("trashed", 2)
	for steps := range 6 {
		for _, change := range []string{"delete", "undelete", "copies"} {
			t.Run(fmt.Sprint(change, steps), func(t *testing.T) {
				b := newStripeBed(t, 9)
				b.ask(&record.PutBucket{})
				b.putPages("large", first, second)
				b.ask(&record.PutBucket{TrashKeepMs: 1000})
				b.put("a", trashed)
				b.mustApply(deleteCommand("coded", "a"))
				b.ask(&record.PutBucket{Code: uint32(sixThree), Convert: true})
				for range steps {
					b.mustApply(convertStepCommand("coded", 1))
				}
				want := uint32(sixThree)
				switch change {
				case "delete":
					b.remove("coded", "large")
				case "undelete":
					b.mustApply(&record.Command{Body: &record.Command_Undelete{Undelete: &pb.UndeleteRequest{Bucket: "coded", Name: "a"}}})
				case "copies":
					b.ask(&record.PutBucket{Convert: true})
					want = 0
				}
				b.finishConversion(1)
				b.expectAsked("the trashed object", trashed, want)
				if change != "delete" {
					b.expectAsked("the first page", first, want)
					b.expectAsked("the second page", second, want)
				}
			})
		}
	}
}

func TestConversionReachesObjectBehindItsCursor(t *testing.T) {
	tier.Need(t, tier.CI)
	for _, from := range []string{"trash", "history", "upload", "upload after the end"} {
		t.Run(from, func(t *testing.T) {
			b, blocks := newStripeBed(t, 9), madeUpBlocks("late", 2)
			b.ask(&record.PutBucket{TrashKeepMs: 1000})
			var arrival *record.Command
			switch from {
			case "trash":
				b.put("a", blocks)
				b.mustApply(deleteCommand("coded", "a"))
				arrival = &record.Command{Body: &record.Command_Undelete{Undelete: &pb.UndeleteRequest{Bucket: "coded", Name: "a"}}}
			case "history":
				b.mustApply(createBucketCommand("coded", &pb.BucketChange{Versioning: versioningEnabled}))
				b.put("a", blocks)
				newer := b.mustApply(sizedCommit("coded", "a", 1)).GetCommit().GetVersionId()
				arrival = deleteVersionsCommand("coded", &pb.DeleteItem{Name: "a", VersionId: newer})
			default:
				b.ask(&record.PutBucket{})
				arrival = b.uploadPages("a", blocks)
			}
			b.mustApply(sizedCommit("coded", "z", 1))
			b.ask(&record.PutBucket{Code: uint32(sixThree), Convert: true})
			if b.mustApply(convertStepCommand("coded", 1)); from == "upload after the end" {
				b.finishConversion(1)
			}
			b.mustApply(arrival)
			b.finishConversion(1)
			b.expectAsked("the object", blocks, uint32(sixThree))
		})
	}
}

// A page that has got 8+1 must not keep it while its object says that it has copies.
func TestHalfConvertedObjectBecomesUniform(t *testing.T) {
	tier.Need(t, tier.CI)
	for _, event := range []string{"move", "lock", "other copies"} {
		t.Run(event, func(t *testing.T) {
			b, first, second := newStripeBed(t, 9), madeUpBlocks("first", 1), madeUpBlocks("second", 1)
			b.ask(&record.PutBucket{})
			b.putPages("dir/large", first, second)
			b.ask(&record.PutBucket{Code: 8<<8 | 1, Convert: true})
			b.mustApply(convertStepCommand("coded", 1))
			b.expectAsked("the first page", first, 8<<8|1)
			switch event {
			case "move":
				job := b.mustApply(copyPrefixCommand(&pb.CopyPrefixRequest{Bucket: "coded", Prefix: "dir/", ToBucket: "other", Moves: true})).Version
				b.mustApply(copyStepCommand(state.VersionFromPB(job), protocol.MaxPrefixStep))
				if c := b.unreferenceNext(2); c != nil {
					b.mustApply(c)
				}
			case "lock":
				b.mustApply(updateBucketCommand("coded", &pb.BucketChange{Versioning: versioningEnabled, ObjectLock: true}))
				b.mustApply(&record.Command{Body: &record.Command_SetLock{SetLock: &pb.LockRequest{Bucket: "coded", Name: "dir/large", Change: &pb.LockChange{LegalHold: new(true)}}}})
			default:
				b.ask(&record.PutBucket{Redundancy: 1, Convert: true})
			}
			b.finishConversion(1)
			b.expectAsked("the first page", first, 0)
			b.expectAsked("the second page", second, 0)
		})
	}
}

func TestConversionDoesNotWeakenLockedVersion(t *testing.T) {
	tier.Need(t, tier.CI)
	const fourTwo, eightOne = 4<<8 | 2, 8<<8 | 1
	for _, c := range []struct {
		from, to uint32
		converts bool
	}{
		{0, fourTwo, true},
		{0, eightOne, false},
		{4, uint32(sixThree), false},
		{fourTwo, uint32(sixThree), true},
		{uint32(sixThree), fourTwo, false},
		{fourTwo, 0, true},
		{uint32(sixThree), 0, false},
		{uint32(sixThree), 4, true},
	} {
		b := newStripeBed(t, 9)
		ask := func(redundancy uint32) {
			copies, code := state.SplitRedundancy(redundancy)
			b.ask(&record.PutBucket{Redundancy: copies, Code: uint32(code), Convert: true})
		}
		ask(c.from)
		locked, free := madeUpBlocks("locked", 1), madeUpBlocks("free", 1)
		b.mustApply(createBucketCommand("coded", &pb.BucketChange{Versioning: versioningEnabled, ObjectLock: true}))
		b.put("locked", locked)
		b.put("free", free)
		b.mustApply(&record.Command{Body: &record.Command_SetLock{SetLock: &pb.LockRequest{Bucket: "coded", Name: "locked", Change: &pb.LockChange{LegalHold: new(true)}}}})
		ask(c.to)
		b.finishConversion(state.MaxBatch)
		b.expectAsked("the version without a lock", free, c.to)
		if c.converts {
			b.expectAsked("the locked version", locked, c.to)
		} else {
			b.expectAsked("the locked version", locked, c.from)
		}
	}
}

func TestConversionOfAFullPageInStripes(t *testing.T) {
	tier.Need(t, tier.Full)
	b := newStripeBed(t, 10)
	b.unchecked = true
	blocks := madeUpBlocks("page", protocol.MaxBlocksPerPage)
	b.put("full", blocks)
	for i, hash := range slices.Collect(slices.Chunk(blocks.Hashes, protocol.HashSize)) {
		others := madeUpBlocks(fmt.Sprint(i, " "), 5)
		b.put(fmt.Sprint("other", i), others)
		b.encode(sixThree, slices.Concat(hash, others.Hashes))
	}
	b.ask(&record.PutBucket{Convert: true})
	b.finishConversion(state.MaxBatch)
	b.unchecked = false
	b.check()
	b.expectAsked("the page", blocks, 0)
}
