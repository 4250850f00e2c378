package state

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/backup/fingerprint"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// maxFingerprintRows bounds the rows of each table that one page of fingerprints reads, apart from those of its last name.
const maxFingerprintRows = 10 * protocol.MaxListPage

// ListFingerprints returns one page of the fingerprints of a bucket's versions and delete markers.
func ListFingerprints(r Reader, q *pb.FingerprintRequest) (*pb.FingerprintAnswer, error) {
	if err := validateFingerprints(q); err != nil {
		return nil, err
	}
	cluster, err := ClusterRow(r)
	if err != nil {
		return nil, err
	}
	s := &fingerprintScan{r: r, q: q}
	s.bucket, err = BucketRow(r, q.Bucket)
	err = cmp.Or(err, guardOwnRows(r, cluster, q.Bucket))
	tables := []byte{tableObjects, tableHistory}
	if q.At != nil {
		tables = append(tables, endedTables...)
		err = cmp.Or(err, CheckReadable(r, cluster, q.Bucket, VersionFromPB(q.At)))
	}
	for _, table := range tables {
		if err == nil {
			err = s.scan(table)
		}
	}
	if err != nil {
		return nil, err
	}
	return s.answer(), nil
}

func validateFingerprints(q *pb.FingerprintRequest) error {
	if len(q.Ends) == 0 || len(q.Ends) > protocol.MaxListPage {
		return protocol.Errorf(protocol.InvalidArgument, "a request for fingerprints must have 1 to %d ranges, not %d", protocol.MaxListPage, len(q.Ends))
	}
	previous := q.After
	for i, end := range q.Ends {
		if err := protocol.CheckPrefix(end); err != nil {
			return err
		}
		if isOpen := end == ""; isOpen && i < len(q.Ends)-1 || !isOpen && end < previous {
			return protocol.Errorf(protocol.InvalidArgument, "the ranges must be in ascending order, but %s follows %s", protocol.Quote(end), protocol.Quote(previous))
		}
		previous = end
	}
	return cmp.Or(protocol.CheckBucket(q.Bucket), protocol.CheckPrefix(q.After))
}

// fingerprintScan reads one table after another, which is several times faster than merging them.
type fingerprintScan struct {
	r      Reader
	q      *pb.FingerprintRequest
	bucket *record.Bucket
	names  []namedSum
	// next is the lowest name at which a table has reached its limit, or empty.
	next string
}

type namedSum struct {
	name string
	sum  fingerprint.Sum
}

func (s *fingerprintScan) scan(table byte) error {
	upper := prefixEnd(keyOfName(table, s.q.Bucket, ""))
	if end := cmp.Or(s.next, s.q.Ends[len(s.q.Ends)-1]); end != "" {
		upper = keyAfterName(table, s.q.Bucket, end)
	}
	left := maxFingerprintRows
	if s.q.EachName {
		left = protocol.MaxListPage
	}
	var last string
	var failed error
	err := s.r.Scan(keyAfterName(table, s.q.Bucket, s.q.After), upper, func(key, value []byte) bool {
		var name string
		if table == tableObjects {
			_, name = splitObjectKey(key)
		} else if _, name, _, failed = splitVersionKey(key); failed != nil {
			return false
		}
		if name != last {
			if left <= 0 {
				s.next = last
				return false
			}
			s.names = append(s.names, namedSum{name: name})
		}
		last = name
		left--
		failed = s.addRow(&s.names[len(s.names)-1], key, value)
		return failed == nil
	})
	return cmp.Or(err, failed)
}

func (s *fingerprintScan) addRow(to *namedSum, key, value []byte) error {
	at := VersionFromPB(s.q.At)
	unmatched := fingerprint.Version{Name: to.name} // No real version lacks a log version.
	if key[0] != tableObjects && key[0] != tableHistory {
		span, err := decodeSpan(key, value)
		if at.Less(VersionFromPB(span.Ended)) {
			to.sum.Add(unmatched.Sum())
		}
		return err
	}
	var o record.Object
	if err := decodeSharingInline(key, value, &o); err != nil {
		return err
	}
	v := fingerprint.Version{
		Name: to.name, First: FirstVersion(&o), ModifiedUnixMs: o.ModifiedUnixMs, Latest: o.Replaced == nil, DeleteMarker: o.DeleteMarker,
		Size: o.Size, Lock: lockInfo(o.Lock),
	}
	copy(v.Digest[:], o.Digest)
	if mayHaveAttributes(&o) {
		v.Attributes = AttributesOf(s.bucket, &o)
	}
	if s.q.At != nil && at.Less(VersionFromPB(o.Version)) {
		v = unmatched
	}
	to.sum.Add(v.Sum())
	return nil
}

func (s *fingerprintScan) answer() *pb.FingerprintAnswer {
	answer := &pb.FingerprintAnswer{Next: s.next}
	names := slices.DeleteFunc(s.names, func(n namedSum) bool { return n.sum == fingerprint.Sum{} || s.next != "" && n.name > s.next })
	slices.SortFunc(names, func(a, b namedSum) int { return strings.Compare(a.name, b.name) })
	ends := s.q.Ends
	if s.q.EachName {
		for _, n := range names {
			answer.Names = append(answer.Names, n.name)
		}
		answer.Names = slices.Compact(answer.Names)
		ends = answer.Names
	}
	for _, end := range ends {
		var sum fingerprint.Sum
		for ; len(names) > 0 && (end == "" || names[0].name <= end); names = names[1:] {
			sum.Add(names[0].sum)
		}
		answer.Fingerprints = append(answer.Fingerprints, sum[:])
	}
	return answer
}
