package snapshots

import (
	"io"
	"sync"

	"github.com/ashlar/ashlar/metaserver/replica/bundle"
)

// Stream is the reader that Store.Open returns. It reads no file before the first Read, because raft opens a snapshot
// for each attempt to reach a member that is down.
type Stream struct {
	store *Store
	one   Snapshot
	// Resume sets files and list.
	files *bundle.Folder
	list  []byte

	reader     *io.PipeReader
	writer     *io.PipeWriter
	begin, end sync.Once
	packing    sync.WaitGroup
}

// Read implements io.Reader.
func (r *Stream) Read(p []byte) (int, error) {
	r.begin.Do(func() { r.packing.Go(func() { r.writer.CloseWithError(r.pack()) }) })
	return r.reader.Read(p)
}

func (r *Stream) pack() error {
	if r.files == nil {
		return r.store.filesOf(r.one).Pack(r.writer, r.one.header())
	}
	if _, err := r.writer.Write(r.list); err != nil {
		return err
	}
	return r.files.Pack(r.writer, r.one.header())
}

// Close stops the stream, and waits until it has closed its files. It is idempotent.
func (r *Stream) Close() error {
	err := r.reader.Close()
	r.begin.Do(func() {})
	r.packing.Wait()
	r.end.Do(func() { r.store.release(r.one.ID) })
	return err
}
