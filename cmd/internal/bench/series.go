package bench

import (
	"context"
	"fmt"

	"golang.org/x/sync/errgroup"
)

const (
	// fillMemory bounds the buffers of the workers that fill a series, in bytes, and maxFillers their number.
	fillMemory = 64 << 20
	maxFillers = 64
)

// series is a set of objects that the workers have uploaded for one benchmark. A run deletes only names that a series
// has generated, never names from a listing. Each worker uses only its own element of the slices.
type series struct {
	store   store
	prefix  string
	content Content
	buffers [][]byte
	// isKept: the objects are not deleted after the run.
	isKept bool
	// made counts the names allocated to each worker. gone counts how many of them the worker has deleted, oldest
	// first.
	made, gone []int
}

// newSeries starts a set of benchmark objects whose content differs from that of all other sets.
func (l *load) newSeries(label string, c *Content, workers int) *series {
	s := &series{
		store: l.store, prefix: fmt.Sprintf("%s%d-%s/", l.prefix, len(l.series), label), content: *c, isKept: l.options.Keep || l.options.Spawn,
		buffers: make([][]byte, workers), made: make([]int, workers), gone: make([]int, workers),
	}
	for i := range s.buffers {
		s.buffers[i] = make([]byte, c.Size)
		c.Fill(s.buffers[i], i, 0) // Otherwise a measurement with many workers would include their page faults.
	}
	l.series = append(l.series, s)
	s.content.Salt = uint64(len(l.series))
	return s
}

// fill stores count objects. This is not measured.
func (l *load) fill(ctx context.Context, label string, c *Content, count int) (*series, error) {
	workers := max(1, min(count, fillMemory/c.Size, maxFillers))
	s := l.newSeries(label, c, workers)
	defer s.endPuts()
	group, ctx := errgroup.WithContext(ctx)
	for worker := range workers {
		group.Go(func() (err error) {
			for i := worker; i < count && err == nil; i += workers {
				err = s.putNext(ctx, worker)
			}
			return err
		})
	}
	return s, group.Wait()
}

func (s *series) nameOf(worker, n int) string { return fmt.Sprintf("%s%d/%07d", s.prefix, worker, n) }

// at returns the name of object i of a series that fill has made.
func (s *series) at(i int) string { return s.nameOf(i%len(s.made), i/len(s.made)) }

// next returns a new object name and its content. The name is recorded for cleanup at once, because a failed put may
// still have stored the object.
func (s *series) next(worker int) (name string, b []byte) {
	n := s.made[worker]
	s.made[worker]++
	s.content.Fill(s.buffers[worker], worker, n)
	return s.nameOf(worker, n), s.buffers[worker]
}

func (s *series) putNext(ctx context.Context, worker int) error {
	if err := context.Cause(ctx); err != nil {
		return err
	}
	if !s.isKept { // A canceled put could store its object after the name was deleted.
		ctx = context.WithoutCancel(ctx)
	}
	name, b := s.next(worker)
	return s.store.put(ctx, name, b)
}

// endPuts frees the content buffers, which are needed only for uploads.
func (s *series) endPuts() { s.buffers, s.content = nil, Content{} }

// deleteOldest deletes the first object that the worker still has.
func (s *series) deleteOldest(ctx context.Context, worker int) error {
	err := s.store.deleteOne(ctx, s.nameOf(worker, s.gone[worker]))
	if err == nil {
		s.gone[worker]++
	}
	return err
}

// deleteRest deletes all objects that are left, with one request at a time.
func (s *series) deleteRest(ctx context.Context) error {
	var names []string
	for worker, made := range s.made {
		for n := s.gone[worker]; n < made; n++ {
			if names = append(names, s.nameOf(worker, n)); len(names) < deleteBatch {
				continue
			}
			if err := s.store.deleteMany(ctx, names); err != nil {
				return err
			}
			names = names[:0]
		}
	}
	if len(names) > 0 {
		if err := s.store.deleteMany(ctx, names); err != nil {
			return err
		}
	}
	copy(s.gone, s.made)
	return nil
}
