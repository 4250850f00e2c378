package cut

import (
	"bytes"
	"io"
)

// recut asks Config.Recut about p, which was just read. The smaller pieces are counted, because a stream may be far
// longer than its reader expects, and an object has a limit of blocks.
func (k *Cutter) recut(p *Piece) {
	if k.cfg.Recut != nil && !k.cfg.ByContent && !k.cfg.Resync {
		if size, count := k.cfg.Recut(p); size > 0 && size < len(p.Plain) {
			k.recutLeft, k.fullSize = count, k.cfg.Size
			k.shorten(p, size)
		}
	}
	if k.recutLeft > 0 {
		if k.recutLeft--; k.recutLeft == 0 {
			k.cfg.Size = k.fullSize
		}
	}
}

// shorten leaves size bytes in p. The others are cut again, at that size.
func (k *Cutter) shorten(p *Piece, size int) {
	k.cfg.Source = io.MultiReader(bytes.NewReader(bytes.Clone(p.Plain[size:])), k.unread)
	k.cfg.Size, k.cfg.Recut = size, nil
	p.Plain, k.offset, k.ended = p.Plain[:size], p.Offset+int64(size), false
	k.cutFixed()
}

// FileSize returns how many bytes a regular file had left when s was made, or 0 for another source.
func (s *Source) FileSize() int64 { return s.left }
