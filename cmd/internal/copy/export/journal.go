package export

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ashlar/ashlar/protocol"
)

const (
	maxSegmentBytes = 4 << 20
	// checkpointEvery bounds the transfers that a resumed run must verify by reading them.
	checkpointEvery = 30 * time.Second
)

// record says that a file of the target belongs to the export. With a checksum, it also says which content the file
// durably has. Without one, the file is about to be written, and may have any content.
//
// A record without a path says that the run may change the files of its name. Without a name, that is any name.
type record struct {
	Bucket     string           `json:"bucket"`
	Path       string           `json:"path"`
	Name       string           `json:"name,omitempty"`
	LogVersion protocol.Version `json:"log_version,omitzero"`
	File       string           `json:"file,omitempty"`
	Size       int64            `json:"size,omitempty"`
	SHA256     string           `json:"sha256,omitempty"`
}

func recordOf(e Entry) record {
	return record{Bucket: e.Bucket, Path: e.Location(), Name: e.Name, LogVersion: e.LogVersion, File: e.File, Size: e.Size, SHA256: e.SHA256}
}

func (r record) contentKey() string { return Entry{Name: r.Name, File: r.File}.contentKey() }

func (r record) check() error {
	if r.Path == "" || checkPath(r.Path, versionsFolder) == nil {
		return protocol.CheckBucket(r.Bucket)
	}
	return cmp.Or(protocol.CheckBucket(r.Bucket), checkPlainPath(r.Path, r.Bucket))
}

// segment is one file of a bucket's journal, which records what runs have written since the catalog of the run base.
// A newer catalog makes it obsolete.
type segment struct {
	file         string
	base, number int64
}

// listJournals returns the ordered segments of all journals, by the folders of their buckets.
func (w *writer) listJournals(ctx context.Context) (map[string][]segment, error) {
	journals := map[string][]segment{}
	for f, err := range w.files.List(ctx, journalFolder) {
		if err != nil {
			return nil, err
		}
		s := segment{file: f.Name}
		folder, rest, _ := strings.Cut(strings.TrimPrefix(f.Name, journalFolder+"/"), "/")
		if _, err := fmt.Sscanf(rest, "%d-%d/", &s.base, &s.number); err == nil && hasHashName(rest) {
			journals[folder] = append(journals[folder], s)
		}
	}
	for _, segments := range journals {
		slices.SortFunc(segments, func(a, b segment) int { return cmp.Compare(a.number, b.number) })
	}
	return journals, nil
}

// readSegment returns no records for a damaged segment.
func (w *writer) readSegment(ctx context.Context, s segment) (records []record, err error) {
	data, err := w.readFile(ctx, s.file)
	if err != nil && !isDamagedRead(err) {
		return nil, w.fileError(s.file, err)
	}
	if w.refTo(parentOf(s.file), data).File != s.file {
		return nil, nil
	}
	for r, err := range parseLines(data, record.check) {
		if err != nil {
			return nil, nil
		}
		records = append(records, r)
	}
	return records, nil
}

// journal appends to the journal of one bucket. It is safe for concurrent use.
type journal struct {
	writer *writer
	folder string
	base   int64
	// obsolete has the segments of earlier catalogs.
	obsolete []string
	hasBegun bool

	mu      sync.Mutex
	last    int64
	lines   bytes.Buffer
	flushed time.Time
}

func (j *journal) add(ctx context.Context, r record) error {
	j.mu.Lock()
	err := appendLine(&j.lines, r)
	due := j.lines.Len() >= maxSegmentBytes || time.Since(j.flushed) >= checkpointEvery
	j.mu.Unlock()
	if err != nil || !due {
		return err
	}
	return j.flush(ctx)
}

// flush makes all earlier changes of the target durable, and then the records about them.
func (j *journal) flush(ctx context.Context) error {
	j.mu.Lock()
	if j.lines.Len() > 0 {
		j.last++
	}
	data, folder := j.lines.Bytes(), fmt.Sprintf("%s/%s/%d-%d", journalFolder, j.folder, j.base, j.last)
	j.lines, j.flushed = bytes.Buffer{}, time.Now()
	j.mu.Unlock()
	if len(data) == 0 {
		return nil
	}
	if err := j.writer.files.Sync(ctx); err != nil {
		return err
	}
	return j.writer.putMetadata(ctx, j.writer.refTo(folder, data).File, data, true)
}

func (b *bucketRun) loadJournal(ctx context.Context) error {
	for _, s := range b.journals[b.journal.folder] {
		records, err := b.readSegment(ctx, s)
		if err != nil {
			return err
		}
		// The run of an obsolete segment has committed, but has not pruned the files of its names.
		isCurrent := s.base == b.journal.base
		if isCurrent {
			b.full = b.full || s.number != b.journal.last+1
			b.journal.last = s.number
		} else {
			b.journal.obsolete = append(b.journal.obsolete, s.file)
		}
		if len(records) == 0 {
			b.full, b.journalDamaged = true, b.journalDamaged || isCurrent
			b.countDamage()
			b.warnf(b.name, "the journal file %s is damaged, so files of the interrupted run may be left over", s.file)
		}
		for _, r := range records {
			switch {
			case r.Path == "" && r.Name == "":
				b.full = true
			case r.Path == "":
				b.changed.put(r.Name, difference{Name: r.Name})
			case isCurrent:
				b.owned.put(b.namer.fold(r.Path), ownedFile{Record: r, Journaled: true})
			}
		}
	}
	return nil
}

// beginJournal must precede each change of the bucket's files. If the run is interrupted, the next one must visit the same
// names, even if their objects are again as the catalog has them.
func (b *bucketRun) beginJournal(ctx context.Context) (err error) {
	if b.journal.hasBegun {
		return nil
	}
	b.journal.hasBegun = true
	if b.full {
		err = b.journal.add(ctx, record{Bucket: b.name})
	} else {
		err = b.changed.scan(func(d difference) error { return b.journal.add(ctx, record{Bucket: b.name, Name: d.Name}) })
	}
	if err == nil {
		err = b.journal.flush(ctx)
	}
	for _, file := range b.journal.obsolete {
		if err == nil {
			err = b.files.Remove(ctx, file)
		}
	}
	return err
}
