package state

import (
	"bytes"
	"strings"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func validateList(q *pb.ListRequest) error {
	if q.Bucket != "" {
		if err := protocol.CheckBucket(q.Bucket); err != nil {
			return err
		}
	}
	for _, s := range []string{q.Prefix, q.Delimiter, q.After} {
		if err := protocol.CheckPrefix(s); err != nil {
			return err
		}
	}
	return nil
}

// ListObjects returns one page of object names and common prefixes, in name order. If
// a name has the delimiter after the prefix, the response has only its part up to the
// delimiter, once for all such names. after is where the previous page ended: a name, or a
// common prefix whose names are all skipped. Without a bucket, ListObjects lists the
// buckets as prefixes. A limit of zero or above protocol.MaxListPage means
// protocol.MaxListPage.
func ListObjects(r Reader, q *pb.ListRequest) (*pb.ListAnswer, error) {
	if err := validateList(q); err != nil {
		return nil, err
	}
	cluster, err := ClusterRow(r)
	if err != nil {
		return nil, err
	}
	l := &lister{r: r, q: q, limit: int(q.Limit), answer: &pb.ListAnswer{Version: VersionToPB(PresentVersion(cluster))}}
	if q.Limit == 0 || q.Limit > protocol.MaxListPage {
		l.limit = protocol.MaxListPage
	}
	switch {
	case q.At != nil:
		err = l.listPast(cluster)
	case q.Bucket == "":
		l.answer.Prefixes, l.answer.Next, err = listBucketNames(r, q.Prefix, q.After, q.Limit, false)
	default:
		err = l.listCurrent(cluster)
	}
	return l.answer, err
}

// lister collects one page of an object listing.
type lister struct {
	r      Reader
	q      *pb.ListRequest
	limit  int
	answer *pb.ListAnswer
	// last is the last object name or common prefix added to this page of the listing.
	last string
	// row is reused for each object, because the answer takes only its fields.
	row record.Object
}

func (l *lister) isFull() bool { return len(l.answer.Objects)+len(l.answer.Prefixes) >= l.limit }

// listObjects lists the names below the prefix. After a common prefix it skips all other
// names that have it.
func (l *lister) listObjects() error {
	lower, upper := l.scanBounds()
	for bytes.Compare(lower, upper) < 0 {
		var rolled string
		var failed error
		err := l.r.Scan(lower, upper, func(key, value []byte) bool {
			_, name := splitObjectKey(key)
			rolled = l.commonPrefix(name)
			if l.isFull() {
				l.answer.Next, rolled = l.last, ""
				return false
			}
			if rolled != "" {
				return false
			}
			failed = l.addObject(name, key, value)
			return failed == nil
		})
		if err == nil {
			err = failed
		}
		if err != nil || rolled == "" {
			return err
		}
		l.answer.Prefixes = append(l.answer.Prefixes, rolled)
		l.last = rolled
		lower = prefixEnd(keyObject(l.q.Bucket, rolled))
	}
	return nil
}

// scanBounds returns the keys where the scan begins and ends.
func (l *lister) scanBounds() (lower, upper []byte) {
	lower = keyObject(l.q.Bucket, l.q.Prefix)
	upper = prefixEnd(lower)
	if l.q.After < l.q.Prefix || l.q.After == "" {
		return lower, upper
	}
	if !strings.HasPrefix(l.q.After, l.q.Prefix) {
		return upper, upper
	}
	if l.commonPrefix(l.q.After) == l.q.After {
		return prefixEnd(keyObject(l.q.Bucket, l.q.After)), upper
	}
	return append(keyObject(l.q.Bucket, l.q.After), 0), upper
}

// commonPrefix returns the part of name up to the delimiter after the prefix, or "" if
// there is none.
func (l *lister) commonPrefix(name string) string {
	if l.q.Delimiter == "" || !strings.HasPrefix(name, l.q.Prefix) {
		return ""
	}
	rest := name[len(l.q.Prefix):]
	at := strings.Index(rest, l.q.Delimiter)
	if at < 0 {
		return ""
	}
	return name[:len(l.q.Prefix)+at+len(l.q.Delimiter)]
}

func (l *lister) addObject(name string, key, value []byte) error {
	l.row.Reset()
	if err := decodeSharingInline(key, value, &l.row); err != nil {
		return err
	}
	l.answer.Objects = append(l.answer.Objects, objectInfo(l.q.Bucket, name, &l.row))
	l.last = name
	return nil
}
