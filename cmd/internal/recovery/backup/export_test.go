package backup

import (
	"cmp"
	"context"
	"io"
	"log/slog"
	"time"

	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/metaserver/api"
	"github.com/ashlar/ashlar/protocol"
)

// Begin looks up the present objects of a slot, as a leader does before it makes a backup.
// finish makes the backup, which succeeds only if these objects have not changed.
func Begin(ctx context.Context, s *metaserver.Server, slot int, v protocol.Version) (finish func() error, err error) {
	k := newKeeper(s, nil)
	p, err := k.placeOf(ctx, slot)
	return func() error { return k.backUp(ctx, p, v) }, err
}

// RunWithPeriod is Run with another period for reading back.
func RunWithPeriod(ctx context.Context, s *metaserver.Server, every, period time.Duration, logger *slog.Logger) {
	k := newKeeper(s, logger)
	k.period = period
	k.run(ctx, every)
}

// Options replace what a leader uses, as far as they are not zero.
type Options struct{ BlockSize, MostListed int }

// Make makes a backup in a slot, and returns its manifest.
func Make(ctx context.Context, s *metaserver.Server, slot int, o Options) (protocol.Manifest, error) {
	k := newKeeper(s, slog.New(slog.DiscardHandler))
	k.blockSize, k.mostListed = cmp.Or(o.BlockSize, k.blockSize), cmp.Or(o.MostListed, k.mostListed)
	err := k.attempt(ctx, slot)
	return k.made, err
}

// StoreWithIndex stores the output of write as the tail of a backup, and lists its blocks in an index.
func StoreWithIndex(ctx context.Context, s *metaserver.Server, slot int, write func(io.Writer) error) (m protocol.Manifest, err error) {
	k := newKeeper(s, nil)
	p, err := k.placeOf(ctx, slot)
	if err != nil {
		return m, err
	}
	c, err := k.openClient(ctx)
	if err != nil {
		return m, err
	}
	defer c.Close()
	if m.Blocks, err = k.store(ctx, c, objectName(slot), write, k.chooseCut(p.object)...); err != nil {
		return m, err
	}
	return k.storeIndex(ctx, c, p, m)
}

// ClearNext does only the first step of the next backup, like a leader that crashes. It returns the deleted backup's blocks.
func ClearNext(ctx context.Context, s *metaserver.Server) ([]protocol.Hash, error) {
	last, _, err := s.LastBackup(ctx)
	if err != nil {
		return nil, err
	}
	return newKeeper(s, nil).clearSlot(ctx, (last.Slot+1)%protocol.BackupSlots)
}

// BeginReadBack returns what decides after each block whether a read-back goes on that began a minute ago.
func BeginReadBack(s *metaserver.Server) (mayReadOn func() bool) {
	k := newKeeper(s, nil)
	k.every = time.Hour
	return func() bool { return k.mayReadOn(time.Now().Add(-time.Minute), io.Discard) }
}

// HasShrunkToNothing reports whether a leader with an empty table would replace backups that exceed the slack by excess bytes.
func HasShrunkToNothing(ctx context.Context, s *metaserver.Server, last api.Backup, excess uint64) bool {
	last.PlainBytes = shrunkSlack + excess
	return newKeeper(s, nil).hasShrunkTo(ctx, last, 0)
}
