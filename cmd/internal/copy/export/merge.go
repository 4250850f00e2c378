package export

import (
	"cmp"
	"context"
	"iter"
	"path"
	"reflect"
	"time"

	"github.com/ashlar/ashlar/protocol"
)

// Above maxUnshardedVersions, pages go into subfolders, because FAT and exFAT are slow or full with large folders.
const maxUnshardedVersions = 100_000

type pageFile struct {
	file string
	data []byte
}

// writeCatalog merges the previous catalog with the source's versions and the outcomes of this run.
func (b *bucketRun) writeCatalog(ctx context.Context) error {
	out := &catalogWriter{size: cmp.Or(b.tuning.pageSize, treePages), summarize: b.summarize, check: catalogChecker(b.name)}
	b.catalog = catalog{Run: b.run.Number, Gaps: append(b.runs.gaps(b.previous), b.newGaps...), Verified: b.verified.cursor, LostIn: b.previous.LostIn}
	if !b.full {
		b.catalog.Incremental = b.previous.Incremental + 1
	}
	err := b.loadedPages.scan(func(ref Ref) error {
		b.garbageOf(b.name).put(ref.File, garbage{File: ref.File, IsPage: true}) // until the new catalog names it
		return nil
	})
	if err != nil {
		return err
	}
	err = inParallel(ctx, parallelPages, func(submit func(pageFile) error) (err error) {
		out.store = func(height int, data []byte) (Ref, error) { return b.storePage(ctx, height, data, submit) }
		if err = b.mergeCatalog(ctx, out); err == nil {
			b.catalog.Pages, err = out.finish()
		}
		return err
	}, func(ctx context.Context, f pageFile) error {
		if err := b.putMetadata(ctx, f.file, f.data, false); err != nil {
			return err
		}
		return b.putMetadata(ctx, copyOf(f.file), f.data, false)
	})
	if err == nil && len(b.catalog.Pages) < len(b.previous.Pages) {
		err = b.beginJournal(ctx) // Without a catalog, only the journal leads a later run to the files that remain.
	}
	b.catalog.Time = time.Now().UTC()
	b.result.Versions, b.result.Objects, b.result.Bytes = out.total.Versions, out.total.Objects, out.total.Bytes
	return err
}

func (b *bucketRun) storePage(ctx context.Context, height int, data []byte, submit func(pageFile) error) (Ref, error) {
	folder := catalogFolder
	if height > 0 {
		folder = indexFolder
	}
	ref := b.refTo(folder+"/"+b.namer.root, data)
	if existing, found := b.loadedPages.get(ref.SHA256); found {
		b.garbageOf(b.name).put(existing.File, garbage{})
		return existing, nil
	}
	if folder, name := path.Split(ref.File); b.progress.Versions > maxUnshardedVersions {
		ref.File = folder + name[:2] + "/" + name
	}
	if err := cmp.Or(b.scratch.err(), b.beginJournal(ctx)); err != nil {
		return ref, err
	}
	return ref, submit(pageFile{ref.File, data})
}

// mergeCatalog passes on the pages and entries that the run does not cover, and the new entries between them.
func (b *bucketRun) mergeCatalog(ctx context.Context, out *catalogWriter) error {
	next, stop := iter.Pull2(b.mergedEntries)
	defer stop()
	merged, failed, more := next()
	addThrough := func(last string) error {
		for ; more && failed == nil && (last == "" || merged.Name <= last); merged, failed, more = next() {
			if merged.mayBeAtFile() && b.garbageOf(b.name).has(merged.File) {
				b.garbageOf(b.name).put(merged.File, garbage{})
			}
			if err := out.add(merged); err != nil {
				return err
			}
		}
		return failed
	}
	w := walker{read: b.pages.read, enters: b.coversPage, skipped: out.addPage}
	w.visited = func(p page) error {
		if p.Last == b.previous.Pages[len(b.previous.Pages)-1].Last { // New names may follow in the same page.
			return nil
		}
		if err := addThrough(p.Last); err != nil {
			return err
		}
		return out.endPage(p.Height)
	}
	if b.full {
		w.damaged = func(error) error { return nil } // The old pages only suggest where the new ones end.
	} else {
		w.entry = func(e Entry) error {
			if err := addThrough(e.Name); err != nil || b.coversName(e.Name) {
				return err
			}
			return out.add(e)
		}
	}
	if err := b.walk(ctx, b.name, w); err != nil {
		return err
	}
	return addThrough("")
}

// mergedEntries yields the new entries of the names that the run covers.
func (b *bucketRun) mergedEntries(yield func(Entry, error) bool) {
	var version []Entry
	endVersion := func() error {
		for _, e := range b.mergeVersion(version) {
			if !yield(e, nil) {
				return errStopWalk
			}
		}
		version = version[:0]
		return nil
	}
	var stopped error
	err := b.lines.scan(func(e Entry) error {
		if len(version) > 0 && version[0].key() != e.key() {
			stopped = endVersion()
		}
		version = append(version, e)
		return stopped
	})
	switch {
	case stopped != nil:
	case err != nil:
		yield(Entry{}, err)
	case len(version) > 0:
		_ = endVersion() // Nothing follows.
	}
}

// mergeVersion returns the new entries of one version. lines has the old ones, and then the source's, if any.
func (b *bucketRun) mergeVersion(lines []Entry) []Entry {
	done, _ := b.outcomes.get(lines[0].contentKey())
	stored, now := b.storedAfter(lines[0], done), lines[len(lines)-1]
	if now.From == b.run.Number {
		lines = lines[:len(lines)-1]
	}
	inSource, unchanged := now.From == b.run.Number && !done.Purged, false
	if n := len(lines); n > 0 && lines[n-1].Until == 0 {
		last := &lines[n-1]
		if now.PartTable == nil { // The table never changes, but the cluster may lose it.
			now.PartTable = last.PartTable
		}
		if unchanged = inSource && hasSameAttributes(*last, now); !unchanged {
			last.Until = b.run.Number
		}
	}
	if inSource {
		if b.reportLostPartTable(now) || stored.lacksContent() {
			b.result.Incomplete++
		}
		if !unchanged {
			lines = append(lines, now)
		}
	}
	for i := range lines {
		lines[i].Stored = stored
	}
	return lines
}

// reportLostPartTable returns true if the cluster has lost the table of parts of e, and no earlier run has copied it.
func (b *bucketRun) reportLostPartTable(e Entry) bool {
	if e.Metadata[protocol.PartTableKey] == "" {
		return false
	}
	cause, lost := b.lostPartTables.get(e.contentKey())
	if lost && e.PartTable == nil {
		b.problemf(b.name, "%s is exported without its table of parts: %s", e.describe(), cause)
		return true
	} else if lost {
		b.warnf(b.name, "the cluster has lost the table of parts of %s; `ashlar heal --from-export` restores it", e.describe())
	}
	return false
}

func hasSameAttributes(a, b Entry) bool {
	a.From, a.Stored = b.From, b.Stored
	return reflect.DeepEqual(a, b)
}

// storedAfter returns where the content of a version is after this run. old is its first entry.
func (b *bucketRun) storedAfter(old Entry, done outcome) Stored {
	if done.SHA256 == "" && old.SHA256 == "" { // An entry with another log version may have the content.
		c, _ := b.contents.get(old.contentKey())
		old.SHA256 = c.Record.SHA256
	}
	// The file of an interrupted run may be the last copy, and intact.
	if size, _ := b.versionFiles.get(old.File); done.Unreadable != "" && old.SHA256 == "" && size == unreadableSize {
		f, _ := b.findOwned(old.File)
		old.SHA256 = f.Record.SHA256
	}
	switch {
	case done.SHA256 != "" || done.Unreadable != "" && old.SHA256 == "":
		return done.Stored
	case old.SHA256 == "":
		return old.Stored
	}
	lost := !b.hasVersionFile(old.File, old.Size)
	if lost && !old.Lost {
		b.countDamage()
		b.catalog.LostIn = b.run.Number
		b.problemf(b.name, "the file %q is %s in the target, and the cluster cannot replace it; %s cannot be restored from earlier runs until it is back",
			old.Location(), b.describeFault(old), old.describe())
	}
	held, _ := b.held.get(old.contentKey())
	return Stored{Path: held.Path, SHA256: old.SHA256, Lost: lost}
}
