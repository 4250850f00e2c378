package state_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	twoOne  protocol.Code = 2<<8 | 1
	fourTwo protocol.Code = 4<<8 | 2
)

func codeWritesCommand(bucket string, code protocol.Code) *record.Command {
	c := bucketCodeCommand(bucket, code)
	c.GetPutBucket().CodeWrites = true
	return c
}

func checkStripesCommand(surveyed ...*pb.Recipe) *record.Command {
	return &record.Command{Body: &record.Command_CheckStripes{CheckStripes: &record.CheckStripes{Surveyed: surveyed}}}
}

func newBucketsCommand(q *pb.NewBuckets) *record.Command {
	return &record.Command{Body: &record.Command_SetNewBuckets{SetNewBuckets: q}}
}

// madeUpStripe returns a stripe of the packed data blocks, with one piece on each of the nodes.
func madeUpStripe(id uint64, code protocol.Code, data []byte, v protocol.Version, nodes []uint32) *pb.BornStripe {
	hashes := slices.Concat(data, madeUpBlocks(fmt.Sprintf("parity %d ", id), code.Parity()).Hashes)
	s := &pb.BornStripe{Recipe: addStripeCommand(id, code, 1, hashes).GetAddStripes().Stripes[0].Recipe, Claims: claimsOf(1, v, nodes...)}
	for at, c := range s.Claims {
		c.Block, c.Form = uint32(at), slices.Clone(s.Recipe.Pieces[at].Form)
	}
	return s
}

func commitOfBlocks(bucket, name string, blocks *pb.Blocks) *pb.CommitRequest {
	return &pb.CommitRequest{Bucket: bucket, Name: name, Blocks: blocks, Size: uint64(len(blocks.PlainSizes)) * pieceSize}
}

func sampleStripeWrites() []*record.Command {
	blocks, call := madeUpBlocks("born", 2), &pb.Call{Session: idOf("born"), Opened: sampleVersion(), Sequence: 1}
	q := commitOfBlocks("born", "a", blocks)
	q.Stripes = []*pb.BornStripe{madeUpStripe(protocol.StripeID(7, 0), twoOne, blocks.Hashes, protocol.Version{Generation: 1, Counter: 9}, []uint32{1, 2, 3})}
	return []*record.Command{
		codeWritesCommand("born", twoOne), commitCommand(q), checkStripesCommand(q.Stripes[0].Recipe), newBucketsCommand(&pb.NewBuckets{AutoCode: true}),
		{Body: &record.Command_AppendUpload{AppendUpload: &pb.UploadAppendRequest{Upload: idOf("born"), Blocks: blocks, Stripes: q.Stripes}}},
		{Body: &record.Command_CreateUpload{CreateUpload: &record.CreateUpload{Call: call, Upload: idOf("born"), Bucket: protocol.GatewayBucket, Part: somePart}}},
	}
}

func sampleRowsOfStripeWrites() []sample {
	return []sample{
		{"Cluster with a code for new buckets", &record.Cluster{
			NewBuckets: &pb.NewBuckets{Code: uint32(fourTwo)}, WrongParity: &pb.WrongParity{Stripes: 1, LastUnixMs: 2}, Counters: &pb.Counters{BornStripes: 3},
		}},
		{"Bucket that codes writes", &record.Bucket{CodeWrites: true, CodeByDefault: true}},
		{"Stripe that is born", &record.Stripe{State: pb.StripeState_STRIPE_STATE_BORN}},
		{"Stripe that has ended unchecked", &record.Stripe{Unchecked: true}},
	}
}

var (
	someUpload = strings.Repeat("a", protocol.MultipartIDLength)
	somePart   = protocol.PartPrefix + someUpload + "/00001"
)

// writeTimeBed is a cluster whose bucket "coded" codes its writes.
type writeTimeBed struct {
	*stripeBed
	code protocol.Code
}

func newWriteTimeBed(tb testing.TB, nodes int, code protocol.Code) writeTimeBed {
	b := writeTimeBed{&stripeBed{machine: newMachine(tb)}, code}
	b.bootstrapAt(state.BornLevel, nodes)
	b.mustApply(codeWritesCommand("coded", code))
	return b
}

// stripeWrite returns the commit of an object whose blocks fill stripes, on the nodes that a gateway is told.
func (b writeTimeBed) stripeWrite(name string, stripes int) *pb.CommitRequest {
	tables, err := state.StripeTables(b.table)
	b.require(err)
	q := commitOfBlocks("coded", name, madeUpBlocks(name, stripes*b.code.Data()))
	for data := range slices.Chunk(q.Blocks.Hashes, b.code.Data()*protocol.HashSize) {
		b.lastStripe++
		partition := int(b.lastStripe % protocol.Partitions)
		nodes := tables[0].Table[partition*b.code.Pieces():][:b.code.Pieces()]
		q.Stripes = append(q.Stripes, madeUpStripe(protocol.StripeID(uint32(partition), b.lastStripe<<16), b.code, data, b.Version(), nodes))
	}
	return q
}

// bear commits an object of one stripe.
func (b writeTimeBed) bear(name string) (*pb.Blocks, *pb.Recipe) {
	b.tb.Helper()
	q := b.stripeWrite(name, 1)
	b.mustApply(commitCommand(q))
	return q.Blocks, q.Stripes[0].Recipe
}

func (b writeTimeBed) prepare(hashes []byte) *pb.PrepareAnswer {
	ans, err := state.Prepare(b.table, &pb.PrepareRequest{Bucket: "coded", Hashes: hashes})
	b.require(err)
	return ans
}

func (b writeTimeBed) wantRefused(what string, q *pb.CommitRequest, hashes []byte) {
	b.tb.Helper()
	r := b.applyOne(commitCommand(q))
	sorted := func(packed []byte) [][]byte {
		return slices.SortedFunc(slices.Chunk(packed, protocol.HashSize), bytes.Compare)
	}
	if protocol.Kind(r.Kind) != protocol.ClaimsRefused || !slices.EqualFunc(sorted(r.GetCommit().GetRefused()), sorted(hashes), bytes.Equal) {
		b.tb.Errorf("%s: %v", what, r)
	}
}

func TestBornStripeProtectsAtOnceAndIsSealedByItsSurvey(t *testing.T) {
	b := newWriteTimeBed(t, 8, fourTwo)
	blocks, descriptor := b.bear("a")
	strength, err := state.Strength(b.table, b.cluster(), b.block(blocks.Hashes[:protocol.HashSize]))
	if n := b.counters(); err != nil || strength != 3 || n.BornStripes != 1 || n.CountedCopies != 6 || n.CodedBlocks != 4 || n.UnderReplicatedBlocks+n.WaitingBlocks+n.MovingBlocks != 0 {
		t.Fatalf("the strength is %d (%v), with %v", strength, err, n)
	}
	b.expectLanes("at birth", state.ClassSeal, state.SealBorn)
	if ans := b.prepare(blocks.Hashes); slices.Contains(ans.Live, true) || slices.Contains(ans.Known, false) || ans.WriteCode != uint32(fourTwo) {
		t.Errorf("prepare says of born blocks: %v", ans)
	}
	if b.applies(sealStripesCommand(descriptor.Stripe)) {
		t.Error("a born stripe is sealed without a survey")
	}
	b.lose(b.stripe(descriptor.Stripe).Pieces[5])
	b.expectLanes("after a loss", state.ClassRebuild, 2)
	audited := b.counters().AuditRows
	if !b.applies(checkStripesCommand(descriptor)) || b.applies(checkStripesCommand(descriptor)) {
		t.Error("a survey does not apply exactly once")
	}
	if n := b.counters(); n.BornStripes != 0 || n.SealedStripes != 1 || n.AuditRows != audited || slices.Contains(b.prepare(blocks.Hashes).Live, false) {
		t.Errorf("after the survey: %v", n)
	}
}

func TestStripeIsBornOnlyByTheRules(t *testing.T) {
	tier.Need(t, tier.CI)
	for what, spoil := range map[string]func(b writeTimeBed, q *pb.CommitRequest, s *pb.BornStripe){
		"two pieces on a node": func(_ writeTimeBed, _ *pb.CommitRequest, s *pb.BornStripe) { s.Claims[5].Node = s.Claims[0].Node },
		"an unwanted node": func(b writeTimeBed, _ *pb.CommitRequest, s *pb.BornStripe) {
			s.Claims[5].Node = b.placing().StripeNodes(fourTwo, state.PartitionOfStripe(s.Recipe.Stripe))[6]
		},
		"no such node": func(_ writeTimeBed, _ *pb.CommitRequest, s *pb.BornStripe) { s.Claims[5].Node = 99 },
		"an earlier incarnation": func(b writeTimeBed, _ *pb.CommitRequest, s *pb.BornStripe) {
			b.mustApply(registerCommand(s.Claims[4].Node, 2))
		},
		"parity below the floor": func(_ writeTimeBed, _ *pb.CommitRequest, s *pb.BornStripe) { s.Claims[4].Generation = 0 },
		"data below the floor":   func(_ writeTimeBed, _ *pb.CommitRequest, s *pb.BornStripe) { s.Claims[0].Generation = 0 },
		"another form":           func(_ writeTimeBed, _ *pb.CommitRequest, s *pb.BornStripe) { s.Claims[1].Form[0]++ },
		"no form":                func(_ writeTimeBed, _ *pb.CommitRequest, s *pb.BornStripe) { s.Claims[1].Form = nil },
		"a bucket with copies":   func(_ writeTimeBed, q *pb.CommitRequest, _ *pb.BornStripe) { q.Bucket = "plain" },
		"a block with a record":  func(b writeTimeBed, _ *pb.CommitRequest, _ *pb.BornStripe) { b.put("first", madeUpBlocks("a", 1)) },
		"the id of another stripe": func(b writeTimeBed, _ *pb.CommitRequest, s *pb.BornStripe) {
			other := commitOfBlocks("coded", "other", madeUpBlocks("other", 4))
			other.Stripes = []*pb.BornStripe{madeUpStripe(1, fourTwo, other.Blocks.Hashes, b.Version(), nil)}
			other.Stripes[0].Recipe.Stripe = s.Recipe.Stripe
			for at, c := range s.Claims {
				c = proto.CloneOf(c)
				c.Form = other.Stripes[0].Recipe.Pieces[at].Form
				other.Stripes[0].Claims = append(other.Stripes[0].Claims, c)
			}
			b.mustApply(commitCommand(other))
		},
	} {
		b := newWriteTimeBed(t, 8, fourTwo)
		q := b.stripeWrite("a", 1)
		spoil(b, q, q.Stripes[0])
		before := b.counters()
		if b.wantRefused(what, q, q.Blocks.Hashes); !proto.Equal(before, b.counters()) {
			t.Errorf("%s: the refusal has changed %v to %v", what, before, b.counters())
		}
	}
}

func TestRefusalNamesOnlyTheBadStripe(t *testing.T) {
	b := newWriteTimeBed(t, 8, fourTwo)
	q := b.stripeWrite("a", 2)
	q.Stripes[1].Claims[0].Form = nil
	if b.wantRefused("one of two", q, q.Blocks.Hashes[4*protocol.HashSize:]); b.counters().LiveBlocks != 0 {
		t.Errorf("a refused commit has left %v", b.counters())
	}
}

func TestMalformedStripeIsInvalid(t *testing.T) {
	b := newWriteTimeBed(t, 8, fourTwo)
	for what, spoil := range map[string]func(q *pb.CommitRequest){
		"no recipe":             func(q *pb.CommitRequest) { q.Stripes[0].Recipe = nil },
		"a claim too few":       func(q *pb.CommitRequest) { q.Stripes[0].Claims = q.Stripes[0].Claims[:5] },
		"claims out of order":   func(q *pb.CommitRequest) { slices.Reverse(q.Stripes[0].Claims) },
		"foreign data":          func(q *pb.CommitRequest) { q.Stripes[0].Recipe.Pieces[0].Hash = madeUpBlocks("x", 1).Hashes },
		"another size":          func(q *pb.CommitRequest) { q.Blocks.StoredSizes[0]++ },
		"data in two stripes":   func(q *pb.CommitRequest) { q.Stripes[1].Recipe.Pieces[0] = q.Stripes[0].Recipe.Pieces[0] },
		"parity in two stripes": func(q *pb.CommitRequest) { q.Stripes[1].Recipe.Pieces[4] = q.Stripes[0].Recipe.Pieces[4] },
		"a block as parity":     func(q *pb.CommitRequest) { q.Stripes[0].Recipe.Pieces[4].Hash = q.Stripes[1].Recipe.Pieces[0].Hash },
		"one id twice":          func(q *pb.CommitRequest) { q.Stripes[1].Recipe.Stripe = q.Stripes[0].Recipe.Stripe },
		"no blocks":             func(q *pb.CommitRequest) { q.Blocks, q.Size = nil, 0 },
	} {
		q := b.stripeWrite(what, 2)
		spoil(q)
		b.wantUnchanged(what, protocol.InvalidArgument, commitCommand(q))
	}
}

func TestNoStripeIsBornInACrowdedZone(t *testing.T) {
	b := newWriteTimeBed(t, 3, twoOne)
	q := b.stripeWrite("a", 1)
	plan, err := state.PlanLayout(b.table, []*pb.NodeChange{{Node: 1, Kind: pb.NodeChange_ZONE, Zone: "x"}, {Node: 2, Kind: pb.NodeChange_ZONE, Zone: "x"}})
	b.require(err)
	b.mustApply(&record.Command{Body: &record.Command_ChangeLayout{ChangeLayout: &record.ChangeLayout{
		IfLayoutVersion: plan.LayoutVersion, Changes: plan.Changes, Algorithm: plan.Algorithm, TableDigest: plan.TableDigest, AcceptZoneLoss: true,
	}}})
	b.wantRefused("two pieces in one zone", q, q.Blocks.Hashes)
	if tables, err := state.StripeTables(b.table); err != nil || slices.Max(tables[0].Table) != 0 {
		t.Errorf("gateways are still told of nodes for stripes (%v)", err)
	}
}

func TestBornStripeIsPrivate(t *testing.T) {
	b := newWriteTimeBed(t, 8, fourTwo)
	blocks, descriptor := b.bear("a")
	b.reuse("coded", "copy", blocks)
	first, own := madeUpBlocks("a", 1), b.stripe(descriptor.Stripe).Pieces[0].Node
	q := commitOfBlocks("coded", "other", first)
	q.Claims = claimsOf(1, b.Version(), own)
	b.wantRefused("a client with the bytes and one copy", q, first.Hashes)

	q.Claims = claimsOf(1, b.Version(), own, own%8+1)
	b.mustApply(commitCommand(q))
	b.expectLanes("with a client that relies on copies", state.ClassRedundancy, 2)
	if b.dropSurplus(first.Hashes); len(b.block(first.Hashes).Copies) != 2 {
		t.Fatalf("a copy is dropped before the survey: %v", b.block(first.Hashes))
	}
	b.mustApply(checkStripesCommand(descriptor))
	b.expectLanes("after the seal", state.ClassRedundancy)
	if b.dropSurplus(first.Hashes); len(b.block(first.Hashes).Copies) != 1 {
		t.Errorf("a copy stays after the seal: %v", b.block(first.Hashes))
	}
}

func TestOtherSurveyEndsABornStripe(t *testing.T) {
	tier.Need(t, tier.CI)
	for what, c := range map[string]struct {
		spoil func(*pb.Recipe)
		wrong uint64
	}{
		"other parity": {func(r *pb.Recipe) { r.Pieces[5].Hash = madeUpBlocks("right", 1).Hashes }, 1},
		"another form": {func(r *pb.Recipe) { r.Pieces[0].Form = madeUpForm(nil) }, 0},
	} {
		b := newWriteTimeBed(t, 8, fourTwo)
		blocks, descriptor := b.bear("a")
		c.spoil(descriptor)
		b.mustApply(checkStripesCommand(descriptor))
		strength, err := state.Strength(b.table, b.cluster(), b.block(blocks.Hashes[:protocol.HashSize]))
		if n := b.counters(); err != nil || strength != 1 || n.EndingStripes != 1 || n.UnderReplicatedBlocks != 4 || b.cluster().WrongParity.GetStripes() != c.wrong {
			t.Errorf("%s: the strength is %d (%v), with %v and %v", what, strength, err, n, b.cluster().WrongParity)
		}
		if lost, _ := b.damage(state.Outage{}, b.stripe(descriptor.Stripe).Pieces[0].Node); lost != 1 {
			t.Errorf("%s: %d blocks would be lost with the node of one", what, lost)
		}
		b.wantRefused(what+", and a copy", commitOfBlocks("coded", "copy", blocks), blocks.Hashes)
		if b.applies(dissolveStripesCommand(descriptor.Stripe)) {
			t.Errorf("%s: the stripe is dissolved before its blocks have copies", what)
		}
	}
}

func TestBornStripeOfADeletedObjectIsDissolved(t *testing.T) {
	b := newWriteTimeBed(t, 8, fourTwo)
	_, descriptor := b.bear("a")
	b.remove("coded", "a")
	b.expectLanes("without an object", state.ClassRecode, state.RecodeDissolve)
	if !b.applies(dissolveStripesCommand(descriptor.Stripe)) || b.counters().UnreferencedBlocks != 6 || b.applies(checkStripesCommand(descriptor)) {
		t.Errorf("after the stripe's end: %v", b.counters())
	}
}

func TestFullPageOfStripesFitsAnEntry(t *testing.T) {
	tier.Need(t, tier.CI)
	b := newWriteTimeBed(t, 60, 2<<8|protocol.MaxParityBlocks)
	b.stop(60)
	b.stop(60)
	c := commitCommand(b.stripeWrite("a", protocol.MaxBlocksPerPage/2))
	if b.mustApply(c); b.counters().BornStripes != protocol.MaxBlocksPerPage/2 || c.SizeVT() > protocol.MaxEntrySize/2 {
		t.Errorf("a command of %d bytes has left %v", c.SizeVT(), b.counters())
	}
}

func TestTailSurvivesWhatItsCodePromises(t *testing.T) {
	b, tail := newWriteTimeBed(t, 10, sixThree), madeUpBlocks("tail", 1)
	b.put("tail", tail)
	if told, wanted := b.prepare(nil).Redundancy, b.placing().RedundancyOf(b.block(tail.Hashes)); told != 4 || wanted != 4 {
		t.Errorf("a client is told of %d copies, and the block wants %d", told, wanted)
	}
	b.expectLanes("with a tail", state.ClassCode, state.CodeLane(sixThree, pieceSize))
}

func TestDuplicateSurvivesWhatItsCodePromises(t *testing.T) {
	b, blocks := newWriteTimeBed(t, 10, sixThree), madeUpBlocks("shared", 1)
	b.putOn("copies", blocks, []uint32{1, 2, 3})
	if b.prepare(blocks.Hashes).Live[0] {
		t.Error("a block with three copies need not be sent")
	}
	if b.reuse("coded", "copy", blocks); b.placing().RedundancyOf(b.block(blocks.Hashes)) != 4 {
		t.Errorf("after a copy of its object, the block does not ask for four copies: %v", b.block(blocks.Hashes))
	}
	if b.putOn("coded", blocks, []uint32{4}); !b.prepare(blocks.Hashes).Live[0] {
		t.Error("a block with four copies must be sent")
	}
}

func TestBrokenFormingStripeIsDissolved(t *testing.T) {
	for _, c := range []struct {
		level       uint32
		hasParity   bool
		mayDissolve bool
	}{{3, false, false}, {4, false, true}, {4, true, false}} {
		b, blocks := &stripeBed{machine: newMachine(t)}, madeUpBlocks("a", 2)
		b.bootstrapAt(c.level, 5)
		b.mustApply(bucketCodeCommand("coded", twoOne))
		b.put("a", blocks)
		parity, wanted := madeUpBlocks("parity", 1).Hashes, b.placing().WantedForStripe(twoOne, 1)
		b.mustApply(addStripeCommand(1, twoOne, wanted[0], slices.Concat(blocks.Hashes, parity)))
		if c.hasParity {
			b.mustApply(placePiecesCommand(pieceClaimOf(1, parity, wanted[2], b.Version())))
		}
		lost := blocks.Hashes[:protocol.HashSize]
		for _, held := range b.block(lost).Copies {
			b.lose(&record.Piece{Hash: lost, Node: held.Node, Generation: held.Generation, Counter: held.Counter})
		}
		if b.applies(dissolveStripesCommand(1)) != c.mayDissolve {
			t.Errorf("%+v has left %v", c, b.stripe(1))
		}
	}
}

func TestSwitchesOfBackgroundWorkNeedLevel4(t *testing.T) {
	for level, works := range map[uint32]bool{3: false, 4: true} {
		b := &stripeBed{machine: newMachine(t)}
		b.bootstrapAt(level, 3)
		for _, change := range []*record.Settings{{NeverYields: true}, {PausedClasses: 1 << state.PausedConvert}} {
			proto.Merge(change, b.cluster().Settings)
			b.applyOne(&record.Command{Body: &record.Command_PutSettings{PutSettings: &record.PutSettings{Settings: change, IfVersion: b.cluster().SettingsVersion}}})
		}
		if c := b.cluster(); c.Settings.NeverYields != works || state.IsPaused(c, state.PausedConvert) != works {
			t.Errorf("level %d has the settings %v", level, c.Settings)
		}
	}
}

func TestPartHasTheCodeOfItsUpload(t *testing.T) {
	b := newWriteTimeBed(t, 8, fourTwo)
	q := b.stripeWrite("a", 1)
	q.Bucket, q.Name = protocol.GatewayBucket, somePart
	b.wantRefused("a part without an upload", q, q.Blocks.Hashes)
	b.mustApply(commitCommand(&pb.CommitRequest{Bucket: protocol.GatewayBucket, Name: protocol.MultipartPrefix + "coded/a  " + someUpload}))
	b.mustApply(commitCommand(q))

	paged, id := b.stripeWrite("b", 1), idOf("part")
	b.mustApply(openSessionCommand("gateway"))
	create := &record.CreateUpload{Call: b.sessionCall("gateway", 1, 1), Upload: id, Bucket: protocol.GatewayBucket, Part: somePart + "2"}
	b.mustApply(&record.Command{Body: &record.Command_CreateUpload{CreateUpload: create}})
	b.mustApply(&record.Command{Body: &record.Command_AppendUpload{AppendUpload: &pb.UploadAppendRequest{Upload: id, Blocks: paged.Blocks, Stripes: paged.Stripes}}})
	b.mustApply(commitCommand(&pb.CommitRequest{Bucket: protocol.GatewayBucket, Name: create.Part, Upload: id, Size: paged.Size}))

	b.reuse("coded", "a", q.Blocks)
	b.remove(protocol.GatewayBucket, somePart)
	converting, err := state.Conversions(b.table, 1)
	if n := b.counters(); err != nil || len(converting) > 0 || n.CodedBlocks != 8 || n.UnderReplicatedBlocks != 0 {
		t.Errorf("parts have left %v, and the conversions %v (%v)", n, converting, err)
	}
}

func TestBacklogOfSurveysStopsStripes(t *testing.T) {
	tier.Need(t, tier.CI)
	b := newWriteTimeBed(t, 3, twoOne)
	for b.counters().BornStripes < state.MaxBornStripes {
		if ans := b.prepare(nil); ans.StripeObstacle != pb.StripeObstacle_STRIPE_OBSTACLE_NONE {
			t.Fatalf("with %d born stripes: %v", b.counters().BornStripes, ans)
		}
		q := b.stripeWrite(fmt.Sprint(b.lastStripe, " "), 64)
		entry, err := (&record.Entry{Commands: []*record.Command{commitCommand(q)}}).MarshalVT()
		b.require(err)
		index, term := b.Applied()
		if results, err := b.Apply(index+1, term, entry); err != nil || results[0].Kind != 0 { // the invariants take too long for each
			t.Fatal(results, err)
		}
	}
	if ans := b.prepare(nil); ans.StripeObstacle != pb.StripeObstacle_STRIPE_OBSTACLE_BACKLOG {
		t.Errorf("at the limit: %v", ans)
	}
}

func TestStripesAreNotBornBelowTheirLevel(t *testing.T) {
	b := writeTimeBed{newStripeBed(t, 10), sixThree}
	q := b.stripeWrite("a", 1)
	b.wantRefused("at level 3", q, q.Blocks.Hashes)
	b.wantUnchanged("a code for new buckets", protocol.Unsupported, newBucketsCommand(&pb.NewBuckets{AutoCode: true}))
	if b.mustApply(codeWritesCommand("other", sixThree)); b.bucketInfo("other").CodeWrites {
		t.Error("a bucket codes its writes at level 3")
	}
}

func TestNewBucketsGetTheClustersCode(t *testing.T) {
	tier.Need(t, tier.CI)
	for _, c := range []struct {
		nodes int
		asked *pb.NewBuckets
		want  protocol.Code
	}{
		{3, &pb.NewBuckets{AutoCode: true}, 0},
		{4, &pb.NewBuckets{AutoCode: true}, 2<<8 | 2},
		{9, &pb.NewBuckets{AutoCode: true}, fourTwo},
		{12, &pb.NewBuckets{AutoCode: true}, 8<<8 | 2},
		{8, &pb.NewBuckets{Code: uint32(sixThree)}, 0},
		{9, &pb.NewBuckets{Code: uint32(sixThree)}, sixThree},
		{9, &pb.NewBuckets{}, 0},
	} {
		b := &stripeBed{machine: newMachine(t)}
		b.bootstrapAt(state.BornLevel, c.nodes)
		b.mustApply(&record.Command{Body: &record.Command_PutBucket{PutBucket: &record.PutBucket{Bucket: "own", Redundancy: 2}}})
		b.mustApply(createBucketCommand("old", nil))
		b.mustApply(newBucketsCommand(c.asked))
		b.mustApply(createBucketCommand("new", nil))
		b.mustApply(createBucketCommand("own", nil))
		if info := b.bucketInfo("new"); info.Code != uint32(c.want) || info.CodeWrites != (c.want != 0) || b.bucketInfo("old").Code+b.bucketInfo("own").Code != 0 {
			t.Errorf("%v on %d nodes gives %v, and not only to the new bucket", c.asked, c.nodes, info)
		}
		b.mustApply(deleteBucketCommand("new"))
		if row, err := state.BucketRow(b.table, "new"); err != nil || proto.Size(row) > 0 {
			t.Errorf("a deleted bucket has left %v (%v)", row, err)
		}
	}
}

func TestVerifiedStripeIsSealedFromLevel5(t *testing.T) {
	for level, sealed := range map[uint32]bool{4: false, 5: true} {
		b := writeTimeBed{&stripeBed{machine: newMachine(t)}, twoOne}
		b.bootstrapAt(level, 3)
		b.mustApply(codeWritesCommand("coded", twoOne))
		q := b.stripeWrite("a", 1)
		q.Stripes[0].Verified = true
		b.mustApply(commitCommand(q))
		row, _, err := state.StripeRow(b.table, q.Stripes[0].Recipe.Stripe)
		b.require(err)
		if live := b.prepare(q.Blocks.Hashes).Live[0]; live != sealed || (row.State == pb.StripeState_STRIPE_STATE_SEALED) != sealed {
			t.Errorf("level %d: the stripe is %s, and deduplication is %v", level, row.State, live)
		}
	}
}
