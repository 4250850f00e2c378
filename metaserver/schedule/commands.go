package schedule

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
)

// planCondemn proposes to mark unreferenced blocks for deletion if their grace period is over or they are on a node
// that is short of space, unless the last metadata backup may still refer to them.
func (p *planner) planCondemn() error {
	if p.isPaused(state.ClassCondemn) {
		return p.addWaitingLane(state.ClassCondemn, 0, "the class is paused")
	}
	p.shortOfSpace = p.listShortOfSpace()
	var packed []byte
	early := false
	err := p.scanLane(state.ClassCondemn, 0, func(w state.DueWork) (verdict, error) {
		if len(packed) >= maxCommands*p.obs.Limits.Batch*protocol.HashSize {
			return full, nil
		}
		if p.mustWait(w) || p.cluster.GetBackupPin() != nil {
			b, _, err := state.BlockRow(p.r, w.Hash)
			switch {
			case err != nil:
				return acted, err
			case p.mustWait(w) && !p.isOnNodeShortOfSpace(b):
				if early {
					return blocked, nil
				}
				early = true
				return blocked, p.noteNextDue(w, state.Place{})
			case state.IsPinned(p.cluster, b):
				return full, p.awaitBackup(w, b)
			case p.timeLeftOfShortGrace(w) > 0:
				p.noteDueIn(p.timeLeftOfShortGrace(w))
				return full, p.addWaitingLane(w.Class, w.Lane, "a few seconds, in which running reads can protect them")
			}
		}
		packed = append(packed, w.Hash[:]...)
		return acted, nil
	})
	for _, hashes := range p.splitHashes(packed) {
		p.addCommand(&record.Command{Body: &record.Command_Condemn{Condemn: &record.Condemn{Hashes: hashes}}})
	}
	return err
}

// splitHashes divides packed hashes into batches of at most Limits.Batch.
func (p *planner) splitHashes(packed []byte) (out [][]byte) {
	size := p.obs.Limits.Batch * protocol.HashSize
	for ; len(packed) > size; packed = packed[size:] {
		out = append(out, packed[:size:size])
	}
	if len(packed) > 0 {
		out = append(out, packed)
	}
	return out
}

// planReap proposes to delete the records of garbage-collected blocks whose files all nodes have deleted. An orphaned
// file can be deleted only if its version is below the reap watermark W, so planReap also raises W for such files.
func (p *planner) planReap() error {
	if p.isPaused(state.ClassReap) {
		return p.addWaitingLane(state.ClassReap, 0, "the class is paused")
	}
	upto, why, err := p.reapLimit()
	if err != nil {
		return err
	}
	var packed []byte
	err = p.scanLane(state.ClassReap, 0, func(w state.DueWork) (verdict, error) {
		if len(packed) >= maxCommands*p.obs.Limits.Batch*protocol.HashSize {
			return full, nil
		}
		b, _, err := state.BlockRow(p.r, w.Hash)
		if err != nil {
			return acted, err
		}
		if upto.Less(state.VersionFromPB(b.GetFloor())) {
			p.addWaiting(state.ClassReap, 0, 1, why)
			return blocked, nil
		}
		packed = append(packed, w.Hash[:]...)
		return acted, nil
	})
	for _, hashes := range p.splitHashes(packed) {
		p.addReap(upto, hashes)
	}
	if len(packed) == 0 && p.hasWaitingStray() {
		if p.watermark.Less(upto) {
			p.addReap(upto, nil)
		} else if why != "" {
			p.addWaiting(state.ClassReap, 0, 1, "an orphaned file waits for the low-water mark of uploads: "+why)
		}
	}
	return err
}

func (p *planner) addReap(upto protocol.Version, hashes []byte) {
	p.addCommand(&record.Command{Body: &record.Command_Reap{Reap: &record.Reap{Upto: state.VersionToPB(upto), Hashes: hashes}}})
}

// hasWaitingStray reports whether a node has an orphaned block file that cannot be deleted until the garbage collection
// watermark rises above the file's version.
func (p *planner) hasWaitingStray() bool {
	return !p.obs.StrayAbove.IsZero() && !p.obs.StrayAbove.Less(p.watermark)
}

// reapLimit returns the highest version to which Reap may raise the reap watermark W (reclamation.md, Lag of W), and
// the reason for this limit. A commit is refused if its write acknowledgements (claims) are below W, so W should not
// pass the version of an upload in flight. Each open client session reports a low-water mark: the session has no upload
// in flight below that version.
//
// Without open client sessions, the watermark may rise to the current metadata version. Otherwise the limit is the
// lowest low-water mark of the sessions that may have uploads in flight, but at most YoungFrom, the metadata version of
// a short while ago. If the low-water marks of all open sessions are higher than this, the lowest of them is the limit.
//
// Idle client sessions hold the garbage collection watermark back only to YoungFrom, the metadata version of a short
// while ago, which gives an upload that they have just begun time to commit. The limit may equal a session's low-water
// mark, because a write acknowledgement exactly at the watermark is still accepted.
func (p *planner) reapLimit() (upto protocol.Version, why string, err error) {
	if !p.obs.SessionsSettled {
		return p.watermark, "the leader is new, and clients may not have reported their uploads yet", nil
	}
	marks, err := state.ReadLowWater(p.r)
	if err != nil || marks.Open == 0 {
		return p.version, "", err
	}
	upto = p.obs.YoungFrom
	if marks.Uploading > 0 && marks.OfUploading.Less(upto) {
		upto = marks.OfUploading
	}
	upto = upto.Max(marks.Lowest)
	return upto, fmt.Sprintf("%d client sessions are open and may have uploads in flight from version %s on", marks.Open, upto), nil
}

// maxCleanSteps is the most removed nodes that one plan clears from the block records.
const maxCleanSteps = 2

// planCleaning plans the next batches of two resumable scans of the block records: clearing out removed nodes, and
// applying changed settings.
func (p *planner) planCleaning() error {
	if p.cluster.GetIndexed() != nil {
		p.addCommand(&record.Command{Body: &record.Command_Reindex{Reindex: &record.Reindex{
			Cursor: p.cluster.GetReindexCursor(), Count: uint32(p.obs.Limits.Batch),
		}}})
	}
	var uncleaned []uint32
	for i, n := range p.nodes {
		if !state.IsMember(n) && !n.GetCleaned() {
			uncleaned = append(uncleaned, uint32(i+1))
		}
	}
	// Only a few cleanup commands are proposed, because blockservers get no new work until they are applied. The
	// removed nodes whose cleanup is furthest behind go first.
	slices.SortStableFunc(uncleaned, func(x, y uint32) int { return bytes.Compare(p.node(x).CleanCursor, p.node(y).CleanCursor) })
	for _, node := range uncleaned[:min(len(uncleaned), maxCleanSteps)] {
		p.addCommand(&record.Command{Body: &record.Command_CleanNode{CleanNode: &record.CleanNode{
			Node: node, Cursor: p.node(node).GetCleanCursor(), Count: uint32(p.obs.Limits.Batch),
		}}})
	}
	return nil
}
