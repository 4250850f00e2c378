package table

import (
	"errors"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"

	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/internal/security/securerandom"
	"github.com/ashlar/ashlar/protocol"
)

// fileIDProperty is the property of an SSTable that has its id, after one byte of Pebble.
const fileIDProperty = "ashlar.file-id"

// ReadFileID returns the random id that an SSTable got when it was written; zero for a file of a release before 0.7.
// An SSTable never changes, so intact files with the same id have the same content. Their names prove nothing: the
// numbers repeat on other members, and after a restore.
func ReadFileID(path string, key *atrest.Key) (id protocol.ID, err error) {
	err = readSSTable(path, key, func(r *sstable.Reader) error {
		if value := r.UserProperties[fileIDProperty]; len(value) == 1+len(id) {
			copy(id[:], value[1:])
		}
		return nil
	})
	return id, err
}

// fileIDCollector adds the id to a new SSTable. Pebble has no simpler way to set a property.
type fileIDCollector struct{}

func newFileIDCollector() pebble.BlockPropertyCollector { return fileIDCollector{} }

func (fileIDCollector) FinishTable(buf []byte) ([]byte, error) {
	id := securerandom.ID()
	return append(buf, id[:]...), nil
}

func (fileIDCollector) Name() string                                  { return fileIDProperty }
func (fileIDCollector) AddPointKey(sstable.InternalKey, []byte) error { return nil }
func (fileIDCollector) AddRangeKeys(sstable.Span) error               { return nil }
func (fileIDCollector) FinishDataBlock(buf []byte) ([]byte, error)    { return buf, nil }
func (fileIDCollector) AddPrevDataBlockToIndexBlock()                 {}
func (fileIDCollector) FinishIndexBlock(buf []byte) ([]byte, error)   { return buf, nil }
func (fileIDCollector) SupportsSuffixReplacement() bool               { return false }

func (fileIDCollector) AddCollectedWithSuffixReplacement(_, _, _ []byte) error {
	return errors.ErrUnsupported
}
