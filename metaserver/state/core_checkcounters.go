package state

import (
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Recount counts all rows, one at a time. The counters that apply maintains must equal the
// result.
func Recount(r Reader) (*pb.Counters, error) {
	cluster, err := ClusterRow(r)
	if err != nil {
		return nil, err
	}
	c := newCounters()
	counts := []func() error{
		func() error {
			return scanRows(r, []byte{tableBlocks}, func(key []byte, b *record.Block) bool {
				countBlock(c, tallyOf(b), 1)
				if thresholdsFor(cluster, key[1:]).forBlock(b).lacksCopies(b) {
					c.UnderReplicatedBlocks++
				}
				return true
			})
		},
		func() error {
			return scanRows(r, []byte{tableStripes}, func(_ []byte, s *record.Stripe) bool { f := stripeFootprintOf(s); f.count(c, 1); return true })
		},
		func() error {
			return scanRows(r, []byte{tableObjects}, func(_ []byte, o *record.Object) bool { countObject(c, AreaCurrent, o, 1); return true })
		},
		func() error {
			return scanRows(r, []byte{tableHistory}, func(_ []byte, o *record.Object) bool { countObject(c, AreaHistory, o, 1); return true })
		},
		func() error {
			return scanRows(r, []byte{tableTrash}, func(_ []byte, t *record.Trashed) bool { countObject(c, AreaTrash, trashedObject(t), 1); return true })
		},
		func() error {
			return scanRows(r, []byte{tableSpans}, func(_ []byte, s *record.Span) bool {
				if s.Owns {
					countObject(c, AreaSnapshot, spanObject(s), 1)
				}
				return true
			})
		},
		func() error {
			return scanRows(r, []byte{tableJobs}, func(_ []byte, j *record.Job) bool { countJob(c, j.BlockCount-j.Cursor, 1); return true })
		},
		func() error {
			return scanRows(r, []byte{tableUploads}, func(_ []byte, u *record.Upload) bool { countUpload(c, u); return true })
		},
		func() error {
			return scanRows(r, []byte{tablePrefixJobs}, func(_ []byte, j *record.PrefixJob) bool { countPrefixJob(c, j); return true })
		},
		func() error {
			return r.Scan([]byte{tableAudit}, prefixEnd([]byte{tableAudit}), func(key, value []byte) bool { countAuditRow(c, key, value, 1); return true })
		},
		func() error {
			return r.Scan([]byte{tableSessions}, prefixEnd([]byte{tableSessions}), func(_, _ []byte) bool { c.Sessions++; return true })
		},
		func() error {
			return r.Scan([]byte{tableHolds}, prefixEnd([]byte{tableHolds}), func(_, _ []byte) bool { c.Holds++; return true })
		},
	}
	for _, count := range counts {
		if err := count(); err != nil {
			return nil, err
		}
	}
	return c, nil
}

func countPrefixJob(c *pb.Counters, j *record.PrefixJob) {
	if j.State == record.PrefixJob_RUNNING {
		c.PrefixJobs++
	}
}

func countUpload(c *pb.Counters, u *record.Upload) {
	if !u.Closed {
		c.Uploads++
	}
}
