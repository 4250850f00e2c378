package store

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"slices"
	"sync"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/blockserver/store/blockfile"
	"github.com/ashlar/ashlar/internal/block/blockindex"
	"github.com/ashlar/ashlar/internal/block/bufferpool"
	"github.com/ashlar/ashlar/internal/block/parity"
	"github.com/ashlar/ashlar/protocol"
)

// PutRequest is a block to store.
type PutRequest struct {
	Hash    protocol.Hash
	Version protocol.Version
	// Body has the uncompressed bytes, or zstd frames if Zstd is true. Put does not keep it.
	Body []byte
	Zstd bool
	// KeepForm stores the zstd frames unchanged even if their window is too large for some clients, because a stripe's
	// parity was computed over exactly these bytes.
	KeepForm bool
	// Verified says that the caller, which is in this process, has checked the frames against Hash. Put then hashes them only if it
	// has to compress them again.
	Verified bool
	// PageHashes are the per-page hashes of the content, supplied by a caller that sets Verified. Without them, such a
	// block's file gets no index for range reads.
	PageHashes blockindex.Hashes
	// SharedIndex, unless it is nil, is the same for all requests with this Body and these PageHashes.
	SharedIndex *blockindex.Shared
	// WithForm asks for an acknowledgement with the file's form, the checksum of its stored encoding. Form may be set
	// to that of Body, which saves hashing Body again.
	WithForm bool
	Form     protocol.Form
	// Warm says that readers prefer this copy. Other large blocks bypass the page cache, or leave it once they are synced.
	Warm bool
	// PlainSize is the declared length of the uncompressed bytes. If it is unknown, it is -1, and the limit is
	// protocol.MaxBlockSize.
	PlainSize int
	// Ordered means that the leader has ordered this copy. Then it may use the space that
	// clients may not use (Marks.Reserve), unless CanWait is set.
	Ordered bool
	// CanWait marks an ordered copy that is refused well before clients are.
	CanWait bool
	// Written is called at most once, when Put no longer needs Body but has yet to return: a large block may have to
	// wait long for the disk's sync, and its bytes need not stay in memory meanwhile. It may be nil.
	Written func()
	// LowMemory says that the caller needs Body back soon. It is then copied to the page cache, because a direct write
	// holds it until the disk has got to it.
	LowMemory bool
}

// encodedBlock is a verified block in its stored encoding.
type encodedBlock struct {
	hash      protocol.Hash
	plainSize uint32
	stored    []byte
	// index is the index for range reads, built from pageHashes, or nil. In the file it precedes the frames in the
	// field stored.
	index      []byte
	pageHashes blockindex.Hashes
	// sharedIndex is set only if stored and pageHashes are those of the request.
	sharedIndex *blockindex.Shared
	warm        bool
	// needsBodyBack rules out a direct write (PutRequest.LowMemory).
	needsBodyBack bool
	// form is the checksum of the stored zstd frames. It is set only if the write acknowledgement must include it.
	form protocol.Form
	// written releases the body's memory. It is nil if another disk may need the body.
	written func()
}

// Put stores a block and acknowledges it. If there is a good copy already, it raises the
// copy's version to r.Version, unless that is lower. A bad copy is moved to quarantine and
// replaced.
//
// The errors are TooLarge, ShortBody, SizeExceeded and HashMismatch; InvalidArgument and
// Unsupported for zstd frames that are not accepted; Full, Disk and NotRegistered;
// UnknownOutcome if ctx is done while the disk syncs, and Canceled if it ends before.
func (s *Store) Put(ctx context.Context, r PutRequest) (protocol.Claim, error) {
	adm, err := s.beginAcknowledging(ctx)
	if err != nil {
		return protocol.Claim{}, err
	}
	defer s.endAcknowledging(adm)
	buf := buffers.Get(len(r.Body))
	giveBack := sync.OnceFunc(func() { buffers.Put(buf) })
	defer giveBack()
	p, err := s.encodeBlock(ctx, r, buf)
	if err != nil {
		return protocol.Claim{}, err
	}
	if r.WithForm && p.form == (protocol.Form{}) {
		if p.form = r.Form; p.form == (protocol.Form{}) || !bytes.Equal(p.stored, r.Body) {
			p.form = protocol.FormOf(p.stored)
		}
	}
	if s.writesIndexes.Load() {
		p.index = p.sharedIndex.Get(func() []byte { return blockfile.NewIndex(p.stored, int(p.plainSize), p.pageHashes) })
	}
	p.warm = r.Warm
	if len(s.disks) == 1 {
		p.needsBodyBack = r.LowMemory
		p.written = func() {
			giveBack()
			if r.Written != nil {
				r.Written()
			}
		}
	}
	unlock, err := s.locks.lock(ctx, r.Hash)
	if err != nil {
		return protocol.Claim{}, err
	}
	held, err := s.putLocked(ctx, adm, p, r)
	if err == nil {
		if s.isQuarantined(r.Hash) {
			// Queue the new header for the leader to check: the corrupt file that it replaces may have been a stripe's
			// shard with a different encoding, and the report of that corruption may have been lost.
			s.queueHeader(held.info)
		}
		s.removeReplaced(r.Hash, held.info.Version)
	}
	unlock()
	if err != nil {
		return protocol.Claim{}, err
	}
	return held.waitForClaim(ctx, adm)
}

// encodeBlock verifies the body and converts it to the stored encoding. If it has to compress the bytes, it uses buf.
func (s *Store) encodeBlock(ctx context.Context, r PutRequest, buf *bufferpool.Buffer) (encodedBlock, error) {
	if r.Verified && r.Zstd && blockfile.IsStorable(r.Body, r.PlainSize) {
		if r.PageHashes != nil && !r.PageHashes.Match(r.Hash, r.PlainSize) {
			return encodedBlock{}, protocol.Errorf(protocol.HashMismatch, "the page hashes do not match block %s", r.Hash)
		}
		return encodedBlock{
			hash: r.Hash, plainSize: uint32(r.PlainSize), stored: r.Body, form: r.Form, pageHashes: r.PageHashes, sharedIndex: r.SharedIndex,
		}, nil
	}
	codec, err := s.codecs.get(ctx)
	if err != nil {
		return encodedBlock{}, err
	}
	defer s.codecs.put(codec)
	if r.Zstd {
		v, err := codec.Verify(r.Hash, r.Body, r.PlainSize)
		if err != nil {
			return encodedBlock{}, err
		}
		stored := r.Body
		if v.WideWindow && !r.KeepForm {
			stored = codec.Recompress(buf.Data)
		}
		return encodedBlock{hash: r.Hash, plainSize: uint32(v.PlainSize), stored: stored, pageHashes: v.Hashes}, nil
	}
	if err := blockfile.CheckPlain(r.Hash, r.Body, r.PlainSize); err != nil {
		return encodedBlock{}, err
	}
	buf.Data = codec.Compress(r.Body, buf.Data)
	return encodedBlock{hash: r.Hash, plainSize: uint32(len(r.Body)), stored: buf.Data}, nil
}

// putLocked makes sure that h is stored at r.Version or above. The caller holds h's lock.
func (s *Store) putLocked(ctx context.Context, adm *admission, p encodedBlock, r PutRequest) (*held, error) {
	v := r.Version
	for _, d := range s.disks {
		v = v.Max(d.versionOfBadCopies(p.hash))
	}
	for _, c := range s.findCopiesOnDisks(p.hash, true) {
		if c.disk.checkUsable() != nil {
			// The bytes on this disk may not be durable. So they are stored again on
			// another one, at a version above any that the failed disk can have
			// acknowledged.
			v = v.Max(c.disk.highestSeen())
			continue
		}
		held, err := s.touchCopy(ctx, adm, p.hash, c, v)
		if err == nil && r.WithForm {
			held.form, err = c.disk.readForm(p.hash, p.form)
		}
		if err == nil {
			return held, nil
		}
		if protocol.KindOf(err) != protocol.Corrupt {
			return nil, err
		}
		at, err := s.quarantineCopy(c.disk, p.hash)
		if err != nil {
			return nil, err
		}
		v = v.Max(at)
	}
	return s.storeNew(adm, p, v, r.purpose())
}

// storeNew writes a new file. If the disk fails, fills up or begins to drain meanwhile, it uses the next one.
func (s *Store) storeNew(adm *admission, p encodedBlock, v protocol.Version, why purpose) (*held, error) {
	size := blockfile.HeaderSize + int64(len(p.index)+len(p.stored))
	disks := s.disks
	for {
		d, err := chooseDisk(disks, why, size)
		if err != nil {
			return nil, err
		}
		held, err := s.storeOnDisk(d, adm, p, v, why)
		switch {
		case err == nil:
			return held, nil
		case d.checkUsable() != nil || errors.Is(err, errDraining):
		case protocol.KindOf(err) == protocol.Full && len(disks) > 1:
			disks = slices.DeleteFunc(slices.Clone(disks), func(other *disk) bool { return other == d })
		default:
			return nil, err
		}
	}
}

func (s *Store) storeOnDisk(d *disk, adm *admission, p encodedBlock, v protocol.Version, why purpose) (*held, error) {
	head := d.newHeader(p, v, adm.cluster)
	size := head.FileSize()
	if err := d.reserve(size); err != nil {
		return nil, err
	}
	defer d.reserved.Add(-size)
	if err := d.checkNotDraining(); err != nil { // A drain that begins later sees the reservation, and waits.
		return nil, err
	}
	if err := d.checkRoom(why, 0); err != nil { // Several writes may have chosen the disk at once, each without counting the others.
		return nil, err
	}
	// A small shard in parity format 2 also raises the disk's format, although it has no index, because an older
	// release would report it as lost.
	if head.Indexed || s.writesIndexes.Load() && p.form != (protocol.Form{}) && p.form == parity.RawForm(p.hash) {
		if err := d.markIndexed(); err != nil {
			return nil, err
		}
	}
	d.acks.raiseHighestSeen(v)
	adm.noteWrite(v)
	p, release := d.encryptBlock(p)
	defer release()
	job, err := d.writeBlockFile(p, head)
	if err != nil {
		return nil, err
	}
	s.sound.add(p.hash, d)
	if p.warm {
		d.keepFresh(p.hash, size)
	}
	return &held{disk: d, info: (&copyOf{disk: d, head: head}).info(p.hash), job: job, form: p.form}, nil
}

// leaf is the known state of one block directory (data/ab/cd): whether it exists, and whether it is durable.
type leaf uint8

const (
	leafUnknown leaf = iota
	// leafThere means that the directory exists, but its entry in the parent may not be durable.
	leafThere
	leafDurable
)

func (d *disk) leafState(h protocol.Hash) leaf {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.leaves[leafNumber(h)]
}

func (d *disk) noteLeafState(h protocol.Hash, known leaf) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.leaves[leafNumber(h)] = max(d.leaves[leafNumber(h)], known)
}

// makeLeaf makes the directory of h, unless the store knows that it exists.
func (d *disk) makeLeaf(h protocol.Hash) error {
	if d.leafState(h) != leafUnknown {
		return nil
	}
	if err := d.fs.Mkdir(d.leafName(h)); err != nil && !errors.Is(err, fs.ErrExist) {
		return d.wrapCreateError("make "+d.leafName(h), err)
	}
	d.noteLeafState(h, leafThere)
	return nil
}

// syncNames makes the directory entries of h's file and of its folder durable. Callers do not share a sync here,
// because the file system combines the syncs that wait.
func (d *disk) syncNames(h protocol.Hash) error {
	if d.leafState(h) == leafDurable {
		return d.syncDir(d.leafName(h))
	}
	top := sync.OnceValue(func() error { return d.syncDir(d.topName(h)) })
	go top()
	if err := errors.Join(d.syncDir(d.leafName(h)), top()); err != nil {
		return err
	}
	d.noteLeafState(h, leafDurable)
	return nil
}

// syncDir syncs a directory. An error is final: the disk has failed.
func (d *disk) syncDir(dir string) error {
	if err := d.fs.SyncDir(dir); err != nil {
		return d.markFailed("sync "+dir, err)
	}
	return nil
}

// writeBlockFile writes a temporary file and renames it when its bytes are durable. So every file with a block's name
// has durable content. A small file becomes durable in the journal. A large one is synced, while the journal only
// records that it exists. The returned commit job yields the write acknowledgement. After an error no file has the
// block's name, or the disk has failed.
func (d *disk) writeBlockFile(p encodedBlock, head blockfile.Header) (*job, error) {
	defer d.watcher.EndSync(d.watcher.Begin(), len(p.stored))
	tmp, header := d.newTmpName(), head.Encode()
	prefix := append(header[:], p.index...)
	change := entry{
		event: stored, hash: p.hash, version: head.Version(), length: int64(len(prefix) + len(p.stored)),
		head: prefix, frames: p.stored,
	}
	journaled := d.journal.acceptsEntry(&change)
	if !journaled {
		change.event, change.head, change.frames = settled, nil, nil
	}
	if err := d.makeLeaf(p.hash); err != nil {
		return nil, err
	}
	file, err := d.createTmpFile(tmp, !journaled, func(t *tmpFile) error { return t.writeBlock(prefix, p) })
	if err != nil {
		return nil, errors.Join(err, d.removeTmp(tmp))
	}
	finish := sync.OnceValue(file.finish)
	if journaled {
		if err := finish(); err != nil {
			return nil, errors.Join(err, d.removeTmp(tmp))
		}
	} else {
		if p.written != nil {
			p.written()
		}
		go finish()
	}
	name := func() error {
		if err := finish(); err != nil {
			return err
		}
		if err := d.nameBlockFile(tmp, p.hash); err != nil || journaled {
			return err
		}
		return d.syncNames(p.hash)
	}
	var j *job
	if d.journal != nil {
		j, err = d.makeChange(change, true, name)
	} else if err = name(); err == nil {
		d.countChange(&change)
		j = d.committer.submit(entry{}, true)
	}
	if err != nil {
		_ = finish() // nothing may use the file any more
		return nil, errors.Join(err, d.removeTmp(tmp))
	}
	return j, nil
}

// nameBlockFile renames the file tmp to the name of h's block. After an error neither name
// exists, or the disk has failed.
func (d *disk) nameBlockFile(tmp string, h protocol.Hash) error {
	err := d.fs.Rename(tmp, d.blockName(h))
	switch {
	case err == nil:
		return nil
	case durable.IsExhausted(err):
		return errors.Join(d.wrapError("rename", err), d.removeTmp(tmp))
	}
	// The rename may have taken effect despite the error. Remove both names, so that the next Put does not rely on a
	// directory entry that is not durable.
	return errors.Join(d.wrapError("rename", err), d.removeName(tmp), d.removeName(d.blockName(h)))
}

// tmpFile is a temporary file that was written and is still open.
type tmpFile struct {
	disk *disk
	file durable.File
	// sync is true if finish has to make the file durable.
	sync bool
	// warm is true if the file stays in the page cache after its sync.
	warm bool
}

// writeTmpFile writes a new file, and syncs it if sync is true.
func (d *disk) writeTmpFile(name string, sync bool, parts ...[]byte) error {
	file, err := d.createTmpFile(name, sync, func(t *tmpFile) error { return t.write(parts...) })
	if err != nil {
		return err
	}
	return file.finish()
}

// createTmpFile makes a new file and fills it with write. The caller must call finish on the result.
func (d *disk) createTmpFile(name string, sync bool, write func(*tmpFile) error) (*tmpFile, error) {
	file, err := d.fs.Create(name)
	if err != nil {
		return nil, d.wrapCreateError("create", err)
	}
	t := &tmpFile{disk: d, file: file, sync: sync}
	if err := write(t); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return t, nil
}

// write writes the whole file through the page cache. If the file gets no sync of its own, write preallocates its space,
// so that a later sync of the file system cannot run out of space.
func (t *tmpFile) write(parts ...[]byte) error {
	if !t.sync {
		var size int64
		for _, part := range parts {
			size += int64(len(part))
		}
		err := t.file.Allocate(size)
		t.sync = errors.Is(err, errors.ErrUnsupported)
		if err != nil && !t.sync {
			return t.disk.wrapWriteError("allocate", err)
		}
	}
	return t.writeAt(0, parts...)
}

func (t *tmpFile) writeAt(offset int64, parts ...[]byte) error {
	for _, part := range parts {
		if _, err := t.file.WriteAt(part, offset); err != nil {
			return t.disk.wrapWriteError("write", err)
		}
		offset += int64(len(part))
	}
	return nil
}

// finish syncs the file, if that was asked for, and closes it. A failed sync is never repeated: the file is abandoned,
// and the disk is marked as failed, unless it was only full.
func (t *tmpFile) finish() error {
	if t.sync {
		if err := t.file.Sync(); err != nil {
			return errors.Join(t.disk.wrapWriteError("sync", err), t.file.Close())
		}
		if !t.warm {
			// Drop the content from the page cache: copies that nobody reads would evict directories and frequently
			// read blocks, and every write would need new memory. The header stays cached for version updates and block
			// listings.
			t.file.ForgetCache(blockfile.HeaderSize)
		}
	} else if t.disk.watcher.CountRunning() > 1 {
		// On a busy disk, dirty data would pile up until the next sync of the whole file system, which would then delay
		// other syncs. A lone put starts no writeback, because the journal's flush would have to seek to the file too.
		t.file.BeginWriting()
	}
	if err := t.file.Close(); err != nil {
		return t.disk.wrapWriteError("close", err)
	}
	return nil
}

// wrapWriteError wraps the error of a write. It marks the disk as failed, unless the disk was only full or there was no
// free file descriptor.
func (d *disk) wrapWriteError(verb string, err error) error {
	if durable.IsFull(err) || durable.IsExhausted(err) {
		return d.wrapError(verb, err)
	}
	return d.markFailed(verb, err)
}

// wrapCreateError does the same as wrapWriteError for a new temporary file or a new folder.
// Nothing depends on a file that could not be made, so a lack of memory is no failure of
// the disk either.
func (d *disk) wrapCreateError(verb string, err error) error {
	if durable.IsNoMemory(err) {
		return d.wrapError(verb, err)
	}
	return d.wrapWriteError(verb, err)
}

// removeTmp removes a temporary file. If there is no file descriptor or memory for that
// now, the next Open does it, because nobody reads such files.
func (d *disk) removeTmp(name string) error {
	err := d.fs.Remove(name)
	if durable.IsExhausted(err) || durable.IsNoMemory(err) {
		return d.wrapError("remove "+name, err)
	}
	return d.checkRemoval(name, err)
}

// removeName removes a file that is unsafe to leave behind. If it may still exist afterwards, the disk is marked as
// failed.
func (d *disk) removeName(name string) error {
	return d.checkRemoval(name, d.fs.Remove(name))
}

// checkRemoval marks the disk as failed if err shows that a file that is unsafe to leave behind could not be removed.
func (d *disk) checkRemoval(name string, err error) error {
	if err != nil && !durable.IsAbsent(err) {
		return d.markFailed("remove "+name, err)
	}
	return nil
}
