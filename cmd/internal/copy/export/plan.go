package export

import (
	"context"
	"path"
	"time"

	"github.com/ashlar/ashlar/internal/security/securerandom"
)

// transfer is content that the target lacks at Entry.Location.
type transfer struct {
	Entry Entry
	// Exists means that an interrupted run has left a file of the right size there.
	Exists bool `json:",omitempty"`
}

// dateResolution is that of FAT.
const dateResolution = 2 * time.Second

type move struct {
	from ownedFile
	to   string
}

// retirePlainFiles moves the plain files of objects that are no longer current to their Entry.File.
func (b *bucketRun) retirePlainFiles(ctx context.Context) error {
	immovable := table[ownedFile]{b.scratch, "m"}
	err := inParallel(ctx, b.Parallel, func(submit func(move) error) error {
		return b.plainFiles.scan(func(f ownedFile) error {
			to, err := b.placePlainFile(ctx, f)
			if err == nil {
				err = b.scratch.err()
			}
			if to == "" || err != nil {
				return err
			}
			if err := b.beginJournal(ctx); err != nil {
				return err
			}
			return submit(move{f, to})
		})
	}, func(ctx context.Context, m move) error {
		from := m.from.Record.Path
		err := b.files.Move(ctx, from, m.to)
		if isDamagedRead(err) { // An S3 store must read a file to move it.
			if sum, err := b.hashFile(ctx, from); sum == "" && err == nil {
				immovable.put(from, m.from)
				return nil
			}
		}
		if err == nil && m.to != m.from.Record.File {
			b.warnf(b.name, "the file %q is damaged or was changed in the target, so it moves to %q; delete it there unless you need it", from, m.to)
		}
		return err
	})
	if err != nil {
		return err
	}
	return immovable.scan(func(f ownedFile) error {
		b.holdPlainFile(f.Record)
		return nil
	})
}

// placePlainFile decides about one plain file, and returns the path to which it must move, if any.
func (b *bucketRun) placePlainFile(ctx context.Context, f ownedFile) (to string, err error) {
	r := f.Record
	e, inSource := b.objects.get(r.contentKey())
	c, inCatalog := b.contents.get(r.contentKey())
	isNeeded := inSource || inCatalog
	// Once the content has moved away, an interrupted run may have put anything in its place.
	if r.SHA256 == "" || !isNeeded || b.hasVersionFile(r.File, r.Size) {
		b.unverified.put(b.namer.fold(r.Path), f)
		return "", nil
	}
	intact := f.Size == r.Size
	if intact && (c.Suspect || f.Unavailable || b.mayBeEdited(f, c) || b.needsVerification(r.Path)) {
		sum, err := b.hashFile(ctx, r.Path)
		if err != nil {
			return "", err
		}
		if sum == "" {
			b.holdPlainFile(r)
			return "", nil
		}
		intact = sum == r.SHA256
	}
	switch {
	case !intact:
		return displacedFolder + "/" + mapSegment(path.Base(r.Path), string(securerandom.IDBytes())), nil
	case inSource && b.wantsPlainFile(e):
		b.namer.reserve(r.Path)
		b.outcomes.put(r.contentKey(), outcome{Stored: Stored{Path: r.Path, SHA256: r.SHA256}})
		return "", nil
	}
	b.outcomes.put(r.contentKey(), outcome{Stored: Stored{SHA256: r.SHA256}})
	return r.File, nil
}

// mayBeEdited goes by dates. Only Stat returns the object's date in every target.
func (b *bucketRun) mayBeEdited(f ownedFile, c content) bool {
	if b.full {
		return !f.Journaled && f.Modified.After(b.previous.Time)
	}
	return !f.Journaled && f.Modified.Sub(c.Modified) > dateResolution
}

// needsVerification reports whether the run must verify all files, and verifyShare cannot know this one, because an
// interrupted run has written it.
func (b *bucketRun) needsVerification(file string) bool {
	if b.verifyPercent() < 100 {
		return false
	}
	f, isOwned := b.findOwned(file)
	return isOwned && f.Journaled
}

// checksumAtFile returns the checksum of e if e.File is known to hold its content, and otherwise "".
func (b *bucketRun) checksumAtFile(e Entry) string {
	if !b.hasVersionFile(e.File, e.Size) {
		return ""
	}
	if f, journaled := b.findOwned(e.File); journaled {
		return f.Record.SHA256
	}
	c, _ := b.contents.get(e.contentKey())
	return c.Record.SHA256
}

func (b *bucketRun) planTransfers(ctx context.Context) error {
	var failed error
	if !b.full {
		b.namer.loadClaim = func(file string) {
			if failed == nil {
				failed = b.loadClaim(ctx, file)
			}
		}
	}
	return b.objects.scan(func(e Entry) error {
		if done, _ := b.outcomes.get(e.contentKey()); done.SHA256 != "" {
			return ctx.Err()
		}
		held, isHeld := b.held.get(e.contentKey())
		if isHeld && b.wantsPlainFile(e) {
			e.Path = held.Path
		} else if b.wantsPlainFile(e) {
			if e.Path = b.namer.assign(e.Name); e.Path != b.name+"/"+e.Name {
				b.count(func(p *Progress) { p.Mapped++ })
			}
		}
		if isDamage(failed) {
			return damagedCatalogError(failed)
		} else if failed != nil {
			return failed
		}
		t, key := transfer{Entry: e}, b.namer.fold(e.Location())
		if e.Path != "" {
			f, _ := b.unverified.get(key)
			t.Exists = f.Record.Path == e.Path && f.Size == e.Size
		} else if sum := b.checksumAtFile(e); sum != "" {
			b.outcomes.put(e.contentKey(), outcome{Stored: Stored{SHA256: sum}})
			return ctx.Err()
		} else {
			t.Exists = b.hasVersionFile(e.File, e.Size)
		}
		if b.contents.has(e.contentKey()) && !t.Exists && !b.hasVersionFile(e.File, e.Size) {
			b.countDamage()
			b.warnf(b.name, "the file of %s is %s in the target, so it is sent again", e.describe(), b.describeFault(e))
		}
		b.transfers.put(key, t)
		b.count(func(p *Progress) { p.Pending++; p.PendingBytes += e.Size })
		return ctx.Err()
	})
}

// prepareTransfers deletes what interrupted runs have left in vain, and journals the paths that are about to be written.
func (b *bucketRun) prepareTransfers(ctx context.Context) error {
	synced := false
	err := inParallel(ctx, b.Parallel, func(submit func(string) error) error {
		return b.unverified.scan(func(f ownedFile) error {
			if t, _ := b.transfers.get(b.namer.fold(f.Record.Path)); t.Exists {
				return nil
			}
			if !synced { // The move that has made this file redundant may not be durable yet.
				if err := b.beginJournal(ctx); err != nil {
					return err
				}
				if err := b.files.Sync(ctx); err != nil {
					return err
				}
				synced = true
			}
			return submit(f.Record.Path)
		})
	}, b.removePlainFile)
	if err != nil {
		return err
	}
	err = b.transfers.scan(func(t transfer) error {
		if err := b.beginJournal(ctx); err != nil {
			return err
		}
		if t.Entry.Path != "" && b.held.has(t.Entry.contentKey()) { // An intent would let the next run delete the file.
			return nil
		}
		intent := record{Bucket: b.name, Path: t.Entry.Location()}
		if f, _ := b.owned.get(b.namer.fold(intent.Path)); f.Record == intent {
			return nil
		}
		return b.journal.add(ctx, intent)
	})
	if err == nil {
		err = b.journal.flush(ctx)
	}
	if err != nil || b.progress.Pending == 0 {
		return err
	}
	return b.files.Sync(ctx) // The journal of a killed run may not be durable yet.
}
