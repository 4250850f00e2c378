package export

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"path"

	"github.com/ashlar/ashlar/internal/draw"
)

// transfer is content that the target lacks at Entry.Location.
type transfer struct {
	Entry Entry
	// Exists means that an interrupted run has left a file of the right size there.
	Exists bool `json:",omitempty"`
}

type move struct{ from, to string }

// retirePlainFiles moves the plain files of objects that are no longer current to their Entry.File.
func (b *bucketRun) retirePlainFiles(ctx context.Context) error {
	return inParallel(ctx, b.Parallel, func(submit func(move) error) error {
		return b.plainFiles.scan(func(f ownedFile) error {
			to, err := b.placePlainFile(ctx, f)
			if err == nil {
				err = b.scratch.err()
			}
			if to == "" || err != nil {
				return err
			}
			return submit(move{f.Record.Path, to})
		})
	}, func(ctx context.Context, m move) error { return b.files.Move(ctx, m.from, m.to) })
}

// placePlainFile decides about one plain file, and returns the path to which it must move, if any.
func (b *bucketRun) placePlainFile(ctx context.Context, f ownedFile) (to string, err error) {
	r := f.Record
	e, inSource := b.objects.get(r.key())
	isNeeded := inSource
	if !isNeeded {
		_, isNeeded = b.checksums.get(r.key())
	}
	// Once the content has moved away, an interrupted run may have put anything in its place.
	if r.SHA256 == "" || !isNeeded || b.hasVersionFile(r.File, r.Size) {
		b.unverified.put(b.namer.fold(r.Path), f)
		return "", nil
	}
	intact := f.Size == r.Size
	if intact && !f.Journaled && f.Modified.After(b.manifest.Catalogs[b.name].Time) {
		sum, err := b.hashFile(ctx, r.Path)
		if err != nil {
			return "", err
		}
		intact = sum == r.SHA256
	}
	switch {
	case !intact:
		to = displacedFolder + "/" + mapSegment(path.Base(r.Path), string(draw.IDBytes()))
		b.warnf(b.name, "the file %q was changed in the target, so it moves to %q; delete it there unless you need it", r.Path, to)
		return to, nil
	case inSource && b.wantsPlainFile(e):
		b.namer.reserve(r.Path)
		b.outcomes.put(r.key(), outcome{Stored: Stored{Path: r.Path, SHA256: r.SHA256}})
		return "", nil
	}
	b.outcomes.put(r.key(), outcome{Stored: Stored{SHA256: r.SHA256}})
	return r.File, nil
}

// hashFile returns "" for a file that cannot be decrypted.
func (b *bucketRun) hashFile(ctx context.Context, file string) (string, error) {
	hash := sha256.New()
	f, err := b.files.Open(ctx, file)
	if err == nil {
		defer f.Close()
		_, err = io.Copy(hash, f)
	}
	if isUndecryptable(err) {
		return "", nil
	}
	return hex.EncodeToString(hash.Sum(nil)), err
}

// checksumAtFile returns the checksum of e if e.File is known to hold its content, and otherwise "".
func (b *bucketRun) checksumAtFile(e Entry) string {
	if !b.hasVersionFile(e.File, e.Size) {
		return ""
	}
	if f, journaled := b.findOwned(e.File); journaled {
		return f.Record.SHA256
	}
	sum, _ := b.checksums.get(e.key())
	return sum
}

func (b *bucketRun) planTransfers(ctx context.Context) error {
	return b.objects.scan(func(e Entry) error {
		if _, done := b.outcomes.get(e.key()); done {
			return ctx.Err()
		}
		if b.wantsPlainFile(e) {
			if e.Path = b.namer.assign(e.Name); e.Path != b.name+"/"+e.Name {
				b.count(func(p *Progress) { p.Mapped++ })
			}
		}
		t, key := transfer{Entry: e}, b.namer.fold(e.Location())
		if e.Path != "" {
			f, _ := b.unverified.get(key)
			t.Exists = f.Record.Path == e.Path && f.Size == e.Size
		} else if sum := b.checksumAtFile(e); sum != "" {
			b.outcomes.put(e.key(), outcome{Stored: Stored{SHA256: sum}})
			return ctx.Err()
		} else {
			t.Exists = b.hasVersionFile(e.File, e.Size)
		}
		if _, exported := b.checksums.get(e.key()); exported && !t.Exists && !b.hasVersionFile(e.File, e.Size) {
			b.warnf(b.name, "the file of %s is missing or damaged in the target, so it is sent again", e.describe())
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
				if err := b.files.Sync(ctx); err != nil {
					return err
				}
				synced = true
			}
			return submit(f.Record.Path)
		})
	}, b.files.Remove)
	if err != nil {
		return err
	}
	err = b.transfers.scan(func(t transfer) error {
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
