package store

import (
	"context"
	"sync"

	"github.com/ashlar/ashlar/blockserver/store/blockfile"
	"github.com/ashlar/ashlar/protocol"
)

// A block moves to another disk under its lock. It is verified, and stored there with the same version and the same
// frames, because a stripe's parity depends on those. The old file is removed once the new one is durable. A crash in
// between leaves two copies, which every operation allows for.

// lookups tracks the reads and listings that visit the disks without the lock of a block. One of them could visit the new
// disk before a move and the old one after it, and find nothing. The index is the second byte of the hash.
type lookups [256]sync.RWMutex

// begin returns a function that ends the lookup. Lookups must not be nested.
func (l *lookups) begin(second byte) (end func()) {
	l[second].RLock()
	return l[second].RUnlock
}

// await returns when the lookups of h that have begun earlier have ended.
func (l *lookups) await(h protocol.Hash) {
	l[h[1]].Lock()
	defer l[h[1]].Unlock()
}

// moveBlock returns nil if from no longer has a file of h. A bad file goes to quarantine instead.
func (s *Store) moveBlock(ctx context.Context, from *disk, h protocol.Hash, m Mover) error {
	// Admit may wait for clients, so it comes before the lock.
	info, err := s.Stat(h)
	if protocol.KindOf(err) == protocol.Quarantined {
		m.Report(ctx, h)
	}
	leave, err := m.Admit(ctx, int(info.StoredSize))
	if err != nil {
		return err
	}
	defer leave()
	err = s.moveGoodBlock(ctx, from, h)
	if !isBadFile(err) {
		return err
	}
	if _, verdict := s.Verify(ctx, h); protocol.KindOf(verdict) != protocol.Quarantined {
		return err
	}
	m.Report(ctx, h)
	return nil
}

func (s *Store) moveGoodBlock(ctx context.Context, from *disk, h protocol.Hash) error {
	adm, err := s.beginAcknowledging(ctx)
	if err != nil {
		return err
	}
	defer s.endAcknowledging(adm)
	unlock, err := s.locks.lock(ctx, h)
	if err != nil {
		return err
	}
	defer unlock()
	copies := s.findCopies(h)
	if len(copies) == 0 {
		return nil
	}
	if err := s.keepFirstCopy(ctx, adm, h, copies); err != nil || copies[0].disk != from {
		return err
	}
	if err := s.storeElsewhere(ctx, adm, h, copies[0]); err != nil {
		return err
	}
	return s.removeSpareCopy(h, copies[0])
}

// keepFirstCopy removes all copies but the one that reads are served from, once that one is verified and durable.
func (s *Store) keepFirstCopy(ctx context.Context, adm *admission, h protocol.Hash, copies []copyOf) error {
	for _, c := range copies {
		if c.err != nil {
			return c.err
		}
	}
	for _, spare := range copies[1:] {
		s.sound.remove(h) // The copy may have rotted since it was verified.
		kept, err := s.touchCopy(ctx, adm, h, copies[0], copies[0].head.Version())
		if err != nil {
			return err
		}
		if _, err := kept.job.wait(ctx); err != nil {
			return err
		}
		if err := s.removeSpareCopy(h, spare); err != nil {
			return err
		}
	}
	return nil
}

// storeElsewhere returns when another disk has a durable copy of c.
func (s *Store) storeElsewhere(ctx context.Context, adm *admission, h protocol.Hash, c copyOf) error {
	targets, err := s.findTargets(c.disk)
	if err != nil {
		return err
	}
	to, err := chooseDisk(targets, forClient, c.head.FileSize())
	if err != nil {
		return err
	}
	buf := buffers.Get(int(c.head.FileSize()))
	defer buffers.Put(buf)
	if buf.Data, err = c.readFile(h, buf.Data); err != nil {
		return err
	}
	p, err := s.decodeFile(ctx, h, c, buf.Data)
	if err != nil {
		return err
	}
	// The file may be a shard in a format that only the marker keeps from older releases.
	if c.disk.currentMarker().isIndexed() {
		if err := to.markIndexed(); err != nil {
			return err
		}
	}
	stored, err := s.storeOnDisk(to, adm, p, c.head.Version(), forClient)
	if err != nil {
		return err
	}
	_, err = stored.job.wait(ctx)
	return err
}

// readFile appends the whole file to dst.
func (c *copyOf) readFile(h protocol.Hash, dst []byte) ([]byte, error) {
	file, head, err := c.disk.openBlock(h, false)
	if err != nil {
		return dst, c.disk.wrapVanishedError(err)
	}
	defer file.Close()
	return c.disk.appendAt(dst, file, 0, int(head.FileSize()))
}

// decodeFile decrypts and verifies the content of c's file in place. It repairs a damaged index.
func (s *Store) decodeFile(ctx context.Context, h protocol.Hash, c copyOf, content []byte) (encodedBlock, error) {
	index, frames, err := blockfile.OpenBody(c.disk.key(), h, c.head, content)
	if err != nil {
		return encodedBlock{}, err
	}
	codec, err := s.codecs.get(ctx)
	if err != nil {
		return encodedBlock{}, err
	}
	defer s.codecs.put(codec)
	repaired, err := codec.RecomputeIndex(h, index, frames, c.head.PlainSize)
	p := encodedBlock{hash: h, plainSize: c.head.PlainSize, stored: frames, index: repaired}
	if repaired == nil && c.head.Indexed {
		p.index = index
	}
	return p, err
}

// removeSpareCopy removes a copy. Another disk must have a durable one with at least its version.
func (s *Store) removeSpareCopy(h protocol.Hash, c copyOf) error {
	s.lookups.await(h)
	return s.removeCopy(c, h, c.head.Version().Next())
}
