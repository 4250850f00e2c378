package state

import (
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// HoldInfo says how often a hold was renewed.
type HoldInfo struct {
	Hold     protocol.ID
	Renewals uint64
}

// Holds returns up to limit holds whose ids are above after.
func Holds(r Reader, after protocol.ID, limit int) (out []HoldInfo, err error) {
	err = scanRowsBetween(r, append(keyHold(after[:]), 0), prefixEnd([]byte{tableHolds}), func(key []byte, h *record.Hold) bool {
		out = append(out, HoldInfo{protocol.ID(key[1:]), h.Renewals})
		return len(out) < limit
	})
	return out, err
}

// lookupHeld answers a lookup from the hold that it names. It returns nil if there is no such
// hold on that version of the object. A hold has the object's blocks, but not its metadata.
func lookupHeld(r Reader, cluster *record.Cluster, q *pb.LookupRequest) (*pb.LookupAnswer, error) {
	if len(q.Hold) == 0 || VersionFromPB(q.IfVersion).IsZero() {
		return nil, nil
	}
	hold := &record.Hold{}
	if found, err := load(r, keyHold(q.Hold), hold); err != nil || !found || !isHoldOn(hold, q.Bucket, q.Name, q.IfVersion) {
		return nil, err
	}
	if q.Offset < hold.Offset || q.Offset >= hold.End {
		return nil, protocol.Errorf(protocol.RangeInvalid, "bytes %d to %d are held; offset %d is outside", hold.Offset, hold.End, q.Offset)
	}
	content := hold.Content
	object := &record.Object{Version: hold.Version, Size: hold.End, Blocks: content.GetBlocks(), Upload: content.GetUpload(), BlockCount: content.GetBlockCount()}
	answer := &pb.LookupAnswer{Object: objectInfo(q.Bucket, q.Name, object), Version: VersionToPB(PresentVersion(cluster)), At: q.At}
	return answer, lookupBlocks(r, cluster, object, hold.Offset, q, answer)
}
