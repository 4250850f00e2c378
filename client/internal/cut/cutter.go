package cut

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"math/bits"

	chunkers "github.com/PlakarKorp/go-cdc-chunkers"
	// Registers the FastCDC algorithm with the library.
	_ "github.com/PlakarKorp/go-cdc-chunkers/chunkers/fastcdc"

	"github.com/ashlar/ashlar/protocol"
)

const (
	// firstRead is the size of the first buffer. It is smaller than a block because most
	// streams are short.
	firstRead = 64 << 10
	// secondRead is the size to which the first buffer grows next, so that a large block size does not make small
	// objects use more memory.
	secondRead = 1 << 20
	// MinByContent is the smallest block size for content-defined chunking.
	MinByContent = 4 << 10
)

// Pool hands out byte slices and takes them back.
type Pool interface {
	Get(n int) []byte
	Put(p []byte)
}

// Config describes a Cutter. ByContent, Resync, MayStall and Recut are optional.
type Config struct {
	Source io.Reader
	// Size is the length of every piece but the last; with ByContent it is the maximum.
	Size      int
	ByContent bool
	// Resync, in place of ByContent, selects the content-defined chunking that buckets use (resync.go). Only a stream
	// of millions of pieces gets some that are longer than Size.
	Resync bool
	// MayStall means that Source may block for a long time. A chunk is then charged to the memory budget only once it
	// is fully read, so each Cutter uses one chunk of memory outside the budget.
	MayStall bool
	Budget   *Budget
	Pool     Pool
	// Recut is called for each fixed-size chunk, and normally returns 0. Once per stream, it may return a smaller chunk
	// size to use for count chunks, starting with the current one.
	Recut func(*Piece) (size, count int)
}

// Cutter splits one stream into chunks. It is not safe for concurrent use.
type Cutter struct {
	cfg    Config
	offset int64
	// more reports whether the stream continues. fill returns the next piece in a buffer,
	// possibly together with io.EOF.
	more  func() (bool, error)
	fill  func() ([]byte, error)
	ended bool
	// unread is the rest of the stream, which fill reads in fixed-size chunking.
	unread io.Reader
	// After recutLeft more pieces, cfg.Size returns to fullSize.
	recutLeft, fullSize int
}

// New returns a cutter. If cfg is invalid, the error is InvalidArgument.
func New(cfg Config) (*Cutter, error) {
	cfg.Source = NewSource(cfg.Source)
	k := &Cutter{cfg: cfg}
	if cfg.Resync {
		return k, k.cutResyncing()
	}
	if cfg.ByContent {
		return k, k.cutByContent()
	}
	k.cutFixed()
	return k, nil
}

// cutFixed cuts at the block size. Only the first buffer starts smaller.
func (k *Cutter) cutFixed() {
	in := bufio.NewReaderSize(k.cfg.Source, 16)
	k.unread = in
	k.more = func() (bool, error) {
		_, err := in.Peek(1)
		if err == io.EOF {
			return false, nil
		}
		return err == nil, err
	}
	k.fill = func() ([]byte, error) {
		want := k.cfg.Size
		if k.offset == 0 {
			want = min(want, firstRead)
		}
		buf := k.cfg.Pool.Get(want)
		n, err := ReadFull(in, buf)
		for err == nil && n < k.cfg.Size {
			if _, err = in.Peek(1); err != nil {
				break
			}
			if want = k.cfg.Size; n < secondRead {
				want = min(want, secondRead)
			}
			larger := k.cfg.Pool.Get(want)
			copy(larger, buf)
			k.cfg.Pool.Put(buf)
			var more int
			more, err = ReadFull(in, larger[n:])
			buf, n = larger, n+more
		}
		return buf[:n], err
	}
}

// cutByContent cuts with FastCDC and copies each chunk out of the library's buffer.
func (k *Cutter) cutByContent() error {
	size := k.cfg.Size
	if err := checkSizeByContent(size); err != nil {
		return err
	}
	normal := 1 << (bits.Len(uint(size)) - 2)
	opts := &chunkers.ChunkerOpts{MinSize: normal / 2, NormalSize: normal, MaxSize: size}
	// The name fixes the algorithm. With another one, no block would match those
	// already stored.
	chunker, err := chunkers.NewChunkerBuffer("fastcdc-v1.0.0", k.cfg.Source, opts, make([]byte, size))
	if err != nil {
		return protocol.Errorf(protocol.InvalidArgument, "content-defined chunking: %w", err)
	}
	var chunk []byte
	var end error
	k.more = func() (bool, error) {
		if chunk == nil && end == nil {
			chunk, end = chunker.Next()
		}
		if end != nil && end != io.EOF {
			return false, end
		}
		return len(chunk) > 0, nil
	}
	k.fill = func() ([]byte, error) {
		if _, err := k.more(); err != nil {
			return nil, err
		}
		buf := k.cfg.Pool.Get(len(chunk))
		copy(buf, chunk)
		chunk = nil
		return buf, end
	}
	return nil
}

func checkSizeByContent(size int) error {
	if size < MinByContent {
		return protocol.Errorf(protocol.InvalidArgument, "content-defined chunking needs blocks of at least %d bytes, not %d", MinByContent, size)
	}
	return nil
}

// Offset returns how many bytes have been cut so far.
func (k *Cutter) Offset() int64 { return k.offset }

// HasMore reports whether another chunk follows. It may block on the source but never on the memory budget. Errors of
// the source are returned wrapped.
func (k *Cutter) HasMore() (bool, error) {
	if k.ended {
		return false, nil
	}
	more, err := k.more()
	if err != nil {
		return false, fmt.Errorf("reading the source at byte %d: %w", k.offset, err)
	}
	return more, nil
}

// Next returns the next chunk, or io.EOF after the last one. It waits to reserve memory from the budget; the caller
// then owns both the reservation and the buffer. Errors of the source are returned wrapped.
func (k *Cutter) Next(ctx context.Context) (*Piece, error) {
	more, err := k.HasMore()
	if err != nil {
		return nil, err
	}
	if !more {
		return nil, io.EOF
	}
	p := &Piece{Offset: k.offset}
	if !k.cfg.MayStall {
		if err = k.cfg.Budget.acquireFor(ctx, p, k.cfg.Size); err != nil {
			return nil, err
		}
	}
	err = k.readPiece(p)
	if err == nil && k.cfg.MayStall && p.Offset == 0 {
		// Callers keep the first piece until they know whether it is the only one.
		_, err = k.HasMore()
	}
	if err == nil && k.cfg.MayStall {
		err = k.cfg.Budget.acquireFor(ctx, p, len(p.Plain))
	}
	if err != nil {
		k.cfg.Pool.Put(p.Plain)
		k.cfg.Budget.Release(p.Cost)
		return nil, err
	}
	k.cfg.Budget.Shrink(p, len(p.Plain))
	return p, nil
}

// readPiece reads the bytes of p. It sets p.Plain even if it fails.
func (k *Cutter) readPiece(p *Piece) (err error) {
	p.Plain, err = k.fill()
	k.ended = err != nil
	k.offset += int64(len(p.Plain))
	if err != nil && err != io.EOF {
		return fmt.Errorf("reading the source at byte %d: %w", k.offset, err)
	}
	k.recut(p)
	return nil
}
