package sim

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/metaserver/dispatch/nodememory"
	"github.com/ashlar/ashlar/metaserver/schedule"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// server is one metaserver. Its replica lags behind the log. While the server believes that
// it is the leader, it does a leader's work with the real packages: schedule makes the
// plans, and nodememory remembers the nodes.
type server struct {
	*replica
	w  *world
	id int
	// leading: the server believes that it is the leader. right: it really is the leader.
	leading, right bool
	term           uint64
	clock          clock
	// since is when the server became the leader.
	since int64
	// dated is the cursor of the search through the trash at feature level 1.
	dated []byte
	// memory is what the server knows about the nodes. trips are its running inventory scans.
	memory *nodememory.Memory
	trips  map[protocol.NodeID]*trip
	// Until the time muteUntil, the server answers clients but does not do a leader's work
	// yet.
	muteUntil int64
	// Until the time unawareUntil, the server does not know that it leads.
	unawareUntil int64
	// Until the time backsUpUntil, the server begins no other backup.
	backsUpUntil int64
}

func newServer(w *world, id int) *server {
	s := &server{w: w, id: id, replica: w.openReplica(copyTable(w.log.truth.table.View()))}
	s.clock.jump(w)
	w.after(int64(1+w.intN(20)), s.applyMore)
	w.after(int64(5+w.intN(20)), s.runRound)
	return s
}

// elect makes s the real leader. The previous leader does not know this yet and continues.
func (w *world) elect(s *server) {
	for _, o := range w.servers {
		o.right = false
	}
	w.log.term++
	w.log.catchUp(s.replica, len(w.log.entries))
	s.leading, s.right, s.term = true, true, w.log.term
	s.resetMemory()
	s.since = w.now
	w.logf("server %d leads term %d", s.id, s.term)
}

// resetMemory begins a new leadership, with an empty memory.
func (s *server) resetMemory() {
	w := s.w
	pace := time.Duration(w.shape.pace) * time.Millisecond
	s.memory = nodememory.New(nodememory.Timing{
		Rest: 5 * pace, MaxRest: 40 * pace, EffectWait: 10 * pace, WriterWait: time.Duration(w.intN(2)*w.intN(200)) * pace,
		WalkRest: time.Duration(60*w.opt.stretch()) * pace,
	}, s.pingSight)
	s.trips = map[protocol.NodeID]*trip{}
}

// pingSight returns a node's health as the server's pings observe it. Until the faults stop, the result may be wrong.
func (s *server) pingSight(id protocol.NodeID) nodememory.Sight {
	if !s.w.calm && !s.w.shape.twoDisks {
		return nodememory.Sight{Reachable: s.w.chance(0.9) || s.w.opt.Stripes && !s.w.disturbs(1)}
	}
	row := s.memberRow(id)
	host := s.w.nodeAt(row.GetAddress())
	seen := nodememory.Sight{Reachable: host != nil && host.isUp()}
	if !s.w.calm {
		seen.Reachable = s.w.chance(0.9)
	}
	if host != nil && host.out != nil {
		seen.BadDisks = 1
	}
	return seen
}

// now is the server's monotonic clock.
func (s *server) now() time.Time { return time.UnixMilli(s.w.now) }

// leadershipAge is how long the server has led, in real time.
func (s *server) leadershipAge() (ms int64, term uint64) {
	if !s.leading {
		return 0, 0
	}
	return s.w.now - s.since, s.term
}

// elapsed returns the time that has passed for the log, as package dispatch computes it.
func (s *server) elapsed(c *record.Cluster) int64 {
	ms, term := s.leadershipAge()
	return state.Elapsed(c, ms, term)
}

func (s *server) stamp(c *record.Command) {
	ms, term := s.leadershipAge()
	c.LedMs, c.LedTerm = uint64(ms), term
}

// isUnaware reports whether the server does not know at the moment that it leads. A real leader may be notified of its
// leadership late (replica/leadership.go). Its proposals then carry no elapsed time.
func (s *server) isUnaware() bool {
	if s.w.calm {
		return false
	}
	if s.unawareUntil < s.w.now && s.w.chance(0.2) {
		s.unawareUntil = s.w.now + int64(s.w.intN(500))
	}
	return s.w.now < s.unawareUntil
}

// raiseLevel raises the feature level of a cluster that began at an earlier one. The seed
// decides when.
func (s *server) raiseLevel() {
	if uint64(s.w.step) < s.w.opt.Seed%1000 && !s.w.calm {
		return
	}
	c, err := state.PlanLevelRaise(s.table, nil)
	if err != nil {
		s.w.fail("state", "level: %v", err)
	}
	if c != nil {
		s.propose(c, nil)
	}
}

// countUsage takes short steps, so that rows change on both sides of the cursor.
func (s *server) countUsage(cluster *record.Cluster) {
	if state.IsCountingUsage(cluster) {
		s.propose(&record.Command{Body: &record.Command_CountUsage{CountUsage: &record.CountUsage{Count: 1 + uint32(s.w.step%2)}}}, nil)
	}
}

func (s *server) stepDown() {
	s.leading = false
	s.resetMemory()
}

// applyMore applies the next few entries of the log.
func (s *server) applyMore() {
	w := s.w
	w.after(w.shape.pace*int64(5+w.intN(60)), s.applyMore)
	applied, _ := s.m.Applied()
	upto := int(applied) + w.intN(12)
	if w.calm {
		upto = len(w.log.entries)
	}
	w.log.catchUp(s.replica, upto)
}

// runRound does one round of a leader's work, and plans the next round.
func (s *server) runRound() {
	w := s.w
	w.after(w.shape.pace*int64(8+w.intN(30)), s.runRound)
	if !s.leading || w.now < s.muteUntil && !w.calm {
		return
	}
	if s.right && (w.calm || w.chance(0.8)) {
		w.log.catchUp(s.replica, len(w.log.entries))
	}
	obs, ok := s.observe()
	if !ok {
		return
	}
	s.verifyDoubts(obs)
	plan, err := schedule.NextPlan(s.table, obs)
	cluster, err2 := state.ClusterRow(s.table)
	if err != nil || err2 != nil {
		w.fail("state", "plan: %v %v", err, err2)
		return
	}
	s.deleteUnasked(plan)
	s.checkLastFiles(plan)
	for _, b := range s.memory.BeginBatches(s.now(), obs, plan, cluster) {
		s.sendBatch(b)
	}
	w.waiting = plan.Waiting
	s.sendDeletesEarly(plan.Commands)
	for _, c := range plan.Commands {
		s.propose(c, nil)
	}
	s.backUp(plan.Backup)
	s.unreference()
	if w.shape.prefixes {
		s.deletePrefixes()
	}
	if w.shape.copiesPrefixes {
		s.copyPrefixes()
	}
	s.emptyTrash()
	s.raiseLevel()
	s.countUsage(cluster)
	s.changeBucketCopies()
	if w.opt.Stripes {
		s.changeBucketCode()
	}
	s.convertObjects()
	if w.opt.Stripes {
		s.meddleWithStripe(obs.Generation)
	}
	s.changeVersioning()
	s.expireSessions()
	if w.shape.moves {
		s.setNodeStates()
	}
	s.proposeUnneeded(obs)
	s.walkNodes()
}

// observe returns what the server sees now. Sometimes it says that the low-water marks of
// the sessions are not complete, so that condemned blocks are reaped later.
func (s *server) observe() (obs schedule.Observation, ok bool) {
	w := s.w
	cluster, err := state.ClusterRow(s.table)
	obs = schedule.Observation{
		NowUnixMs: w.readClock(&s.clock), ElapsedMs: s.elapsed(cluster), Chance: w.rng.Uint64(), Term: s.term, SessionsSettled: w.calm || w.chance(0.9),
		MakesBackups: s.makesBackups(),
	}
	if err == nil {
		err = s.memory.Observe(s.table, s.now(), &obs)
		for i, n := range obs.Nodes {
			obs.Nodes[i].Overdue = !n.Reachable // The wait before that must not matter for safety.
		}
	}
	if err != nil {
		w.fail("state", "observe: %v", err)
		return obs, false
	}
	// Some leaders treat a few rows as a long backlog, and some treat a node as full.
	if w.opt.Seed%4 == 1 && !w.calm {
		obs.Limits.Scan = 3
	}
	if w.opt.Seed%4 == 2 && !w.calm && len(obs.Nodes) > 0 {
		obs.Nodes[s.term%uint64(len(obs.Nodes))].Full = true
	}
	return obs, obs.Generation > 0
}

// drawComplaint returns a copy that a reader reports as missing or corrupt. The report may
// be false. Mostly it names a copy that the log counts.
func (s *server) drawComplaint() schedule.Ref {
	w := s.w
	h := w.blocks[w.drawBlock()].hash
	row, _, err := state.BlockRow(s.table, h)
	if err != nil {
		w.fail("state", "%v", err)
	}
	if copies := row.GetCopies(); len(copies) > 0 && w.chance(0.7) {
		return schedule.Ref{Hash: h, Node: protocol.NodeID(copies[w.intN(len(copies))].Node)}
	}
	return schedule.Ref{Hash: h, Node: protocol.NodeID(1 + w.intN(len(w.nodes)))}
}

// verifyDoubts makes nodes verify the copies that may be missing or corrupt.
func (s *server) verifyDoubts(obs schedule.Observation) {
	w := s.w
	if w.calm || w.chance(0.1) || w.frail && w.chance(0.4) {
		s.memory.AddDoubts(s.drawComplaint())
	}
	if err := s.memory.VerifyDoubts(s.table, obs); err != nil {
		w.fail("state", "verify: %v", err)
	}
}

// sendBatch sends a batch of orders over the network. If no answer arrives for a while, the
// batch fails.
func (s *server) sendBatch(b *nodememory.Batch) {
	w := s.w
	q := &pb.OrdersRequest{Generation: b.Generation, Term: s.term, Node: uint32(b.Node.ID), Incarnation: uint64(b.Node.Incarnation)}
	for _, o := range b.Orders {
		q.Orders = append(q.Orders, proto.CloneOf(o))
		w.facts.noteOrder(uint32(b.Node.ID), b.Generation, o)
	}
	if len(q.Orders) > 0 {
		w.logf("server %d (term %d) orders node %d: %s", s.id, s.term, b.Node.ID, describeOrders(q.Orders))
	}
	memory, ended := s.memory, false
	finish := func(ans *pb.OrdersAnswer, err error) {
		if !ended && s.memory == memory {
			memory.EndBatch(s.now(), b, ans, err, 0)
		}
		ended = true
	}
	w.after(w.shape.pace*200, func() { finish(nil, errSilent) })
	heard := w.sameEpochAnswer(func(ans *pb.OrdersAnswer, err error) {
		if err == nil && ans.Node != q.Node {
			err = errSilent
		}
		if s.leading && err == nil {
			// Do this even if the answer arrives late or twice, because the commands that
			// follow from an answer may also arrive late or twice.
			s.proposeResults(q, ans)
		}
		finish(ans, err)
	})
	address := b.Node.Address
	deliver := func() {
		if host := w.nodeAt(address); host != nil {
			host.takeOrders(q, func(ans *pb.OrdersAnswer, err error) { w.send(func() { heard(ans, err) }) })
		}
	}
	deletes := slices.ContainsFunc(q.Orders, isDelete)
	if deletes {
		w.rememberBatch(lateBatch{address, q.Orders, deliver})
	}
	if !deletes || !w.holding {
		w.send(deliver)
	}
}

// errSilent is the error of a batch whose node does not answer.
var errSilent = protocol.Errorf(protocol.Unavailable, "no answer")

// proposeResults proposes the commands that follow from a node's answers.
func (s *server) proposeResults(q *pb.OrdersRequest, ans *pb.OrdersAnswer) {
	w := s.w
	obs, ok := s.observe()
	if !ok {
		return
	}
	n := protocol.NodeID(q.Node)
	commands, err := schedule.InterpretAnswers(s.table, obs, n, q.Orders, ans.Answers)
	if err != nil {
		w.fail("state", "answers: %v", err)
		return
	}
	for _, c := range commands {
		s.propose(c, nil)
	}
	doubts, err := schedule.CopiesToVerify(s.table, n, q.Orders, ans.Answers)
	if err != nil {
		w.fail("state", "doubts: %v", err)
	}
	s.memory.AddDoubts(doubts...)
}

// propose puts a command into the log if s is the real leader. If s was deposed, this
// happens only sometimes: an entry of a deposed leader may still get into the log of the
// next one. A command for which no caller waits may also arrive late or twice.
func (s *server) propose(c *record.Command, done func(*record.Result)) {
	w := s.w
	if !s.right && !w.happens(FaultOldLeaderHeard) {
		return
	}
	c.NowUnixMs = w.readClock(&s.clock)
	s.stamp(c)
	later := w.sameEpoch(func() { w.log.propose(c, nil) })
	switch {
	case done != nil:
		w.log.propose(c, done)
		return
	case w.happens(FaultDelay):
		w.after(w.shape.pace*int64(1+w.intN(400)), later)
	default:
		w.log.propose(c, nil)
	}
	if w.happens(FaultDuplicate) {
		w.after(w.shape.pace*int64(1+w.intN(400)), later)
	}
}

// sameEpoch wraps fn so that it does nothing after a restore of the metadata, because the restore starts new metaserver
// processes.
func (w *world) sameEpoch(fn func()) func() {
	epoch := w.log.epoch
	return func() {
		if w.log.epoch == epoch {
			fn()
		}
	}
}

// sameEpochAnswer does the same as sameEpoch, for a function that receives an answer.
func (w *world) sameEpochAnswer(fn func(*pb.OrdersAnswer, error)) func(*pb.OrdersAnswer, error) {
	epoch := w.log.epoch
	return func(ans *pb.OrdersAnswer, err error) {
		if w.log.epoch == epoch {
			fn(ans, err)
		}
	}
}

// proposeUnneeded sometimes proposes a command without any reason, to test that apply
// refuses it.
func (s *server) proposeUnneeded(obs schedule.Observation) {
	w := s.w
	if !w.happens(FaultMeddling) {
		return
	}
	h := w.blocks[w.drawBlock()].hash
	switch w.intN(3) {
	case 0:
		item := &record.NodeBlock{Hash: h[:], Node: uint32(1 + w.intN(len(obs.Nodes)+1))}
		s.propose(&record.Command{Body: &record.Command_Drop{Drop: &record.Drop{Items: []*record.NodeBlock{item}, CountsSubstitutes: obs.Chance%4 == 0}}}, nil)
	case 1:
		s.propose(&record.Command{Body: &record.Command_Condemn{Condemn: &record.Condemn{Hashes: h[:]}}}, nil)
	case 2:
		s.propose(&record.Command{Body: &record.Command_Reap{Reap: &record.Reap{Upto: state.VersionToPB(s.m.Version()), Hashes: h[:]}}}, nil)
	}
}
