package snapshots

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/metaserver/replica/bundle"
	"github.com/ashlar/ashlar/protocol"
)

// Pebble never changes a table file. So a member keeps each one that it has received and verified, and the leader
// leaves those out of its next attempt, even if that is for a newer snapshot. Such a stream begins with the ids of all
// tables of the snapshot, big endian:
//
//	"ASHT" │ tables uint32 │ for each table: id │ line feed
//
// A bundle of the other files follows. An id is the table's name, a dash and a hash that tells it from other tables of
// that name. A kept table has its id as its file name.
const (
	listMagic = "ASHT"
	// keptFolder has the prefix of unfinished folders, so that earlier releases delete it.
	keptFolder = scratchPrefix + "kept"
)

var (
	tableName = regexp.MustCompile(`^\d{1,20}\.(sst|blob)$`)
	tableID   = regexp.MustCompile(`^\d{1,20}\.(sst|blob)-[0-9a-f]{32}$`)
)

// identifyTable reads nothing, so that a new attempt costs little. The number of a table is unique within one state
// folder. The rest tells folders apart, also one that was rolled back.
func identifyTable(member string, info os.FileInfo) string {
	h := protocol.NewHasher()
	_, _ = fmt.Fprintf(h, "%q %s %d %d", member, info.Name(), info.Size(), info.ModTime().UnixNano())
	sum := h.Sum()
	return fmt.Sprintf("%s-%x", info.Name(), sum[:16])
}

// Resume makes the stream one that its receiver can resume, leaves out the tables that the receiver has kept, and
// returns the new length. member is the id of the sender. It must be called before the first Read.
func (r *Stream) Resume(member string, kept []string) (size int64, err error) {
	isKept := map[string]bool{}
	for _, id := range kept {
		isKept[id] = true
	}
	files := r.store.filesOf(r.one)
	if size, err := files.Size(); err != nil || size != r.one.Size {
		return 0, protocol.Errorf(protocol.Corrupt, "files of snapshot %s are missing or truncated", r.one.ID)
	}
	entries, err := os.ReadDir(files.Dir)
	if err != nil {
		return 0, err
	}
	var list []byte
	var tables uint32
	omitted := map[string]bool{}
	for _, e := range entries {
		if !tableName.MatchString(e.Name()) {
			continue
		}
		info, err := e.Info()
		if err != nil {
			return 0, err
		}
		id := identifyTable(member, info)
		list = append(list, id+"\n"...)
		tables++
		omitted[e.Name()] = isKept[id]
	}
	files.Resume = &bundle.Resume{Omitted: omitted}
	r.files = &files
	r.list = append(binary.BigEndian.AppendUint32([]byte(listMagic), tables), list...)
	size, err = files.Size()
	return int64(len(r.list)) + size, err
}

// readTableList returns the id of each table by its name; nil if the stream is only a bundle.
func readTableList(r *bufio.Reader) (map[string]string, error) {
	head, _ := r.Peek(len(listMagic) + 4)
	count, hasList := strings.CutPrefix(string(head), listMagic)
	if !hasList || len(count) < 4 {
		return nil, nil
	}
	_, _ = r.Discard(len(head))
	tables := map[string]string{}
	for range binary.BigEndian.Uint32([]byte(count)) {
		line, err := r.ReadSlice('\n')
		id := strings.TrimSuffix(string(line), "\n")
		if err != nil || !tableID.MatchString(id) {
			return nil, protocol.Errorf(protocol.Corrupt, "snapshot stream: its list of tables is damaged or ends early")
		}
		name, _, _ := strings.Cut(id, "-")
		tables[name] = id
	}
	return tables, nil
}

func (s *Store) keptDir() string { return filepath.Join(s.cfg.Dir, keptFolder) }

// ListKept returns the ids of the tables that this member has kept of received snapshots, and their size in bytes.
func (s *Store) ListKept() (ids []string, size uint64, err error) {
	entries, err := os.ReadDir(s.keptDir())
	if errors.Is(err, os.ErrNotExist) {
		return nil, 0, nil
	}
	for _, e := range entries {
		if info, err := e.Info(); err == nil && tableID.MatchString(e.Name()) {
			ids = append(ids, e.Name())
			size += uint64(info.Size())
		}
	}
	return ids, size, err
}

// RemoveKept deletes those tables, unless a transfer is in progress. It costs nothing if there are none.
func (s *Store) RemoveKept() {
	if s.receiving.Load() == 0 {
		s.removeKept()
	}
}

func (s *Store) removeKept() {
	if s.hasKept.Swap(false) && os.RemoveAll(s.keptDir()) != nil {
		s.hasKept.Store(true)
	}
}

// removeOtherKept deletes the kept tables that are not among those of the arriving snapshot.
func (k *Sink) removeOtherKept() error {
	ids, _, err := k.store.ListKept()
	for _, id := range ids {
		if name, _, _ := strings.Cut(id, "-"); k.tables[name] != id {
			err = errors.Join(err, os.Remove(filepath.Join(k.store.keptDir(), id)))
		}
	}
	return err
}

// keepTable checks a file that has just arrived, and moves it to the kept ones if it is a table. The file is synced, so
// a crash can lose its new name, but not leave that name without the content.
func (k *Sink) keepTable(name string) error {
	id, isTable := k.tables[name]
	if !isTable {
		return nil
	}
	// The earlier tables have left the folder, so this reads only the new one.
	if err := k.store.checkTables(k.checkpointDir()); err != nil {
		return err
	}
	if _, err := os.Stat(k.store.keptDir()); err != nil {
		if err := durablefile.MakeDir(k.store.keptDir()); err != nil {
			return err
		}
	}
	k.store.hasKept.Store(true)
	return os.Rename(filepath.Join(k.checkpointDir(), name), filepath.Join(k.store.keptDir(), id))
}

// linkKept completes the checkpoint. The tables also stay kept, in case the member needs another snapshot.
func (k *Sink) linkKept() error {
	for name, id := range k.tables {
		from, to := filepath.Join(k.store.keptDir(), id), filepath.Join(k.checkpointDir(), name)
		if os.Link(from, to) == nil {
			continue
		}
		// Some FUSE pools have no hard links.
		if err := os.Rename(from, to); err != nil {
			return err
		}
	}
	return durablefile.SyncDir(k.checkpointDir())
}
