package nodememory

import (
	"time"

	"github.com/ashlar/ashlar/metaserver/schedule"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// pageTries bounds how many times a page of a node's file listing is compared again while block copies in its range
// remain unconfirmed. The scan then moves on, and the node stays unverified (suspect) until a later scan.
const pageTries = 3

const (
	// idleAfter is how long a node must have stored nothing to count as idle.
	idleAfter = 10 * time.Minute
	// idleWalkRest is the extra pause between two file scans of an idle node, so that its disks can spin down.
	idleWalkRest = 24 * time.Hour
)

// activity holds counters that change whenever a node may have gained or lost block files. It includes corrupt copies,
// because a node reports each only once, and a file scan must detect the loss if that report goes missing.
type activity struct {
	acks, foundBad, incarnation uint64
	badDisks                    int
}

// Walk is an inventory scan: it pages through one node's listing of block files, and compares it with the metadata.
type Walk struct {
	Node protocol.NodeID
	// due is the version of the log entry that requested this scan because the node may have lost files. It is nil for
	// a routine scan.
	due         *pb.Version
	incarnation uint64
	// paused has one bit for each class of work that was paused at some time during the scan.
	paused uint32
	// from is the block hash after which the next page of the file listing begins. tries counts the retries of that
	// page.
	from  protocol.Hash
	tries int
	// section is the preloaded hash range of block records with which the node's file listing is compared. It is nil
	// while the scan waits for the next range, or reads the records itself.
	section *schedule.Section
	// joined is set once this scan has joined the pass over the block records that all nodes share. start is the hash
	// at which it joined, and wrapped is set once it has wrapped around from the last hash to the first.
	joined, wrapped bool
	start           protocol.Hash
	// around means that the scan has covered the whole hash space. runs are the ranges that it skipped, which it
	// compares afterwards.
	around bool
	runs   []schedule.Run
	// open is set if the metadata lists a block copy on the node that the scan could not confirm.
	open bool
	// lacksSpace is set if there was no space to replace such a copy.
	lacksSpace bool
	// stray is the highest version among the orphaned block files that cannot be deleted yet. Such a file becomes
	// deletable once the garbage collection watermark (W) has passed its version.
	stray protocol.Version
	begun time.Time
	// eventful is set if the node's file listing differed from the metadata anywhere.
	eventful bool
	// spent is the total time that the node has spent listing its files for this scan.
	spent time.Duration
	// files is the number of block copies that the metadata counted on the node when the scan began.
	files int64
	// touchesAll makes the node verify each unconfirmed copy and raise its version ("touch" it), because earlier scans
	// failed to confirm the whole node. A touched copy counts towards redundancy at once. A copy confirmed only by its
	// header counts once the whole node is confirmed, which a single lost block prevents.
	touchesAll bool
}

// walked is the result of a finished inventory scan.
type walked struct {
	// until is the end of the pause after the scan. Orphaned files that become deletable end the pause early, but not
	// before earliest.
	until, earliest time.Time
	due             *pb.Version
	incarnation     uint64
	paused          uint32
	badDisks        int
	lacksSpace      bool
	// agreed is the scan's start time if the node's files fully matched the metadata, and zero otherwise.
	agreed time.Time
}

// BeginWalk starts a scan of a node's block files, or returns nil if none can start now. n is the node's row. A node
// that may have lost files is scanned at once. Other nodes pause between scans, and idle ones pause longer. The pause
// ends early when orphaned files become deletable, because the garbage collection watermark (W) has passed them or
// paused work was resumed. The caller finishes the scan with EndWalk.
func (m *Memory) BeginWalk(now time.Time, id protocol.NodeID, n *record.Node, cluster *record.Cluster) *Walk {
	at := m.link(id)
	if at.walking || !at.met || at.failures >= failuresUntilSilent {
		return nil
	}
	seen := m.see(id)
	if a := (activity{seen.Acks, seen.FoundBad, n.Incarnation, seen.BadDisks}); a != at.activity || a.acks == 0 {
		at.activity, at.activeAt = a, now
	}
	if !seen.Reachable || !m.isWalkDue(now, id, n, cluster) {
		return nil
	}
	if at.generation < n.InventoryDue.GetGeneration() {
		// The node may still execute operations issued before a restore, which could change files that the scan has
		// already read. Fence them first with a handshake that announces the new recovery generation.
		at.met = false
		return nil
	}
	at.walking, at.pausedDeletes = true, false
	return &Walk{
		Node: id, begun: now, due: n.InventoryDue, incarnation: n.Incarnation, paused: state.StoppedClasses(cluster), touchesAll: at.unclean >= headerWalks,
		files: int64(n.Copies),
	}
}

func (m *Memory) isWalkDue(now time.Time, id protocol.NodeID, n *record.Node, cluster *record.Cluster) bool {
	at := m.link(id)
	last := at.walked
	switch {
	case last == nil:
		return true
	case last.due == nil:
		resumed := last.paused &^ state.StoppedClasses(cluster)
		passed := !at.stray.IsZero() && at.stray.Less(state.VersionFromPB(cluster.GetWatermark())) && !now.Before(last.earliest)
		return n.InventoryDue != nil || resumed != 0 || passed || !now.Before(at.endOfRest(now))
	case isOutdated(n, last.incarnation, last.due) || m.see(id).BadDisks != last.badDisks:
		at.unclean = 0
		return true
	}
	return !now.Before(last.until)
}

// endOfRest returns when the next routine scan of the node's block files is due. The pause is long if the node is idle,
// and a full scan since its last activity has found no differences.
func (at *link) endOfRest(now time.Time) time.Time {
	if at.walked.agreed.After(at.activeAt) && now.Sub(at.activeAt) >= idleAfter {
		return at.walked.until.Add(idleWalkRest)
	}
	return at.walked.until
}

// isOutdated reports whether the node has restarted, or a new scan of its files was requested.
func isOutdated(n *record.Node, incarnation uint64, due *pb.Version) bool {
	return n.Incarnation != incarnation || state.VersionFromPB(n.InventoryDue) != state.VersionFromPB(due)
}

// IsOutdated reports whether the node has restarted, or a new scan of its files was requested, since this scan began.
// If so, this scan must be abandoned.
func (w *Walk) IsOutdated(n *record.Node) bool { return isOutdated(n, w.incarnation, w.due) }

// From returns the block hash after which the next page of the node's file listing begins.
func (w *Walk) From() protocol.Hash { return w.from }

// IsDone reports whether the node's whole file listing has been compared with the metadata.
func (w *Walk) IsDone() bool { return w.around && len(w.runs) == 0 }

// Enter gives the scan the next hash range of block records to compare with the node's files. s must have been read
// after the scan began. The first range may start anywhere; each later one must start at From, and be passed when
// NeedsSection is true.
func (w *Walk) Enter(s *schedule.Section) {
	if !w.joined {
		w.joined, w.start, w.from = true, s.From, s.From
	}
	w.section = s
}

// NeedsSection reports whether the scan is waiting for the next hash range of block records (see Enter).
func (w *Walk) NeedsSection() bool { return w.joined && w.section == nil && !w.around }

// IsWithinSection reports whether the scan is still working on the current shared range of block records, so that other
// nodes' scans may be waiting for it.
func (w *Walk) IsWithinSection() bool { return w.section != nil }

// IsSuspect reports whether the node may have lost files, so that its copies do not count towards redundancy until the
// scan is done. Such a scan does not pause between pages of the listing.
func (w *Walk) IsSuspect() bool { return w.due != nil }

// JudgePage compares one page of the node's file listing with the block records, and advances From. It returns the
// resulting block operations and Raft commands, which the caller executes before reading the next page. If the node may
// have lost files and some copies remain unconfirmed, From does not advance, and the page is retried up to pageTries
// times.
func (w *Walk) JudgePage(r state.Reader, obs schedule.Observation, page *pb.InventoryPage) (schedule.Walk, error) {
	if err := w.checkSender(page); err != nil {
		return schedule.Walk{}, err
	}
	to := schedule.LastHash()
	if len(page.GetNext()) > 0 {
		var err error
		if to, err = protocol.HashFromBytes(page.GetNext()); err != nil {
			return schedule.Walk{}, err
		}
	}
	if w.touchesAll {
		page.UnchangedBelow = nil
	}
	compare := schedule.CompareInventory
	if w.section != nil {
		compare = w.section.CompareInventory
	} else if w.around && w.runs[0].To.Compare(to) < 0 {
		to = w.runs[0].To
	}
	out, err := compare(r, obs, w.Node, page, w.from, to)
	if err == nil {
		err = w.noteResult(r, out)
	}
	if err != nil {
		return out, err
	}
	if w.IsSuspect() && out.Open > 0 && w.tries < pageTries {
		w.tries++
		return out, nil
	}
	w.open = w.open || out.Open > 0
	w.from, w.tries = out.Upto, 0
	switch {
	case !w.around:
		w.goRound(out.Skipped)
	case w.from == w.runs[0].To:
		w.runs = w.runs[1:]
	default:
		return out, nil
	}
	if w.around && len(w.runs) > 0 {
		w.from = w.runs[0].From
	}
	return out, nil
}

// JudgeHeaders compares block file headers with the block records, for the files that the last JudgePage listed in
// schedule.Walk.NeedHeaders.
func (w *Walk) JudgeHeaders(r state.Reader, obs schedule.Observation, page *pb.InventoryPage) (schedule.Walk, error) {
	if err := w.checkSender(page); err != nil {
		return schedule.Walk{}, err
	}
	out, err := schedule.CompareHeaders(r, obs, w.Node, page)
	if err != nil {
		return out, err
	}
	return out, w.noteResult(r, out)
}

func (w *Walk) checkSender(page *pb.InventoryPage) error {
	if protocol.NodeID(page.GetNode()) != w.Node || page.GetIncarnation() != w.incarnation {
		return protocol.Errorf(protocol.Unavailable, "node %d, incarnation %d, responds at the address of node %s, incarnation %d",
			page.GetNode(), page.GetIncarnation(), w.Node, w.incarnation)
	}
	return nil
}

func (w *Walk) noteResult(r state.Reader, out schedule.Walk) error {
	cluster, err := state.ClusterRow(r)
	if err != nil {
		return err
	}
	w.paused |= state.StoppedClasses(cluster)
	w.stray = w.stray.Max(out.Waits)
	w.lacksSpace = w.lacksSpace || out.LacksSpace
	w.eventful = w.eventful || out.Open > 0 || out.Strays > 0
	return nil
}

// goRound updates the scan after its cursor has advanced: it records a skipped range, wraps around at the last hash,
// and releases a finished section.
func (w *Walk) goRound(skipped *schedule.Run) {
	if skipped != nil {
		w.runs = append(w.runs, *skipped)
	}
	spent := w.section != nil && w.from == w.section.To
	if w.from == schedule.LastHash() && !w.start.IsZero() && !w.wrapped {
		w.from, w.wrapped = protocol.Hash{}, true
	}
	w.around = w.from == schedule.LastHash() || w.wrapped && w.from.Compare(w.start) >= 0
	if spent || w.around {
		w.section = nil
	}
}

// TrustCommand returns the Raft command that makes a suspect node's block copies count towards redundancy again. It
// returns nil for a routine or unfinished scan, or if any copy was not confirmed.
func (w *Walk) TrustCommand() *record.Command {
	if !w.IsSuspect() || !w.IsDone() || w.open {
		return nil
	}
	return &record.Command{Body: &record.Command_InventoryTaken{
		InventoryTaken: &record.InventoryTaken{Node: uint32(w.Node), Due: w.due},
	}}
}

// EndWalk records the end of a file scan. err is set if the node did not respond. Copies that remain unconfirmed may be
// on a missing disk, which only an operator can fix, so rescans back off. The next scan starts at once, however, if the
// node restarts or its disks change.
func (m *Memory) EndWalk(now time.Time, w *Walk, err error) {
	at := m.link(w.Node)
	at.walking = false
	if err != nil {
		m.noteFailure(at, now)
		at.walked = nil
		return
	}
	if w.IsDone() {
		at.stray = w.stray
	}
	if at.pausedDeletes {
		w.paused |= 1 << state.ClassDelete
	}
	rest := m.timing.WalkRest
	if w.IsSuspect() {
		if at.unclean++; w.IsDone() && !w.open {
			at.unclean = 0
		}
		rest = backoff(max(at.unclean, 1), m.timing.Rest, m.timing.WalkRest)
	}
	at.walked = &walked{until: now.Add(rest), due: w.due, incarnation: w.incarnation, paused: w.paused, badDisks: m.see(w.Node).BadDisks}
	at.walked.lacksSpace = w.lacksSpace
	if earned := w.restAfter(); earned > 0 && (!w.IsSuspect() || at.unclean > promptWalks) {
		at.walked.earliest, at.walked.until = now.Add(earned), now.Add(max(rest, earned))
	}
	if w.IsDone() && !w.eventful {
		at.walked.agreed = w.begun
	}
}
