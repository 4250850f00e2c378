package findings

import (
	"fmt"
	"slices"
	"time"

	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/metaserver/replica/catchup"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// judgeCatchingUp reports the members that are behind the leader, unless they are silent or their disks are full.
func (j *judge) judgeCatchingUp() {
	members := j.Status.GetMembers()
	for _, p := range j.CatchingUp {
		// The log records the other addresses of a new member only when it has caught up.
		m := &pb.MetaMember{Id: p.ID, ClientAddress: p.Address}
		if i := slices.IndexFunc(members, func(m *pb.MetaMember) bool { return m.GetId() == p.ID }); i >= 0 && members[i].GetClientAddress() != "" {
			m = members[i]
		}
		if _, isFull := j.WithoutRoom[p.ID]; !isFull && !m.GetSilent() {
			j.judgeProgress(m, p)
		}
	}
}

func (j *judge) judgeProgress(m *pb.MetaMember, p catchup.Progress) {
	who := fmt.Sprintf("metaserver %s (%s)", shortID(p.ID), m.GetClientAddress())
	speedUp := advice.Read("check its link to the leader and its disk, which must be faster than the writes").On(hostOfMember(m))
	writeLess := advice.Read("or write less until it has caught up").Else()
	switch {
	case protocol.KindOf(p.Failure) == protocol.Full:
		j.add(advice.MetaserverBehind, memberSubject(m), steps{freeMetadataSpace(m)}, "%s cannot catch up: %s", who, protocol.AsError(p.Failure).Detail)
	case p.IsStalled && p.Failure != nil:
		next := steps{advice.Read("read its log, and check its link to the leader and its disk").On(hostOfMember(m))}
		j.add(advice.MetaserverBehind, memberSubject(m), next, "%s does not catch up: %s; the last attempt failed: %v", who, describeProgress(p), p.Failure)
	case p.IsStalled:
		j.add(advice.MetaserverBehind, memberSubject(m), steps{speedUp, writeLess}, "%s does not catch up: %s", who, describeProgress(p))
	case p.Snapshots > 1 && p.Size > 0:
		makeRoom := advice.Read("or free space on the leader's disk, so that it keeps a longer log").Else()
		j.add(advice.MetaserverBehind, memberSubject(m), steps{speedUp, makeRoom, writeLess},
			"%s needs one snapshot after the other, %d so far: %s", who, p.Snapshots, describeProgress(p))
	default:
		next := steps{advice.Wait("wait, and keep the other metaservers running")}
		f := j.add(advice.MetaserverCatchingUp, memberSubject(m), next, "%s is catching up: %s", who, describeProgress(p))
		if !p.IsVoter {
			f.Severity = pb.Finding_NOTE
		}
	}
}

func describeProgress(p catchup.Progress) string {
	progress := fmt.Sprintf("it lacks %d entries of the log", p.Entries)
	if p.Size > 0 {
		progress = fmt.Sprintf("%s of a snapshot of %s are sent", text.Size(p.Size-p.Unsent), text.Size(p.Size))
	}
	if p.TimeLeft > 0 {
		progress += ", about " + text.Age(max(p.TimeLeft, time.Second)) + " left"
	}
	return progress
}

// judgeMetadataSize warns while a metaserver still has the space to receive a snapshot.
func (j *judge) judgeMetadataSize() {
	for _, m := range j.Status.GetMembers() {
		if left, found := j.TightRoom[m.GetId()]; found {
			next := steps{advice.FreeSpace("free space on that disk, or move the folder to a larger one", "").On(hostOfMember(m))}
			j.add(advice.MetadataLarge, memberSubject(m), next,
				"metaserver %s (%s) has little space for a snapshot, which it needs after a long absence: %s", shortID(m.GetId()), m.GetClientAddress(), left)
		}
	}
}
