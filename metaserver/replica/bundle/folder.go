package bundle

import (
	"io"
	"os"
	"regexp"

	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/metaserver/table/tablefile"
)

// Folder is the folder of a checkpoint. Its stream is the same whether it is encrypted or not.
type Folder struct {
	Dir string
	// Key encrypts the files; nil if they are unencrypted.
	Key *atrest.Key
	// OnlyPebble makes Size and Pack ignore all names that Pebble does not use.
	OnlyPebble bool
	// Resume is nil unless the receiver keeps files for a later transfer.
	Resume *Resume
}

// Resume lets a transfer go on where an earlier one has ended.
type Resume struct {
	// Omitted has the names of the files that Size and Pack leave out.
	Omitted map[string]bool
	// Verified is called by Unpack for each file that is complete, verified and synced. It may move the file, and may be nil.
	Verified func(name string) error
}

var pebbleName = regexp.MustCompile(`^(\d+\.(sst|blob|log)|(MANIFEST|OPTIONS)-\d+|CURRENT|marker\.[a-z-]+\.\d+\.(MANIFEST-)?\d+)$`)

// readContent returns a reader of the first size bytes of a file's content.
func readContent(f *os.File, key *atrest.Key, size int64) (io.Reader, error) {
	if key == nil {
		return io.LimitReader(f, size), nil
	}
	r, err := tablefile.NewReader(f, key)
	if err != nil {
		return nil, corruptStream("%s: %w", f.Name(), err)
	}
	return io.NewSectionReader(r, 0, size), nil
}

// writeContent returns a writer of a new file's content.
func writeContent(f *os.File, key *atrest.Key) io.Writer {
	if key == nil {
		return struct{ io.Writer }{f} // hides ReadFrom, which would ignore the caller's buffer
	}
	return tablefile.NewWriter(f, key)
}
