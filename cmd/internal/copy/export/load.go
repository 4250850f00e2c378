package export

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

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
	// previous is the committed catalog, and runs are those that keep the bucket.
	previous catalog
	runs     runList
	pages    *pageCache
	// journalDamaged means that the journal's checksums may describe files that were replaced since.
	journalDamaged bool
	hasUserFiles   bool
	unavailable    atomic.Int64
	purged         atomic.Int64
	newGaps        []gap
	// replaced has the current objects that were overwritten before a run without a snapshot could read them.
	replaced table[Entry]

	// Unless full is set, the run covers only the names in changed, and the pages in touched. unchanged counts the other versions.
	full      bool
	changed   table[difference]
	touched   table[bool]
	unchanged int64
	// claimed has the other pages whose paths the namer knows, and probed says whether the user has a file at a path.
	claimed, probed table[bool]
	// loadedPages has the intact pages that the run covers, by checksum.
	loadedPages  table[Ref]
	expiredFiles table[string]
	// identities is keyed by identityOf.
	identities table[knownVersion]

	// lines has the entries of the catalog that a kept run needs, and after those of each version the source's entry.
	lines table[Entry]
	// These are keyed by Entry.contentKey. contents has the versions of the catalog, and objects those of the source.
	contents       table[content]
	objects        table[Entry]
	outcomes       table[outcome]
	lostPartTables table[string]
	held           table[record]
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

type content struct {
	Record   record
	Modified time.Time
	// Hint is hintOf a current object.
	Hint string `json:",omitempty"`
	// Suspect means that the file must be read before it is trusted.
	Suspect bool `json:",omitempty"`
}

type ownedFile struct {
	Record    record
	Journaled bool `json:",omitempty"`
	// Size and Modified come from the target.
	Size     int64     `json:",omitempty"`
	Modified time.Time `json:",omitzero"`
	// Unavailable means that the target has failed to return those.
	Unavailable bool `json:",omitempty"`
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
		previous: w.manifest.Catalogs[name], runs: w.manifest.runsOf(name), pages: newPageCache(w),
		namer: &namer{
			root: folder, portable: w.manifest.PortableNames, limits: w.files.Limits(), claims: table[claim]{s, "c"}, parents: table[bool]{s, "d"},
		},
		journal: &journal{writer: w, folder: folder, base: w.manifest.Catalogs[name].Run, flushed: time.Now()},
		lines:   table[Entry]{s, "l"}, contents: table[content]{s, "h"}, objects: table[Entry]{s, "o"}, outcomes: table[outcome]{s, "r"},
		owned: table[ownedFile]{s, "k"}, plainFiles: table[ownedFile]{s, "p"}, unverified: table[ownedFile]{s, "u"},
		transfers: table[transfer]{s, "t"}, versionFiles: table[int64]{s, "v"}, lostPartTables: table[string]{s, "x"},
		changed: table[difference]{s, "a"}, touched: table[bool]{s, "b"}, claimed: table[bool]{s, "e"}, probed: table[bool]{s, "f"},
		loadedPages: table[Ref]{s, "g"}, expiredFiles: table[string]{s, "j"}, identities: table[knownVersion]{s, "i"}, held: table[record]{s, "w"},
		replaced: table[Entry]{s, "y"},
	}
	// The source comes as early as it can, so that little changes between the snapshot and the reading of tags and locks.
	for _, step := range []func(context.Context) error{
		b.loadJournal, b.chooseNames, b.loadCatalog, b.loadSource, b.checkConsistency, b.displaceUnlisted,
		b.loadListings, b.findOwnedFiles, b.findContents, b.verifyJournaledFiles, b.findExpiredFiles, b.probeNewPaths,
		b.retirePlainFiles, b.planTransfers, b.searchLaterBuckets, b.prepareTransfers, b.runTransfers, b.releaseHeldFiles, b.writeCatalog,
	} {
		err := step(ctx)
		if err == nil {
			err = errors.Join(s.err(), w.work.err(), ctx.Err())
		}
		if err != nil {
			return Bucket{}, catalog{}, err
		}
	}
	if n := b.purged.Load(); n > 0 {
		b.reportInexact(describePurged(n))
	}
	return b.result, b.catalog, b.reportReplaced()
}

func (b *bucketRun) putLine(e Entry) {
	b.lines.put(string(binary.BigEndian.AppendUint64([]byte(e.key()), uint64(e.From))), e)
}

// wantsPlainFile is false for a folder marker, which no file could stand for.
func (r *Reader) wantsPlainFile(e Entry) bool {
	return e.Latest && !r.encrypted && (e.Size > 0 || e.Name[len(e.Name)-1] != '/')
}

func (b *bucketRun) loadSource(ctx context.Context) error {
	if b.source == nil {
		return nil
	}
	b.source.listedBefore = b.unchanged
	err := inParallel(ctx, parallelLookups, func(submit func(Entry) error) error {
		return b.listSource(ctx, func(e Entry) error {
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
			b.notePurged(ctx, e)
			return nil
		}
		e.File = b.chooseFile(e)
		if e.PartTable, err = b.source.readPartTable(ctx, e); protocol.KindOf(err) == protocol.DataLost {
			e.PartTable = nil
			b.lostPartTables.put(e.contentKey(), err.Error())
		} else if err != nil {
			return fmt.Errorf("the table of parts of %s: %w", e.describe(), err)
		}
		object := Entry{
			Bucket: e.Bucket, Name: e.Name, VersionID: e.VersionID, LogVersion: e.LogVersion, Latest: e.Latest,
			Modified: e.Modified, Size: e.Size, File: e.File, Digest: e.Digest,
		}
		if e.Digest.IsZero() {
			object.Metadata = map[string]string{protocol.ETagKey: e.Metadata[protocol.ETagKey]} // for hintOf
		}
		b.objects.put(e.contentKey(), object)
	}
	b.putLine(e)
	b.count(func(p *Progress) { p.Versions++; p.Bytes += e.Size })
	return nil
}

func (b *bucketRun) loadCatalog(ctx context.Context) error {
	var lastName string
	read := b.pages.read
	if b.full {
		read = b.repairPage
	}
	err := b.walk(ctx, b.name, walker{
		read: read, enters: b.coversPage,
		skipped: func(p page) error {
			b.unchanged += p.Summary.Versions
			return nil
		},
		visited: func(p page) error {
			b.loadedPages.put(p.SHA256, p.Ref)
			return nil
		},
		entry: func(e Entry) error {
			if n := len(b.newGaps); n > 0 && b.newGaps[n-1].Last == "" {
				b.newGaps[n-1].Last = e.Name
			}
			lastName = e.Name
			b.loadEntry(e)
			return nil
		},
		damaged: func(err error) error { return b.dropDamagedPage(err, lastName) },
	})
	b.count(func(p *Progress) { p.Versions, p.Incremental = b.unchanged, !b.full })
	return err
}

func (b *bucketRun) loadEntry(e Entry) {
	if !b.coversName(e.Name) {
		if e.Path != "" {
			b.namer.reserve(e.Path)
		}
		if e.Until == 0 {
			b.unchanged++
		}
		return
	}
	if !b.runs.need(e) {
		if !b.full && e.File != "" {
			b.expiredFiles.put(e.File, e.File)
		}
		if e.Lost { // Its plain file may have been held.
			b.ownPlainFile(e)
		}
		return
	}
	b.putLine(e)
	if e.SHA256 == "" {
		return
	}
	c := content{Record: recordOf(e), Modified: e.Modified, Suspect: e.Lost || b.hasSuspects && b.suspectsOf(b.name).has(e.contentKey())}
	if e.isCurrent() {
		c.Hint = hintOf(e)
	} else if b.contents.has(e.contentKey()) {
		return
	}
	b.contents.put(e.contentKey(), c)
	b.identities.put(identityOf(e), knownVersion{File: e.File, Digest: e.Digest})
	b.ownPlainFile(e)
}

func (b *bucketRun) ownPlainFile(e Entry) {
	if key := b.namer.fold(e.Path); e.Path != "" && (b.journal.last == 0 || !b.owned.has(key)) { // The journal is newer.
		b.owned.put(key, ownedFile{Record: recordOf(e)})
	}
}
