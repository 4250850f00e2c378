package store_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"syscall"
	"testing"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/blockserver/durable/crashfs"
	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/blockserver/store/blockfile"
	"github.com/ashlar/ashlar/blockserver/store/storetest"
	"github.com/ashlar/ashlar/internal/block/blockindex"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/protocol"
)

// fact is what must be true about one block, according to the acknowledgements so far.
type fact struct {
	// present means that there are good bytes at this version or above. If trying is true,
	// a later delete or quarantine was begun and not acknowledged. Then the bytes may be gone
	// too.
	present bool
	version protocol.Version
	// aside means that a test has moved the block to quarantine. Then it is absent, unless
	// putting says that a later put was begun.
	aside, putting bool
	// deleted is the version of the highest delete that was acknowledged. No file below it
	// may exist.
	deleted protocol.Version
	trying  bool
	// deleting means that it was a delete. Only that may make the store forget the version.
	deleting bool
}

// world runs a script of operations on a store and records the facts that must hold.
type world struct {
	t     *testing.T
	disk  *crashfs.FS
	store *store.Store
	facts [4]fact
	// everAside is true if a move to quarantine was ever begun.
	everAside [4]bool
	highest   protocol.Version
	acks      uint64
	// strict means that only crashes happen, and no other faults. Then the counts must be
	// exact.
	strict bool
	// wrap is what the store sees of the disk; nil is the disk itself.
	wrap func(durable.FS) durable.FS
	// keys make the disk an encrypted one.
	keys atrest.Keys
	// starts counts the registrations. It is used as the incarnation.
	starts protocol.Incarnation
}

// crashBlocks are small enough for the journal, except for the second one. The first one gets an index.
var crashBlocks = [4][]byte{storetest.Text(1, blockindex.MinBlockSize), storetest.Random(2, 20_000), storetest.Random(3, 40), {}}

// smallJournal has space for eight batches in each half, and takes blocks of up to half of it.
const smallJournal = 32 << 10

// withoutSyncAll is a file system that does not report every failed write when it is synced, such as ZFS.
type withoutSyncAll struct{ durable.FS }

func (withoutSyncAll) SyncAllTells() bool { return false }

func likeZFS(disk durable.FS) durable.FS { return withoutSyncAll{disk} }

// withoutJournal is a file system that has no space for a journal.
type withoutJournal struct{ durable.FS }

func (f withoutJournal) Create(name string) (durable.File, error) {
	if strings.Contains(name, "ashlar-journal") {
		return nil, syscall.ENOSPC
	}
	return f.FS.Create(name)
}

func bare(disk durable.FS) durable.FS { return withoutJournal{disk} }

func version(counter uint64) protocol.Version {
	return protocol.Version{Generation: 1, Counter: counter}
}

// openRegistered opens a store and registers it as a node with all its disks.
func openRegistered(cfg store.Config) (*store.Store, error) {
	s, err := store.Open(cfg)
	if err != nil {
		return s, err
	}
	disks := make([]uint32, len(cfg.Dirs))
	for i := range disks {
		disks[i] = uint32(i)
	}
	return s, s.SetRegistration(storetest.Cluster, storetest.Node, 1, disks)
}

func (w *world) open() error {
	if w.store != nil {
		_ = w.store.Close() // its disk is gone, or it was closed before
	}
	dir := store.Dir{Path: "disk", FS: w.disk}
	if w.wrap != nil {
		dir.FS = w.wrap(w.disk)
	}
	s, err := store.Open(store.Config{Dirs: []store.Dir{dir}, Random: rand.NewChaCha8([32]byte{1}), Journal: smallJournal, Keys: w.keys})
	w.store = s
	return err
}

func (w *world) register() error {
	w.starts++
	w.store.SetFeatureLevel(5)
	return w.store.SetRegistration(storetest.Cluster, storetest.Node, w.starts, []uint32{0})
}

// noteClaim checks a claim and records it.
func (w *world) noteClaim(block int, asked protocol.Version, c protocol.Claim) {
	if c.Version.Less(asked) || c.Ack <= w.acks {
		w.t.Errorf("claim %+v for version %s after acknowledgement %d", c, asked, w.acks)
	}
	w.acks = c.Ack
	w.highest = w.highest.Max(c.Version)
	if f := w.facts[block]; f.present && c.Version.Less(f.version) {
		w.t.Errorf("block %d went from %s to %s", block, f.version, c.Version)
	}
	w.facts[block] = fact{present: true, version: c.Version, deleted: w.facts[block].deleted}
}

func (w *world) put(block int, counter uint64) error {
	plain := crashBlocks[block]
	w.facts[block].putting = true
	r := store.PutRequest{Hash: protocol.HashOf(plain), Version: version(counter), Body: plain, PlainSize: len(plain)}
	if len(plain) >= blockindex.MinBlockSize {
		r = sdkPut(plain, counter)
	}
	c, err := w.store.Put(context.Background(), r)
	if err == nil {
		w.noteClaim(block, version(counter), c)
	}
	return err
}

func (w *world) touch(block int, counter uint64) error {
	c, err := w.store.Touch(context.Background(), protocol.HashOf(crashBlocks[block]), version(counter))
	if err == nil {
		w.noteClaim(block, version(counter), c)
	}
	return err
}

func (w *world) delete(block int, below uint64) error {
	f := &w.facts[block]
	if f.version.Less(version(below)) {
		f.trying, f.deleting = true, true
	}
	d, err := w.store.Delete(context.Background(), protocol.HashOf(crashBlocks[block]), version(below))
	switch {
	case err != nil:
	case d.Kept && d.Version.Less(version(below)):
		w.t.Errorf("delete below %d keeps %s", below, d.Version)
	case d.Kept:
		*f = fact{present: true, version: d.Version, deleted: version(below)}
	default:
		if f.present && !f.trying && !f.version.Less(version(below)) {
			w.t.Errorf("delete below %d took version %s", below, f.version)
		}
		*f = fact{deleted: version(below)}
		if w.store.Disks()[0].Failure != nil {
			// After the disk has failed, a deleted file may exist again. It is a stray
			// then.
			f.deleted = protocol.Version{}
		}
	}
	return err
}

func (w *world) quarantine(block int) error {
	w.facts[block].trying, w.everAside[block] = true, true
	err := w.store.Quarantine(protocol.HashOf(crashBlocks[block]))
	if err == nil {
		w.facts[block] = fact{aside: true, version: w.facts[block].version}
	}
	return err
}

// restart closes and opens the store. If the disk has failed, it is unmounted between the
// two, as the store requires. Then the bytes that a failed sync has lost are really gone.
func (w *world) restart() error {
	err := w.store.Close()
	failed := err != nil || w.store.Disks()[0].Failure != nil
	if failed && w.strict {
		return errors.Join(err, w.store.Disks()[0].Failure)
	}
	if failed {
		hook := w.disk.Hook()
		w.disk = w.disk.Crash(uint64(w.disk.CountOps()))
		w.disk.SetHook(hook)
	}
	return runInOrder(w.open, w.register)
}

// runInOrder runs steps until one fails.
func runInOrder(steps ...func() error) error {
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// close also returns what made the disk fail: the journal may have noticed it after the last step.
func (w *world) close() error {
	return errors.Join(w.store.Close(), w.store.Disks()[0].Failure)
}

// runFirstStart is the script of a first start.
func (w *world) runFirstStart() error {
	return runInOrder(w.open, w.register, func() error { return w.put(0, 3) }, w.close)
}

// runScript is a script with every operation in every state of a block that matters. It
// ends at the first error.
func (w *world) runScript() error {
	return runInOrder(w.open, w.register, func() error { return runInOrder(w.scriptSteps()...) }, w.close)
}

func (w *world) scriptSteps() []func() error {
	return []func() error{
		func() error { return w.put(0, 3) }, func() error { return w.put(1, 4) },
		func() error { return w.touch(0, 6) }, func() error { return w.put(0, 5) },
		func() error { return w.delete(1, 4) }, func() error { return w.delete(1, 9) },
		func() error { return w.put(1, 10) }, func() error { return w.quarantine(0) },
		func() error { return w.put(0, 2) }, func() error { return w.delete(0, 6) },
		func() error { return w.put(3, 11) }, func() error { return w.quarantine(3) },
		func() error { return w.delete(3, 12) }, func() error { return w.put(3, 13) },
		w.restart,
		func() error { return w.touch(1, 8) }, func() error { return w.touch(0, 12) },
		func() error { return w.put(2, 13) }, func() error { return w.touch(2, 14) },
		func() error { return w.touch(2, 15) }, func() error { return w.quarantine(3) },
		func() error { return w.delete(3, 20) }, func() error { return w.delete(0, 21) },
	}
}

// turns fills the journal a few times, alternating small and large blocks.
func (w *world) turns() error {
	steps := []func() error{w.open, w.register}
	for i := range uint64(8) {
		v, block := 10*i, int(i)%4
		steps = append(steps,
			func() error { return w.put(block, v+1) }, func() error { return w.touch(block, v+2) },
			func() error { return w.put((block+1)%4, v+3) }, func() error { return w.touch(block, v+4) },
		)
		if i%3 == 1 {
			steps = append(steps, func() error { return w.quarantine(block) })
		}
		if i%3 != 0 {
			steps = append(steps, func() error { return w.delete(block, v+5) })
		}
	}
	return runInOrder(append(steps, w.close)...)
}

// checkAfterCrash opens what a crash left and compares it with the facts.
func (w *world) checkAfterCrash() error {
	if err := w.open(); err != nil {
		return fmt.Errorf("open after the crash: %w", err)
	}
	defer func() { _ = w.close() }()
	if err := w.register(); err != nil {
		return fmt.Errorf("adopt after the crash: %w", err)
	}
	if tmp, err := w.disk.ReadDir("tmp"); err != nil || len(tmp) > 0 {
		return fmt.Errorf("tmp holds %v, %v", tmp, err)
	}
	if seen := w.store.HighestSeen(); seen.Less(w.highest) {
		return fmt.Errorf("highest seen %s, acknowledged %s", seen, w.highest)
	}
	if d := w.store.Disks()[0]; d.Acks < w.acks || d.Failure != nil {
		return fmt.Errorf("%d acknowledgements of %d, %v", d.Acks, w.acks, d.Failure)
	}
	if err := w.checkCounts(); err != nil && w.strict {
		return err
	}
	for block, f := range w.facts {
		if err := w.checkBlock(block); err != nil {
			return fmt.Errorf("block %d: %w (%+v)", block, err, f)
		}
		if (f.present || f.aside) && !f.deleting {
			// The store must remember the version, even that of a copy in quarantine.
			if err := w.put(block, 1); err != nil || w.facts[block].version.Less(f.version) {
				return fmt.Errorf("block %d was at %s, put at %s, %v", block, f.version, w.facts[block].version, err)
			}
		}
	}
	// Every block can be stored again, at a higher version.
	for block := range w.facts {
		if err := w.put(block, 100); err != nil {
			return err
		}
	}
	return nil
}

// checkCounts compares the counts of Open with the files that List finds.
func (w *world) checkCounts() error {
	items, _, _, err := w.store.List(context.Background(), protocol.Hash{}, 100)
	if err != nil {
		return err
	}
	blocks, bytes := uint64(0), uint64(0)
	for _, item := range items {
		if item.State == store.Good {
			blocks++
			head := blockfile.Header{StoredSize: item.StoredSize, Encrypted: w.keys.Root != nil}
			head.PlainSize, head.Indexed = item.PlainSize, item.PlainSize >= blockindex.MinBlockSize
			bytes += uint64(head.FileSize())
		}
		if w.store.HighestSeen().Less(item.Version) {
			return fmt.Errorf("highest seen %s, a file is at %s", w.store.HighestSeen(), item.Version)
		}
	}
	if d := w.store.Disks()[0]; d.Blocks != blocks || d.Used != bytes {
		return fmt.Errorf("%d blocks of %d bytes counted, %d of %d listed", d.Blocks, d.Used, blocks, bytes)
	}
	return nil
}

func (w *world) checkBlock(block int) error {
	f, h := w.facts[block], protocol.HashOf(crashBlocks[block])
	info, err := w.store.Verify(context.Background(), h)
	switch kind := protocol.KindOf(err); {
	case kind == protocol.NotFound || (kind == protocol.Quarantined && w.everAside[block]):
		if f.present && !f.trying {
			return errors.New("acknowledged, and gone")
		}
		return nil
	case err != nil:
		return fmt.Errorf("half-visible: %w", err)
	}
	switch {
	case f.present && info.Version.Less(f.version):
		return fmt.Errorf("acknowledged at %s, kept at %s", f.version, info.Version)
	case f.aside && !f.putting:
		return errors.New("set aside, and there")
	case info.Version.Less(f.deleted):
		return fmt.Errorf("deleted below %s, there at %s", f.deleted, info.Version)
	}
	b, err := w.store.Get(context.Background(), h)
	if err != nil {
		return err
	}
	defer b.Close()
	if plain, err := b.AppendPlain(nil); err != nil || !bytes.Equal(plain, crashBlocks[block]) {
		return fmt.Errorf("%d plain bytes, %w", len(plain), err)
	}
	return nil
}
