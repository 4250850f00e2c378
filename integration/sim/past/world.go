// Package past simulates snapshots and point-in-time reads. It compares the real state machine with a model that saves
// every bucket after every command.
//
// Clients put, tag, delete, undelete, copy, move and restore, while versioning and the trash are switched. Buckets are deleted
// and restored. Snapshots come and go, by hand and by a schedule, and are published.
// Leaders change, collect garbage, and send their commands late,
// twice or too early. Some worlds begin at feature level 2, and some are restored from a backup. The checkers are:
//
//   - exact: at every version that the state accepts, lookups and listings equal the model. It accepts no version
//     that a restore has lost.
//   - blocks: the blocks of these objects are live.
//   - inline: a small object has the content that was put, wherever it is read.
//   - promise: the state accepts the version of every snapshot, and every version within a trash's retention period, in
//     true time.
//   - date: a date resolves to a version with the content that the bucket had at that date.
//   - job: a point-in-time restore or copy writes only objects of that time, preserves later writes, and omits nothing.
//   - published: a published snapshot equals the model and refuses changes. A snapshot in use cannot be deleted.
//   - schedule: a schedule takes one snapshot in each interval, and deletes exactly those of its snapshots that nothing
//     retains.
//   - preview: the preview of a restore says what the restore does.
//   - freed: when all snapshots and objects are deleted and the time has passed, nothing is left.
//   - state: the invariants of package state hold.
//
// [RunSeconds] reads a bucket by time from its object versions, also imported ones, while versions expire and clocks are wrong.
// [RunUndo] takes back the changes of some senders, and compares that with an oracle.
//
// Package sim simulates the nodes' disks and the network. Here the only node's write acknowledgements are always true.
package past

import (
	"fmt"
	"math/rand/v2"

	"github.com/ashlar/ashlar/integration/sim/seeded"
	"github.com/ashlar/ashlar/internal/backup/pointintime"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// steps is how many events a run has before its end.
	steps = 400
	// epoch is the date at which a world begins, and trashKeep the retention period of every trash, in milliseconds.
	epoch     = 1_700_000_000_000
	trashKeep = 60_000
	hour      = 3_600_000
)

// world is one cluster. It runs in one goroutine.
type world struct {
	seeded.Result
	rng   *rand.Rand
	open  seeded.Open
	table *table.Memory
	m     *state.Machine

	// now is the true time, and the clocks are ahead of it by skew. The leader of term has led since ledFrom.
	now, skew, ledFrom int64
	term               uint64
	generation         uint32
	// level is the feature level that the upgrade brings.
	level uint32
	// numbers counts the blocks, uploads, sessions and snapshots that were named.
	numbers int
	// delayed has commands of leaders, which may arrive again.
	delayed []*record.Command
	// forKey is the sender of the next commands. observe, if set, is called after each one that has changed something.
	forKey  string
	observe func(*record.Command)

	model
	backup *backup
	// lost has versions that were given out after a backup that was restored.
	lost []protocol.Version
	// lostTimes has the periods from the last change in such a backup to its restore, if the feature level records them.
	lostTimes []period
}

// period has the dates after from, up to to.
type period struct{ from, to int64 }

type backup struct {
	rows []state.Mutation
	model
}

// newWorld returns a cluster with one node, at feature level 2.
func newWorld(seed uint64, open seeded.Open) *world {
	w := &world{
		rng: rand.New(rand.NewPCG(seed, 0x70617374)), open: open,
		Result: seeded.Result{Counts: map[string]int{}}, now: epoch, ledFrom: epoch, term: 1, generation: 1,
	}
	w.model, w.level = newModel(), []uint32{3, state.FeatureLevel, 4, state.FeatureLevel}[seed%4]
	w.load(nil)
	w.apply(&record.Command{Body: &record.Command_Bootstrap{Bootstrap: &record.Bootstrap{
		Cluster: seeded.IDOf("cluster"), Settings: &record.Settings{Redundancy: 1, Quorum: 1, FeatureLevel: 2},
	}}})
	w.apply(&record.Command{Body: &record.Command_Register{Register: &pb.RegisterRequest{
		Identity: seeded.IDOf("node"), Address: "node:1", Start: seeded.IDOf("start"),
		Disks: []*pb.DiskInfo{{Disk: seeded.IDOf("disk"), CapacityBytes: 1 << 30}},
	}}})
	return w
}

// Run runs one seed. It counts how often each command has changed something, and some events.
func Run(seed uint64, open seeded.Open) seeded.Result {
	w := newWorld(seed, open)
	upgradeAt, restores := seeded.Pick(w.rng, 0, 0, 0, 60), w.chance(0.3)
	w.setTrash(buckets[0], true)
	for step := 0; step < steps && w.Failure == ""; step++ {
		w.passTime()
		switch n := w.rng.IntN(100); {
		case step == upgradeAt:
			w.upgrade()
		case step > upgradeAt && restores && n < 3:
			w.backUpOrRestore()
		case n == 20 && w.m.Level() >= 4:
			w.deleteAndRestore(seeded.Pick(w.rng, buckets...))
		case n < 20:
			w.lead()
		default:
			w.act()
		}
		w.checkSome()
		if step%40 == 39 {
			w.checkAll()
		}
	}
	w.freeAll()
	return w.Result
}

func (w *world) passTime() {
	if w.now += w.rng.Int64N(2000); len(w.schedules) > 0 && w.chance(0.02) {
		w.now += w.rng.Int64N(hour)
	}
	if w.chance(0.02) {
		w.term, w.ledFrom = w.term+1, w.now
	}
}

// apply applies one command, and saves the buckets. After a failure it does nothing.
func (w *world) apply(c *record.Command) *record.Result {
	if w.Failure != "" {
		return &record.Result{Kind: uint32(protocol.Internal)}
	}
	c = &record.Command{Body: c.Body, NowUnixMs: w.now + w.skew, LedTerm: w.term, LedMs: uint64(w.now - w.ledFrom), ForKey: w.forKey}
	before := w.m.Version()
	if c.GetCopyPrefixStep() != nil {
		defer w.countMovedContent(w.cluster().Counters)
	}
	r := w.Apply(w.m, w.term, w.now-epoch, c)
	if r == nil {
		return &record.Result{Kind: uint32(protocol.Internal)}
	}
	if w.m.Version() != before {
		w.Counts[state.CommandName(c)]++
		w.save()
		w.followJobs(c)
		if w.observe != nil {
			w.observe(c)
		}
	}
	if q := c.GetRunSchedule(); q != nil {
		w.checkSchedule(q.Bucket)
	}
	return r
}

// countMovedContent notes whether the step of a job has taken content out of the trash or a snapshot.
func (w *world) countMovedContent(before *pb.Counters) {
	after := w.cluster().Counters
	if after.TrashObjects < before.TrashObjects {
		w.Counts["moved out of the trash"]++
	}
	if after.SnapshotObjects < before.SnapshotObjects {
		w.Counts["moved out of a snapshot"]++
	}
}

func (w *world) upgrade() {
	cluster := w.cluster()
	cluster.Settings.FeatureLevel = w.level
	w.apply(&record.Command{Body: &record.Command_PutSettings{PutSettings: &record.PutSettings{
		Settings: cluster.Settings, IfVersion: cluster.SettingsVersion,
	}}})
	w.coverFrom(w.m.Version(), buckets...)
}

func (w *world) backUpOrRestore() {
	if w.backup == nil {
		w.backup = &backup{w.CopyRows(w.table), w.clone()}
		return
	}
	for _, m := range w.moments[len(w.backup.moments):] {
		w.lost = append(w.lost, m.version)
	}
	w.load(w.backup.rows)
	w.model, w.backup = w.backup.model, nil
	if w.m.Level() >= pointintime.Level {
		w.lostTimes = append(w.lostTimes, period{w.moments[len(w.moments)-1].unixMs, w.now})
	}
	// The state remembers only the last gap between generations.
	w.coverFrom(state.VersionFromPB(w.cluster().First), buckets...)
	w.term, w.ledFrom, w.generation = w.term+1, w.now, w.generation+1
	first := w.apply(&record.Command{Body: &record.Command_StartGeneration{StartGeneration: &record.StartGeneration{Generation: w.generation}}}).Version
	w.apply(&record.Command{Body: &record.Command_InventoryTaken{InventoryTaken: &record.InventoryTaken{Node: 1, Due: first}}})
}

func (w *world) load(rows []state.Mutation) {
	w.table, w.m = w.Load(w.open, rows)
}

func (w *world) cluster() *record.Cluster {
	c, err := state.ClusterRow(w.table)
	w.Require(err)
	return c
}

func (w *world) chance(p float64) bool { return w.rng.Float64() < p }

func (w *world) newName(kind string) string {
	w.numbers++
	return fmt.Sprint(kind, w.numbers)
}
