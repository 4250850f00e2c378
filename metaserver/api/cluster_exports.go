package api

import (
	"cmp"
	"slices"

	"github.com/ashlar/ashlar/internal/backup/exportrecord"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// LastExports returns the record of each export target, sorted by target.
func LastExports(r state.Reader) (all []*pb.LastExport, err error) {
	q := &pb.ListRequest{Bucket: protocol.GatewayBucket, Prefix: exportrecord.Prefix}
	for read := 0; read < exportrecord.MaxTargets; {
		page, err := state.ListObjects(r, q)
		if err != nil {
			return nil, err
		}
		for _, o := range page.GetObjects() {
			for _, m := range o.GetUserMetadata() {
				if e := exportrecord.Decode(o.GetName(), m.GetValue()); e != nil && m.GetKey() == exportrecord.Key {
					e.RecordedUnixMs = cmp.Or(e.GetCompletedUnixMs(), o.GetModifiedUnixMs())
					all = append(all, e)
				}
			}
		}
		if read, q.After = read+len(page.GetObjects()), page.GetNext(); q.After == "" {
			break
		}
	}
	slices.SortFunc(all, func(x, y *pb.LastExport) int { return cmp.Compare(x.GetTarget(), y.GetTarget()) })
	return all, nil
}
