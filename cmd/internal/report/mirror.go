package report

import (
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Mirror says whether two machines both have every acknowledged write.
type Mirror struct {
	// State is in-sync, catching-up or alone. It is unknown unless the leader responds.
	State string `json:"state"`
	// Machine is the one without a vote.
	Machine string `json:"machine"`
	// UnmirroredBlocks counts the blocks that are known to be on one machine only.
	UnmirroredBlocks uint64 `json:"unmirrored_blocks"`
	// Text is the line "mirror" of the status output.
	Text string `json:"text"`
}

func mirrorOf(s *pb.ClusterStatus, isFromLeader bool) *Mirror {
	m := s.GetMirror()
	out := &Mirror{Machine: m.GetMachine(), UnmirroredBlocks: m.GetUnmirroredBlocks()}
	switch m.GetState() {
	case pb.MirrorState_MIRROR_STATE_IN_SYNC:
		out.State, out.Text = "in-sync", "in sync: "+out.Machine+" has every acknowledged write"
		asked := s.GetCounters().GetReferencesByRedundancy()
		hasSingleCopies := len(asked) > 1 && asked[1] > 0
		if hasSingleCopies || s.GetCounters().GetCodedBlocks() > 0 {
			out.Text += ", except the content of buckets with one copy or an erasure code"
		}
	case pb.MirrorState_MIRROR_STATE_CATCHING_UP:
		out.State, out.Text = "catching-up", "catching up with "+out.Machine
	case pb.MirrorState_MIRROR_STATE_ALONE:
		out.State, out.Text = "alone", "paused: the store goes on without "+out.Machine
	default:
		return nil
	}
	// A metaserver that is cut off has missed the entry that pauses the mirror.
	if !isFromLeader {
		out.Text = "not known without the leader; when this metaserver last heard from it, the state was " + out.State
		out.State = "unknown"
	}
	if out.UnmirroredBlocks > 0 {
		out.Text += "; " + text.Count(out.UnmirroredBlocks, "block") + " on one machine only"
	}
	return out
}
