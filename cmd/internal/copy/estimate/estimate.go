// Package estimate computes the space that files or objects would take in a cluster, for `ashlar estimate`. It reads
// each of them once, and applies every chunking method ([Way]) with the SDK's own chunker and encoder. It keeps the
// sizes of a sample of the distinct blocks (sample.go), and adds the overhead of copies, parity, files and metadata
// (space.go).
//
// [FindUnique] computes the space that deleting would free, for `ashlar du --unique`. It samples in the same way, but
// reads only the leader's listing of block references.
//
// Invariants of [Run], by name:
//
//   - Every byte is read. A sample of the files would miss the duplicates between them, and the chunking methods differ
//     in how many of those they find.
//   - Bounded. Memory depends on Config.Parallel and Config.MaxBlocks, not on the source.
//   - Any order. The result does not depend on the order in which blocks arrive.
//   - Nothing is left out silently. Whatever cannot be read goes to Config.Failed, and counts in Result.Unread.
package estimate

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"sync"
	"sync/atomic"

	"github.com/klauspost/compress/snappy"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/app/terminal"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// DefaultParallel and MaxParallel are the default and the limit of Config.Parallel.
	DefaultParallel = 8
	MaxParallel     = 256
	// defaultMaxBlocks is the default number of sampled blocks. They take about 10 MiB of memory for each chunking
	// method.
	defaultMaxBlocks = 200_000
	// partSize is the default multipart part size of the AWS CLI and most other S3 clients.
	partSize = 8 << 20
	// readSize is how much is read from the source at once.
	readSize = 256 << 10
)

// Way is a chunking method, which splits content into blocks.
type Way string

// The chunking methods. For a multipart upload, each part of 8 MiB is chunked separately.
const (
	Fixed            Way = "fixed"
	ByContentInParts Way = "by-content-in-parts"
	ByContent        Way = "by-content"
)

var ways = [...]Way{Fixed, ByContentInParts, ByContent}

// Config describes an estimate.
type Config struct {
	// Copies and Code are the replication factor and the erasure code whose space usage is compared.
	Copies int
	Code   protocol.Code
	// BlockSize is the size of fixed-size blocks; 0 means protocol.DefaultBlockSize.
	BlockSize int
	// Parallel is how many items are read at once.
	Parallel int
	// MaxBlocks bounds the sample of each chunking method; 0 means the default.
	MaxBlocks int
	Progress  *terminal.Progress
	// Failed gets what could not be read, and Vanished what was deleted since it was listed. Their calls do not overlap.
	Failed   func(name string, err error)
	Vanished func(name string)
}

// Item is a source file or object that would be stored as one object.
type Item struct {
	// Shown is the item's name in messages. Name is the object name that it would be stored under.
	Shown, Name string
	// Read calls use with the content. It returns fs.ErrNotExist if the item was deleted.
	Read func(ctx context.Context, use func(io.Reader) error) error
}

// Source enumerates the input: it calls visit for each item, and unread for anything that it cannot list. It stops if
// visit returns an error.
type Source func(ctx context.Context, visit func(Item) error, unread func(name string, err error)) error

// run is one running estimate.
type run struct {
	Config
	dry     *client.DryRun
	samples [len(ways)]*sample

	// inlineBytes are counted after compression, because Pebble compresses its files with Snappy.
	objects, bytes, nameBytes, inlineBytes atomic.Uint64

	mu     sync.Mutex
	unread int
}

// Run reads the whole source. It returns an error only if that cannot begin, or if ctx is done.
func Run(ctx context.Context, cfg Config, source Source) (Result, error) {
	if err := cfg.check(); err != nil {
		return Result{}, err
	}
	dry, err := client.NewDryRun()
	if err != nil {
		return Result{}, err
	}
	dry.BlockSize = cfg.BlockSize
	r := &run{Config: cfg, dry: dry}
	for i := range r.samples {
		r.samples[i] = newSample(cmp.Or(cfg.MaxBlocks, defaultMaxBlocks))
	}
	items := make(chan Item)
	var readers sync.WaitGroup
	for range cfg.Parallel {
		readers.Go(func() { r.readItems(ctx, items) })
	}
	noteUnread := func(name string, err error) { r.noteUnread(ctx, name, err) }
	err = source(ctx, func(it Item) error { items <- it; return ctx.Err() }, noteUnread)
	close(items)
	readers.Wait()
	if ctx.Err() != nil {
		err = protocol.Errorf(protocol.Canceled, "%w", context.Cause(ctx))
	}
	if err != nil {
		return Result{}, err
	}
	return r.sumUp(), nil
}

func (cfg Config) check() error {
	switch {
	case cfg.Copies < 1 || cfg.Copies > protocol.MaxRedundancy:
		return protocol.Errorf(protocol.InvalidArgument, "the replication factor must be 1 to %d copies, not %d", protocol.MaxRedundancy, cfg.Copies)
	case cfg.Parallel < 1 || cfg.Parallel > MaxParallel:
		return protocol.Errorf(protocol.InvalidArgument, "an estimate must read 1 to %d files in parallel, not %d", MaxParallel, cfg.Parallel)
	}
	return cfg.Code.Check()
}

func (r *run) noteUnread(ctx context.Context, name string, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case ctx.Err() != nil:
	case errors.Is(err, fs.ErrNotExist):
		r.Vanished(name)
	default:
		r.unread++
		r.Failed(name, err)
	}
}

func (r *run) readItems(ctx context.Context, items <-chan Item) {
	in := bufio.NewReaderSize(nil, readSize)
	for it := range items {
		err := it.Read(ctx, func(content io.Reader) error {
			in.Reset(r.Progress.CountReads(content))
			return r.addContent(ctx, in)
		})
		if err != nil {
			r.noteUnread(ctx, it.Shown, err)
			continue
		}
		r.objects.Add(1)
		r.nameBytes.Add(uint64(len(it.Name)))
	}
}

// addContent reads its input once, for all chunking methods. Bytes read before an error stay counted.
func (r *run) addContent(ctx context.Context, in *bufio.Reader) error {
	head, err := in.Peek(protocol.MaxInlineSizeLevel2 + 1)
	if err == io.EOF {
		r.bytes.Add(uint64(len(head)))
		r.inlineBytes.Add(uint64(min(len(head), len(snappy.Encode(nil, head)))))
		return nil
	} else if err != nil {
		return err
	}
	var cutters sync.WaitGroup
	var pipes [len(ways)]*io.PipeWriter
	var writers []io.Writer
	for i, way := range ways {
		from, to := io.Pipe()
		pipes[i], writers = to, append(writers, to)
		cutters.Go(func() { from.CloseWithError(r.cutContent(ctx, from, way, r.samples[i])) })
	}
	n, err := in.WriteTo(io.MultiWriter(writers...))
	r.bytes.Add(uint64(n))
	for _, to := range pipes {
		to.Close()
	}
	cutters.Wait()
	return err
}

func (r *run) cutContent(ctx context.Context, content io.Reader, way Way, into *sample) error {
	add := func(plain []byte) {
		key := keyOf(plain)
		if into.countAndWants(key, len(plain)) {
			into.add(key, block{uint32(len(plain)), r.findStoredSize(key, plain)})
		}
	}
	if way != ByContentInParts {
		return r.dry.Cut(ctx, content, way == ByContent, add)
	}
	for {
		part := &io.LimitedReader{R: content, N: partSize}
		if err := r.dry.Cut(ctx, part, true, add); err != nil || part.N > 0 {
			return err
		}
	}
}

// findStoredSize compresses a block, unless its size is known from another chunking method.
func (r *run) findStoredSize(key uint64, plain []byte) uint32 {
	for _, s := range r.samples {
		if b, found := s.find(key); found {
			return b.stored
		}
	}
	return uint32(r.dry.StoredSize(plain))
}
