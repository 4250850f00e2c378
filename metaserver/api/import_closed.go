package api

import (
	"github.com/ashlar/ashlar/internal/backup/importrecord"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// listClosedBuckets returns the buckets that the import of an export has closed. It goes by their policies, because an
// import can store its cursor only after it has created the bucket.
func listClosedBuckets(r state.Reader, _ struct{}) (closed []string, err error) {
	const kind = pb.SettingKind_SETTING_KIND_POLICY
	candidates, err := state.FindBuckets(r, func(row *record.Bucket) bool {
		isUnchanged := state.VersionFromPB(row.Version) == state.VersionFromPB(row.Created) // The first change sets the owner.
		return state.HasSetting(row, kind) && (isUnchanged || row.Owner == protocol.ImportOwner)
	})
	for _, bucket := range candidates {
		policy, err := state.BucketSetting(r, bucket, kind)
		if err != nil {
			return nil, err
		}
		if _, isClosed := importrecord.ClosedBy(policy.GetValue()); isClosed {
			closed = append(closed, bucket)
		}
	}
	return closed, err
}
