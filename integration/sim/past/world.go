// Package past simulates snapshots and reads of the past: the real state machine, beside a model that saves
// every bucket after every command.
//
// Clients put, delete, undelete, copy, move and restore, while versioning and the trash are switched. Snapshots come
// and go, by hand and by a schedule, and are published. Leaders change, collect garbage, and send their commands late,
// twice or too early. Some worlds begin at feature level 2, and some are restored from a backup. The checkers are:
//
//   - exact: at every version that the state accepts, lookups and listings equal the model. It accepts no version
//     that a restore has lost.
//   - blocks: the blocks of these objects are live.
//   - promise: it accepts the version of every snapshot, and every version that a trash covers in true time.
//   - date: a date leads to a version at which the bucket was as it was then.
//   - job: a restore, or a copy of the past, writes only what the past had, spares later writes, and leaves nothing out.
//   - published: a published snapshot equals the model and refuses changes. A snapshot in use cannot be deleted.
//   - schedule: it takes one snapshot in each interval, and deletes exactly those of its own that nothing keeps.
//   - freed: when all snapshots and objects are deleted and the time has passed, nothing is left.
//   - state: the invariants of package state hold.
//
// Package sim has the nodes' disks and the network. Here the one node's claims are always true.
package past

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// steps is how many events a run has before its end.
	steps = 400
	// epoch is the date at which a world begins, and trashKeep the time of every trash, in milliseconds.
	epoch     = 1_700_000_000_000
	trashKeep = 60_000
	hour      = 3_600_000
)

// Result is what a run has found.
type Result struct {
	// Failure names the checker that has failed; "" if none has. Trace has the commands until then.
	Failure string
	Trace   []Step
	// Counts has how often each command has changed something, and some events.
	Counts map[string]int
}

// Step is a command and its result.
type Step struct {
	Command *record.Command
	Result  *record.Result
}

// String returns one line for a log.
func (s Step) String() string {
	return fmt.Sprintf("%v -> %s %s", s.Command, protocol.Kind(s.Result.Kind), state.VersionFromPB(s.Result.Version))
}

// world is one cluster. It runs in one goroutine.
type world struct {
	Result
	rng   *rand.Rand
	open  func(state.Table) (*state.Machine, error)
	table *table.Memory
	m     *state.Machine

	// now is the true time, which every clock shows. The leader of term has led since ledFrom.
	now, ledFrom int64
	term         uint64
	generation   uint32
	// numbers counts the blocks, uploads, sessions and snapshots that were named.
	numbers int
	// delayed has commands of leaders, which may arrive again.
	delayed []*record.Command

	model
	backup *backup
	// lost has versions that were given out after a backup that was restored.
	lost []protocol.Version
}

type backup struct {
	rows []state.Mutation
	model
}

// Run runs one seed. open opens the state machine, perhaps without a rule.
func Run(seed uint64, open func(state.Table) (*state.Machine, error)) Result {
	w := &world{rng: rand.New(rand.NewPCG(seed, 0x70617374)), open: open, Result: Result{Counts: map[string]int{}}, now: epoch, ledFrom: epoch, term: 1, generation: 1}
	w.model = newModel()
	w.load(nil)
	upgradeAt, restores := pick(w, 0, 0, 0, 60), w.chance(0.3)
	w.apply(&record.Command{Body: &record.Command_Bootstrap{Bootstrap: &record.Bootstrap{
		Cluster: idOf("cluster"), Settings: &record.Settings{Redundancy: 1, Quorum: 1, FeatureLevel: 2},
	}}})
	w.apply(&record.Command{Body: &record.Command_Register{Register: &pb.RegisterRequest{
		Identity: idOf("node"), Address: "node:1", Start: idOf("start"), Disks: []*pb.DiskInfo{{Disk: idOf("disk"), CapacityBytes: 1 << 30}},
	}}})
	w.setTrash(buckets[0], true)
	for step := 0; step < steps && w.Failure == ""; step++ {
		w.passTime()
		switch n := w.rng.IntN(100); {
		case step == upgradeAt:
			w.upgrade()
		case step > upgradeAt && restores && n < 3:
			w.backUpOrRestore()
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
	c = &record.Command{Body: c.Body, NowUnixMs: w.now, LedTerm: w.term, LedMs: uint64(w.now - w.ledFrom)}
	entry, err := (&record.Entry{Commands: []*record.Command{c}}).MarshalVT()
	w.require(err)
	index, _ := w.m.Applied()
	before := w.m.Version()
	results, err := w.m.Apply(index+1, w.term, entry)
	if err != nil {
		w.fail("state", "%v: %v", c, err)
		return &record.Result{Kind: uint32(protocol.Internal)}
	}
	w.Trace = append(w.Trace, Step{c, results[0]})
	if w.m.Version() != before {
		w.Counts[state.CommandName(c)]++
		w.save()
		w.followJobs(c)
	}
	if q := c.GetRunSchedule(); q != nil {
		w.checkSchedule(q.Bucket)
	}
	return results[0]
}

func (w *world) upgrade() {
	cluster := w.cluster()
	cluster.Settings.FeatureLevel = 3
	w.apply(&record.Command{Body: &record.Command_PutSettings{PutSettings: &record.PutSettings{Settings: cluster.Settings, IfVersion: cluster.SettingsVersion}}})
	w.coverFrom(w.m.Version(), buckets...)
}

func (w *world) backUpOrRestore() {
	if w.backup == nil {
		w.backup = &backup{model: w.clone()}
		w.require(w.table.Scan(nil, nil, func(key, value []byte) bool {
			w.backup.rows = append(w.backup.rows, state.Mutation{Key: bytes.Clone(key), Value: bytes.Clone(value)})
			return true
		}))
		return
	}
	for _, m := range w.moments[len(w.backup.moments):] {
		w.lost = append(w.lost, m.version)
	}
	w.load(w.backup.rows)
	w.model, w.backup = w.backup.model, nil
	// The state remembers only the last gap between generations.
	w.coverFrom(state.VersionFromPB(w.cluster().First), buckets...)
	w.term, w.ledFrom, w.generation = w.term+1, w.now, w.generation+1
	first := w.apply(&record.Command{Body: &record.Command_StartGeneration{StartGeneration: &record.StartGeneration{Generation: w.generation}}}).Version
	w.apply(&record.Command{Body: &record.Command_InventoryTaken{InventoryTaken: &record.InventoryTaken{Node: 1, Due: first}}})
}

func (w *world) load(rows []state.Mutation) {
	w.table = table.NewMemory()
	w.require(w.table.Write(slices.Clone(rows)))
	var err error
	w.m, err = w.open(w.table)
	w.require(err)
}

func (w *world) cluster() *record.Cluster {
	c, err := state.ClusterRow(w.table)
	w.require(err)
	return c
}

func (w *world) chance(p float64) bool { return w.rng.Float64() < p }

// pick returns one of the choices, or the zero value if there is none.
func pick[T any](w *world, choices ...T) (choice T) {
	if len(choices) == 0 {
		return choice
	}
	return choices[w.rng.IntN(len(choices))]
}

func (w *world) newName(kind string) string {
	w.numbers++
	return fmt.Sprint(kind, w.numbers)
}

func (w *world) require(err error) {
	if err != nil {
		w.fail("state", "%v", err)
	}
}

func (w *world) fail(checker, format string, args ...any) {
	if w.Failure == "" {
		w.Failure = checker + ": " + fmt.Sprintf(format, args...)
	}
}

func idOf(name string) []byte {
	h := protocol.HashOf([]byte(name))
	return h[:len(protocol.ID{})]
}
