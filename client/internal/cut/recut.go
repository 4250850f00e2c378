package cut

import (
	"bytes"
	"io"
)

// recut asks Config.Recut about p, which was just read. If the size changes, p keeps only its first bytes, and the
// others are cut again.
func (k *Cutter) recut(p *Piece) {
	if k.cfg.Recut == nil || k.cfg.ByContent || k.cfg.Resync {
		return
	}
	size := k.cfg.Recut(p)
	if size <= 0 || size >= len(p.Plain) {
		return
	}
	k.cfg.Source = io.MultiReader(bytes.NewReader(bytes.Clone(p.Plain[size:])), k.unread)
	k.cfg.Size, k.cfg.Recut = size, nil
	p.Plain, k.offset, k.ended = p.Plain[:size], p.Offset+int64(size), false
	k.cutFixed()
}

// FileSize returns how many bytes a regular file had left when s was made, or 0 for another source.
func (s *Source) FileSize() int64 { return s.left }
