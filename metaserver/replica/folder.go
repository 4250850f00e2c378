package replica

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/internal/disk/systemfile"
	"github.com/ashlar/ashlar/internal/health/metadamage"
	"github.com/ashlar/ashlar/metaserver/replica/snapshots"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
)

// The folder of a replica:
//
//	raft.db                    the log, the term, the vote, the identity (package logstore)
//	log/                       the log, if the member has run with LogInSegments
//	state/CURRENT              the name of the current state folder, and a line feed
//	state/00000001/            a Pebble database
//	snapshots/ID/checkpoint/   a Pebble checkpoint: never opened, only linked or streamed
//	snapshots/ID/meta.json     which log entries and members the snapshot covers
//
// CURRENT is replaced by rename, so it always names a complete state. Other state folders
// are left from restores that did not finish, and are deleted.
const (
	logFile     = "raft.db"
	logFolder   = "log"
	stateFolder = "state"
	snapFolder  = "snapshots"
	currentFile = "CURRENT"
	firstState  = "00000001"
	stateDigits = 8
)

// folder opens and replaces the state machine's Pebble databases, each in a numbered subfolder of dir.
type folder struct {
	dir     string // Dir/state
	options table.PebbleConfig
}

func newFolder(cfg Config, onFatal func(error)) *folder {
	return &folder{
		dir: filepath.Join(cfg.Dir, stateFolder),
		options: table.PebbleConfig{
			Key: cfg.Key, CacheBytes: cfg.CacheBytes, Logger: cfg.Logger, OnFatal: onFatal, MakeRoom: ballastIn(cfg.Dir).remove, KeepFree: compactionReserve,
		},
	}
}

// currentName returns the name in CURRENT; "" if there is no such file.
func (f *folder) currentName() (string, error) {
	b, err := os.ReadFile(filepath.Join(f.dir, currentFile))
	if errors.Is(err, os.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	name, found := strings.CutSuffix(string(b), "\n")
	if _, err := strconv.ParseUint(name, 10, 32); err != nil || !found || len(name) != stateDigits {
		return "", metadamage.New(metadamage.Table, f.dir, fmt.Errorf("%s holds %.32q, not the name of a state", currentFile, b))
	}
	return name, nil
}

// createFirst creates the initial, empty state database. It is safe to repeat until the file CURRENT exists.
func (f *folder) createFirst() error {
	if err := durablefile.MakeDir(f.dir); err != nil {
		return err
	}
	dir := filepath.Join(f.dir, firstState)
	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	options := f.options
	options.Dir, options.Create = dir, true
	t, err := table.OpenPebble(options)
	if err != nil {
		return err
	}
	if err := errors.Join(t.Sync(), t.Close()); err != nil {
		return err
	}
	return f.setCurrent(firstState)
}

// setCurrent makes name the current state. This is the commit point of a restore.
func (f *folder) setCurrent(name string) error {
	if err := errors.Join(durablefile.SyncDir(filepath.Join(f.dir, name)), durablefile.SyncDir(f.dir)); err != nil {
		return err
	}
	return durablefile.Replace(filepath.Join(f.dir, currentFile), []byte(name+"\n"))
}

// openState opens the state called name.
func (f *folder) openState(name string) (*generation, error) {
	options := f.options
	options.Dir = filepath.Join(f.dir, name)
	t, err := table.OpenPebble(options)
	// A reader of the previous replica may still have the table open. Pebble has no typed error for that.
	if err != nil && strings.Contains(err.Error(), "lock held by current process") {
		return nil, err
	}
	if err != nil {
		return nil, metadamage.Classify(metadamage.Table, options.Dir, err)
	}
	m, err := state.Open(t)
	if err != nil {
		return nil, errors.Join(metadamage.Classify(metadamage.Table, options.Dir, err), t.Close())
	}
	return &generation{dir: options.Dir, table: t, machine: m}, nil
}

// installSnapshot copies a snapshot's checkpoint to a new state folder, checks that its
// last entry is the one that the snapshot names, and makes it the current state. It can be
// repeated after a crash at any point.
func (f *folder) installSnapshot(s snapshots.Snapshot) (*generation, error) {
	name, err := f.nextName()
	if err != nil {
		return nil, err
	}
	if err := cloneCheckpoint(s.CheckpointDir(), filepath.Join(f.dir, name)); err != nil {
		return nil, fmt.Errorf("restore: %w", err)
	}
	g, err := f.openState(name)
	if err != nil {
		return nil, fmt.Errorf("restore: %w", err)
	}
	index, term := g.machine.Applied()
	if index != s.StateIndex || term != s.StateTerm {
		err := protocol.Errorf(protocol.Corrupt, "restore: snapshot %s holds entry %d of term %d, not %d of %d", s.ID, index, term, s.StateIndex, s.StateTerm)
		return nil, errors.Join(err, g.table.Close())
	}
	if err := g.table.Sync(); err != nil {
		return nil, errors.Join(err, g.table.Close())
	}
	if err := f.setCurrent(name); err != nil {
		return nil, errors.Join(err, g.table.Close())
	}
	return g, nil
}

// nextName returns the next state folder name after the one in the file CURRENT, and removes any folder of that name
// left by an unfinished restore.
func (f *folder) nextName() (string, error) {
	name, err := f.currentName()
	if err != nil {
		return "", err
	}
	n, _ := strconv.ParseUint(name, 10, 32)
	name = fmt.Sprintf("%0*d", stateDigits, n+1)
	return name, os.RemoveAll(filepath.Join(f.dir, name))
}

// removeUnused deletes all state database folders except the one named in the file CURRENT.
func (f *folder) removeUnused() error {
	name, err := f.currentName()
	if err != nil {
		return err
	}
	entries, err := os.ReadDir(f.dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if _, notState := strconv.ParseUint(e.Name(), 10, 32); e.Name() != name && (notState == nil || e.Name() == currentFile+durablefile.TempSuffix) {
			err = errors.Join(err, os.RemoveAll(filepath.Join(f.dir, e.Name())))
		}
	}
	return err
}

// cloneCheckpoint copies a checkpoint. It makes hard links to the tables, which never
// change, and copies the few other files. Some FUSE pools have no hard links, so there it copies all.
func cloneCheckpoint(from, to string) error {
	if err := os.Mkdir(to, 0o700); err != nil {
		return err
	}
	entries, err := systemfile.ReadDirWithout(from)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if e.IsDir() {
			continue // a table has no folders
		}
		source, target := filepath.Join(from, e.Name()), filepath.Join(to, e.Name())
		if (strings.HasSuffix(e.Name(), ".sst") || strings.HasSuffix(e.Name(), ".blob")) && os.Link(source, target) == nil {
			continue
		}
		if err := copyFile(source, target); err != nil {
			return err
		}
	}
	return durablefile.SyncDir(to)
}

func copyFile(from, to string) (err error) {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, out.Close()) }()
	if _, err := io.Copy(out, in); err != nil {
		return err
	}
	return out.Sync()
}
