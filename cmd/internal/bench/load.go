package bench

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"io"
	"math/rand/v2"

	"github.com/ashlar/ashlar/internal/security/securerandom"
	"github.com/ashlar/ashlar/protocol"
)

// Names of operations.
const (
	// OpPut uploads objects with unique content, so that nothing is deduplicated.
	OpPut = "put"
	// OpGet reads whole objects.
	OpGet = "get"
	// OpStat reads the metadata of an object, linearizably.
	OpStat = "stat"
	// OpLookup reads a small object that is stored in metadata, linearizably.
	OpLookup = "lookup"
	// OpCommit puts a small object that is stored in metadata: one log entry, no block.
	OpCommit = "commit"
	// OpMix gets, stats, puts and deletes objects of MixSize.
	OpMix = "mix"
	// OpRange reads 4 to 64 KiB at random places of large objects.
	OpRange = "range"
	// OpMultipart uploads one large object after the other, in parts, as aws does. It needs an S3 endpoint.
	OpMultipart = "multipart"
	// OpList lists many small objects, and OpDelete deletes them. Each object counts as an operation.
	OpList   = "list"
	OpDelete = "delete"
)

// WithTLS prefixes the names of operations measured with TLS, if the run also measures a cluster without TLS.
const WithTLS = "tls."

var (
	// DefaultOps are the operations that have a baseline measurement.
	DefaultOps = []string{OpPut, OpGet, OpCommit, OpLookup, OpStat}
	// Ops lists all operations in the order of a run.
	Ops = []string{OpPut, OpGet, OpMultipart, OpRange, OpMix, OpCommit, OpLookup, OpStat, OpList, OpDelete}
)

const (
	// WorkingSet is the maximum number of objects that a read benchmark cycles through.
	WorkingSet = 64
	// DefaultRangeSet is the total size of the objects in the range read benchmark, unless Options.SetSize is set.
	DefaultRangeSet = 512 << 20
	// SmallSize is the size of an object for commit, lookup, stat, list and delete, and MixSize that for mix, in bytes.
	SmallSize = 128
	MixSize   = 64 << 10

	minRange, maxRange = 4 << 10, 64 << 10
	// maxReadBuffer bounds the buffer into which a worker reads, in bytes.
	maxReadBuffer = 256 << 10

	// mixSteps is what each worker of mix repeats: 45 % gets, 30 % stats, 15 % puts and 10 % deletes. A worker deletes
	// only what it has put before.
	mixSteps = "pgsgsgpgdsgsgpgsgdgs"
)

// load runs the operations against one store.
type load struct {
	options *Options
	store   store
	// label is the prefix of the result names.
	label string
	cpu   *Processors
	// prefix is the common prefix of the run's object names. It is not derived from the seed, so no other run shares
	// it.
	prefix string
	series []*series
	// large and many are object sets that are uploaded once and reused: large for range reads, many for list and
	// delete.
	large, many *series
}

func newLoad(o *Options, s store, pids []int) *load {
	return &load{options: o, store: s, cpu: &Processors{Servers: pids}, prefix: hex.EncodeToString(securerandom.IDBytes()) + "/"}
}

// measure measures one operation with objects of c's size.
func (l *load) measure(ctx context.Context, op string, c *Content, workers int) (Result, error) {
	defer func() {
		for _, s := range l.series {
			s.endPuts()
		}
	}()
	w, err := l.prepare(ctx, op, c, workers)
	if err == nil && w.Settle != nil {
		err = w.Settle(ctx) // The objects that were just stored are not part of the measurement.
	}
	if err != nil {
		return Result{}, err
	}
	before := l.countWritten(op)
	result, err := Drive(ctx, w, l.cpu)
	if after := l.countWritten(op); err == nil && 0 < before && before < after {
		result.WrittenPerByte = float64(after-before) / float64(result.Operations) / float64(w.Size)
	}
	if err == nil && op == OpDelete {
		err = l.expectListed(ctx, l.many, 0)
	}
	return result, err
}

func (l *load) countWritten(op string) uint64 {
	if l.options.CountWritten == nil || op != OpPut && op != OpMultipart {
		return 0
	}
	return l.options.CountWritten()
}

// prepare stores the objects that an operation needs.
func (l *load) prepare(ctx context.Context, op string, c *Content, workers int) (w Work, err error) {
	w = Work{Name: l.label + op, Concurrency: workers, For: l.options.Duration, Settle: l.options.Settle}
	if hasSize(op) {
		w.Size = c.Size
	}
	switch op {
	case OpPut, OpCommit:
		s := l.newSeries(op, c, workers)
		w.Do = func(ctx context.Context, worker, _ int) error { return s.putNext(ctx, worker) }
	case OpGet, OpLookup, OpStat:
		w.Do, err = l.prepareReads(ctx, op, c, workers)
	case OpMultipart:
		w.Do, err = l.prepareMultipart(c, workers)
	case OpRange:
		w.Do, err = l.prepareRanges(ctx, c, workers)
	case OpMix:
		w.Do, err = l.prepareMix(ctx, c, workers)
	case OpList, OpDelete:
		if w.Weight = l.options.Objects; l.many == nil {
			l.many, err = l.fill(ctx, "many", c, w.Weight)
		}
		if op == OpList {
			w.Do = func(ctx context.Context, _, _ int) error { return l.expectListed(ctx, l.many, l.options.Objects) }
		} else {
			w.For, w.Do = 0, func(ctx context.Context, _, _ int) error { return l.many.deleteRest(ctx) }
		}
	}
	return w, err
}

// hasSize reports whether the operation moves whole objects of a size that the user has chosen.
func hasSize(op string) bool { return op == OpPut || op == OpGet || op == OpMultipart }

// operation is the type of Work.Do: it runs a worker's nth benchmark operation.
type operation = func(ctx context.Context, worker, n int) error

// countSet returns how many objects of this size make up the working set of a read benchmark.
func (l *load) countSet(op string, size int) int {
	most := int64(WorkingSet * MaxSize)
	if op == OpRange {
		most = DefaultRangeSet
	}
	return int(max(1, min(cmp.Or(l.options.SetSize, most)/int64(size), WorkingSet)))
}

// pick returns the object of a working set for operation n of a worker.
func pick(worker, n, count int) int { return (worker*7 + n) % count }

func (l *load) prepareReads(ctx context.Context, op string, c *Content, workers int) (operation, error) {
	count, read := l.countSet(op, c.Size), l.newReader(workers, c.Size)
	set, err := l.fill(ctx, op, c, count)
	return func(ctx context.Context, worker, n int) error {
		name := set.at(pick(worker, n, count))
		if op == OpStat {
			return l.store.stat(ctx, name)
		}
		return read(ctx, worker, name, 0, 0)
	}, err
}

func (l *load) prepareMultipart(c *Content, workers int) (operation, error) {
	endpoint, isS3 := l.store.(*s3Store)
	if !isS3 {
		return nil, protocol.Errorf(protocol.InvalidArgument, "only S3 has multipart uploads; add --s3")
	}
	s := l.newSeries(OpMultipart, c, workers)
	return func(ctx context.Context, worker, _ int) error {
		name, b := s.next(worker)
		return endpoint.putInParts(ctx, name, b)
	}, nil
}

func (l *load) prepareRanges(ctx context.Context, c *Content, workers int) (do operation, err error) {
	size, count, read := c.Size, l.countSet(OpRange, c.Size), l.newReader(workers, maxRange)
	if l.large == nil {
		l.large, err = l.fill(ctx, OpRange, c, count)
	}
	randoms := make([]*rand.Rand, workers)
	for i := range randoms {
		// Use different offsets for each number of workers, because the earlier ranges may be cached.
		randoms[i] = rand.New(rand.NewPCG(c.Seed, uint64(workers)<<32|uint64(i)))
	}
	return func(ctx context.Context, worker, _ int) error {
		random := randoms[worker]
		length := min(size, minRange+random.IntN(maxRange-minRange+1))
		return read(ctx, worker, l.large.at(random.IntN(count)), random.IntN(size-length+1), length)
	}, err
}

func (l *load) prepareMix(ctx context.Context, c *Content, workers int) (operation, error) {
	count, read := l.countSet(OpMix, c.Size), l.newReader(workers, c.Size)
	set, err := l.fill(ctx, OpGet, c, count)
	own := l.newSeries(OpMix, c, workers)
	return func(ctx context.Context, worker, n int) error {
		switch mixSteps[n%len(mixSteps)] {
		case 'p':
			return own.putNext(ctx, worker)
		case 'd':
			return own.deleteOldest(ctx, worker)
		case 's':
			return l.store.stat(ctx, set.at(pick(worker, n, count)))
		}
		return read(ctx, worker, set.at(pick(worker, n, count)), 0, 0)
	}, err
}

// newReader returns a function that reads length bytes of an object from offset on. With a length of 0 it reads
// the whole object, which must have size bytes.
func (l *load) newReader(workers, size int) func(ctx context.Context, worker int, name string, offset, length int) error {
	buffers := make([][]byte, workers)
	return func(ctx context.Context, worker int, name string, offset, length int) error {
		if buffers[worker] == nil {
			buffers[worker] = make([]byte, min(size, maxReadBuffer))
		}
		r, err := l.store.open(ctx, name, offset, length)
		if err != nil {
			return err
		}
		defer r.Close()
		total := 0
		for err == nil {
			var n int
			n, err = r.Read(buffers[worker])
			total += n
		}
		if err != io.EOF {
			return err
		}
		if length == 0 {
			length = size
		}
		if total != length {
			return protocol.Errorf(protocol.ShortBody, "got %d bytes of %s, not %d", total, name, length)
		}
		return nil
	}
}

// expectListed lists the objects of s, and fails unless their number is want.
func (l *load) expectListed(ctx context.Context, s *series, want int) error {
	got, err := l.store.count(ctx, s.prefix)
	if err == nil && got != want {
		err = fmt.Errorf("the listing of %s has %d objects, not %d", s.prefix, got, want)
	}
	return err
}

// deleteObjects deletes all objects of the run.
func (l *load) deleteObjects(ctx context.Context) error {
	for _, s := range l.series {
		if err := s.deleteRest(ctx); err != nil {
			return err
		}
	}
	return nil
}
