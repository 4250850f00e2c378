package table

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"

	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/protocol"
)

var sstableName = regexp.MustCompile(`^\d+\.sst$`)

// CheckFiles verifies the checksums of all SSTables of a checkpoint. It gives up when stop is closed, which may be nil.
func CheckFiles(dir string, key *atrest.Key, stop <-chan struct{}) error {
	names, err := vfs.Default.List(dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		select {
		case <-stop:
			return protocol.Errorf(protocol.Canceled, "the check of %s was stopped", dir)
		default:
		}
		if !sstableName.MatchString(name) {
			continue
		}
		if err := CheckFile(filepath.Join(dir, name), key); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

// CheckFile verifies the checksums of one SSTable.
func CheckFile(path string, key *atrest.Key) error {
	return readSSTable(path, key, (*sstable.Reader).ValidateBlockChecksums)
}

func readSSTable(path string, key *atrest.Key, read func(*sstable.Reader) error) error {
	options := pebbleOptions(PebbleConfig{FS: encryptFS(vfs.Default, key)}, nil, &health{})
	options.EnsureDefaults()
	f, err := options.FS.Open(path)
	if err != nil {
		return err
	}
	readable, err := sstable.NewSimpleReadable(f)
	if err != nil {
		return errors.Join(err, f.Close())
	}
	r, err := sstable.NewReader(context.Background(), readable, options.MakeReaderOptions())
	if err != nil {
		return errors.Join(err, readable.Close())
	}
	return errors.Join(read(r), r.Close())
}
