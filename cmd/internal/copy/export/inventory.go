package export

import (
	"context"
	"errors"
	"io/fs"

	"github.com/ashlar/ashlar/cmd/internal/copy/export/target"
)

// A listing only saves requests. A file counts as missing when the target says so of its name, because listings omit
// files: a versioned MinIO lists nothing below "a/" once "a" has been an object.

// These mark a file in bucketRun.versionFiles whose content is wrong, or cannot be read.
const damagedSize, unreadableSize = -1, -2

func (b *bucketRun) findOwned(file string) (f ownedFile, found bool) {
	if f, found = b.owned.get(b.namer.fold(file)); f.Journaled && b.journalDamaged {
		f.Record.SHA256 = ""
	}
	return f, found
}

func (b *bucketRun) loadListings(ctx context.Context) error {
	if !b.full {
		return nil
	}
	for f, err := range b.files.List(ctx, versionsFolder+"/"+b.namer.root) {
		if err != nil {
			return err
		}
		b.versionFiles.put(f.Name, f.Size)
	}
	if b.encrypted {
		return nil
	}
	for f, err := range b.files.List(ctx, b.namer.root) {
		if err == nil {
			err = b.loadPlainFile(ctx, f)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (b *bucketRun) loadPlainFile(ctx context.Context, listed target.File) (err error) {
	name, key := listed.Name, b.namer.fold(listed.Name)
	f, isOwned := b.findOwned(name)
	if isOwned && b.namer.portable {
		_, repeated := b.plainFiles.get(key)
		isOwned = !repeated
	}
	// Another spelling may be the target's name for the same file, or a second file. Another size may be that of a link.
	if isOwned && (name != f.Record.Path || listed.Size != f.Record.Size) {
		if listed, err = b.files.Stat(ctx, f.Record.Path); errors.Is(err, fs.ErrNotExist) {
			isOwned = false
		} else if err != nil {
			return err
		}
	}
	if isOwned {
		f.Size, f.Modified = listed.Size, listed.Modified
		b.plainFiles.put(key, f)
		return nil
	}
	b.reserveUserFile(name)
	return nil
}

func (b *bucketRun) reserveUserFile(name string) {
	b.namer.reserve(name)
	if !b.hasUserFiles {
		b.hasUserFiles = true
		b.warnf(b.name, "the target has files that are not part of the export, such as %q; they stay as they are", name)
	}
}

// findOwnedFiles asks for the files in b.owned that no listing has shown.
func (b *bucketRun) findOwnedFiles(ctx context.Context) error {
	return inParallel(ctx, b.Parallel, func(submit func(ownedFile) error) error {
		return b.owned.scan(func(f ownedFile) error {
			// An interrupted first run has announced millions of files, and no kept run needs one.
			if len(b.previous.Pages) == 0 && f.Record.SHA256 == "" || b.plainFiles.has(b.namer.fold(f.Record.Path)) {
				return nil
			}
			return submit(f)
		})
	}, func(ctx context.Context, f ownedFile) error {
		file := f.Record.Path
		if checkPath(file, versionsFolder) == nil {
			return b.findVersionFile(ctx, file)
		}
		found, err := b.files.Stat(ctx, file)
		if err == nil || isUnavailable(err) {
			f, _ = b.findOwned(file)
			f.Size, f.Modified = found.Size, found.Modified
			if err != nil {
				f.Size, f.Unavailable = f.Record.Size, true
			}
			b.plainFiles.put(b.namer.fold(file), f)
		} else if !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, target.ErrBadName) {
			return err
		}
		return b.findVersionFile(ctx, f.Record.File)
	})
}

// findContents asks for the Entry.File of the catalog's versions, and notes the objects that are no longer current.
func (b *bucketRun) findContents(ctx context.Context) error {
	return inParallel(ctx, b.Parallel, func(submit func(content) error) error {
		return b.contents.scan(func(c content) error {
			e, _ := b.objects.get(c.Record.contentKey())
			if c.Hint != "" && !e.Latest {
				b.removed.add(c.Hint, c.Record)
			}
			if b.full && e.Latest && !c.Suspect {
				if f, _ := b.plainFiles.get(b.namer.fold(c.Record.Path)); f.Record.File == e.File {
					return nil // The plain file stays, so nothing can be overwritten.
				}
			}
			return submit(c)
		})
	}, func(ctx context.Context, c content) error {
		r := c.Record
		if err := b.findVersionFile(ctx, r.File); err != nil || !c.Suspect || !b.hasVersionFile(r.File, r.Size) {
			return err
		}
		return b.verifyVersionFile(ctx, r.File, r.SHA256)
	})
}

// verifyJournaledFiles compares an interrupted run's version files with its journal. The cluster may have lost their
// content since. placePlainFile does the same for plain files.
func (b *bucketRun) verifyJournaledFiles(ctx context.Context) error {
	if b.journal.last == 0 {
		return nil
	}
	return inParallel(ctx, b.Parallel, func(submit func(record) error) error {
		return b.owned.scan(func(f ownedFile) error {
			if r := f.Record; r.SHA256 != "" && b.needsVerification(r.Path) && b.hasVersionFile(r.Path, r.Size) {
				return submit(r)
			}
			return nil
		})
	}, func(ctx context.Context, r record) error {
		err := b.verifyVersionFile(ctx, r.Path, r.SHA256)
		if err == nil && !b.hasVersionFile(r.Path, r.Size) && !b.contents.has(r.contentKey()) { // planTransfers reports the others.
			b.countDamage()
			b.warnf(b.name, "the file %q of an interrupted run is damaged or unreadable in the target", r.Path)
		}
		return err
	})
}

func (b *bucketRun) verifyVersionFile(ctx context.Context, file, want string) error {
	sum, err := b.hashFile(ctx, file)
	if sum == "" {
		b.versionFiles.put(file, unreadableSize)
	} else if sum != want {
		b.versionFiles.put(file, damagedSize)
	}
	return err
}

func (b *bucketRun) findExpiredFiles(ctx context.Context) error {
	return inParallel(ctx, b.Parallel, b.expiredFiles.scan, b.findVersionFile)
}

func (b *bucketRun) findVersionFile(ctx context.Context, file string) error {
	if file == "" || b.versionFiles.has(file) {
		return nil
	}
	found, err := b.files.Stat(ctx, file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if isUnavailable(err) {
		found.Size = unreadableSize
	} else if err != nil {
		return err
	}
	b.versionFiles.put(file, found.Size)
	b.garbageOf(b.name).put(file, garbage{File: file}) // until the new catalog names it
	return nil
}

// hasVersionFile reports whether Entry.File exists, with a plausible size. Encryption adds to the size.
func (b *bucketRun) hasVersionFile(file string, size int64) bool {
	stored, found := b.versionFiles.get(file)
	return found && (b.encrypted && stored > size || !b.encrypted && stored == size)
}
