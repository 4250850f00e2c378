package state

import (
	"slices"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/pb"
)

// PresentCodes returns those of the cluster's codes that some bucket still has.
func PresentCodes(r Reader) ([]*pb.CodeUse, error) {
	cluster, err := ClusterRow(r)
	if err != nil || len(cluster.GetCodes()) == 0 {
		return nil, err
	}
	found := map[uint32]bool{}
	err = scanRows(r, []byte{tableBuckets}, func(_ []byte, row *record.Bucket) bool {
		if row.Code != 0 {
			found[row.Code] = true
		}
		return len(found) < len(cluster.Codes)
	})
	return slices.DeleteFunc(slices.Clone(cluster.Codes), func(use *pb.CodeUse) bool { return !found[use.Code] }), err
}
