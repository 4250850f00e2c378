// Package sim runs a whole cluster in one goroutine, from one seed. The state machine, the
// planner, the leader's memory of nodes and the block store are the real ones. The world
// around them is simulated.
//
// The log is a slice. Three metaservers apply it at their own speeds, so a leader may know
// only the beginning of it. Only one server is the real leader. A deposed leader that does
// not know this yet continues to plan and to send orders. The blockservers use the real
// store, on simulated disks (package crashfs), and the real orders.Worker. The store's
// committer has a goroutine of its own. But each node runs only one operation at a time, so
// the order of events depends only on the operation. The network is a heap of messages,
// whose delays come from the seed. It loses, repeats and reorders messages.
//
// What goes wrong:
//
//   - Clients stall, crash and retry within sessions. Requests of a session that a client
//     has left arrive again, first the one that opened the session.
//   - Nodes crash and lose unsynced writes, also in the middle of an operation. They vanish
//     or are removed. Their disks change bytes, fail to sync, or are restored from an old
//     image. One of two disks is taken out; it returns, or an operator has the node forget
//     it.
//   - The metadata is restored from a backup, which starts a new generation.
//   - Automatic backups fail midway, overtake each other, or find no space.
//   - Operators drain nodes and cancel that, change weights and zones, stop nodes, balance
//     nodes, and cancel sweeps, several of these at a time. Buckets that share blocks ask
//     for different numbers of copies. Leaders record arbitrary states of nodes.
//   - Operators change the cluster's redundancy and quorum, or let them follow the nodes.
//   - Clocks differ, jump, stand still and run backwards.
//
// Some worlds begin at an earlier feature level, which is raised during the run. Some are
// made for rare events. In these, the metadata is restored soon after a backup, while later
// delete orders are still on their way, or disks change bytes while clients read, or jobs
// copy and move prefixes all the time.
//
// After every event the checkers look at the whole world (checkers.go). R is the number of
// copies that a block should have, and Q is the number that a commit waits for.
//
//   - copies: if the log counts and trusts a copy, the node has a good file of that version
//     or a higher one.
//   - survival: a referenced block has Q counted copies that exist, unless a disk has lost
//     one since the block's last commit. If a pending copy, a conversion or a change of the settings
//     raises Q, the earlier Q counts until the block has the copies.
//   - quorum: an existing block gets new references only while it has Q trusted copies.
//     Those of a job that copies a prefix are left to the checker prefixes.
//   - orders: no delete order of the present generation can remove a counted copy.
//   - last: no leader orders the delete of a good file of a live block, unless it knows a trusted
//     copy on a node that is not away. Otherwise an inventory counts the file again.
//   - claims: a node has every block that it acknowledges.
//   - absent: a node reports no block as absent while its missing disk has the block and may
//     return.
//   - floors: fl(h), the floor of a block, and W, the reap watermark, never fall.
//   - once: a sequence number of a session has one result, and no other request gets that
//     result.
//   - time: no leader deletes an object from the trash before its time there is really
//     over.
//   - agreement: replicas that have applied the same entries have the same digest.
//   - drops: after a drop, the block has R trusted copies on nodes that count for
//     placement. From feature level 3 on, enough of these nodes are up.
//   - zones: where zones count, a block gets references only with trusted copies in enough
//     zones, and a block in fewer zones than its targets is marked to be moved.
//   - automatic: a node that is down does not lower an automatic redundancy.
//   - drained: a node that becomes drained has no counted copy.
//   - marks: if a block has a copy on a node that is being emptied, or more than R copies,
//     it is marked to be moved, or a sweep will still reach it. The exception is a block
//     for which there is no better place.
//   - maintenance: if a node may stop, each of its blocks has Q trusted copies on other
//     nodes.
//   - redundancy: a block's R is at least the number that any object with the block asks
//     for.
//   - objects: if a client was told that an object is stored, the object exists until a
//     later request ends it. A finished delete of a prefix has left nothing behind. A copy
//     reads, and a move deletes, only the version that it names. A moved object is gone.
//   - content: a new object has the blocks that its client has sent or copied, in order.
//   - prefixes: a job that copies or moves a prefix stores each object once, with the blocks
//     and metadata that its source had when the cursor came, and without labels. Each block
//     had Q trusted copies at one of the steps, unless a move hands the references over. A
//     move deletes the source in the same step. Nothing newer than the job is deleted or
//     replaced, and nothing else changes. An object is left out or fails only for a reason.
//     A job that is paused or has ended does nothing.
//   - versions: an object version leaves its bucket only by a delete that names its id, or as
//     the null version while versioning is not enabled. It keeps its id, size and date. When
//     it becomes current again, it has a new log version.
//   - backups: no block that the newest complete automatic backup or a later one names is
//     condemned, or deleted after a restore, unless the log has released the backup.
//   - state: the invariants of package state hold, and a recount matches its counters.
//   - quiet: within a bounded number of events after the faults stop, no row, file or work
//     is left that nobody needs, and every live block has R copies. Jobs and drains have
//     ended, no block is marked, and no sweep runs. Each block is on the nodes that the
//     layout chose for it, and on no others if these are R nodes. Older layouts are retired.
//
// With [Options.Stripes], buckets use erasure codes, clients compress differently, and some nodes compute wrong parity.
// For the blocks of stripes, these checkers replace "survival" (stripecheck.go):
//
//   - pieces: the blocks of a stripe are live. A trusted shard is a counted copy, and its file has the encoding that
//     the stripe records.
//   - decodes: any k shards on the disks reconstruct each data block of a sealed or ending stripe.
//   - strength: no drop, move of a shard or change of a stripe lowers a block's redundancy below R copies or its code.
//     A node is removed or stopped only if its stripes keep the redundancy of Q copies.
//   - seals: a stripe is sealed only if it survives any m nodes, and any one zone.
//
// With [Options.Born], clients also write stripes as gateways do, with mistakes and wrong parity (writetime_check.go):
//
//   - births: a write-time stripe is accepted only if it survives the loss of any m nodes and of any one zone, and no
//     shard stays misplaced.
//   - surveys: no stripe with wrong parity is sealed.
//   - private: a client that has stored a block does not rely on unchecked parity, and no copy relies on it after the
//     stripe has ended. The checker strength also runs without such stripes.
//
// No checker tests that nothing depends on a clock. The other checkers show this, because
// every run has arbitrary clocks.
//
// Lifecycle rules have a world of their own, in which days pass ([RunExpiry]). Its checker expiry knows the
// true age of every version: nothing expires early, while locked, during a pause, or past the trash. After each entry
// there, usage equals a recount (usage), and no bucket has grown above its quota (quota).
//
// [Run] runs one seed and returns what failed. The same seed always gives the same run, and
// [Shrink] looks for a simpler run that still fails. [Mutants] lists deliberate mistakes,
// which the checkers must find. Three checks of package state are not among them, because
// nothing is lost without these checks. Only the scenarios of package state test them. One
// is the check of the layout version in ChangeLayout; the digest of the table covers this
// too. The others are the checks of the cursors in SweepStep and DeletePrefixStep. Without
// them, a repeated step does the work of the next step.
package sim

import (
	"container/heap"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/ashlar/ashlar/blockserver/store/blockfile"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/metaserver/schedule"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
)

// Options say what to run.
type Options struct {
	Seed uint64
	// Steps is how many events run before the faults stop; 0 means DefaultSteps.
	Steps int
	// Mutant is the deliberate mistake in this run. The zero Mutant means none.
	Mutant Mutant
	// Off lists faults that do not happen.
	Off []Fault
	// Stripes makes a world whose buckets ask for erasure codes. It runs longer than DefaultSteps says.
	Stripes bool
	// Born makes a world with stripes in which clients also create write-time stripes.
	Born bool
	// Checksums makes a world with Born in which the leader verifies parity, and stripes have both parity formats.
	Checksums bool
	// Names makes routine inventories list only names. Otherwise they have all headers, as with nodes of earlier releases.
	Names bool
	// Replaces makes the operator replace nodes, dead and working ones, and add the new one first or last.
	Replaces bool
	// MixedFormats makes blocks large enough for an index, and stores write files with and without one.
	MixedFormats bool
	// Encrypted encrypts all disks, with keys from crypto/rand. It is not for runs with a Mutant.
	Encrypted bool
	// Trace records the events as text.
	Trace bool
	// Imports adds moved, imported and restored objects to the world of lifecycle rules.
	Imports bool
}

const (
	// DefaultSteps is enough for a block to be stored and deleted several times.
	DefaultSteps = 1500
	// QuietSteps bounds the events after the end of the faults. After that many, everything
	// that nobody needs must be gone.
	QuietSteps = 12000
)

// Failure is a broken invariant.
type Failure struct {
	// Checker is the name of the checker that failed, as in the comment of package sim.
	Checker string
	Text    string
	// Step is the number of events before the failure.
	Step int
	// Trace lists the events of the run, if Options.Trace is set.
	Trace []string
}

// Error returns the checker, the step and the text.
func (f *Failure) Error() string { return fmt.Sprintf("%s, step %d: %s", f.Checker, f.Step, f.Text) }

// Result is the result of a run.
type Result struct {
	Steps   int
	Failure *Failure
	Cover   Cover
	// Formats counts how often the checkers have read a good block file of each format.
	Formats map[Format]int
	// Fingerprint is the digest of the log and of the nodes' files at the end. Two runs of
	// one seed have the same Fingerprint.
	Fingerprint string
}

// Run runs one seed.
func Run(o Options) *Result {
	if isExpiryRule(o.Mutant.Rule) {
		r, _ := RunExpiry(o)
		return r
	}
	o.Checksums = o.Checksums || o.Mutant.NeedsChecksums()
	o.Born = o.Born || o.Checksums || o.Mutant.NeedsBorn()
	o.Stripes = o.Stripes || o.Born || o.Mutant.NeedsStripes()
	if o.Steps == 0 {
		o.Steps = DefaultSteps * o.stretch()
	}
	w := &world{opt: o, rng: rand.New(rand.NewPCG(o.Seed, 0x61736c6172))}
	defer w.close()
	w.build()
	for w.step < o.Steps && w.failure == nil {
		w.runNext()
	}
	if w.failure == nil {
		w.runQuiet()
	}
	if w.failure != nil {
		w.failure.Trace = w.trace
	}
	return &Result{Steps: w.step, Failure: w.failure, Cover: w.cover, Formats: w.formats, Fingerprint: w.fingerprint()}
}

// stretch returns how many times longer than usual the run is.
func (o Options) stretch() int {
	if o.Stripes {
		return stripeTime
	}
	return 1
}

// shape has the properties of a world. The seed decides them at the start, and they stay
// the same.
type shape struct {
	nodes, blocks, names, clients int
	redundancy, quorum            uint32
	graceMs                       uint64
	pace                          int64
	// keepMs is how long the trash of a bucket keeps objects while it is on. 0 means that
	// this world has no trash. Only the seed decides it.
	keepMs uint64
	// level is the feature level at which the world begins. Only the seed decides it.
	level uint32
	// buckets are the names of all buckets. If there are several, each bucket asks for one
	// of the numbers in copies, and this changes now and then. Only the seed decides both
	// lists.
	buckets []string
	copies  []uint32
	// moves: operators change the layout, and leaders change the states of nodes. prefixes:
	// clients delete prefixes. Only the seed decides both.
	moves, prefixes bool
	// copiesPrefixes: the world is made for jobs that copy and move prefixes.
	copiesPrefixes bool
	// twoDisks: nodes start with two disks. Only the seed decides it.
	twoDisks bool
	// backups: leaders back the metadata up by themselves. Only the seed decides it.
	backups bool
	// changes: operators change the cluster's redundancy and quorum. Only the seed decides it.
	changes bool
	// versions: buckets get versioning, and clients delete versions by id. Only the seed decides it.
	versions bool
	// strands: the operator pauses deletes, and the counted copies of blocks with dropped files rot. Only the seed decides it.
	strands bool
	// stripes is nil unless buckets ask for codes.
	stripes *stripeShape
}

// block is one content that clients store.
type block struct {
	hash  protocol.Hash
	plain []byte
}

// world is one cluster and everything around it. It runs in one goroutine.
type world struct {
	opt    Options
	rng    *rand.Rand
	now    int64
	step   int
	number uint64
	events events
	shape  shape
	rates  [faultEnd]float64
	// restless: the metadata is restored again and again, and little else goes wrong.
	// frail: disks often change bytes of files, and little else goes wrong.
	restless, frail bool
	// calm: the faults have stopped. draining: clients begin nothing new.
	calm, draining bool
	// replaced counts the replacements of nodes that have begun, and replacing says that one has not ended.
	replaced  int
	replacing bool

	log     *ledger
	servers []*server
	nodes   []*node
	clients []*client
	// blocks has the clients' blocks first, and then all parity that was computed.
	blocks []block
	codec  *blockfile.Codec
	frames [][]byte
	// forms has the frames of each good file of data that a world with stripes has seen.
	forms map[protocol.Form][]byte
	// lastBorn has the data of the last stripe that a gateway has begun to write.
	lastBorn []int

	keys     atrest.Keys
	diskKeys []diskKey
	formats  map[Format]int

	// late are the last batches with delete orders. ghosts are such batches from before a
	// restore of the metadata. holding: the network does not deliver batches with delete
	// orders for now. regretting: a backup was made and will soon be restored.
	late, ghosts        []lateBatch
	holding, regretting bool

	// waiting is what the last plan could not do, for the text of a failure.
	waiting []schedule.Waiting

	facts   facts
	cover   Cover
	trace   []string
	failure *Failure
}

func (w *world) build() {
	w.drawShape()
	codec, err := blockfile.NewCodec()
	if err != nil {
		w.fail("setup", "%v", err)
		return
	}
	w.codec, w.forms = codec, map[protocol.Form][]byte{}
	w.formats = map[Format]int{}
	if w.opt.Encrypted {
		w.keys.Root = atrest.NewRootKey()
	}
	w.facts.init(w)
	for range w.shape.blocks {
		plain := make([]byte, w.drawBlockSize())
		for j := range plain {
			plain[j] = byte(w.rng.Uint32())
		}
		w.addBlock(plain)
	}
	w.log = newLedger(w)
	for i := range 3 {
		w.servers = append(w.servers, newServer(w, i))
	}
	w.log.bootstrap(&record.Settings{Redundancy: w.shape.redundancy, Quorum: w.shape.quorum, FeatureLevel: w.shape.level, GraceMs: w.shape.graceMs})
	if w.opt.Stripes {
		w.shortenCodingWaits()
	}
	if w.shape.copiesPrefixes {
		w.setFirstBuckets()
	}
	if w.shape.changes && w.opt.Seed%19 < 3 {
		w.foundAutomatic()
	}
	w.elect(w.servers[0])
	for range w.shape.nodes {
		w.addNode()
	}
	for i := range w.shape.clients {
		w.clients = append(w.clients, newClient(w, i))
	}
	w.after(50, w.causeFaults)
}

// addBlock makes a content known to the world, its nodes and its checkers, and returns its index.
func (w *world) addBlock(plain []byte) int {
	h := protocol.HashOf(plain)
	if i := w.indexOfBlock(h[:]); i >= 0 {
		return i
	}
	i := len(w.blocks)
	w.blocks, w.frames = append(w.blocks, block{h, plain}), append(w.frames, w.codec.Compress(plain, nil))
	w.logf("%s is %s", w.blockLabel(i), shortHash(h[:]))
	for _, n := range w.nodes {
		n.files, n.rotten, n.admits = append(n.files, file{}), append(n.rotten, false), append(n.admits, false)
	}
	w.facts.addBlock()
	return i
}

// drawShape draws the world's shape and the rate of each fault. Each seed has only some of
// the faults, because one fault can hide the effect of another.
func (w *world) drawShape() {
	pairs := [][2]uint32{{1, 1}, {2, 1}, {2, 2}, {3, 2}, {2, 1}, {2, 2}}
	pair := pairs[w.intN(len(pairs))]
	w.shape = shape{
		nodes: int(pair[0]) + w.intN(3), blocks: 1 + w.intN(4), names: 1 + w.intN(4), clients: 1 + w.intN(4),
		redundancy: pair[0], quorum: pair[1], graceMs: uint64(w.intN(2) * w.intN(200)), pace: int64(1 + w.intN(4)),
	}
	w.shape.nodes = max(w.shape.nodes, 2)
	if w.opt.Seed%3 == 0 {
		w.shape.keepMs = 1 + w.opt.Seed*7919%1500
	}
	w.shape.level = state.FeatureLevel
	if w.opt.Seed%5 == 1 {
		w.shape.level = 1 + uint32(w.opt.Seed/5%(state.FeatureLevel-1))
	}
	w.shape.buckets = []string{"bucket", "few", "many"}
	if w.opt.Seed%7 >= 3 {
		w.shape.buckets = w.shape.buckets[:1]
	} else {
		w.shape.nodes += w.intN(3)
		w.shape.copies = []uint32{0, 1, 1 + uint32(w.opt.Seed/7%5)}
	}
	w.shape.moves, w.shape.prefixes = w.opt.Seed%4 < 2, w.opt.Seed%5 < 3
	w.shape.twoDisks = w.opt.Seed%11 < 3
	w.shape.versions = w.opt.Seed%23 < 7 && w.shape.level >= 3
	w.shape.backups = w.opt.Seed%17 < 5
	w.shape.strands = w.opt.Seed%29 >= 25
	w.restless = w.chance(0.15)
	w.frail = !w.restless && w.chance(0.15)
	if w.opt.Stripes {
		w.shapeForStripes()
	} else if !w.restless && !w.frail && w.opt.Seed%13 < 3 {
		w.shapeForPrefixCopies()
	}
	if w.opt.Replaces {
		w.shape.nodes++
		w.shape.moves = true
	}
	if w.shape.changes = w.opt.Seed%19 < 6 && !w.shape.copiesPrefixes && !w.opt.Stripes; w.shape.changes {
		w.shape.nodes += w.intN(3)
	}
	for f := range faultEnd {
		if f == FaultDisk && !w.shape.twoDisks {
			continue
		}
		times := float64(w.intN(3))
		w.rates[f] = faultRates[f] * times
		switch {
		case w.opt.Stripes:
			w.rates[f] = stripeRates[f] * times
		case w.restless:
			w.rates[f] = restlessRates[f]
		case w.frail:
			w.rates[f] = frailRates[f]
		}
		if slices.Contains(w.opt.Off, f) {
			w.rates[f] = 0
		}
	}
}

func (w *world) close() {
	for _, n := range w.nodes {
		n.stop()
	}
	if w.codec != nil {
		w.codec.Close()
	}
}

// intN returns a random number from 0 to most-1.
func (w *world) intN(most int) int {
	if most <= 1 {
		return 0
	}
	return w.rng.IntN(most)
}

// chance is true with probability p.
func (w *world) chance(p float64) bool { return w.rng.Float64() < p }

// drawID draws 128 bits.
func (w *world) drawID() []byte {
	b := make([]byte, len(protocol.ID{}))
	for i := range b {
		b[i] = byte(w.rng.Uint32())
	}
	b[0] |= 1
	return b
}

// Read fills p with random bytes. The stores use them for ids.
func (w *world) Read(p []byte) (int, error) {
	for i := range p {
		p[i] = byte(w.rng.Uint32())
	}
	return len(p), nil
}

// indexOfBlock returns the index of the block with hash h, or -1 if the world has no such
// block.
func (w *world) indexOfBlock(h []byte) int {
	return slices.IndexFunc(w.blocks, func(b block) bool { return string(b.hash[:]) == string(h) })
}

func (w *world) fail(checker, format string, args ...any) {
	if w.failure == nil {
		w.failure = &Failure{Checker: checker, Text: fmt.Sprintf(format, args...), Step: w.step}
		w.logf("BROKEN %s: %s", checker, w.failure.Text)
	}
}

// logf adds a line to the trace, if there is one.
func (w *world) logf(format string, args ...any) {
	if w.opt.Trace {
		w.trace = append(w.trace, fmt.Sprintf("%5d %7dms  %s", w.step, w.now, fmt.Sprintf(format, args...)))
	}
}

// event is a function that runs at a certain time. If two events have the same time, the
// one that was planned first runs first.
type event struct {
	at     int64
	number uint64
	fn     func()
}

type events []event

func (e events) Len() int { return len(e) }
func (e events) Less(i, j int) bool {
	return e[i].at < e[j].at || e[i].at == e[j].at && e[i].number < e[j].number
}
func (e events) Swap(i, j int) { e[i], e[j] = e[j], e[i] }
func (e *events) Push(x any)   { *e = append(*e, x.(event)) }
func (e *events) Pop() any {
	old := *e
	last := old[len(old)-1]
	old[len(old)-1] = event{}
	*e = old[:len(old)-1]
	return last
}

// after plans an event that runs fn in ms simulated milliseconds.
func (w *world) after(ms int64, fn func()) {
	w.number++
	heap.Push(&w.events, event{w.now + ms, w.number, fn})
}

// runNext runs the next event and then the checkers.
func (w *world) runNext() {
	e := heap.Pop(&w.events).(event)
	w.now = e.at
	w.step++
	e.fn()
	if w.failure == nil {
		w.checkBlocks()
		w.facts.checkStripes()
	}
}

// send carries a message, which may be late, lost or repeated.
func (w *world) send(fn func()) {
	if w.happens(FaultDrop) {
		return
	}
	w.after(w.drawDelay(), fn)
	if w.happens(FaultDuplicate) {
		w.after(w.drawDelay()*int64(1+w.intN(60)), fn)
	}
}

func (w *world) drawDelay() int64 {
	switch {
	case w.calm:
		return int64(1 + w.intN(3))
	case w.happens(FaultDelay):
		return int64(50 + w.intN(2000))
	}
	return w.shape.pace * int64(1+w.intN(10))
}

// fingerprint returns the value of Result.Fingerprint.
func (w *world) fingerprint() string {
	sum := fmt.Appendf(nil, "%d %d %x", w.step, w.now, w.log.digest())
	for _, n := range w.nodes {
		for _, f := range n.files {
			sum = fmt.Appendf(sum, " %s %t", f.version, f.good)
		}
	}
	return protocol.HashOf(sum).Short()
}
