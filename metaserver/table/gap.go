package table

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"
	"github.com/cockroachdb/pebble/v2/record"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/wal"

	"github.com/ashlar/ashlar/protocol"
)

// Pebble takes damage in the last block of its manifest for a torn write, and does not miss a write-ahead log. It would
// then apply later batches to an earlier state, and delete the SSTables that it no longer knows.

// A record of the manifest begins with these fields of LevelDB's format, each a tag and a uvarint.
const tagComparator, tagLogNumber, tagNextFile, tagLastSequence = 1, 2, 3, 4

const (
	// firstSequence is the sequence number of a new database's first row.
	firstSequence = 10
	// firstManifest is the only one that Pebble makes current with a single record.
	firstManifest = "MANIFEST-000001"
)

// manifestEnd is what the readable records of a manifest say.
type manifestEnd struct {
	records                 int
	oldestLog, lastSequence uint64
	// hasSequence is false if the last record has unknown fields before its sequence number.
	hasSequence bool
}

// checkNoGap returns Corrupt if the write-ahead logs provably do not continue where the manifest ends. It leaves all other
// faults to pebble.Open.
func checkNoGap(fs vfs.FS, dir string) error {
	desc, err := pebble.Peek(dir, fs)
	if err != nil || !desc.Exists {
		return nil
	}
	name := fs.PathBase(desc.ManifestFilename)
	end, err := readManifestEnd(fs, desc.ManifestFilename)
	if err != nil {
		return nil
	}
	if end.records < 2 && name != firstManifest {
		return protocol.Errorf(protocol.Corrupt, "%s has lost its end", name)
	}
	logs, _ := wal.Scan(wal.Dir{FS: fs, Dirname: dir})
	for _, log := range logs {
		if uint64(log.Num) < end.oldestLog || !end.hasSequence {
			continue
		}
		first, err := readFirstSequence(log)
		switch next := max(end.lastSequence+1, firstSequence); {
		case isEndOfRecords(err):
			continue
		case err == nil && first > next:
			return protocol.Errorf(protocol.Corrupt, "the writes %d to %d are missing: %s has lost its end, or a write-ahead log is lost", next, first-1, name)
		}
		break
	}
	return nil
}

func isEndOfRecords(err error) bool { return errors.Is(err, io.EOF) || record.IsInvalidRecord(err) }

func readManifestEnd(fs vfs.FS, path string) (end manifestEnd, err error) {
	f, err := fs.Open(path)
	if err != nil {
		return end, err
	}
	defer f.Close()
	for records := record.NewReader(f, 0); ; end.records++ {
		var edit []byte
		r, err := records.Next()
		if err == nil {
			edit, err = io.ReadAll(r)
		}
		if isEndOfRecords(err) {
			return end, nil
		} else if err != nil {
			return end, err
		}
		end.add(bytes.NewBuffer(edit))
	}
}

func (m *manifestEnd) add(edit *bytes.Buffer) {
	m.hasSequence = false
	for !m.hasSequence {
		tag, _ := binary.ReadUvarint(edit)
		value, _ := binary.ReadUvarint(edit)
		switch tag {
		case tagComparator:
			edit.Next(int(min(value, uint64(edit.Len()))))
		case tagLogNumber:
			m.oldestLog = value
		case tagNextFile:
		case tagLastSequence:
			m.lastSequence, m.hasSequence = value, true
		default:
			return
		}
	}
}

func readFirstSequence(log wal.LogicalLog) (uint64, error) {
	batches := log.OpenForRead()
	defer batches.Close()
	r, _, err := batches.NextRecord()
	if err != nil {
		return 0, err
	}
	var header [batchrepr.HeaderLen]byte
	_, err = io.ReadFull(r, header[:])
	return uint64(batchrepr.ReadSeqNum(header[:])), err
}
