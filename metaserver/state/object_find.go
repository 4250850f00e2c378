package state

import (
	"cmp"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// findUnit is how many bytes read or compared are charged as one row against a search's row limit.
const findUnit = 4 << 10

func validateFind(q *pb.FindRequest) error {
	return cmp.Or(
		protocol.CheckBucket(q.Bucket), protocol.CheckPrefix(q.Prefix), protocol.CheckPrefix(q.After),
		protocol.CheckTags(q.Tags, protocol.MaxObjectTags), protocol.CheckPattern(q.Pattern),
	)
}

// FindObjects returns one page of the current objects that meet all conditions of a request, in name order. If the
// request filters by tags, the results include their tags. A page ends early after protocol.MaxFindRows, so it may be
// empty and still have a next one.
func FindObjects(r Reader, q *pb.FindRequest) (*pb.ListAnswer, error) {
	if err := validateFind(q); err != nil {
		return nil, err
	}
	cluster, err := ClusterRow(r)
	if err != nil {
		return nil, err
	}
	a := readingApplier(r, cluster)
	if err := cmp.Or(a.guardLevel(3), guardOwnRows(r, cluster, q.Bucket)); err != nil {
		return nil, err
	}
	s := &search{r: r, q: q, from: q.Prefix, answer: &pb.ListAnswer{Version: VersionToPB(PresentVersion(cluster))}}
	if q.After >= q.Prefix && q.After != "" {
		s.from = q.After + "\x00"
	}
	if len(q.Tags) > 0 {
		if err := a.guardTagsInLog(q.Bucket); err != nil {
			return nil, err
		}
		if cluster.UsageCounted { // until then, the index lacks older objects
			return s.answer, s.walkIndex()
		}
	}
	return s.answer, s.walkObjects()
}

// guardTagsInLog refuses a search by tags if the tag index may be incomplete, because the bucket still has tags in the
// gateways' legacy format. A bucket that does not exist, or that has the trash of a former owner, has no such tags.
func (a *applier) guardTagsInLog(bucket string) error {
	_, refusal := a.createdBucket(bucket)
	if kind := protocol.KindOf(refusal); kind == protocol.NoSuchBucket || kind == protocol.PreconditionFailed {
		refusal = nil
	}
	return cmp.Or(a.err, refusal)
}

// search collects one page of the results of FindObjects.
type search struct {
	r Reader
	q *pb.FindRequest
	// from is the lowest object name that this page of results may contain.
	from   string
	answer *pb.ListAnswer
	// rows is the number of rows charged to the search so far, and bytes the size of the response.
	rows, bytes int
}

func (s *search) isFull() bool {
	limit := min(cmp.Or(s.q.Limit, protocol.MaxListPage), protocol.MaxListPage)
	return len(s.answer.Objects) >= int(limit) || s.rows >= protocol.MaxFindRows || s.bytes >= protocol.MaxFindBytes
}

// scan calls fn for each row whose key is base followed by an object name with the request's prefix, starting at the
// name given in from.
func (s *search) scan(base []byte, from string, fn func(name string, value []byte) bool) error {
	lower, upper := slices.Concat(base, []byte(from)), prefixEnd(slices.Concat(base, []byte(s.q.Prefix)))
	if string(lower) >= string(upper) {
		return nil
	}
	return s.r.Scan(lower, upper, func(key, value []byte) bool { return fn(string(key[len(base):]), value) })
}

func (s *search) walkObjects() error {
	var last string
	var failed error
	err := s.scan(keyObject(s.q.Bucket, ""), s.from, func(name string, value []byte) bool {
		if s.isFull() {
			s.answer.Next = last
			return false
		}
		last, failed = name, s.examine(name, value)
		return failed == nil
	})
	return cmp.Or(err, failed)
}

// walkIndex finds the objects that have all requested tags, by intersecting the tags' sorted name lists. Each round
// skips ahead to the greatest next name in any list. So it takes at most twice as many rounds as the rarest tag has
// objects.
func (s *search) walkIndex() error {
	bases := make([][]byte, len(s.q.Tags))
	for i, tag := range s.q.Tags {
		bases[i] = keyOfTag(s.q.Bucket, tag)
	}
	for from := s.from; ; {
		name, inAll, err := s.seekAll(bases, from)
		if err != nil || name == "" {
			return err
		}
		// If the page of results is full, the next page resumes after this name, so examine it even if it is not known
		// to have all tags.
		if from = name; !inAll && !s.isFull() {
			continue
		}
		value, found, err := s.r.Get(keyObject(s.q.Bucket, name))
		if err == nil && !found {
			err = protocol.Errorf(protocol.Corrupt, "the tag index of bucket %s names %s, which is missing", s.q.Bucket, protocol.Quote(name))
		}
		if err == nil {
			err = s.examine(name, value)
		}
		if err != nil {
			return err
		}
		if s.isFull() {
			s.answer.Next = name
			return nil
		}
		from += "\x00"
	}
}

// seekAll is one round of walkIndex. It returns the next candidate: no name in [from, name) has all tags. inAll reports
// that name has them all. name is empty if a tag has no more objects.
func (s *search) seekAll(bases [][]byte, from string) (name string, inAll bool, err error) {
	inAll = true
	for i, base := range bases {
		name = ""
		s.rows++
		if err = s.scan(base, from, func(next string, _ []byte) bool { name = next; return false }); err != nil || name == "" {
			return "", false, err
		}
		inAll, from = inAll && (i == 0 || name == from), name
	}
	return name, inAll, nil
}

// examine adds an object to the page if it meets all conditions.
func (s *search) examine(name string, value []byte) error {
	q := s.q
	s.rows += 1 + (len(value)+len(q.Pattern)*len(name))/findUnit
	if !protocol.MatchBelow(q.Pattern, q.Prefix, name) {
		return nil
	}
	o := &record.Object{}
	if err := decodeSharingInline(keyObject(q.Bucket, name), value, o); err != nil {
		return err
	}
	switch {
	case o.Size < q.MinSize, q.SizeBelow > 0 && o.Size >= q.SizeBelow:
		return nil
	case q.ModifiedSinceUnixMs != nil && o.ModifiedUnixMs < *q.ModifiedSinceUnixMs,
		q.ModifiedBeforeUnixMs != nil && o.ModifiedUnixMs >= *q.ModifiedBeforeUnixMs:
		return nil
	}
	info := objectInfo(q.Bucket, name, o)
	if len(q.Tags) > 0 {
		tags := indexedTags(q.Bucket, o)
		for _, wanted := range q.Tags {
			if !slices.ContainsFunc(tags, func(t *pb.Meta) bool { return isSamePair(t, wanted) }) {
				return nil
			}
		}
		info.Attributes = &pb.Attributes{Owner: info.Attributes.GetOwner(), Tags: &pb.Tags{Tags: tags}}
	}
	s.answer.Objects, s.bytes = append(s.answer.Objects, info), s.bytes+info.SizeVT()
	return nil
}
