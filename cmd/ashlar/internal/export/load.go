package export

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/ashlar/ashlar/cmd/ashlar/internal/export/target"
	"github.com/ashlar/ashlar/protocol"
)

// parallelLookups is high, because the metaservers batch concurrent reads.
const parallelLookups = 32

// bucketError fails one bucket, and lets the run go on with the others.
type bucketError struct{ error }

// Unwrap returns the cause.
func (e bucketError) Unwrap() error { return e.error }

// bucketRun brings the files and the catalog of one bucket up to date.
type bucketRun struct {
	*writer
	name string
	// source is nil if the bucket has been deleted.
	source  *source
	scratch *scratch
	namer   *namer
	journal *journal
	// journalDamaged means that the journal's checksums may describe files that were replaced since.
	journalDamaged bool
	hasUserFiles   bool
	unavailable    atomic.Int64
	purged         atomic.Int64
	newGaps        []gap

	// lines has the entries of the catalog that a kept run needs, and after those of each version the source's entry.
	lines table[Entry]
	// These are keyed by Entry.key. checksums has the versions of the catalog, and objects those of the source.
	checksums      table[string]
	objects        table[Entry]
	outcomes       table[outcome]
	lostPartTables table[string]
	// These are keyed by namer.fold of a path. owned has what the catalog and the journal say about files.
	owned      table[ownedFile]
	plainFiles table[ownedFile]
	// unverified has the plain files whose content is unknown or not needed.
	unverified table[ownedFile]
	transfers  table[transfer]
	// versionFiles has the stored size of each Entry.File that exists.
	versionFiles table[int64]

	result  Bucket
	catalog catalog
}

type ownedFile struct {
	Record    record
	Journaled bool `json:",omitempty"`
	// Size and Modified come from the listing.
	Size     int64     `json:",omitempty"`
	Modified time.Time `json:",omitzero"`
}

// outcome is what this run has done about the content of a version.
type outcome struct {
	Stored
	Purged bool `json:",omitempty"`
}

// exportBucket writes everything that the next manifest needs for a bucket. from is nil for a deleted bucket.
func (w *writer) exportBucket(ctx context.Context, name string, from *source) (Bucket, catalog, error) {
	s, folder := newScratch(w.TempDir), w.folderOf(name)
	defer s.close()
	b := &bucketRun{
		writer: w, name: name, source: from, scratch: s,
		namer: &namer{
			root: folder, portable: w.manifest.PortableNames, limits: w.files.Limits(), claims: table[claim]{s, "c"}, parents: table[bool]{s, "d"},
		},
		journal: &journal{writer: w, folder: folder, base: w.manifest.Catalogs[name].Run, flushed: time.Now()},
		lines:   table[Entry]{s, "l"}, checksums: table[string]{s, "h"}, objects: table[Entry]{s, "o"}, outcomes: table[outcome]{s, "r"},
		owned: table[ownedFile]{s, "k"}, plainFiles: table[ownedFile]{s, "p"}, unverified: table[ownedFile]{s, "u"},
		transfers: table[transfer]{s, "t"}, versionFiles: table[int64]{s, "v"}, lostPartTables: table[string]{s, "x"},
	}
	// The source comes first, so that little can change between the snapshot and the reading of tags and locks.
	for _, step := range []func(context.Context) error{
		b.loadSource, b.checkConsistency, b.loadCatalog, b.loadJournal, b.displaceUnlisted, b.loadListings,
		b.retirePlainFiles, b.planTransfers, b.prepareTransfers, b.runTransfers, b.writeCatalog,
	} {
		err := step(ctx)
		if err == nil {
			err = errors.Join(s.err(), ctx.Err())
		}
		if err != nil {
			return Bucket{}, catalog{}, err
		}
	}
	if n := b.purged.Load(); n > 0 {
		b.warnInexact(describePurged(n))
	}
	return b.result, b.catalog, nil
}

func (b *bucketRun) putLine(e Entry) {
	b.lines.put(string(binary.BigEndian.AppendUint64([]byte(e.key()), uint64(e.From))), e)
}

// wantsPlainFile is false for a folder marker, which no file could stand for.
func (b *bucketRun) wantsPlainFile(e Entry) bool {
	return e.Latest && !b.encrypted && (e.Size > 0 || e.Name[len(e.Name)-1] != '/')
}

func (b *bucketRun) loadSource(ctx context.Context) error {
	if b.source == nil {
		return nil
	}
	err := inParallel(ctx, parallelLookups, func(submit func(Entry) error) error {
		return b.source.list(ctx, func(e Entry) error {
			if e.Latest && !e.DeleteMarker {
				b.namer.announce(e.Name)
			}
			if !b.source.before.Version.Less(e.LogVersion) {
				b.source.listedBefore++
			}
			return submit(e)
		})
	}, b.loadVersion)
	if err != nil {
		return bucketError{err}
	}
	return nil
}

func (b *bucketRun) loadVersion(ctx context.Context, e Entry) error {
	if e.From = b.run.Number; !e.DeleteMarker {
		purged, err := b.source.describe(ctx, &e)
		if err != nil {
			return fmt.Errorf("%s: %w", e.describe(), err)
		} else if purged {
			b.purged.Add(1)
			return nil
		}
		e.File = b.fileOf(e)
		if e.PartTable, err = b.source.readPartTable(ctx, e); protocol.KindOf(err) == protocol.DataLost {
			e.PartTable = nil
			b.lostPartTables.put(e.key(), err.Error())
		} else if err != nil {
			return fmt.Errorf("the table of parts of %s: %w", e.describe(), err)
		}
		b.objects.put(e.key(), Entry{
			Bucket: e.Bucket, Name: e.Name, VersionID: e.VersionID, LogVersion: e.LogVersion, Latest: e.Latest,
			Modified: e.Modified, Size: e.Size, File: e.File,
		})
	}
	b.putLine(e)
	b.count(func(p *Progress) { p.Versions++; p.Bytes += e.Size })
	return nil
}

// isDamage reports whether a metadata file of the export is damaged or missing.
func isDamage(err error) bool {
	return protocol.KindOf(err) == protocol.Corrupt || protocol.KindOf(err) == protocol.NotFound || errors.Is(err, syscall.EIO)
}

func (b *bucketRun) loadCatalog(ctx context.Context) error {
	var lastName string
	for e, err := range b.entries(ctx, b.name, "") {
		if isDamage(err) {
			if err = b.dropDamagedPage(err, lastName); err == nil {
				continue
			}
		}
		if err != nil {
			return err
		}
		if n := len(b.newGaps); n > 0 && b.newGaps[n-1].Last == "" {
			b.newGaps[n-1].Last = e.Name
		}
		if lastName = e.Name; !b.manifest.Runs.need(e) {
			continue
		}
		if b.putLine(e); e.SHA256 != "" {
			b.checksums.put(e.key(), e.SHA256)
		}
		if e.Path != "" {
			b.owned.put(b.namer.fold(e.Path), ownedFile{Record: recordOf(e)})
		}
	}
	return nil
}

func (b *bucketRun) loadJournal(ctx context.Context) error {
	for _, s := range b.journals[b.journal.folder] {
		if s.base != b.journal.base {
			if err := b.files.Remove(ctx, s.file); err != nil {
				return err
			}
			continue
		}
		records, err := b.readSegment(ctx, s)
		if err != nil {
			return err
		}
		if b.journal.last = s.number; len(records) == 0 {
			b.journalDamaged = true
			b.warnf(b.name, "the journal file %s is damaged, so files of the interrupted run may be left over", s.file)
		}
		for _, r := range records {
			b.owned.put(b.namer.fold(r.Path), ownedFile{Record: r, Journaled: true})
		}
	}
	return nil
}

func (b *bucketRun) findOwned(file string) (f ownedFile, found bool) {
	if f, found = b.owned.get(b.namer.fold(file)); f.Journaled && b.journalDamaged {
		f.Record.SHA256 = ""
	}
	return f, found
}

func (b *bucketRun) loadListings(ctx context.Context) error {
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
	if b.namer.reserve(name); !b.hasUserFiles {
		b.hasUserFiles = true
		b.warnf(b.name, "the target has files that are not part of the export, such as %q; they stay as they are", name)
	}
	return nil
}

// hasVersionFile reports whether Entry.File exists, with a plausible size. Encryption adds to the size.
func (b *bucketRun) hasVersionFile(file string, size int64) bool {
	stored, found := b.versionFiles.get(file)
	return found && (b.encrypted && stored > size || !b.encrypted && stored == size)
}
