package store

import (
	"context"
	"encoding/hex"
	"errors"
	"slices"
	"syscall"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/blockserver/store/blockfile"
	"github.com/ashlar/ashlar/protocol"
)

// The methods in this file are for the scrub (package scrub), which scans each disk folder by folder. Their parameter
// disk is an index of the result of Disks.

// Folders is how many folders of blocks a disk can have: one for each first two bytes of
// a hash.
const Folders = 1 << 16

// ListFolders lists, in order, the folders of a disk that exist and whose first byte is top.
func (s *Store) ListFolders(disk int, top byte) ([]int, error) {
	if err := s.beginOperation(context.Background()); err != nil {
		return nil, err
	}
	defer s.endOperation()
	found, err := s.disks[disk].listFolders(top)
	var folders []int
	for _, folder := range found {
		folders = append(folders, int(folder))
	}
	return folders, err
}

func (d *disk) listFolders(top byte) (folders []uint16, err error) {
	dir := dirData + "/" + hex.EncodeToString([]byte{top})
	entries, err := d.fs.ReadDir(dir)
	if err != nil {
		return nil, d.wrapError("list "+dir, err)
	}
	for _, e := range entries {
		if second, ok := parseLeafEntry(e); ok {
			folders = append(folders, uint16(top)<<8|uint16(second))
		}
	}
	return folders, nil
}

// ListFolderHashes lists the blocks in one folder of a disk, in the order of their inodes. That is about the order of
// their bytes, so a hard disk reads them in one sweep of short seeks.
func (s *Store) ListFolderHashes(disk, folder int) ([]protocol.Hash, error) {
	if err := s.beginOperation(context.Background()); err != nil {
		return nil, err
	}
	defer s.endOperation()
	return s.disks[disk].listLeafHashes(leafDigits(uint16(folder)), byInode)
}

// Scrub verifies h's file on one disk and returns its size. It reads the file from the
// device, not from the page cache. It reads into *buf, and replaces *buf if it needs a
// larger buffer. A bad file, or one that cannot be read although the disk works, is moved
// to quarantine, durably, and the error is Quarantined. A damaged index is rewritten instead. Other errors: NotFound
// if the file was removed meanwhile, Unsupported for a later format, Disk, Canceled.
func (s *Store) Scrub(ctx context.Context, disk int, h protocol.Hash, buf *[]byte) (size int64, err error) {
	if err := s.beginOperation(ctx); err != nil {
		return 0, err
	}
	defer s.endOperation()
	d := s.disks[disk]
	head, size, err := s.verifyPastCache(ctx, d, h, buf)
	if err == nil {
		s.queueHeader((&copyOf{disk: d, head: head}).info(h))
	}
	if err == nil && !s.isQuarantined(h) || err != nil && !isBadFile(err) {
		return size, err
	}
	unlock, err := s.locks.lock(ctx, h)
	if err != nil {
		return size, err
	}
	defer unlock()
	// The file was read without the lock, so it may have been replaced or deleted
	// meanwhile.
	head, size, err = s.verifyPastCache(ctx, d, h, buf)
	err = d.repairIndex(h, err)
	switch {
	case err == nil:
		s.removeReplaced(h, head.Version())
		return size, nil
	case !isBadFile(err):
		return size, err
	case d.checkUsable() != nil:
		return size, d.checkUsable()
	}
	s.log.Error("scrub found a bad block file and sets it aside", "path", d.path, "hash", h.String(), "err", err)
	if _, err := s.quarantineCopy(d, h); err != nil {
		return size, err
	}
	return size, protocol.Errorf(protocol.Quarantined, "block %s was found bad and set aside: %w", h, err)
}

// verifyPastCache reads h's file, bypassing the page cache, and verifies it fully.
func (s *Store) verifyPastCache(ctx context.Context, d *disk, h protocol.Hash, buf *[]byte) (head blockfile.Header, size int64, err error) {
	content, err := d.fs.ReadPastCache(d.blockName(h), blockfile.MaxIndexedFileSize, *buf)
	switch {
	case durable.IsAbsent(err):
		return head, 0, protocol.Errorf(protocol.NotFound, "block %s is gone", h)
	case errors.Is(err, syscall.EFBIG):
		return head, blockfile.MaxIndexedFileSize, protocol.Errorf(protocol.Corrupt, "the file is longer than any block file")
	case err != nil:
		return head, 0, d.wrapError("read", err)
	}
	*buf, size = content, int64(len(content))
	if head, err = d.parseHeader(content); err != nil {
		return head, size, err
	}
	return head, size, s.verifyContent(ctx, d, h, head, content)
}

// isBadFile reports whether err means that a file is useless: its bytes are wrong, or every
// try to read them will fail.
func isBadFile(err error) bool {
	return protocol.KindOf(err) == protocol.Corrupt || protocol.KindOf(err) == protocol.Disk && durable.IsUnreadable(err)
}

// isQuarantined reports whether any disk has a copy of h in quarantine. The good copy that
// replaces it may be on another disk.
func (s *Store) isQuarantined(h protocol.Hash) bool {
	return slices.ContainsFunc(s.disks, func(d *disk) bool { return d.isQuarantined(h) })
}

// removeReplaced removes the quarantined copies of h whose version is at most v. The caller has an intact copy at
// version v on this node, so the block's highest version stays on record. The caller holds h's lock.
func (s *Store) removeReplaced(h protocol.Hash, v protocol.Version) {
	for _, d := range s.disks {
		if bad, found := d.findQuarantined(h); found && !v.Less(bad) && d.checkUsable() == nil {
			// If this fails, the next pass of the scrub tries again, or the disk has failed
			// and reports that.
			_ = d.removeQuarantined(h)
		}
	}
}

// LoadScrubNotes returns the checkpoint that SaveScrubNotes stored last on the disk; nil if there is none.
func (s *Store) LoadScrubNotes(disk int) ([]byte, error) {
	if err := s.beginOperation(context.Background()); err != nil {
		return nil, err
	}
	defer s.endOperation()
	d := s.disks[disk]
	content, err := d.readFile(nameScrub, maxScrub)
	if durable.IsAbsent(err) {
		return nil, nil
	}
	if err != nil {
		return nil, d.wrapError("read "+nameScrub, err)
	}
	return content, nil
}

// SaveScrubNotes replaces the scrub's checkpoint on the disk, durably and atomically. Only one goroutine may call it
// for a disk at a time.
func (s *Store) SaveScrubNotes(disk int, content []byte) error {
	if err := s.beginOperation(context.Background()); err != nil {
		return err
	}
	defer s.endOperation()
	d := s.disks[disk]
	if err := d.checkUsable(); err != nil {
		return err
	}
	if err := d.replaceFile(nameScrub, nameScrubTmp, content); err != nil {
		return d.wrapCreateError("write "+nameScrub, err)
	}
	return nil
}

// maxScrub bounds the size of the scrub's checkpoint.
const maxScrub = 64 << 10
