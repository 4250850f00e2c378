package space_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/sim/seeded"
	"github.com/ashlar/ashlar/metaserver/space"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	mib = 1 << 20
	// bucketSize is the size of the bucket "docs", in MiB.
	bucketSize = 60
)

// bed is a cluster with an automatic replication factor, whose bucket "docs" has incompressible objects.
type bed struct {
	*testing.T
	result  seeded.Result
	table   *table.Memory
	machine *state.Machine
	// sizes has the capacity of each node, in MiB.
	sizes []uint64
}

func newBed(t *testing.T, level, copies uint32, sizes ...uint64) *bed {
	b := &bed{T: t}
	b.table, b.machine = b.result.Load(state.Open, nil)
	b.apply(&record.Command{Body: &record.Command_Bootstrap{Bootstrap: &record.Bootstrap{
		Cluster: seeded.IDOf("cluster"), Settings: &record.Settings{Redundancy: 1, Quorum: 1, FeatureLevel: level},
	}}})
	b.apply(&record.Command{Body: &record.Command_SetRedundancy{SetRedundancy: &record.SetRedundancy{
		IfVersion: state.BootstrapVersion(), Asked: &pb.ClusterSetRequest{AutoRedundancy: true, AutoQuorum: true},
	}}})
	for _, size := range sizes {
		b.register(size)
	}
	b.apply(&record.Command{Body: &record.Command_PutBucket{PutBucket: &record.PutBucket{Bucket: "docs", Redundancy: copies}}})
	placing, err := state.ReadPlacing(b.table)
	b.must(err)
	if copies == 0 {
		copies = placing.Redundancy
	}
	for i := range uint64(bucketSize) {
		h, version := protocol.HashOf(fmt.Append(nil, i)), b.machine.Version()
		q := &pb.CommitRequest{Bucket: "docs", Name: h.String(), Size: mib, Blocks: &pb.Blocks{Hashes: h[:], PlainSizes: []uint32{mib}, StoredSizes: []uint32{mib}}}
		holders := placing.WantedFor(h[:], copies)
		if copies == 1 { // With equal shares, the free space does not depend on the hashes.
			holders = []uint32{uint32(i)%uint32(len(sizes)) + 1}
		}
		for _, node := range holders {
			q.Claims = append(q.Claims, &pb.Claim{
				Node: node, Incarnation: placing.Nodes[node-1].Incarnation, Generation: version.Generation, Counter: version.Counter,
			})
		}
		b.apply(&record.Command{Body: &record.Command_Commit{Commit: q}})
	}
	return b
}

func (b *bed) must(err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

func (b *bed) apply(c *record.Command) {
	b.Helper()
	if r := b.result.Apply(b.machine, 1, 0, c); r == nil || r.Kind != 0 {
		b.Fatal(c, r, b.result.Failure)
	}
}

func (b *bed) register(size uint64) (node uint32) {
	b.sizes = append(b.sizes, size)
	name := fmt.Sprint(len(b.sizes))
	b.apply(&record.Command{Body: &record.Command_Register{Register: &pb.RegisterRequest{
		Identity: seeded.IDOf("node" + name), Start: seeded.IDOf("start" + name), Address: "host:" + name, Zone: "zone",
		Disks: []*pb.DiskInfo{{Disk: seeded.IDOf("disk" + name), CapacityBytes: size * mib}},
	}}})
	return uint32(len(b.sizes))
}

// planner sees disks with the default watermarks. One of the size 0 has not reported.
func (b *bed) planner() *space.Planner {
	nodes, err := state.Nodes(b.table)
	b.must(err)
	p, err := space.NewPlanner(b.table, func(node uint32) []*pb.DiskStatus {
		size := b.sizes[node-1] * mib
		if size == 0 {
			return nil
		}
		free, reserve := size-nodes[node-1].CopiesStoredBytes, size*7/100
		return []*pb.DiskStatus{{Room: &pb.DiskRoom{Bytes: free - min(reserve, free), FileSystemFreeBytes: free, ReserveBytes: reserve, OrderMarginBytes: size / 20}}}
	})
	b.must(err)
	return p
}

func TestPlansOfABucket(t *testing.T) {
	const fourTwo = 4<<8 | 2
	for name, c := range map[string]struct {
		level, from uint32
		sizes       []uint64
		to          *record.PutBucket
		refusal     protocol.Kind
		says        string
	}{
		"more copies": {
			11, 1,
			[]uint64{100, 100, 100},
			&record.PutBucket{Redundancy: 3}, 0,
			"bucket docs goes from 1 copy to 3 copies. Its data survives the loss of no node now, and of 2 nodes afterwards. That takes about 120 MiB more, which fits",
		},
		"far too many":        {11, 1, []uint64{34, 34, 34}, &record.PutBucket{Redundancy: 3}, protocol.Full, "about 120 MiB more, and only 30 MiB fit"},
		"a little too many":   {11, 1, []uint64{66, 66, 66}, &record.PutBucket{Redundancy: 3}, 0, "and only 114 MiB fit"},
		"one small disk":      {11, 2, []uint64{1000, 1000, 10}, &record.PutBucket{Redundancy: 3}, protocol.Full, "and only"},
		"unknown disks":       {11, 1, []uint64{0, 0, 0}, &record.PutBucket{Redundancy: 3}, 0, "which fits"},
		"fewer copies":        {11, 0, []uint64{100, 100, 100}, &record.PutBucket{Redundancy: 2}, protocol.PreconditionFailed, "frees about 60 MiB. To accept"},
		"with consent":        {11, 0, []uint64{100, 100, 100}, &record.PutBucket{Redundancy: 2, MayWeaken: true}, 0, "of 2 nodes now, and of 1 node afterwards"},
		"during the upgrade":  {10, 0, []uint64{100, 100, 100}, &record.PutBucket{Redundancy: 2, MayWeaken: true}, protocol.Unsupported, "finalize"},
		"a weaker code":       {10, 0, []uint64{100, 100, 100}, &record.PutBucket{Code: 2<<8 | 1}, protocol.PreconditionFailed, "frees about 90 MiB"},
		"a code as strong":    {11, 0, slices.Repeat([]uint64{100}, 6), &record.PutBucket{Code: fourTwo}, 0, "to the erasure code 4+2"},
		"new objects wait":    {11, 4, slices.Repeat([]uint64{100}, 9), &record.PutBucket{Code: 6<<8 | 3}, protocol.PreconditionFailed, "New objects have 3 copies until"},
		"with coded writes":   {11, 4, slices.Repeat([]uint64{100}, 9), &record.PutBucket{Code: 6<<8 | 3, CodeWrites: true}, 0, "to the erasure code 6+3"},
		"too few nodes":       {11, 0, []uint64{100, 100, 100}, &record.PutBucket{Code: fourTwo}, protocol.PreconditionFailed, "needs 6 nodes"},
		"no factor":           {11, 0, []uint64{100, 100, 100}, &record.PutBucket{Redundancy: 6}, protocol.InvalidArgument, "must be 1 to 5"},
		"no code":             {11, 0, []uint64{100, 100, 100}, &record.PutBucket{Code: 3}, protocol.InvalidArgument, "data blocks"},
		"more than the nodes": {11, 5, []uint64{100, 100, 100}, &record.PutBucket{Redundancy: 3}, 0, "of 2 nodes now, and of 2 nodes afterwards"},
	} {
		c.to.Bucket = "docs"
		plan, err := newBed(t, c.level, c.from, c.sizes...).planner().PlanBucket(c.to)
		if said := fmt.Sprint(plan.GetText(), err); protocol.KindOf(err) != c.refusal || !strings.Contains(said, c.says) {
			t.Errorf("%s: %s", name, said)
		}
	}
	if plan, err := newBed(t, 11, 0, 100, 100, 100).planner().PlanBucket(&record.PutBucket{Bucket: "empty", Redundancy: 1}); err != nil || plan.SizeVT() > 0 {
		t.Errorf("a bucket without objects: %v, %v", plan, err)
	}
}

// The console, a setup file and --dry-run plan with consent, and read from the plan whether they need it.
func TestAPlanSaysThatNewObjectsSurviveLess(t *testing.T) {
	p := newBed(t, 11, 4, slices.Repeat([]uint64{100}, 9)...).planner()
	if plan, err := p.PlanBucket(&record.PutBucket{Bucket: "docs", Code: 6<<8 | 3, MayWeaken: true}); err != nil || !plan.Weakens() {
		t.Errorf("%v, %v", plan, err)
	}
}

func TestAPlanNamesObjectsThatHaveKeptMoreCopies(t *testing.T) {
	b := newBed(t, 10, 0, 100, 100, 100)
	b.apply(&record.Command{Body: &record.Command_PutBucket{PutBucket: &record.PutBucket{Bucket: "docs", Redundancy: 1}}})
	for _, copies := range []uint32{1, 2} {
		plan, err := b.planner().PlanBucket(&record.PutBucket{Bucket: "docs", Redundancy: copies})
		if protocol.KindOf(err) == protocol.PreconditionFailed || !strings.Contains(plan.GetText(), "still have 3 copies") {
			t.Errorf("%d copies: %v, %v", copies, plan, err)
		}
	}
}

func TestPlansOfTheCluster(t *testing.T) {
	p := newBed(t, 10, 0, 100, 100, 100).planner()
	if _, err := p.PlanCluster(&pb.ClusterSetRequest{Redundancy: 1}); protocol.KindOf(err) != protocol.PreconditionFailed {
		t.Errorf("without consent: %v", err)
	}
	if plan, err := p.PlanCluster(&pb.ClusterSetRequest{Redundancy: 1, AcceptLessRedundancy: true}); err != nil || plan.MoreBytes != -2*bucketSize*mib {
		t.Errorf("with consent: %v, %v", plan, err)
	}
	if plan, err := p.PlanCluster(&pb.ClusterSetRequest{Quorum: 1}); err != nil || plan.SizeVT() > 0 {
		t.Errorf("only the quorum: %v, %v", plan, err)
	}
}

func TestANodeThatIsTooSmallWaits(t *testing.T) {
	for name, c := range map[string]struct {
		placed, joining []uint64
		want            []uint32
	}{
		"a second disk that fits":             {[]uint64{200}, []uint64{70}, []uint32{2}},
		"a second disk that does not":         {[]uint64{200}, []uint64{64}, nil},
		"the same size, in a full store":      {[]uint64{66, 66}, []uint64{66}, []uint32{3}},
		"a fourth disk raises no factor":      {[]uint64{200, 200, 200}, []uint64{10}, []uint32{4}},
		"the large one of two":                {[]uint64{200}, []uint64{10, 200}, []uint32{3}},
		"small ones that suffice together":    {[]uint64{200}, []uint64{40, 40, 40, 40}, []uint32{2, 3, 4, 5}},
		"a disk that has not reported a size": {[]uint64{200}, []uint64{0}, []uint32{2}},
	} {
		b := newBed(t, 10, 0, c.placed...)
		var joining []uint32
		for _, size := range c.joining {
			joining = append(joining, b.register(size))
		}
		if chosen, why := b.planner().ChooseJoins(joining); !slices.Equal(chosen, c.want) || (why == "") != (c.want != nil) {
			t.Errorf("%s: %v, %s", name, chosen, why)
		}
	}
}
