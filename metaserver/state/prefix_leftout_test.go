package state_test

import (
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/pb"
)

func sampleCopyWithParts() *record.Command {
	for _, c := range allSamples() {
		if q := c.GetCommit(); q != nil {
			q.PartsFrom = &pb.ObjectVersion{Bucket: "source", Name: "name"}
			return c
		}
	}
	panic("no sample is a commit")
}

func sampleRowsLeftOut() []sample {
	counts := &pb.LeftOut{Tags: 1, Acl: 2, Owner: 3, Retention: 4, LegalHold: 5}
	return []sample{
		{"prefix job that has left out", &record.PrefixJob{Copy: &pb.PrefixCopy{LeftOut: counts}}},
		{"result of an undelete that has left out", &record.Result{Body: &record.Result_Undelete{Undelete: &pb.UndeleteAnswer{LeftOut: counts}}}},
	}
}
