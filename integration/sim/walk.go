package sim

import (
	"math"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/integration/sim/cover"
	"github.com/ashlar/ashlar/metaserver/dispatch/nodememory"
	"github.com/ashlar/ashlar/metaserver/schedule"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// trip is a running scan of a node's inventory, the list of its files.
type trip struct {
	walk *nodememory.Walk
	// waiting is true while the scan waits for a page, or until the node has carried out the orders from the last page.
	// asked counts the requests for pages.
	waiting bool
	asked   uint64
	// needHeaders are the files that the next request asks for.
	needHeaders []protocol.Hash
}

// memberRow returns the row of a node in the server's state; nil if the node is not a
// member.
func (s *server) memberRow(id protocol.NodeID) *record.Node {
	nodes, err := state.Nodes(s.table)
	if err != nil || int(id) > len(nodes) || !state.IsMember(nodes[id-1]) {
		return nil
	}
	return nodes[id-1]
}

// walkNodes starts the inventory scans that are due, and continues those that are not waiting.
func (s *server) walkNodes() {
	w := s.w
	cluster, err := state.ClusterRow(s.table)
	nodes, err2 := state.Nodes(s.table)
	if err != nil || err2 != nil {
		w.fail("state", "walks: %v %v", err, err2)
		return
	}
	for i, row := range nodes {
		id := protocol.NodeID(i + 1)
		t := s.trips[id]
		switch {
		case t != nil && (!state.IsMember(row) || t.walk.IsOutdated(row)):
			s.endWalk(t, nil)
		case t != nil && t.waiting && w.chance(0.1) && !s.memory.IsReachable(id):
			s.memory.EndErrands(id)
			s.endWalk(t, errSilent)
		case t != nil && !t.waiting:
			s.requestPage(t, row.Address)
		case t == nil && state.IsMember(row):
			if walk := s.memory.BeginWalk(s.now(), id, row, cluster); walk != nil {
				s.trips[id] = &trip{walk: walk}
				s.requestPage(s.trips[id], row.Address)
			}
		}
	}
}

func (s *server) requestPage(t *trip, address string) {
	w := s.w
	t.asked++
	t.waiting = true
	asked := t.asked
	r := store.PageRequest{After: t.walk.From(), Limit: 1 + w.intN(4*w.opt.stretch()), NamesOnly: w.opt.Names && !t.walk.IsSuspect()}
	if len(t.needHeaders) > 0 {
		r = store.PageRequest{Chosen: t.needHeaders, Limit: len(t.needHeaders)}
	}
	current := func() bool { return s.trips[t.walk.Node] == t && t.asked == asked }
	w.after(w.shape.pace*100, func() {
		if current() {
			s.endWalk(t, errSilent)
		}
	})
	w.send(func() {
		host := w.nodeAt(address)
		if host == nil {
			return
		}
		page := host.inventoryPage(r)
		if page == nil {
			return
		}
		if r.NamesOnly && w.chance(0.3) {
			headers := host.inventoryPage(store.PageRequest{After: r.After, Limit: r.Limit})
			w.send(func() { s.judgeScrubbed(t, headers) })
		}
		w.send(func() {
			if current() {
				t.asked++ // ignore a second answer
				s.judgePage(t, page)
			}
		})
	})
}

// judgePage evaluates an inventory page, and sends the resulting commands and orders. The scan continues when the node
// has carried out its orders.
func (s *server) judgePage(t *trip, page *pb.InventoryPage) {
	w := s.w
	obs, ok := s.observe()
	if !ok {
		return
	}
	from, judge := t.walk.From(), t.walk.JudgePage
	if len(t.needHeaders) > 0 {
		from, judge = protocol.Hash{}, t.walk.JudgeHeaders
	}
	out, err := judge(s.table, obs, page)
	if protocol.KindOf(err) == protocol.Unavailable {
		s.endWalk(t, err)
		return
	}
	if err != nil {
		w.fail("state", "inventory: %v", err)
		return
	}
	out = w.opt.Mutant.changeWalk(s, page, out)
	t.needHeaders = out.NeedHeaders
	s.checkDroppedFiles(obs, page, from, out)
	w.cover.Points[cover.Stray] += out.Strays
	for _, c := range out.Commands {
		s.propose(c, nil)
	}
	s.memory.GiveErrands(t.walk.Node, out.Orders, obs.Generation, func() {
		w.after(1, func() {
			if s.trips[t.walk.Node] != t {
				return
			}
			if t.waiting = false; t.walk.IsDone() && len(t.needHeaders) == 0 {
				s.endWalk(t, nil)
			}
		})
	})
}

// judgeScrubbed compares headers as if a scrub had read them. They may be outdated.
func (s *server) judgeScrubbed(t *trip, page *pb.InventoryPage) {
	id := t.walk.Node
	if s.trips[id] != t || protocol.NodeID(page.GetNode()) != id {
		return
	}
	obs, ok := s.observe()
	if !ok {
		return
	}
	out, err := schedule.CompareScrubbed(s.table, obs, id, page)
	if err != nil {
		s.w.fail("state", "scrubbed headers: %v", err)
		return
	}
	s.memory.GiveErrands(id, out.Orders, obs.Generation, nil)
}

func (s *server) endWalk(t *trip, err error) {
	if c := t.walk.TrustCommand(); c != nil && err == nil {
		s.propose(c, nil)
	}
	delete(s.trips, t.walk.Node)
	s.memory.EndWalk(s.now(), t.walk, err)
}

// unreference removes the references of deleted objects, a few at a time.
func (s *server) unreference() {
	w := s.w
	jobs, err := state.ListUnreferenceJobs(s.table, 1+w.intN(4))
	if err != nil {
		w.fail("state", "jobs: %v", err)
		return
	}
	plan := &record.Unreference{}
	for _, j := range jobs {
		plan.Steps = append(plan.Steps, &record.UnreferenceStep{
			Job: state.VersionToPB(j.Job), Cursor: j.Cursor, Count: uint32(1 + w.intN(int(j.Left))),
		})
	}
	if len(plan.Steps) > 0 {
		s.propose(&record.Command{Body: &record.Command_Unreference{Unreference: plan}}, nil)
	}
}

// deletePrefixes continues the running prefix deletions, one or two names at a time. Now
// and then an operator cancels one.
func (s *server) deletePrefixes() {
	w := s.w
	jobs, err := state.PrefixJobs(s.table, false)
	if err != nil {
		w.fail("state", "prefixes: %v", err)
	}
	for _, j := range jobs {
		if j.Copy != nil || !w.calm && w.chance(0.4) {
			continue
		}
		if !w.calm && w.chance(0.1) {
			s.propose(&record.Command{Body: &record.Command_CancelPrefixJob{CancelPrefixJob: &record.CancelPrefixJob{Job: j.Upto}}}, nil)
			continue
		}
		s.propose(&record.Command{Body: &record.Command_DeletePrefixStep{DeletePrefixStep: &record.DeletePrefixStep{
			Job: j.Upto, Cursor: j.Cursor, Count: uint32(1 + w.intN(2)),
		}}}, nil)
	}
}

// emptyTrash deletes due objects from the trash. Now and then a leader treats everything as
// due, or an operator turns the trash on or off.
func (s *server) emptyTrash() {
	w := s.w
	if w.shape.keepMs == 0 {
		return
	}
	if !w.draining && w.chance(0.05) {
		s.setBucket(w.drawBucket(), func(b *pb.BucketInfo) { b.TrashKeepMs = uint64(w.intN(4)) * w.shape.keepMs })
	}
	c, err := state.ClusterRow(s.table)
	if err != nil {
		w.fail("state", "trash: %v", err)
		return
	}
	elapsed := s.elapsed(c)
	// At feature level 1, elapsed is -1, and the state cannot refuse the commands of such a
	// leader.
	if elapsed >= 0 && w.chance(0.05) {
		elapsed = math.MaxInt64 - 1
	}
	due, dated, err := state.DueTrash(s.table, elapsed, s.dated, 1+w.intN(4))
	s.dated = dated
	if err != nil {
		w.fail("state", "trash: %v", err)
	}
	if state.IsPaused(c, state.PausedNames) {
		return
	}
	if len(due) > 0 {
		s.propose(&record.Command{Body: &record.Command_EmptyTrash{EmptyTrash: &record.EmptyTrash{Items: due, IfGeneration: c.GetGeneration()}}}, nil)
	}
}

// changeBucketCopies changes the redundancy that a random bucket asks for.
func (s *server) changeBucketCopies() {
	w := s.w
	if len(w.shape.copies) > 0 && !w.draining && w.chance(0.08) {
		s.setBucket(w.drawBucket(), func(b *pb.BucketInfo) { b.Redundancy = w.shape.copies[w.intN(len(w.shape.copies))] })
	}
}

// setBucket changes a bucket's settings.
func (s *server) setBucket(bucket string, change func(*pb.BucketInfo)) {
	ans, err := state.BucketSettings(s.table, &pb.BucketGetRequest{Bucket: bucket})
	if err != nil {
		s.w.fail("state", "bucket: %v", err)
		return
	}
	b := ans.Bucket
	keeps, copies, code := b.TrashKeepMs, b.Redundancy, b.Code
	if change(b); b.TrashKeepMs != keeps || b.Redundancy != copies || b.Code != code {
		s.propose(&record.Command{Body: &record.Command_PutBucket{PutBucket: &record.PutBucket{
			Bucket: bucket, TrashKeepMs: b.TrashKeepMs, Redundancy: b.Redundancy, IfVersion: b.Version,
			Convert: b.Code != code && s.w.step%2 == 0, Code: b.Code, CodeWrites: b.Code != 0 && s.w.opt.Born,
			AcceptZoneLoss: b.Code != 0 && !s.w.shape.stripes.zoned,
			MayWeaken:      (b.Redundancy != copies || b.Code != code) && s.w.step%3 > 0,
		}}}, nil)
	}
}

// expireSessions ends sessions that seem idle by a clock that shows arbitrary times.
func (s *server) expireSessions() {
	w := s.w
	if !w.calm && !w.chance(0.04) {
		return
	}
	sessions, err := state.Sessions(s.table, protocol.ID{}, 100)
	if err != nil {
		w.fail("state", "sessions: %v", err)
		return
	}
	for _, at := range sessions {
		idle := w.readClock(&s.clock) - at.RenewedUnixMs
		if idle < 300 || !w.calm && !w.chance(0.2) {
			continue
		}
		s.propose(&record.Command{Body: &record.Command_CloseSession{CloseSession: &record.CloseSession{
			Session: at.Session[:], Expire: true, IfHighest: at.Highest, IfUses: at.Uses,
		}}}, nil)
	}
}
