package backupparts

import (
	"slices"

	"github.com/ashlar/ashlar/protocol/pb"
)

// FindFit returns how much more of backups fits on the blockservers, or nil if that is not known. Backups have the
// cluster's replication factor, and never an erasure code.
func FindFit(space *pb.FreeSpace, redundancy uint32) *pb.Fit {
	fits := space.GetFits()
	at := max(0, slices.IndexFunc(fits, func(f *pb.Fit) bool { return f.GetRedundancy() == redundancy }))
	if len(fits) == 0 || fits[at].GetNode() == 0 { // Without a node, it is the metaservers that are full.
		return nil
	}
	return fits[at]
}
