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

func (r record) key() string {
	return Entry{Name: r.Name, LogVersion: r.LogVersion, File: r.File}.key()
}

func (r record) check() error {
	if checkPath(r.Path, versionsFolder) == nil {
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
	if err != nil && !isUndecryptable(err) {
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
	j.last++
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
