package backup

import (
	"bufio"
	"bytes"
	"context"
	"io"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
)

// storeIndex stores the list of a backup's blocks as an index object, and returns a manifest that lists the index's
// blocks instead. The object protects those blocks from garbage collection while the backup exists.
func (k *keeper) storeIndex(ctx context.Context, c *client.Client, p place, m protocol.Manifest) (protocol.Manifest, error) {
	listed := m.Blocks
	write := func(w io.Writer) error { return writeIndex(w, listed) }
	index, err := k.store(ctx, c, indexName(p.slot), write, k.chooseCut(p.index)...)
	if err != nil {
		return m, err
	}
	m.IndexedSize = m.Size()
	m.Blocks, m.Index = nil, index
	return m, k.checkNotDamaged(index)
}

func writeIndex(w io.Writer, blocks []protocol.ManifestBlock) error {
	out := bufio.NewWriter(w)
	for _, b := range blocks {
		if _, err := out.Write(b.AppendLine(out.AvailableBuffer())); err != nil {
			return err
		}
	}
	return out.Flush()
}

// visitBackupBlocks calls visit with the blocks of a backup, in order and some at a time. It returns NotFound if no
// source has a block of its index.
func (f *fetcher) visitBackupBlocks(ctx context.Context, m protocol.Manifest, visit func([]protocol.ManifestBlock) error) error {
	if len(m.Index) == 0 {
		return visit(m.Blocks)
	}
	var size uint64
	var text []byte // begins with the part of a line that the last block has left
	for _, part := range m.Index {
		plain, err := f.fetchBlock(ctx, part)
		if err != nil {
			return err
		}
		text = append(text, plain...)
		var listed []protocol.ManifestBlock
		for {
			line, rest, whole := bytes.Cut(text, []byte("\n"))
			if !whole {
				break
			}
			b, err := protocol.ParseIndexLine(string(line))
			if err != nil {
				return err
			}
			listed, text, size = append(listed, b), rest, size+uint64(b.Size)
		}
		if err := visit(listed); err != nil {
			return err
		}
	}
	if len(text) > 0 || size != m.Size() {
		return protocol.Errorf(protocol.Corrupt,
			"the backup is damaged: its index lists %d bytes, and its manifest says %d; use an older backup", size, m.Size())
	}
	return nil
}
