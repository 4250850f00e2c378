package state

import (
	"bytes"

	"github.com/ashlar/ashlar/internal/logging/auditlog"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Limits for one page of an audit log listing: the rows scanned, and the bytes after which the page ends.
const (
	maxAuditScan  = 20_000
	maxAuditBytes = 1 << 20
)

func validateAudit(q *pb.AuditRequest) error {
	if len(q.Hash) != 0 && len(q.Hash) != protocol.HashSize {
		return protocol.Errorf(protocol.InvalidArgument, "a hash must have %d bytes, not %d", protocol.HashSize, len(q.Hash))
	}
	if q.Bucket == "" {
		if q.Name != "" || q.Prefix != "" {
			return protocol.Errorf(protocol.InvalidArgument, "to select an object, give both its bucket and its name")
		}
		return nil
	}
	if err := validatePrefix(q.Bucket, q.Prefix); err != nil || q.Name == "" {
		return err
	}
	if q.Prefix != "" {
		return protocol.Errorf(protocol.InvalidArgument, "give either the name of an object or a prefix, not both")
	}
	return protocol.CheckName(q.Name)
}

// ListAuditRows returns one page of audit rows, oldest first. They come after the row
// that the request names, and match its filters. If there are more rows, more is set and
// next says where to continue. A limit of zero or above protocol.MaxAuditPage means
// protocol.MaxAuditPage.
func ListAuditRows(r Reader, q *pb.AuditRequest) (*pb.AuditAnswer, error) {
	if err := validateAudit(q); err != nil {
		return nil, err
	}
	cluster, err := ClusterRow(r)
	if err != nil {
		return nil, err
	}
	ans := &pb.AuditAnswer{Version: VersionToPB(PresentVersion(cluster)), Filtered: true}
	if len(cluster.AuditFirst) == 0 {
		return ans, nil
	}
	page := &auditPage{r: r, q: q, ans: ans, limit: int(q.Limit), names: map[string]string{}}
	if q.Limit == 0 || q.Limit > protocol.MaxAuditPage {
		page.limit = protocol.MaxAuditPage
	}
	if q.Summaries {
		ans.OldestSummary, ans.OldestSummaryUnixMs = page.readTable([]byte{tableAuditSummaries})
	}
	ans.Oldest, ans.OldestUnixMs = page.readTable(cluster.AuditFirst)
	return ans, page.err
}

// auditPage fills one response.
type auditPage struct {
	r                    Reader
	q                    *pb.AuditRequest
	ans                  *pb.AuditAnswer
	limit, scanned, size int
	// names has the present names of the keys that were looked up.
	names map[string]string
	err   error
}

// readTable adds the rows of the table that begins at first, and returns the version and time of its oldest row.
func (p *auditPage) readTable(first []byte) (oldest *pb.Version, atUnixMs int64) {
	p.scan(first, func(row *pb.AuditRow, _ int) bool {
		oldest, atUnixMs = row.Version, row.AtUnixMs
		return false
	})
	if p.q.After != nil {
		after := append(keyAudit(VersionFromPB(p.q.After), p.q.AfterSequence), 0)
		after[0] = first[0]
		if bytes.Compare(after, first) > 0 {
			first = after
		}
	}
	p.scan(first, p.add)
	return oldest, atUnixMs
}

func (p *auditPage) scan(lower []byte, fn func(row *pb.AuditRow, size int) bool) {
	p.noteError(p.r.Scan(lower, prefixEnd(lower[:1]), func(key, value []byte) bool {
		row := &pb.AuditRow{}
		p.noteError(decode(key, value, row))
		at, sequence, err := splitAuditKey(key[1:])
		p.noteError(err)
		row.Version, row.Sequence = VersionToPB(at), sequence
		return p.err == nil && fn(row, len(value))
	}))
}

func (p *auditPage) add(row *pb.AuditRow, size int) bool {
	if p.scanned == maxAuditScan || len(p.ans.Rows) == p.limit || p.size >= maxAuditBytes {
		p.ans.More = true
		return false
	}
	p.scanned++
	p.ans.Next, p.ans.NextSequence = row.Version, row.Sequence
	row.ByKeyName, row.KeyName = p.nameKey(auditlog.SenderKey(row), row.ByKeyName), p.nameKey(row.Key, row.KeyName)
	if auditlog.Matches(p.q, row) {
		p.ans.Rows = append(p.ans.Rows, row)
		p.size += size
	}
	return true
}

// nameKey prefers the name that a row has recorded, unless the request asks for the key's present name.
func (p *auditPage) nameKey(id, recorded string) string {
	name, isKnown := p.names[id]
	if !isKnown && id != "" {
		key := &record.Key{}
		_, err := load(p.r, keyClientKey(id), key)
		p.noteError(err)
		name, p.names[id] = key.Name, key.Name
	}
	if recorded == "" || name != "" && name == p.q.Who {
		return name
	}
	return recorded
}

func (p *auditPage) noteError(err error) {
	if p.err == nil {
		p.err = err
	}
}
