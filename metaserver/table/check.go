package table

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/ashlar/ashlar/internal/atrest"
	"github.com/ashlar/ashlar/protocol"
)

var sstableName = regexp.MustCompile(`^\d+\.sst$`)

// CheckFiles verifies the checksums of all SSTables of a checkpoint. It gives up when stop is closed, which may be nil.
func CheckFiles(dir string, key *atrest.Key, stop <-chan struct{}) error {
	fs := encryptFS(vfs.Default, key)
	names, err := fs.List(dir)
	if err != nil {
		return err
	}
	options := pebbleOptions(PebbleConfig{FS: fs}, nil, &health{})
	options.EnsureDefaults()
	for _, name := range names {
		select {
		case <-stop:
			return protocol.Errorf(protocol.Canceled, "the check of %s was stopped", dir)
		default:
		}
		if !sstableName.MatchString(name) {
			continue
		}
		if err := checkSSTable(filepath.Join(dir, name), options); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

func checkSSTable(path string, options *pebble.Options) error {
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
	return errors.Join(r.ValidateBlockChecksums(), r.Close())
}
