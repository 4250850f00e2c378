package export

import (
	"cmp"
	"slices"

	"github.com/ashlar/ashlar/internal/backup/fingerprint"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// maxEndedRanges bounds summary.Ended. Leaving a range out can only delay the deletion of its files.
const maxEndedRanges = 4

// summary describes the entries below a page, so that a run can tell without reading them whether it must.
type summary struct {
	First string `json:"first"`
	// These cover the entries of the latest run.
	Fingerprint fingerprint.Sum `json:"fingerprint,omitzero"`
	Versions    int64           `json:"versions,omitempty"`
	Objects     int64           `json:"objects,omitempty"`
	Bytes       int64           `json:"bytes,omitempty"`
	// Retry means that one of them lacks its content, its plain file or its table of parts.
	Retry bool `json:"retry,omitempty"`
	// Incomplete means that an entry of any run lacks its content.
	Incomplete bool `json:"incomplete,omitempty"`
	// Weight is the cost of verifying all entries.
	Weight int64 `json:"weight"`
	// Ended has the ranges of runs of those ended entries that will expire first.
	Ended []runRange `json:"ended,omitempty"`
	// MinPath and MaxPath bound namer.fold of the plain files.
	MinPath string `json:"min_path,omitempty"`
	MaxPath string `json:"max_path,omitempty"`
}

type runRange struct {
	From  int64 `json:"from"`
	Until int64 `json:"until"`
}

func (e Entry) fingerprint() fingerprint.Sum {
	v := fingerprint.Version{
		Name: e.Name, First: e.LogVersion, Latest: e.Latest, DeleteMarker: e.DeleteMarker, Size: uint64(e.Size), Digest: e.Digest,
		Attributes: &pb.Attributes{Tags: e.Tags.ToWire(), Acl: e.ACL.ToWire(), Owner: e.Owner},
		Lock:       &pb.ObjectLock{Mode: pb.LockMode(e.Lock.Mode), LegalHold: e.Lock.LegalHold},
	}
	if !e.Modified.IsZero() {
		v.ModifiedUnixMs = e.Modified.UnixMilli()
	}
	if !e.Lock.Until.IsZero() {
		v.Lock.RetainUntilUnixMs = e.Lock.Until.UnixMilli()
	}
	return v.Sum()
}

func (r *Reader) needsRetry(e Entry) bool {
	if e.Until != 0 || e.DeleteMarker {
		return false
	}
	lacksPartTable := e.PartTable == nil && protocol.PartTableName(e.Bucket, e.Name, e.Metadata[protocol.PartTableKey]) != ""
	return e.lacksContent() || lacksPartTable || e.Path == "" && r.wantsPlainFile(e)
}

func (r *Reader) summarize(e Entry) summary {
	folded := (&namer{portable: r.manifest.PortableNames}).fold(e.Path)
	s := summary{First: e.Name, Retry: r.needsRetry(e), Incomplete: e.lacksContent(), Weight: weightOf(1, e.Size), MinPath: folded, MaxPath: folded}
	if e.Until != 0 {
		s.Ended = []runRange{{e.From, e.Until}}
		return s
	}
	s.Fingerprint, s.Versions, s.Bytes = e.fingerprint(), 1, e.Size
	if e.isCurrent() {
		s.Objects = 1
	}
	return s
}

// add includes entries that follow those of s.
func (s *summary) add(next summary) {
	s.First = cmp.Or(s.First, next.First)
	s.Fingerprint.Add(next.Fingerprint)
	s.Versions += next.Versions
	s.Objects += next.Objects
	s.Bytes += next.Bytes
	s.Weight += next.Weight
	s.Retry = s.Retry || next.Retry
	s.Incomplete = s.Incomplete || next.Incomplete
	if next.MinPath != "" {
		s.MinPath, s.MaxPath = min(cmp.Or(s.MinPath, next.MinPath), next.MinPath), max(s.MaxPath, next.MaxPath)
	}
	if len(next.Ended) > 0 {
		s.Ended = firstToExpire(slices.Concat(s.Ended, next.Ended))
	}
}

// firstToExpire leaves out each range that contains another, because it cannot expire before that one.
func firstToExpire(ranges []runRange) (first []runRange) {
	slices.SortFunc(ranges, func(a, b runRange) int { return cmp.Or(cmp.Compare(a.Until, b.Until), cmp.Compare(b.From, a.From)) })
	for _, r := range ranges {
		if n := len(first); n == 0 || n < maxEndedRanges && r.From > first[n-1].From {
			first = append(first, r)
		}
	}
	return first
}

// hasExpired reports whether there is an entry that none of the runs needs.
func (s summary) hasExpired(runs runList) bool {
	return slices.ContainsFunc(s.Ended, func(r runRange) bool { return !runs.need(Entry{From: r.From, Until: r.Until}) })
}
