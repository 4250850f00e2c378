package audit

import (
	"cmp"
	"strings"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/internal/logging/auditlog"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// filter has the fields of the form.
type filter struct{ Bucket, Name, Kind, Who, Since, Until, Hash string }

func readFilter(r *web.Request) filter {
	trimmed := func(field string) string { return strings.TrimSpace(r.FormValue(field)) }
	return filter{
		Bucket: trimmed("bucket"), Name: r.FormValue("name"), Kind: trimmed("kind"), Hash: trimmed("hash"),
		Who: cmp.Or(trimmed("who"), trimmed("key")), Since: trimmed("since"), Until: trimmed("until"),
	}
}

func (f filter) IsSet() bool { return f != filter{} }

func (f filter) request() (*pb.AuditRequest, error) {
	q := &pb.AuditRequest{Bucket: f.Bucket, Who: f.Who}
	q.Name, q.Prefix = auditlog.SplitObject(f.Name)
	now := time.Now().UTC()
	if f.Since != "" {
		since, err := text.ParsePast(f.Since, now)
		if err != nil {
			return nil, protocol.Errorf(protocol.InvalidArgument, "%w", err)
		}
		q.FromUnixMs = since.UnixMilli()
	}
	if f.Until != "" {
		until, err := report.ParseAuditUntil(f.Until, now)
		if err != nil {
			return nil, protocol.Errorf(protocol.InvalidArgument, "%w", err)
		}
		q.UntilUnixMs = max(until.UnixMilli(), 1)
	}
	if f.Name != "" && f.Bucket == "" {
		return nil, protocol.Errorf(protocol.InvalidArgument, "name the bucket of the object too")
	}
	if f.Hash != "" {
		hash, err := protocol.ParseHash(f.Hash)
		if err != nil {
			return nil, err
		}
		q.Hash = hash[:]
	}
	if f.Kind != "" && f.Kind != "all" {
		kind, err := report.ParseAuditKind(f.Kind)
		if err != nil {
			return nil, err
		}
		q.Kinds = []pb.AuditKind{kind}
	}
	return q, nil
}

// keeps leaves out the routine rows, which would drown out the others, unless the filter names a kind or a block.
func (f filter) keeps(r *pb.AuditRow) bool {
	return f.Kind != "" || f.Hash != "" || !auditlog.IsRoutine(r.GetKind())
}
