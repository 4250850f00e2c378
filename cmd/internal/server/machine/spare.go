package machine

import (
	"context"
	"errors"
	"slices"
	"syscall"

	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A spare disk starts a metaserver in place of one on a failed disk, once the leader calls that one away. The leader
// then moves the vote. The failed disk may return at any time, so its metaserver keeps its ports while this process
// runs, and the spare may need a number above ports.MaxMetaservers.

// findReplaceable returns the ids of the failed, full or missing disks whose metaservers could not be created, are
// away, or have left the Raft group. It records the last as retired.
func (m *Machine) findReplaceable(members []*pb.MetaMember) (ids []string, err error) {
	var retired []string
	m.mu.Lock()
	for _, e := range m.disks.Record().Disks {
		at := slices.IndexFunc(members, func(member *pb.MetaMember) bool { return member.GetId() == e.Meta.ID })
		if at >= 0 {
			m.noteAwayForSpace(e, members[at])
		}
		isFull := m.isAwayForSpace(e)
		if e.Meta.ID == "" && isDiskError(m.troubles[part{e.ID, roleMeta}]) {
			ids = append(ids, e.ID)
		}
		if e.Meta.ID == "" || m.troubleOf(e.ID) == nil && !isFull || at >= 0 && !members[at].GetAway() {
			continue
		}
		ids = append(ids, e.ID)
		if at < 0 && !e.Meta.IsRetired {
			retired = append(retired, e.Meta.ID)
		}
	}
	m.mu.Unlock()
	if len(retired) == 0 {
		return ids, nil
	}
	return ids, m.disks.Update(func(r *disks.Record) {
		for i, e := range r.Disks {
			if slices.Contains(retired, e.Meta.ID) {
				r.Disks[i].Meta.IsRetired = true
			}
		}
	})
}

// noteAwayForSpace remembers whether member, the metaserver of e, is away because its disk is full. That cannot be seen
// any more once it has left the Raft group. The caller holds m.mu.
func (m *Machine) noteAwayForSpace(e disks.Entry, member *pb.MetaMember) {
	d := m.disks.Find(e.ID)
	if d == nil {
		return
	}
	m.rolesOf(d).awayWhenFull = ""
	if s := m.metas[d]; member.GetAway() && s != nil && s.IsShortOfSpace() {
		m.rolesOf(d).awayWhenFull = e.Meta.ID
	}
}

// isAwayForSpace reports whether the metaserver of e is away because its disk is full. It keeps running then, so the disk
// has not failed. The caller holds m.mu.
func (m *Machine) isAwayForSpace(e disks.Entry) bool {
	d := m.disks.Find(e.ID)
	_, isSupervised := m.metas[d]
	return isSupervised && e.Meta.ID != "" && m.rolesOf(d).awayWhenFull == e.Meta.ID
}

// isDiskError reports whether another disk may succeed where one has failed with err.
func isDiskError(err error) bool {
	return err != nil && (protocol.KindOf(err) == protocol.Disk ||
		errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EROFS) || errors.Is(err, syscall.EIO))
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
