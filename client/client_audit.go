package client

import (
	"context"
	"iter"
	"math"
	"time"

	"github.com/ashlar/ashlar/client/internal/meta"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// AuditFilter selects rows of the audit log; zero fields match every row.
type AuditFilter struct {
	// Hash matches rows about this block.
	Hash Hash
	// Bucket and Name match rows about a deleted or replaced object. Name needs Bucket.
	Bucket, Name string
	Kinds        []pb.AuditKind
	// Since skips rows that were recorded before this metadata version.
	Since Version
	// Prefix matches rows about the objects whose names begin with it. It needs Bucket, and excludes Name.
	Prefix string
	// Who matches rows by or about a key (its id or name), a user or role, a certificate, or an IP address.
	Who string
	// From and Until match the rows of a period. Until is not part of it.
	From, Until time.Time
	// Summaries adds what is left of the rows that the log has dropped: the changes by operators, and the first row of
	// each burst of one sender, bucket and kind. Its field Omitted counts the rest of the burst.
	Summaries bool
}

// Audit iterates over the rows of the audit log, oldest first. Each row says what was
// deleted, by whom and why. Audit requests pages as needed. An error ends the iteration
// and comes with a nil row. The cluster keeps a limited number of rows
// (protocol.MaxAuditRows, MaxAuditBytes).
func (c *Client) Audit(ctx context.Context, f AuditFilter) iter.Seq2[*pb.AuditRow, error] {
	return func(yield func(*pb.AuditRow, error) bool) {
		q := &pb.AuditRequest{Bucket: f.Bucket, Name: f.Name, Kinds: f.Kinds, Prefix: f.Prefix, Who: f.Who, Summaries: f.Summaries}
		if !f.From.IsZero() {
			q.FromUnixMs = f.From.UnixMilli()
		}
		if !f.Until.IsZero() {
			q.UntilUnixMs = max(f.Until.UnixMilli(), 1)
		}
		if !f.Hash.IsZero() {
			q.Hash = f.Hash[:]
		}
		if !f.Since.IsZero() {
			before := f.Since
			if before.Counter > 0 {
				before.Counter--
			}
			q.After, q.AfterSequence = pbversion.To(before), math.MaxUint32
		}
		for {
			ans := &pb.AuditAnswer{}
			err := c.Ask(ctx, protocol.PathAudit, q, ans)
			if err != nil {
				yield(nil, err)
				return
			}
			for _, row := range ans.GetRows() {
				if !yield(row, nil) {
					return
				}
			}
			if !ans.GetMore() {
				return
			}
			q.After, q.AfterSequence = ans.GetNext(), ans.GetNextSequence()
		}
	}
}

// ForKey returns a context for changes made on behalf of another access key, as an S3 gateway makes them for its
// clients. The audit log then also names that key, provided that the Client has operator rights and the cluster uses
// TLS.
func ForKey(ctx context.Context, id string) context.Context { return meta.ForKey(ctx, id) }
