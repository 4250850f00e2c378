package client

import (
	"context"
	"io"
	"math"

	"github.com/ashlar/ashlar/client/internal/blocks"
	"github.com/ashlar/ashlar/client/internal/cut"
	"github.com/ashlar/ashlar/protocol"
)

// DryRun chunks and compresses content as a put does. It needs no cluster, and stores nothing. It is safe for
// concurrent use.
type DryRun struct {
	// BlockSize is the cluster's block size, as in Bucket.DefaultBlockSize. Set it before the first call.
	BlockSize int

	codec   *blocks.Codec
	buffers blocks.Buffers
}

// NewDryRun returns a DryRun. It needs no Close.
func NewDryRun() (*DryRun, error) {
	codec, err := blocks.NewCodec()
	return &DryRun{codec: codec}, err
}

// Cut splits r into blocks as a bucket with the default block size would, and calls block for each. The bytes are valid
// only during that callback. Errors of r are returned wrapped.
func (d *DryRun) Cut(ctx context.Context, r io.Reader, byContent bool, block func(plain []byte)) error {
	size := protocol.DefaultBlockSize
	if d.BlockSize != 0 && !byContent {
		size = d.BlockSize
	}
	if err := checkBlockSize(size); err != nil {
		return err
	}
	budget := cut.NewBudget(math.MaxInt32, 1)
	k, err := cut.New(cut.Config{Source: r, Size: size, Resync: byContent, Budget: budget, Pool: &d.buffers})
	if err != nil {
		return err
	}
	for {
		piece, err := k.Next(ctx)
		if err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		block(piece.Plain)
		d.buffers.Put(piece.Plain)
		budget.Release(piece.Cost)
	}
}

// StoredSize returns the length of a block after compression.
func (d *DryRun) StoredSize(plain []byte) int {
	buffer := d.buffers.Get(blocks.MaxEncoded(len(plain)))
	defer d.buffers.Put(buffer)
	return len(d.codec.Encode(buffer[:0], plain))
}
