package export

import (
	"context"
	"reflect"
	"time"

	"github.com/ashlar/ashlar/protocol"
)

// writeCatalog merges the previous catalog with the source's versions and the outcomes of this run.
func (b *bucketRun) writeCatalog(ctx context.Context) error {
	existing := map[Ref]bool{}
	for _, p := range b.manifest.Catalogs[b.name].Pages {
		existing[p.Ref] = true
	}
	out := catalogWriter{check: catalogChecker(b.name), store: func(data []byte) (Ref, error) {
		ref := b.refTo(catalogFolder+"/"+b.namer.root, data)
		if existing[ref] {
			return ref, ctx.Err()
		}
		return ref, b.putMetadata(ctx, ref.File, data, false)
	}}
	var version []Entry
	endVersion := func() error {
		for _, e := range b.mergeVersion(version) {
			if err := out.add(e); err != nil {
				return err
			}
		}
		version = version[:0]
		return nil
	}
	err := b.lines.scan(func(e Entry) (err error) {
		if len(version) > 0 && version[0].key() != e.key() {
			err = endVersion()
		}
		version = append(version, e)
		return err
	})
	if err == nil && len(version) > 0 {
		err = endVersion()
	}
	if err == nil {
		err = out.flush()
	}
	gaps := append(b.manifest.Runs.gaps(b.manifest.Catalogs[b.name]), b.newGaps...)
	b.catalog = catalog{Run: b.run.Number, Time: time.Now().UTC(), Pages: out.pages, Gaps: gaps}
	return err
}

// mergeVersion returns the new entries of one version. lines has the old ones, and then the source's, if any.
func (b *bucketRun) mergeVersion(lines []Entry) []Entry {
	done, _ := b.outcomes.get(lines[0].key())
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
		b.result.Versions++
		b.result.Bytes += now.Size
		if b.reportLostPartTable(now) || stored.Unreadable != "" || stored.Lost {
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
	cause, lost := b.lostPartTables.get(e.key())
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
	switch {
	case done.SHA256 != "" || done.Unreadable != "" && old.SHA256 == "":
		return done.Stored
	case old.SHA256 == "":
		return old.Stored
	}
	lost := !b.hasVersionFile(old.File, old.Size)
	if lost && !old.Lost {
		b.problemf(b.name, "the file %q is missing or damaged in the target, and the cluster cannot replace it; %s cannot be restored from earlier runs",
			old.Location(), old.describe())
	}
	return Stored{SHA256: old.SHA256, Lost: lost}
}
