package replica

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/internal/cluster/featurelevel"
	"github.com/ashlar/ashlar/internal/minio/movemark"
	"github.com/ashlar/ashlar/metaserver/replica/link"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
)

// A metaserver stops if its disk is full, and the disks of all metaservers have the same
// data. So each metaserver keeps a reserve of free space, and acts in two steps:
//
//   - Short of space: the member does not count towards the quorum for commands that make the state grow. The leader
//     refuses them unless a quorum of voters responds and has enough space. So the state never grows into the reserve of a
//     member that the group needs. Reads and deletes still work, and deletes free space.
//   - No space: the member writes only what it must. If the others are a quorum, the group goes on without it, as without
//     a member that is down: a leader hands over, and a follower closes its connections until it has space again. It
//     still tells every leader why. If the group needs it, it uses its last megabytes for deletes (ballast.go).
//
// While a disk fills up, the log is shortened early and snapshots are taken often, because
// old snapshots keep deleted data on the disk.
//
// The free space only decides what is proposed, and never the effect of an entry. So all
// replicas stay equal.
const (
	// The free-space reserve is 1/reserveShare of the disk, and at most mostReserve bytes.
	reserveShare = 5
	mostReserve  = 512 << 20
	// If less than 1/noneShare of the reserve is free, the disk counts as full.
	noneShare = 8
	// The reserve of inodes is 1/reserveShare of all inodes, and at most reserveInodes.
	reserveInodes = 1000

	// A member warns if it has less than tightPercent of a snapshot's size free.
	tightPercent = 150

	// If the log fills more than 1/logShare of the disk, it is shortened early.
	logShare = 8
	// thriftyLogs is how many entries stay in the log after a snapshot while space is
	// short.
	thriftyLogs = 64
	// After a snapshot that was taken to free space, the pause is snapshotWork times as
	// long as the snapshot took.
	snapshotWork = 20
	// idleSnapshots is the interval between snapshots taken to free disk space while there are no new log entries. They
	// still free space, because an older snapshot pins SSTables that have since been compacted.
	idleSnapshots = 5 * time.Second
)

// space is what a file system reports. If inodes is zero, it does not count them.
type space struct {
	total, free, inodes, freeInodes uint64
	// privileged is how many bytes beyond free this process may write, because it runs as root.
	privileged uint64
	// lent is the part of the reserve that new objects may take (Config.LendsReserve).
	lent uint64
}

func (s space) reserve() uint64 { return min(s.total/reserveShare, mostReserve) }

// compactionReserve returns the free bytes at which the table's compactions pause. A compaction needs space before it
// frees any. If it filled the disk, the member would refuse the deletes and snapshots that free space.
func compactionReserve(total uint64) uint64 {
	none := space{total: total}.reserve() / noneShare
	return none + min(2*none, mostBallast)
}

// level returns the level of free space, with hysteresis; before is the last level. A better level needs a little more
// space than its threshold, so that a disk at a threshold does not flap.
func (s space) level(before link.Plenty) link.Plenty {
	worst := link.Enough
	for _, of := range []struct{ free, reserve, lent uint64 }{
		{s.free, s.reserve(), s.lent},
		{s.freeInodes, min(s.inodes/reserveShare, reserveInodes), 0},
	} {
		short, none := of.reserve-of.lent, of.reserve/noneShare
		if before >= link.Short {
			short += short / noneShare
		}
		if before >= link.None {
			none *= 2
		}
		switch {
		case of.free < none:
			worst = link.None
		case of.free < short:
			worst = max(worst, link.Short)
		}
	}
	return worst
}

// describe returns a human-readable description of the free space.
func (s space) describe(dir string) string {
	if s.inodes > 0 && s.freeInodes < min(s.inodes/reserveShare, reserveInodes) {
		return fmt.Sprintf("%d of %d inodes are left on the disk of %s", s.freeInodes, s.inodes, protocol.Quote(dir))
	}
	return fmt.Sprintf("%d of %d MiB are left on the disk of %s", s.free>>20, s.total>>20, protocol.Quote(dir))
}

// room tracks the free space on this replica's disk and, while it leads, on those of the other members.
type room struct {
	// measuring is held while a goroutine checks the free disk space, and permanently after Close.
	measuring sync.Mutex
	now       atomic.Pointer[rooms]
	// releasing makes commands wait while the ballast is being deleted for one of them.
	releasing sync.Mutex

	// Only the goroutine that has locked measuring uses the fields below.
	level    link.Plenty
	snapshot time.Time // when the next one may begin
	// lastLog is the log's last entry when the disk became full. unmute reopens the port of a follower that has closed
	// its connections.
	lastLog uint64
	unmute  func()
	// seenLog is the log's last entry at the previous check.
	seenLog   uint64
	leftovers leftovers
}

// rooms is an immutable summary of the free space on all members' disks.
type rooms struct {
	own      link.Room
	free     uint64
	measured time.Time
	// logLimit is how many bytes the log may keep for other members.
	logLimit uint64
	// replaced is closed when there is a newer summary.
	replaced chan struct{}
	// refused says why new objects are refused; it is empty if they are not.
	refused string
	// needed is set if the other voters that respond and can write are no quorum without this one.
	needed bool
	// without lists the members that the group does not wait for, with a description of the space that each has left.
	without map[string]string
	// syncs says how long appends to the members' logs take, and notes why they handed
	// leadership over. They have this member's values and, while it leads, those of the
	// others.
	syncs map[string]time.Duration
	notes map[string]string
	// others has the other members' reports, while this member leads.
	others map[string]peer
}

// DiskRoom returns the free bytes on this member's disk, and whether they are too few for new
// objects. known is false until the disk was measured.
func (r *Replica) DiskRoom() (free uint64, short, known bool) {
	now := r.watcher.room.now.Load()
	if now == nil {
		return 0, false, false
	}
	return now.free, now.own.Level != link.Enough, true
}

// Shortage returns why new objects are refused, or "" if there is space for them, and which other members have no
// space and may stay behind. Only the leader knows the others.
func (r *Replica) Shortage() (refused string, without map[string]string) {
	now := r.watcher.room.now.Load()
	if now == nil {
		return "", nil
	}
	return now.refused, now.without
}

// TightRoom describes, by id, the free space of the members that have enough for new objects, but little for a snapshot.
// Only the leader knows the others.
func (r *Replica) TightRoom() map[string]string {
	now := r.watcher.room.now.Load()
	if now == nil {
		return nil
	}
	tight := map[string]string{}
	add := func(id string, said link.Room) {
		if said.Level == link.Enough && said.Text != "" {
			tight[id] = said.Text
		}
	}
	add(r.id, now.own)
	for id, n := range now.others {
		add(id, n.Room)
	}
	return tight
}

func explainShortage(id, address, left string) string {
	return fmt.Sprintf("metaserver %s (raft port %s): %s", id, address, left)
}

// watchRoom checks the disk on a goroutine of its own, because a disk may respond slowly.
func (r *Replica) watchRoom() {
	w := &r.watcher.room
	if r.checkServing() != nil || !w.measuring.TryLock() {
		return
	}
	go func() {
		defer w.measuring.Unlock()
		s, err := r.cfg.space(r.cfg.Dir)
		if err != nil || s.total == 0 {
			return
		}
		if r.cfg.LendsReserve != nil && r.cfg.LendsReserve() {
			s.lent = s.reserve() / 2
		}
		r.updateRoom(s)
		r.removeKeptTables()
		r.makeRoom(s)
		r.CatchingUp() // measures the members' speed
	}()
}

func (r *Replica) updateRoom(s space) {
	w := &r.watcher.room
	now := rooms{free: s.free, logLimit: s.logLimit(uint64(r.logs.Size())), measured: time.Now(), replaced: make(chan struct{})}
	if newest, _ := r.snapshots.Newest(); s.free < uint64(newest.Size)/100*tightPercent {
		now.own.Text = fmt.Sprintf("%s, and the metadata has %d MiB", s.describe(r.cfg.Dir), newest.Size>>20)
	}
	if now.own.Level = s.level(w.level); now.own.Level != link.Enough {
		now.own.Text = s.describe(r.cfg.Dir)
		now.refused = explainShortage(r.id, r.cfg.Advertise, now.own.Text)
	}
	if now.own.Level != w.level {
		r.cfg.Logger.Warn("the space for metadata has changed", "state", [...]string{"enough", "short", "none"}[now.own.Level], "left", s.describe(r.cfg.Dir))
	}
	last := r.raftNode().LastIndex() // The log is empty after the leader has sent a snapshot.
	if now.own.Level == link.None && w.level != link.None {
		w.lastLog = last
	}
	w.level = now.own.Level
	if w.level == link.Enough {
		if err := ballastIn(r.cfg.Dir).create(s); err != nil {
			r.cfg.Logger.Debug("no ballast", "error", err)
		}
	}
	said := now.own
	said.Sync = r.logs.SyncTime()
	said.Note, _ = r.LastHandover()
	others := r.watcher.peers.copyAll()
	group := r.describeVoters(said, others)
	said.Readiness, said.ReachesAll = findReadiness(group), group.ReachesAll()
	now.syncs = map[string]time.Duration{r.id: said.Sync}
	now.notes = map[string]string{r.id: said.Note}
	r.layer.SetRoom(said)
	leads := r.lead.now.Load().Leader
	if leads || w.level != link.Enough && w.unmute == nil {
		r.judgeOtherRooms(&now, others)
	}
	if leads {
		now.others = others
	}
	if old := w.now.Swap(&now); old != nil {
		close(old.replaced)
	}
	switch {
	case w.level != link.None && w.unmute != nil:
		w.unmute()
		w.unmute = nil
	case w.level != link.None || leads || w.unmute != nil || last == w.lastLog:
	case now.needed && r.findWorkingSpace(true):
	case last > w.lastLog+thriftyLogs:
		r.cfg.Logger.Error("there is no space for what the leader sends; this member stays behind until there is", "left", s.describe(r.cfg.Dir))
		w.unmute = r.layer.Mute()
	}
	r.handOverIfUnfit(group, now.refused == "")
}

// judgeOtherRooms records in the summary now what follows from the others' reports.
func (r *Replica) judgeOtherRooms(now *rooms, others map[string]peer) {
	voters, withEnough, writingOthers := votersOf(r.servers()), 0, 0
	short := map[string]string{}
	now.without = map[string]string{}
	for _, s := range voters {
		id := string(s.ID)
		n := others[id]
		if id == r.id {
			n.Room = now.own
		} else if n.isHeard() {
			now.syncs[id], now.notes[id] = n.Sync, n.Note
		}
		switch {
		case n.missed >= absentPolls:
		case n.Level == link.Enough:
			withEnough++
		default:
			short[id] = n.Text
			now.refused = cmp.Or(now.refused, explainShortage(id, string(s.Address), n.Text))
		}
		switch {
		case id == r.id:
		case n.Level == link.None: // however old: a member without space may have had to stop
			now.without[id] = n.Text
		case n.missed == 0:
			writingOthers++
		}
	}
	now.needed = hasServer(voters, r.id) && writingOthers <= len(voters)/2
	if withEnough > len(voters)/2 {
		now.refused = ""
		maps.Copy(now.without, short)
	}
}

// removeKeptTables deletes what is left of received snapshots once the log continues, or if the disk is full.
func (r *Replica) removeKeptTables() {
	w := &r.watcher.room
	last, _ := r.logs.LastIndex()
	hasGrown := w.seenLog > 0 && last > w.seenLog
	w.seenLog = last
	if hasGrown || w.level == link.None {
		r.snapshots.RemoveKept()
	}
}

// makeRoom shortens the log early and replaces old snapshots while the disk fills up, or if that frees much.
func (r *Replica) makeRoom(s space) {
	w, node := &r.watcher.room, r.raftNode()
	thrifty := s.free < 3*s.reserve() || r.logs.Size() > int64(s.total/logShare)
	keep := min(r.cfg.TrailingLogs, max(r.countEntries(r.usefulLogSize()), thriftyLogs))
	if thrifty {
		keep = min(keep, thriftyLogs)
	}
	if rc := node.ReloadableConfig(); rc.TrailingLogs != keep {
		rc.TrailingLogs = keep
		if err := node.ReloadConfig(rc); err != nil {
			r.cfg.Logger.Warn("the log cannot be truncated early", "error", err)
		}
	}
	if time.Now().Before(w.snapshot) {
		return
	}
	if w.level == link.None {
		return // a snapshot and a new log of the state need some space too
	}
	last, _ := r.logs.LastIndex()
	newest, _ := r.snapshots.Newest()
	fresh := last > newest.Index+thriftyLogs
	isShort := w.level != link.Enough && time.Since(w.snapshot) >= idleSnapshots
	isDue := thrifty && (fresh || isShort)
	if !isDue && !r.hasLeftovers(keep) {
		return
	}
	began := time.Now()
	if w.level != link.Enough {
		r.states.flush()
	}
	if err := r.await(context.Background(), node.Snapshot()); err != nil {
		r.cfg.Logger.Debug("no snapshot to free space", "error", err)
	}
	w.snapshot = time.Now().Add(max(r.cfg.Pace/4, snapshotWork*time.Since(began)))
}

// isGrowing reports whether a command adds data that only a user can delete, or prepares for that.
func isGrowing(cmd *record.Command) bool {
	switch cmd.GetBody().(type) {
	case *record.Command_Commit:
		return !isRecordOfMove(cmd)
	case *record.Command_CreateUpload, *record.Command_AppendUpload, *record.Command_CopyPage,
		*record.Command_CopyPrefix, *record.Command_CopyPrefixStep:
		return true
	case *record.Command_Hold:
		return !isHoldOfRead(cmd)
	default:
		return false
	}
}

// isRecordOfMove reports whether a command stores one of the small objects with which a move from MinIO notes a client's delete,
// or commits the freeing of MinIO's files. A full disk must accept those, or nothing could make space.
func isRecordOfMove(cmd *record.Command) bool {
	c := cmd.GetCommit()
	return c.GetBucket() == protocol.GatewayBucket && strings.HasPrefix(c.GetName(), movemark.RecordPrefix)
}

// isMarkOfMove reports whether a command notes a client's delete during a move from MinIO. That frees nothing, so it must leave
// space for the record that lets freeing begin.
func isMarkOfMove(cmd *record.Command) bool {
	return isRecordOfMove(cmd) && strings.HasPrefix(cmd.GetCommit().GetName(), movemark.MarkPrefix)
}

// isHoldOfRead reports whether a command protects a running read from garbage collection. A full disk must accept it,
// because it also ends the grace period. Such holds expire, and protocol.MaxHolds bounds their space.
func isHoldOfRead(cmd *record.Command) bool { return cmd.GetHold().GetVersion() != nil }

// isDeleting reports whether a client that deletes waits for a command.
func isDeleting(cmd *record.Command) bool {
	switch cmd.GetBody().(type) {
	case *record.Command_OpenSession, *record.Command_Delete, *record.Command_DeleteVersions, *record.Command_DeletePrefix,
		*record.Command_AbortUpload, *record.Command_EmptyTrash, *record.Command_DeleteSnapshot, *record.Command_DeleteBucket:
		return true
	default:
		return isRecordOfMove(cmd)
	}
}

// isPauseOfMirror reports whether a command ends the wait of reads and deletes for the second machine.
func isPauseOfMirror(cmd *record.Command) bool {
	return cmd.GetChangeMirror() != nil && cmd.GetChangeMirror().GetStep() == record.ChangeMirror_PAUSE
}

// isStepOfMigration reports whether an old store needs the command before it takes deletes again.
func (r *Replica) isStepOfMigration(cmd *record.Command) bool {
	switch cmd.GetBody().(type) {
	case *record.Command_PutMetaMember, *record.Command_RemoveMetaMember, *record.Command_CountUsage, *record.Command_PutSettings:
	default:
		return false
	}
	v, err := r.states.view()
	if err != nil {
		return false
	}
	defer func() { _ = v.Close() }()
	row, err := state.ClusterRow(v)
	return err == nil && featurelevel.NeedsMigration(row.GetSettings().GetFeatureLevel())
}

// checkRoom returns Full if the group has no space for a command, and Unavailable if only this member has none.
func (r *Replica) checkRoom(cmd *record.Command) error {
	now := r.watcher.room.now.Load()
	switch {
	case now == nil:
		return nil
	case now.refused != "" && isGrowing(cmd):
		return protocol.Errorf(protocol.Full, "%s; %s", now.refused, giveWay)
	case now.own.Level != link.None:
		return nil
	case isHoldOfRead(cmd), isMarkOfMove(cmd):
		if r.findSpaceForHold(now.needed) {
			return nil
		}
	case !isGrowing(cmd) && r.findWorkingSpace(now.needed && (isDeleting(cmd) || isPauseOfMirror(cmd) || r.isStepOfMigration(cmd))):
		return nil
	}
	kind := protocol.Full
	if !now.needed {
		kind = protocol.Unavailable // the client tries again, and finds the next leader
	}
	return protocol.Errorf(kind,
		"metaserver %s (raft port %s) has no space and writes nothing: %s; free space on that disk, or move the folder to a larger one",
		r.id, r.cfg.Advertise, now.own.Text)
}

// giveWay says what an operator can do when space is short.
const giveWay = "that space is reserved for reads and deletes; delete objects, free space on that disk, or move the folder to a larger one"
