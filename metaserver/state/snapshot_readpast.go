package state

import (
	"bytes"
	"cmp"

	"github.com/ashlar/ashlar/internal/backup/pointintime"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// maxPastNames bounds the names that one page of a point-in-time listing examines. It skips names that had no object
// then, so a page may be short.
const maxPastNames = 10 * protocol.MaxListPage

// endedTables hold the history entries (spans) of objects that are no longer current.
const endedTables = string(tableTrash) + string(tableSpans)

// decodeSpan decodes a row of one of endedTables.
func decodeSpan(key, value []byte) (*record.Span, error) {
	if key[0] == tableTrash {
		t := &record.Trashed{}
		err := decode(key, value, t)
		return spanOfTrashed(t), err
	}
	s := &record.Span{}
	return s, decode(key, value, s)
}

// judgeSpan examines a history entry that began no later than the version at. It returns the object if it was current
// at that version. isLast is false if an older row of the table may still match, because this object was never current.
func judgeSpan(key, value []byte, at protocol.Version) (o *record.Object, isLast bool, err error) {
	s, err := decodeSpan(key, value)
	if o := spanObject(s); err == nil && o.DeleteMarker {
		return nil, o.First == nil, nil // Creating a marker ends all older spans; restoring one does not.
	}
	ended := VersionFromPB(s.Ended)
	if err == nil && at.Less(ended) {
		return spanObject(s), true, nil
	}
	return nil, err != nil || VersionFromPB(spanObject(s).Version).Less(ended), err
}

// FindAt returns the object that was current at a version, with its attributes of that time, or nil if there was none.
// The result is valid only if checkPast accepts the version, which may stand for a time.
func FindAt(r Reader, bucket, name string, at protocol.Version) (*record.Object, error) {
	o, err := findRowAt(r, bucket, name, at)
	return rewindAttributes(o, at), err
}

// pastFinder is FindAt or findRowAt.
type pastFinder func(r Reader, bucket, name string, at protocol.Version) (*record.Object, error)

// findRowAt is FindAt with the last attributes of the object. Authorization needs those, so that a later tag or ACL can
// close the past too.
func findRowAt(r Reader, bucket, name string, at protocol.Version) (found *record.Object, err error) {
	current, err := FindVersion(r, bucket, name, "")
	if err != nil {
		return nil, err
	}
	if current != nil && isBefore(current.Object, at) {
		return current.Object, nil
	}
	if pointintime.Is(at) {
		return findDated(r, bucket, name, at)
	}
	for _, table := range []byte(endedTables) {
		var failed error
		err = r.Scan(keyOfVersion(table, bucket, name, at), keyAfterName(table, bucket, name), func(key, value []byte) bool {
			var isLast bool
			found, isLast, failed = judgeSpan(key, value, at)
			return !isLast
		})
		if err = cmp.Or(err, failed); found != nil || err != nil {
			break
		}
	}
	return found, err
}

// keyAfterName returns the first key above the rows of one name. No name has a zero byte.
func keyAfterName(table byte, bucket, name string) []byte {
	return append(keyOfName(table, bucket, name), 1)
}

// findStoredAt is FindAt, but fails with NotFound if there was no object. The result has no object lock settings, because
// their history is not kept.
func findStoredAt(r Reader, bucket, name string, at *pb.Version) (*Stored, error) {
	o, err := FindAt(r, bucket, name, VersionFromPB(at))
	if o == nil {
		return nil, cmp.Or(err,
			error(protocol.Errorf(protocol.NotFound, "bucket %s had no object %s at %s", bucket, protocol.Quote(name), text.Moment(VersionFromPB(at)))))
	}
	o.Lock = nil
	return &Stored{Bucket: bucket, Name: name, Area: AreaSnapshot, Object: o}, nil
}

// findSource returns the object whose blocks a command reads, or nil. at is nil for the current state.
func (a *applier) findSource(bucket, name, id string, at *pb.Version) *Stored {
	if at == nil {
		return a.findReadable(bucket, name, id)
	}
	var v *Stored
	err := a.guardPast(bucket, VersionFromPB(at))
	if err == nil {
		v, err = findStoredAt(a, bucket, name, at)
	}
	if protocol.KindOf(err) == protocol.Corrupt {
		a.noteError(err)
	}
	return v
}

// listPast is listObjects as of the earlier log version l.q.At.
func (l *lister) listPast(cluster *record.Cluster) error {
	at := VersionFromPB(l.q.At)
	if err := checkPast(l.r, cluster, l.q.Bucket, at); err != nil {
		return err
	}
	l.answer.At = VersionToPB(at)
	return l.listWalk(newPastWalk(l.r, l.q.Bucket, l.q.Prefix, at), func(o *record.Object) *record.Object { return o })
}

// listWalk lists the point-in-time objects that w yields, each converted by show.
func (l *lister) listWalk(w *pastWalk, show func(*record.Object) *record.Object) error {
	if after := l.q.After; after != "" && l.commonPrefix(after) == after {
		w.skipPrefix(after)
	} else if after != "" {
		w.skipName(after)
	}
	for seen := 1; ; seen++ {
		name, past, _, err := w.next()
		if name == "" {
			return err
		}
		switch rolled := l.commonPrefix(name); {
		case past == nil:
			// Do not end the listing's page at a name that ends with the delimiter: the next page would mistake it for
			// a common prefix that was already listed.
			if seen >= maxPastNames && rolled != name {
				l.answer.Next = name
				return nil
			}
		case l.isFull():
			l.answer.Next = l.last
			return nil
		case rolled != "":
			l.answer.Prefixes, l.last = append(l.answer.Prefixes, rolled), rolled
			w.skipPrefix(rolled)
		default:
			l.answer.Objects, l.last = append(l.answer.Objects, objectInfo(l.q.Bucket, name, show(past))), name
		}
	}
}

// WalkAt calls fn for each object name that has the prefix and is greater than after, until fn returns false. It visits
// every name that has a current object or a history entry. past is the object as of the version at (see FindAt), and
// current is the current object. Either or both may be nil.
func WalkAt(r Reader, bucket, prefix, after string, at protocol.Version, fn func(name string, past, current *record.Object) bool) error {
	w := newPastWalk(r, bucket, prefix, at)
	if after != "" {
		w.skipName(after)
	}
	for {
		if name, past, current, err := w.next(); name == "" || !fn(name, past, current) {
			return err
		}
	}
}

// pastWalk is an iterator that merges the current objects of a prefix and their history entries by name.
type pastWalk struct {
	bucket string
	at     protocol.Version
	// cursors has one cursor for each table. The first reads the current objects.
	cursors []*nameCursor
}

func newPastWalk(r Reader, bucket, prefix string, at protocol.Version) *pastWalk {
	w := &pastWalk{bucket: bucket, at: at}
	tables := append([]byte{tableObjects}, endedTables...)
	if pointintime.Is(at) {
		tables = []byte{tableObjects, tableHistory}
	}
	for _, table := range tables {
		lower := keyOfName(table, bucket, prefix)
		w.cursors = append(w.cursors, &nameCursor{r: r, table: table, lower: lower, upper: prefixEnd(lower)})
	}
	return w
}

func (w *pastWalk) skipName(name string) {
	for _, c := range w.cursors {
		c.skipTo(keyAfterName(c.table, w.bucket, name))
	}
}

func (w *pastWalk) skipPrefix(prefix string) {
	for _, c := range w.cursors {
		c.skipTo(prefixEnd(keyOfName(c.table, w.bucket, prefix)))
		c.names = 0
	}
}

// next returns the next object name, with the object as of w.at and the current object. The name is empty at the end of
// the iteration, and on an error.
func (w *pastWalk) next() (name string, past, current *record.Object, err error) {
	for _, c := range w.cursors {
		if first := c.peek().name; first != "" && (name == "" || first < name) {
			name = first
		}
	}
	for _, c := range w.cursors {
		if name != "" && c.peek().name == name {
			c.names++
			if c.table == tableObjects {
				current = &record.Object{}
				c.err = decode(c.peek().key, c.peek().value, current)
				if isBefore(current, w.at) {
					past = current
				}
			} else if past == nil {
				past = w.findEnded(c, name)
			}
		}
		if c.err != nil {
			return "", nil, nil, c.err
		}
	}
	w.skipName(name)
	return name, rewindAttributes(past, w.at), current, nil
}

func (w *pastWalk) findEnded(c *nameCursor, name string) (found *record.Object) {
	if c.table == tableHistory {
		found, c.err = findDated(c.r, w.bucket, name, w.at)
		return found
	}
	c.skipTo(keyOfVersion(c.table, w.bucket, name, w.at))
	for isLast := false; !isLast && c.peek().name == name; c.ahead = c.ahead[1:] {
		found, isLast, c.err = judgeSpan(c.peek().key, c.peek().value, w.at)
	}
	return found
}

// nameCursor iterates over the rows of one table by object name. Its read-ahead adapts to how many distinct names the
// last scan returned, so skipping a name with a million history entries costs only one extra seek.
type nameCursor struct {
	r     Reader
	table byte
	// lower and upper bound the keys that are not read yet.
	lower, upper []byte
	ahead        []namedRow
	names        int
	err          error
}

type namedRow struct {
	name       string
	key, value []byte
}

func (c *nameCursor) skipTo(key []byte) {
	for len(c.ahead) > 0 && bytes.Compare(c.ahead[0].key, key) < 0 {
		c.ahead = c.ahead[1:]
	}
	if bytes.Compare(key, c.lower) > 0 {
		c.lower = key
	}
}

// peek returns the next row without consuming it. The row's name is empty at the end of the range, and after an error.
func (c *nameCursor) peek() namedRow {
	if len(c.ahead) == 0 && c.err == nil && bytes.Compare(c.lower, c.upper) < 0 {
		c.fill()
	}
	if len(c.ahead) == 0 || c.err != nil {
		return namedRow{}
	}
	return c.ahead[0]
}

func (c *nameCursor) fill() {
	lower, count := c.lower, min(max(4*c.names, 1), maxReadAhead)
	c.lower, c.names = c.upper, 0
	err := c.r.Scan(lower, c.upper, func(key, value []byte) bool {
		row := namedRow{key: bytes.Clone(key), value: bytes.Clone(value)}
		if c.table == tableObjects {
			_, row.name = splitObjectKey(key)
		} else if _, row.name, _, c.err = splitVersionKey(key); c.err != nil {
			return false
		}
		if c.ahead = append(c.ahead, row); len(c.ahead) == count {
			c.lower = append(bytes.Clone(key), 0)
		}
		return len(c.ahead) < count
	})
	c.err = cmp.Or(c.err, err)
}
