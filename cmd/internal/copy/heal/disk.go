package heal

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"strings"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/blockserver/store/blockfile"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/protocol"
)

// maxJournal is the maximum number of bytes read from each of the two halves of a blockserver's journal.
const maxJournal = 8 * store.DefaultJournal

// disk reads a blockserver's data folder directly (docs/internals/formats.md). Opening it as a block store would replay
// its journal, and would fail if the disk is damaged or the blockserver's other disks are missing.
type disk struct {
	// data is the folder of the block files.
	data string
	// key and names are nil if the disk is unencrypted.
	key   *atrest.Key
	names *atrest.Names
	// elsewhere locates the block files in the journal and in quarantine. A file that was quarantined after a read
	// error may still be intact.
	elsewhere map[protocol.Hash][]section
}

// section is where a block file is: in a file of its own, or in the journal.
type section struct {
	path           string
	offset, length int64
}

func wholeFile(path string) section {
	return section{path, 0, blockfile.MaxIndexedFileSize}
}

func (h *healer) openDisk(path string) (*disk, error) {
	folder, err := findBlockFolder(path)
	if err != nil {
		return nil, err
	}
	d := &disk{data: filepath.Join(folder, "data"), elsewhere: map[protocol.Hash][]section{}}
	if err := h.openKey(d); err != nil {
		return nil, err
	}
	for _, name := range []string{"ashlar-journal-0", "ashlar-journal-1"} {
		journal := section{filepath.Join(d.data, name), 0, maxJournal}
		for _, f := range store.ListJournaled(h.readSection(journal)) {
			hash := d.names.Decrypt(f.Hash)
			d.elsewhere[hash] = append(d.elsewhere[hash], section{journal.path, f.Offset, f.Length})
		}
	}
	for _, e := range h.readFolder(filepath.Join(folder, "quarantine")) {
		name, _, _ := strings.Cut(e.Name(), "-")
		if hash, err := protocol.ParseHash(name); err == nil {
			hash = d.names.Decrypt(hash)
			d.elsewhere[hash] = append(d.elsewhere[hash], wholeFile(filepath.Join(folder, "quarantine", e.Name())))
		}
	}
	return d, nil
}

// findBlockFolder accepts a blockserver's folder, or a folder of `ashlar server`, which contains one.
func findBlockFolder(path string) (string, error) {
	if _, err := os.ReadDir(path); err != nil {
		return "", protocol.Errorf(protocol.InvalidArgument, "the folder of the disk: %w", err)
	}
	for _, folder := range []string{path, filepath.Join(path, "blocks")} {
		for _, sign := range []string{"ashlar-disk.json", "ashlar-acks", "00", "ff"} {
			_, err := os.Stat(filepath.Join(folder, "data", sign))
			if err == nil {
				return folder, nil
			}
			if errors.Is(err, fs.ErrPermission) {
				return "", protocol.Errorf(protocol.InvalidArgument, "the folder of the disk: %w; run as the user who ran the server", err)
			}
		}
	}
	return "", protocol.Errorf(protocol.InvalidArgument,
		"%s is not a folder of `ashlar server` or of a blockserver; mount the disk, and name the folder that the server was started with", protocol.Quote(path))
}

// sectionsOf returns the places where the disk may have a block.
func (d *disk) sectionsOf(hash protocol.Hash) []section {
	return append([]section{wholeFile(d.pathOf(hash))}, d.elsewhere[hash]...)
}

// listDisk yields all block files of a disk.
func (h *healer) listDisk(d *disk) iter.Seq2[protocol.Hash, section] {
	return func(yield func(protocol.Hash, section) bool) {
		more := true
		h.walk(d.data, func(path string, e fs.DirEntry) bool {
			hash, err := protocol.ParseHash(e.Name())
			more = err != nil || yield(d.names.Decrypt(hash), wholeFile(path))
			return more
		})
		for hash, sections := range d.elsewhere {
			for _, s := range sections {
				more = more && yield(hash, s)
			}
		}
	}
}

// diskReaders returns a reader for each place where the disks may have a block.
func (h *healer) diskReaders(hash protocol.Hash) (readers []reader) {
	for _, d := range h.disks {
		for _, s := range d.sectionsOf(hash) {
			readers = append(readers, func(context.Context) content {
				return h.decode(hash, h.readFrames(d, hash, s))
			})
		}
	}
	return readers
}

func (r *round) searchDisks(ctx context.Context) error {
	return forEach(ctx, r.missing(), func(ctx context.Context, b *block) error {
		for _, read := range r.diskReaders(b.hash) {
			if err := r.offer(ctx, "disk", read); err != nil || b.found.Load() {
				return err
			}
		}
		return nil
	})
}

// readSection returns the readable bytes of a section. It reads only regular files.
func (h *healer) readSection(s section) []byte {
	info, err := os.Stat(s.path)
	if err != nil || !info.Mode().IsRegular() || info.Size() <= s.offset {
		h.noteFileError(err)
		return nil
	}
	file, err := os.Open(s.path)
	if err != nil {
		h.noteFileError(err)
		return nil
	}
	defer file.Close()
	bytes := make([]byte, min(s.length, info.Size()-s.offset))
	n, err := file.ReadAt(bytes, s.offset)
	if !errors.Is(err, io.EOF) {
		h.noteFileError(err)
	}
	return bytes[:n]
}
