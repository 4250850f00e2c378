package store

import (
	"bytes"
	"syscall"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/protocol"
)

// openReadOnly takes the place of recover for Config.ReadOnly. The disk counts as failed, so it acknowledges nothing,
// and never reports a block as absent.
func (d *disk) openReadOnly() (err error) {
	if !d.isFormatted() {
		return protocol.Errorf(protocol.Disk, "%s is read-only, and has no blocks", d.path)
	}
	files := &replayedFS{FS: d.fs, journaled: map[string][]byte{}}
	d.fs = files
	if d.acks, err = openAcks(d); err != nil {
		return err
	}
	d.blocks.Store(int64(d.acks.slot.blocks))
	d.used.Store(int64(d.acks.slot.bytes))
	if !d.acks.slot.clean {
		if err := d.replayInMemory(files); err != nil {
			return err
		}
	}
	if err := d.loadQuarantine(); err != nil {
		return err
	}
	d.failure.Store(protocol.Errorf(protocol.Disk, "%s serves only reads: %w", d.path, syscall.EROFS))
	d.committer = newCommitter(d)
	return nil
}

// replayInMemory keeps the blocks that only the journal has made durable. Their files may be missing or torn. Deletes
// and versions do not matter to readers.
func (d *disk) replayInMemory(files *replayedFS) error {
	first := max(d.acks.slot.batch, 1)
	batches, _, err := d.readJournal(first)
	if err != nil {
		return err
	}
	d.countBatches(batches, first)
	for _, b := range batches {
		for _, e := range b.entries {
			d.countChange(&e)
			if e.event == stored {
				files.journaled[d.blockName(d.names.Decrypt(e.hash))] = e.head
			}
		}
	}
	return nil
}

// replayedFS is a read-only disk with the block files of its journal.
type replayedFS struct {
	durable.FS
	journaled map[string][]byte
}

func (r *replayedFS) Open(name string) (durable.File, error) {
	if content, ok := r.journaled[name]; ok {
		return journaledFile{bytes.NewReader(content)}, nil
	}
	return r.FS.Open(name)
}

// OpenUpdate returns a file whose writes fail.
func (r *replayedFS) OpenUpdate(name string) (durable.File, error) { return r.Open(name) }

// journaledFile is a block file in memory.
type journaledFile struct{ *bytes.Reader }

func (f journaledFile) Size() (int64, error)             { return f.Reader.Size(), nil }
func (journaledFile) WriteAt([]byte, int64) (int, error) { return 0, syscall.EROFS }
func (journaledFile) Allocate(int64) error               { return syscall.EROFS }
func (journaledFile) Sync() error                        { return syscall.EROFS }
func (journaledFile) Datasync() error                    { return syscall.EROFS }
func (journaledFile) BeginWriting()                      {}
func (journaledFile) ForgetCache(int64)                  {}
func (journaledFile) Close() error                       { return nil }

// LastNode returns the number that the node had at its last registration; 0 if it has never registered.
func (s *Store) LastNode() (node protocol.NodeID) {
	for _, d := range s.disks {
		d.mu.Lock()
		node = max(node, d.marker.Node)
		d.mu.Unlock()
	}
	return node
}
