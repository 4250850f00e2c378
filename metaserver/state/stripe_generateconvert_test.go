package state_test

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/sim/seeded"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// convertingBed is a cluster whose buckets change their code while clients use them.
type convertingBed struct {
	*stripeBed
	rng     *rand.Rand
	buckets []string
	// redundancies are what buckets may ask for.
	redundancies []uint32
	// numbers counts the contents that were named. The content type of an object has its number.
	numbers int
	uploads []*openUpload
	// wasLocked has the content types of all versions that have had a lock.
	wasLocked map[string]bool
	// wasReset has the buckets whose deletion has changed their redundancy.
	wasReset map[string]bool
	// mayWeaken has the buckets whose running conversion may have consent, and mustWeaken those where it certainly has.
	mayWeaken, mustWeaken map[string]bool
	// wasStronger has the content types of all versions that have survived more failures than their bucket asked for.
	wasStronger map[string]bool
	events      map[string]int
}

// openUpload has a session of its own.
type openUpload struct {
	session, bucket string
	pages           uint32
	size            uint64
}

// owner is a row that has the references of an object.
type owner struct {
	table  byte
	bucket string
	*record.Object
}

// TestRandomConversions converts buckets in short steps, among random commands on versions, locks, the trash, snapshots,
// uploads, holds, prefix jobs and stripes. Every invariant must hold after each. A step changes only what objects ask
// for, and weakens no locked version. Below feature level 11 it lowers no replication factor, and from then on it weakens
// only with consent. While no conversion runs, no other object is left to convert. The runs are at level 3, 10 or 11, and
// some have no erasure codes.
func TestRandomConversions(t *testing.T) {
	tier.Need(t, tier.CI)
	const steps, mostRuns = 400, 120
	rng, events := rand.New(rand.NewPCG(chance.Seed(t), 0)), map[string]int{}
	runs, needsAllEvents := max(runLength(300), 5), tier.Sample(false, true, true)
	wanted := []string{
		"converted in o", "converted in V", "converted in t", "converted in Y", "converted with pages", "converted with a lock", "left with a lock", "stripe sealed",
		"more copies", "fewer copies", "left without consent", "bucket found",
		"append-upload", "undelete", "delete-versions", "copy-prefix-step", "hold", "empty-trash", "trim-past", "unreference", "dissolve-stripes",
	}
	for run := 0; run < runs || needsAllEvents && slices.ContainsFunc(wanted, func(event string) bool { return events[event] == 0 }); run++ {
		if run == runs+mostRuns {
			t.Fatalf("of %q, only these have happened: %v", wanted, events)
		}
		b := &convertingBed{stripeBed: &stripeBed{machine: newMachine(t)}, rng: rng, buckets: []string{"coded", "other"}, events: events}
		b.wasLocked, b.wasReset = map[string]bool{}, map[string]bool{}
		b.mayWeaken, b.mustWeaken, b.wasStronger = map[string]bool{}, map[string]bool{}, map[string]bool{}
		b.redundancies = []uint32{0, 0, 1, 4, 2<<8 | 1, 2<<8 | 1, 2<<8 | 2, 2<<8 | 3}
		if run%5%2 == 1 {
			b.redundancies = []uint32{0, 0, 1, 2, 3, 4}
		}
		b.bootstrapAt([]uint32{3, 10, 10, 11, 11}[run%5], 5)
		b.mustApply(createBucketCommand("coded", &pb.BucketChange{}))
		if rng.IntN(3) > 0 {
			b.mustApply(updateBucketCommand("coded", &pb.BucketChange{Versioning: versioningEnabled, ObjectLock: true}))
		}
		for range steps {
			b.act()
			b.checkNoneLeft()
		}
	}
	t.Log(events)
}

// try applies a command that may be refused. No leader counts time here.
func (b *convertingBed) try(c *record.Command) {
	before := b.Version()
	if b.applyOne(&record.Command{Body: c.Body}); b.Version() != before {
		b.events[state.CommandName(c)]++
	}
}

func (b *convertingBed) act() {
	bucket, name := seeded.Pick(b.rng, "coded", "coded", "other"), seeded.Pick(b.rng, "a", "dir/1", "dir/2", "z")
	switch n := b.rng.IntN(100); {
	case n < 30:
		b.takeStep(seeded.Pick(b.rng, b.buckets...))
	case n < 34:
		b.changeBucket(bucket)
	case n < 40:
		blocks, claims := b.anyPage()
		b.try(commitCommand(&pb.CommitRequest{Bucket: bucket, Name: name, Blocks: blocks, Claims: claims, Size: sizeOfPieces(blocks), ContentType: b.newContent()}))
	case n < 56:
		b.continueUpload(bucket, name)
	case n < 60:
		b.try(deleteCommand(bucket, name))
	case n < 70:
		b.changeVersion(bucket)
	case n < 78:
		b.changeTrash(bucket)
	case n < 80:
		other := b.buckets[1-slices.Index(b.buckets, bucket)]
		b.try(copyPrefixCommand(&pb.CopyPrefixRequest{Bucket: bucket, Prefix: "dir/", ToBucket: other, ToPrefix: "dir/", Moves: b.rng.IntN(4) > 0}))
	case n < 83:
		snapshot := seeded.Pick(b.rng, "first", "second")
		b.try(seeded.Pick(b.rng, createSnapshotCommand(bucket, snapshot, nil), deleteSnapshotCommand(bucket, snapshot)))
	case n < 84:
		before := b.bucketInfo(bucket)
		b.try(seeded.Pick(b.rng, deleteBucketCommand(bucket), releaseCommand(&record.ReleaseHold{Hold: idOf("hold")})))
		if after := b.bucketInfo(bucket); after.Redundancy != before.Redundancy || after.Code != before.Code {
			b.wasReset[bucket] = true
		}
	case n < 88:
		b.changeStripes()
	case n < 90 && b.Level() >= 10:
		b.try(setRedundancyCommand(b.cluster().SettingsVersion, &pb.ClusterSetRequest{Redundancy: 2 + b.rng.Uint32N(3)}))
	default:
		b.lead()
	}
}

func (b *convertingBed) newContent() string {
	b.numbers++
	return fmt.Sprint("text/", b.numbers)
}

func sizeOfPieces(blocks *pb.Blocks) uint64 { return uint64(len(blocks.PlainSizes)) * pieceSize }

// sharedBlocks are few, so most have several references.
func sharedBlocks() [][]byte {
	return slices.Collect(slices.Chunk(madeUpBlocks("shared", 24).Hashes, protocol.HashSize))
}

func (b *convertingBed) anyPage() (blocks *pb.Blocks, claims []*pb.Claim) {
	blocks = madeUpBlocks("", 1+b.rng.IntN(2))
	for hash := range slices.Chunk(blocks.Hashes, protocol.HashSize) {
		copy(hash, seeded.Pick(b.rng, sharedBlocks()...))
	}
	return blocks, claimsOf(len(blocks.PlainSizes), b.Version(), 1, 2, 3, 4)
}

func (b *convertingBed) changeBucket(bucket string) {
	copies, code := state.SplitRedundancy(seeded.Pick(b.rng, b.redundancies...))
	before, hasConsent := b.bucketInfo(bucket), b.Level() >= state.LowersCopiesLevel && b.rng.IntN(2) == 0
	b.mustApply(&record.Command{Body: &record.Command_PutBucket{PutBucket: &record.PutBucket{
		Bucket: bucket, Redundancy: copies, Code: uint32(code), Convert: true, MayWeaken: hasConsent,
		TrashKeepMs: seeded.Pick[uint64](b.rng, 0, 1000), IfVersion: before.GetVersion(),
	}}})
	hasBlocks := slices.ContainsFunc(slices.Collect(maps.Values(b.readOwners())), func(o owner) bool { return o.bucket == bucket })
	switch isSame := before.Redundancy == copies && before.Code == uint32(code); {
	case !hasBlocks: // An empty bucket begins no conversion, but one may still run.
		b.mayWeaken[bucket], b.mustWeaken[bucket] = b.mayWeaken[bucket] || hasConsent, false
	case hasConsent || !isSame:
		b.mayWeaken[bucket], b.mustWeaken[bucket] = hasConsent, hasConsent
	}
}

// continueUpload begins an upload, adds a page to one, or commits it.
func (b *convertingBed) continueUpload(bucket, name string) {
	if len(b.uploads) < 2 {
		u := &openUpload{session: b.newContent(), bucket: bucket}
		b.mustApply(openSessionCommand(u.session))
		b.mustApply(&record.Command{Body: &record.Command_CreateUpload{CreateUpload: &record.CreateUpload{Call: b.sessionCall(u.session, 1, 1), Upload: idOf(u.session), Bucket: bucket}}})
		b.uploads = append(b.uploads, u)
	}
	at := b.rng.IntN(len(b.uploads))
	u := b.uploads[at]
	call := b.sessionCall(u.session, uint64(u.pages)+2, uint64(u.pages)+2)
	if u.pages > 0 && b.rng.IntN(2) == 0 {
		b.mustApply(commitCommand(&pb.CommitRequest{Call: call, Bucket: u.bucket, Name: name, Upload: idOf(u.session), Size: u.size, ContentType: u.session}))
		b.uploads = slices.Delete(b.uploads, at, at+1)
		return
	}
	blocks, claims := b.anyPage()
	b.try(&record.Command{Body: &record.Command_AppendUpload{AppendUpload: &pb.UploadAppendRequest{Call: call, Upload: idOf(u.session), Page: u.pages, Blocks: blocks, Claims: claims}}})
	u.pages, u.size = u.pages+1, u.size+sizeOfPieces(blocks)
}

// changeVersion deletes, locks, unlocks or holds a version.
func (b *convertingBed) changeVersion(bucket string) {
	var all []*state.Stored
	b.require(state.WalkVersions(b.table, bucket, "", "", protocol.Version{}, func(v *state.Stored) bool { all = append(all, v); return true }))
	v := seeded.Pick(b.rng, all...)
	if v == nil {
		return
	}
	switch id := state.VersionID(v.Object); b.rng.IntN(8) {
	case 0:
		b.try(holdCommand(&pb.HoldRequest{Hold: idOf("hold"), Bucket: bucket, Name: v.Name, VersionId: id, Version: v.Version}))
	case 1, 2:
		b.try(&record.Command{Body: &record.Command_SetLock{SetLock: &pb.LockRequest{Bucket: bucket, Name: v.Name, VersionId: id, Change: &pb.LockChange{LegalHold: new(!v.Lock.GetLegalHold())}}}})
	default:
		b.try(deleteVersionsCommand(bucket, &pb.DeleteItem{Name: v.Name, VersionId: id}))
	}
}

func (b *convertingBed) changeTrash(bucket string) {
	page, err := state.ListTrash(b.table, &pb.TrashListRequest{Bucket: bucket})
	b.require(err)
	switch t := seeded.Pick(b.rng, page.Objects...); {
	case t == nil:
	case b.rng.IntN(3) == 0:
		item := &record.TrashItem{Bucket: bucket, Name: t.Object.Name, Version: t.Object.Version, IfDueUnixMs: t.DueUnixMs}
		b.try(&record.Command{Body: &record.Command_EmptyTrash{EmptyTrash: &record.EmptyTrash{Items: []*record.TrashItem{item}}}})
	default:
		b.try(&record.Command{Body: &record.Command_Undelete{Undelete: &pb.UndeleteRequest{
			Bucket: bucket, Name: t.Object.Name, Version: t.Object.Version, Precondition: &pb.Precondition{}, KeepId: b.rng.IntN(3) == 0,
		}}})
	}
}

// changeStripes codes two blocks if it can. Otherwise it ends or dissolves a stripe.
func (b *convertingBed) changeStripes() {
	code := state.BlockCode(b.block(seeded.Pick(b.rng, sharedBlocks()...)))
	if fit := slices.DeleteFunc(sharedBlocks(), func(hash []byte) bool { return !state.CanJoinStripe(b.block(hash), code) }); len(fit) >= 2 {
		b.rng.Shuffle(len(fit), func(i, j int) { fit[i], fit[j] = fit[j], fit[i] })
		b.encode(code, slices.Concat(fit[0], fit[1]))
		b.events["stripe sealed"]++
		return
	}
	id := 1 + b.rng.Uint64N(b.lastStripe+1)
	b.try(seeded.Pick(b.rng, endStripesCommand(id), dissolveStripesCommand(id)))
}

// lead takes one short step of each other kind of background work.
func (b *convertingBed) lead() {
	copies, err := state.PrefixJobs(b.table, false)
	if b.require(err); len(copies) > 0 {
		b.try(copyStepCommand(state.VersionFromPB(copies[0].Upto), seeded.Pick[uint32](b.rng, 1, 8)))
	}
	trim, err := state.DueSpans(b.table, 0)
	if b.require(err); trim != nil {
		b.try(trimPastCommand(trim))
	}
	if c := b.unreferenceNext(3); c != nil {
		b.try(c)
	}
	if running := b.listConverting(); slices.Contains(running, "") {
		b.try(convertStepCommand("", seeded.Pick[uint32](b.rng, 1, state.MaxBatch)))
		if len(b.listConverting()) > len(running) {
			b.events["bucket found"]++
		}
	}
}

// readOwners returns the rows by their keys.
func (b *convertingBed) readOwners() map[string]owner {
	owners := map[string]owner{}
	for _, table := range []byte{state.TableObjects, state.TableHistory, state.TableTrash, state.TableSpans} {
		b.require(b.table.Scan([]byte{table}, []byte{table + 1}, func(key, value []byte) bool {
			o := &record.Object{}
			switch trashed, span := new(record.Trashed), new(record.Span); table {
			case state.TableTrash:
				b.require(trashed.UnmarshalVT(value))
				o = trashed.Object
			case state.TableSpans:
				if b.require(span.UnmarshalVT(value)); span.Owns {
					o = span.Object
				}
			default:
				b.require(o.UnmarshalVT(value))
			}
			if o.BlockCount > 0 {
				owners[string(key)] = owner{table, string(key[1:slices.Index(key, 0)]), o}
			}
			return true
		}))
	}
	return owners
}

// survivedLosses returns how many nodes may be lost.
func (b *convertingBed) survivedLosses(redundancy uint32) int {
	copies, code := state.SplitRedundancy(cmp.Or(redundancy, b.cluster().Settings.Redundancy))
	return max(int(copies)-1, code.Parity())
}

func (b *convertingBed) takeStep(bucket string) {
	before, usage := b.readOwners(), b.usageOf(bucket)
	b.try(convertStepCommand(bucket, seeded.Pick[uint32](b.rng, 1, 1, 3, 100, state.MaxBatch)))
	after := b.readOwners()
	if len(after) != len(before) || !proto.Equal(b.usageOf(bucket), usage) {
		b.tb.Fatalf("entry %d: a step has made %d rows of %d, and the usage %v of %v", b.index, len(after), len(before), b.usageOf(bucket), usage)
	}
	for key, was := range before {
		now, from := after[key], was.Redundancy
		if was.Redundancy = now.GetRedundancy(); !proto.Equal(was.Object, now.Object) {
			b.tb.Fatalf("entry %d: a step has made %v of %v", b.index, now, was)
		}
		if from == now.Redundancy {
			continue
		}
		isLocked := now.Lock.GetLegalHold()
		staysReplicated := max(from, now.Redundancy) <= protocol.MaxRedundancy
		gain := b.survivedLosses(now.Redundancy) - b.survivedLosses(from)
		weakensLocked, isUnasked := isLocked && gain < 0, staysReplicated && gain <= 0
		if b.Level() >= state.LowersCopiesLevel {
			isUnasked = gain < 0 && !b.mayWeaken[bucket]
		}
		if now.bucket != bucket || weakensLocked || isUnasked {
			b.tb.Fatalf("entry %d: a step in bucket %s has converted %q from %d: %v", b.index, bucket, key, from, now)
		}
		b.events[fmt.Sprintf("converted in %c", now.table)]++
		if staysReplicated && gain > 0 {
			b.events["more copies"]++
		}
		if staysReplicated && gain < 0 {
			b.events["fewer copies"]++
		}
		if isLocked {
			b.events["converted with a lock"]++
		}
		if len(now.Upload) > 0 {
			b.events["converted with pages"]++
		}
	}
}

func (b *convertingBed) checkNoneLeft() {
	running, owners := b.listConverting(), b.readOwners()
	for _, key := range slices.Sorted(maps.Keys(owners)) {
		o := owners[key]
		b.wasLocked[o.ContentType] = b.wasLocked[o.ContentType] || o.Lock.GetLegalHold()
		row, err := state.BucketRow(b.table, o.bucket)
		b.require(err)
		_, code := state.SplitRedundancy(o.Redundancy)
		lacksCopies := b.Level() >= 10 && code == 0 && row.Code == 0 && b.survivedLosses(o.Redundancy) < b.survivedLosses(row.Redundancy)
		// The deletion of a bucket may reset its redundancy, and leaves what it had as it is.
		isOfDeleted := o.table != state.TableObjects && b.wasReset[o.bucket]
		asked := cmp.Or(row.Code, row.Redundancy)
		isStronger := b.Level() >= state.LowersCopiesLevel && b.survivedLosses(o.Redundancy) > b.survivedLosses(asked)
		b.wasStronger[o.ContentType] = b.wasStronger[o.ContentType] || isStronger
		switch {
		case slices.Contains(running, o.bucket):
		case b.mustWeaken[o.bucket] && o.Redundancy != asked && !b.wasLocked[o.ContentType] && !b.wasReset[o.bucket]:
			b.tb.Fatalf("entry %d: a conversion with consent has ended, and %q asks for %d in a bucket with %d", b.index, key, o.Redundancy, asked)
		case lacksCopies && !isOfDeleted && !slices.Contains(running, ""):
			b.tb.Fatalf("entry %d: no conversion runs, and %q asks for %d copies in a bucket with %d", b.index, key, o.Redundancy, row.Redundancy)
		case uint32(code) == row.Code:
		case b.wasReset[o.bucket]:
		case b.wasLocked[o.ContentType]:
			b.events["left with a lock"]++
		case b.wasStronger[o.ContentType]:
			b.events["left without consent"]++
		default:
			b.tb.Fatalf("entry %d: no conversion runs, and %q has the code %d in a bucket with %d", b.index, key, code, row.Code)
		}
	}
	for _, bucket := range b.buckets {
		if !slices.Contains(running, bucket) {
			b.mayWeaken[bucket], b.mustWeaken[bucket] = false, false
		}
	}
}
