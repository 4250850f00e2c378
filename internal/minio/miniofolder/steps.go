package miniofolder

import (
	"cmp"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"sync"
)

// The text of a step is a name and one of these actions, so that steps sort in the order of S3's listings. The object "a" and
// the folder "a/" are separate steps, because "a-b" lies between them.
const (
	visitObject = "\x00a"
	enterFolder = "\x00b"
	// stepOverhead is the memory of a step without its text, in bytes.
	stepOverhead = 32
)

// step is what a walk does for an entry of a folder.
type step struct {
	text string
	sets setMask
}

// setMask selects erasure sets by their index modulo 64. A set that is selected in vain only costs time.
type setMask uint64

const allSets = ^setMask(0)

func maskOf(index int) setMask { return 1 << (index % 64) }

func (s *Store) selectSets(mask setMask) (sets []set) {
	for i, drives := range s.sets {
		if mask&maskOf(i) != 0 {
			sets = append(sets, drives)
		}
	}
	return sets
}

func (s *Store) planSteps(entry fs.DirEntry, add func(text string)) {
	name := entry.Name()
	if !s.layout.FS && entry.Type().IsRegular() {
		return
	}
	switch stem, isMarker := strings.CutSuffix(name, folderSuffix); {
	case s.layout.FS && entry.IsDir():
		add(name + "/" + visitObject)
	case !s.layout.FS && isMarker:
		add(stem + "/" + visitObject)
	default:
		add(name + visitObject)
	}
	if entry.IsDir() {
		add(name + "/" + enterFolder)
	}
}

// stepRange has the sorted steps of a folder that begin at first and lie before end. An empty end means all the rest.
type stepRange struct {
	path, first, end string
	steps            []step
	bytes            int
	// isBrief means that outvoted names may be missing, so only List may use the range.
	isBrief bool
}

func (r *stepRange) covers(text string) bool { return r.first <= text && (r.end == "" || text < r.end) }

// search returns the index of the first step at or after text.
func (r *stepRange) search(text string) int {
	i, _ := slices.BinarySearchFunc(r.steps, text, func(s step, text string) int { return strings.Compare(s.text, text) })
	return i
}

// readSteps reads a folder on all drives. If its steps exceed maxRangeBytes, it returns those from the text from on that fit.
// With an error, steps may be missing.
func (w *walk) readSteps(path string, mask setMask, from string) (r *stepRange, err error) {
	s, limit := w.store, w.store.rangeBytes
	r = &stepRange{path: path, isBrief: w.isBrief}
	found := map[string]setMask{}
	for i, drives := range s.sets {
		if mask&maskOf(i) == 0 {
			continue
		}
		add := func(text string) {
			if !r.covers(text) {
				return
			}
			if found[text] == 0 {
				r.bytes += len(text) + stepOverhead
			}
			found[text] |= maskOf(i)
			if r.bytes > limit {
				r.narrow(found, from, limit*3/4)
			}
		}
		err = cmp.Or(err, drives.list(w.ctx, path, w.isBrief, func(entry fs.DirEntry) { s.planSteps(entry, add) }))
	}
	r.steps = make([]step, 0, len(found))
	for text, sets := range found {
		r.steps = append(r.steps, step{text, sets})
	}
	slices.SortFunc(r.steps, func(x, y step) int { return strings.Compare(x.text, y.text) })
	return r, err
}

// narrow lets the range begin at from, and end after about limit bytes. It removes the other steps from found.
func (r *stepRange) narrow(found map[string]setMask, from string, limit int) {
	r.first, r.bytes = from, 0
	for _, text := range slices.Sorted(maps.Keys(found)) {
		if r.covers(text) && r.bytes > limit {
			r.end = text
		}
		if r.covers(text) {
			r.bytes += len(text) + stepOverhead
		} else {
			delete(found, text)
		}
	}
}

// stepCache keeps the steps of large folders, so that not every page of a listing reads and sorts them. MinIO is stopped, so
// entries can only disappear, and a step for such an entry finds nothing.
type stepCache struct {
	mu sync.Mutex
	// ranges has the most recently used first.
	ranges []*stepRange
	// reading has the folders that are being read. A channel is closed when that has ended.
	reading map[string]chan struct{}
}

// findSteps returns a range of a folder's steps that covers from.
func (w *walk) findSteps(path string, mask setMask, from string) (*stepRange, error) {
	for {
		r, other := w.store.steps.findOrReserve(path, from, w.isBrief)
		if r != nil {
			return r, nil
		}
		if other == nil {
			break
		}
		select {
		case <-other:
		case <-w.ctx.Done():
			return &stepRange{}, w.ctx.Err()
		}
	}
	r, err := w.readSteps(path, mask, from)
	w.store.steps.endReading(r, err == nil && len(r.steps) >= minCachedSteps)
	return r, err
}

// findOrReserve returns a cached range, or the channel of another reader of the folder. With neither, the caller must read the
// folder, and call endReading.
func (c *stepCache) findOrReserve(path, from string, isBrief bool) (*stepRange, <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, r := range c.ranges {
		isDetailed := isBrief || !r.isBrief
		if isDetailed && r.path == path && r.covers(from) {
			copy(c.ranges[1:], c.ranges[:i])
			c.ranges[0] = r
			return r, nil
		}
	}
	other := c.reading[path]
	if other == nil {
		c.reading[path] = make(chan struct{})
	}
	return nil, other
}

func (c *stepCache) endReading(r *stepRange, keeps bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	close(c.reading[r.path])
	delete(c.reading, r.path)
	if !keeps {
		return
	}
	c.ranges = slices.Insert(c.ranges, 0, r)
	bytes := 0
	for i, kept := range c.ranges {
		bytes += kept.bytes
		if bytes > maxCachedBytes || i == maxCachedRanges {
			c.ranges = slices.Delete(c.ranges, i, len(c.ranges))
			return
		}
	}
}
