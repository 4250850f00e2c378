package machine

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"syscall"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A spare disk starts a metaserver in place of one on a failed disk, once the leader calls that one away. The leader
// then moves the vote. The failed disk may return at any time, so its metaserver keeps its ports while this process
// runs, and the spare may need a number above maxMetaservers.

// maxMetaNumber is how many metaservers a machine has ports for.
const maxMetaNumber = raftPorts - clientPorts

// extraFolderLevel is the feature level from which a machine may have more than maxMetaservers metaserver folders.
// Release 0.5 refuses to start with them, and the folder of a failed disk often returns with a reboot.
const extraFolderLevel = 6

// MarshalJSON omits numbers above maxMetaservers, which earlier releases refuse, and those of retired metaservers. So
// the next start gives a spare the ports of its predecessor.
func (e metaEntry) MarshalJSON() ([]byte, error) {
	if e.Number > maxMetaservers || e.isRetired {
		e.Number = 0
	}
	type stored metaEntry
	return json.Marshal(stored(e))
}

// findReplaceable returns the ids of the failed, full or missing disks whose metaservers could not be created, are
// away, or have left the Raft group. It records the last as retired.
func (m *Machine) findReplaceable(members []*pb.MetaMember) (disks []string, err error) {
	var retired []string
	m.mu.Lock()
	for _, e := range m.record.Disks {
		at := slices.IndexFunc(members, func(member *pb.MetaMember) bool { return member.GetId() == e.Meta.ID })
		if at >= 0 {
			m.noteAwayForSpace(e, members[at])
		}
		isFull := m.isAwayForSpace(e)
		if e.Meta.ID == "" && isDiskError(m.troubles[part{e.ID, roleMeta}]) {
			disks = append(disks, e.ID)
		}
		if e.Meta.ID == "" || m.troubleOf(e.ID) == nil && !isFull || at >= 0 && !members[at].GetAway() {
			continue
		}
		disks = append(disks, e.ID)
		if at < 0 && !e.Meta.isRetired {
			retired = append(retired, e.Meta.ID)
		}
	}
	m.mu.Unlock()
	if len(retired) == 0 {
		return disks, nil
	}
	return disks, m.update(func(r *record) {
		for i, e := range r.Disks {
			if slices.Contains(retired, e.Meta.ID) {
				r.Disks[i].Meta.isRetired = true
			}
		}
	})
}

// noteAwayForSpace remembers whether member, the metaserver of e, is away because its disk is full. That cannot be seen
// any more once it has left the Raft group. The caller holds m.mu.
func (m *Machine) noteAwayForSpace(e entry, member *pb.MetaMember) {
	d := m.findDisk(e.ID)
	if d == nil {
		return
	}
	d.awayWhenFull = ""
	if s := m.metas[d]; member.GetAway() && s != nil && s.IsShortOfSpace() {
		d.awayWhenFull = e.Meta.ID
	}
}

// isAwayForSpace reports whether the metaserver of e is away because its disk is full. It keeps running then, so the disk
// has not failed. The caller holds m.mu.
func (m *Machine) isAwayForSpace(e entry) bool {
	d := m.findDisk(e.ID)
	_, isSupervised := m.metas[d]
	return isSupervised && e.Meta.ID != "" && d.awayWhenFull == e.Meta.ID
}

// isDiskError reports whether another disk may succeed where one has failed with err.
func isDiskError(err error) bool {
	return err != nil && (protocol.KindOf(err) == protocol.Disk ||
		errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EROFS) || errors.Is(err, syscall.EIO))
}

// hasRoomForMetaserver reports whether fewer than maxMetaservers disks have one. From extraFolderLevel on, the
// replaceable disks do not count.
func (r *record) hasRoomForMetaserver(replaceable []string, level uint32) bool {
	count := 0
	for _, e := range r.Disks {
		if level < extraFolderLevel && e.Meta != (metaEntry{}) || e.Meta.Number != 0 && !slices.Contains(replaceable, e.ID) {
			count++
		}
	}
	return count < maxMetaservers && r.freeMetaNumber() != 0
}

type memberLister interface {
	Members(ctx context.Context, stale bool) (*pb.MemberListAnswer, error)
}

// isSpareJoining reports whether another machine's spare is still receiving the metadata. The cluster's status omits
// it until then, so every other machine would ask the leader for a copy too.
func isSpareJoining(ctx context.Context, leader memberLister, members []*pb.MetaMember) bool {
	if !slices.ContainsFunc(members, (*pb.MetaMember).GetAway) {
		return false
	}
	listed, err := leader.Members(ctx, false)
	return err == nil && slices.ContainsFunc(listed.GetMembers(), func(x *pb.MetaMember) bool { return x.GetClientAddress() == "" && !x.GetSilent() })
}
