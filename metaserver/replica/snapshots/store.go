package snapshots

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/internal/health/metadamage"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/metaserver/replica/bundle"
	"github.com/ashlar/ashlar/protocol"
)

// Keep is how many snapshots stay on disk. The older one can rebuild a table whose damaged file the newer one shares.
const Keep = 2

// scratchPrefix begins the name of every unfinished folder.
const scratchPrefix = "tmp-"

// idPrefix matches the name of a finished snapshot.
var idPrefix = regexp.MustCompile(`^\d+-\d+-`)

// Config holds the parameters of Open.
type Config struct {
	// Dir is the snapshots' own folder; it is made if there is none.
	Dir string
	// Key is the key of the checkpoints; nil if they are unencrypted. Streams are always unencrypted.
	Key *atrest.Key
	// Cluster returns the cluster whose snapshots are made and received.
	Cluster func() protocol.ID
	// Covered is called after each durable snapshot of this member's own state. The log may
	// then drop the entries that the snapshot covers. A received snapshot covers nothing
	// until the state was restored from it.
	Covered func(index, term uint64)
	// Now is the wall clock, which is only informational. nil means the system clock.
	Now func() time.Time
	// ReadOnly makes Open leave unfinished snapshots where they are.
	ReadOnly bool
	// AllowDamage makes Open leave out the snapshots whose meta.json is damaged. See Store.Damage.
	AllowDamage bool
	// Check verifies a checkpoint, which must have applied the entry stateIndex last. A received snapshot is added only
	// if it passes. It may be nil.
	Check func(dir string, stateIndex uint64) error
	// CheckTables verifies the table files in a folder, which may be only a part of a checkpoint. It may be nil.
	CheckTables func(dir string) error
}

// Store is raft's SnapshotStore over checkpoints. It is safe for concurrent use.
type Store struct {
	cfg Config
	// newest is a copy of known[0]. It needs no lock, because mu is held during I/O.
	newest  atomic.Pointer[Snapshot]
	damaged []damaged // oldest first
	// hasKept is set if keptFolder may exist.
	hasKept atomic.Bool
	// receiving counts the sinks that have begun a stream and not ended.
	receiving atomic.Int32

	mu      sync.Mutex
	known   []Snapshot // newest first
	readers map[string]int
	serial  int
}

var _ raft.SnapshotStore = (*Store)(nil)

// Open lists the finished snapshots and removes what is unfinished. A finished one without
// a readable meta.json is an error, because it was complete once.
func Open(cfg Config) (*Store, error) {
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	dir := cfg.Dir
	if !cfg.ReadOnly {
		if err := durablefile.MakeDir(dir); err != nil {
			return nil, err
		}
	}
	s := &Store{cfg: cfg, readers: map[string]int{}}
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		if e.Name() == keptFolder {
			s.hasKept.Store(!cfg.ReadOnly)
			continue
		}
		if strings.HasPrefix(e.Name(), scratchPrefix) && !cfg.ReadOnly {
			// This may be an old snapshot that removeOld renamed. Make the rename durable before deleting its files.
			if err := durablefile.SyncDir(dir); err != nil {
				return nil, err
			}
			if err := os.RemoveAll(path); err != nil {
				return nil, err
			}
			continue
		}
		if !e.IsDir() || !idPrefix.MatchString(e.Name()) {
			continue // another program has made it
		}
		one, err := readMeta(path)
		err = metadamage.Classify(metadamage.Snapshot, path, err)
		if cfg.AllowDamage && metadamage.Of(err) != nil {
			s.damaged = append(s.damaged, damaged{path, err})
			continue
		}
		if err != nil {
			return nil, err
		}
		s.known = append(s.known, one)
	}
	s.sortKnown()
	return s, nil
}

// sortKnown sorts the newest first, and publishes it. Snapshots of the same entry are sorted by id.
func (s *Store) sortKnown() {
	slices.SortFunc(s.known, func(a, b Snapshot) int {
		switch {
		case a.Index != b.Index:
			return -compare(a.Index, b.Index)
		case a.Term != b.Term:
			return -compare(a.Term, b.Term)
		default:
			return -strings.Compare(a.ID, b.ID)
		}
	})
	if len(s.known) > 0 {
		s.newest.Store(new(s.known[0]))
	}
}

func compare(a, b uint64) int {
	if a < b {
		return -1
	}
	return 1
}

// Newest returns the newest snapshot, if there is one. It never waits for the disk.
func (s *Store) Newest() (Snapshot, bool) {
	if one := s.newest.Load(); one != nil {
		return *one, true
	}
	return Snapshot{}, false
}

// Find returns the newest snapshot of exactly this entry.
func (s *Store) Find(index, term uint64) (Snapshot, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, one := range s.known {
		if one.Index == index && one.Term == term {
			return one, true
		}
	}
	return Snapshot{}, false
}

// List returns every snapshot, newest first.
func (s *Store) List() ([]*raft.SnapshotMeta, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := make([]*raft.SnapshotMeta, len(s.known))
	for i, one := range s.known {
		out[i] = one.meta()
	}
	return out, nil
}

// Open returns a snapshot as a *Stream, and keeps it on disk until the reader is closed.
func (s *Store) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, one := range s.known {
		if one.ID == id {
			s.readers[id]++
			r, w := io.Pipe()
			return one.meta(), &Stream{store: s, one: one, reader: r, writer: w}, nil
		}
	}
	return nil, nil, protocol.Errorf(protocol.NotFound, "no snapshot %q", id)
}

// filesOf skips files that other programs may have added to the checkpoint folder, but only if the remaining files add
// up to the recorded snapshot size.
func (s *Store) filesOf(one Snapshot) bundle.Folder {
	files := bundle.Folder{Dir: one.CheckpointDir(), Key: s.cfg.Key, OnlyPebble: true}
	if size, err := files.Size(); err != nil || size != one.Size {
		files.OnlyPebble = false
	}
	return files
}

func (s *Store) release(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.readers[id]--; s.readers[id] == 0 {
		delete(s.readers, id)
	}
	s.removeOld()
}

// ScratchPath returns an unused path for an unfinished folder.
func (s *Store) ScratchPath() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.serial++
	return filepath.Join(s.cfg.Dir, fmt.Sprintf("%s%d", scratchPrefix, s.serial))
}

// add makes a finished scratch folder a snapshot. The rename is the commit point.
func (s *Store) add(scratch string, one Snapshot) (Snapshot, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	one.ID = fmt.Sprintf("%016d-%010d-%04d", one.Index, one.Term, s.nextNumber(one.Index, one.Term))
	one.dir = filepath.Join(s.cfg.Dir, one.ID)
	b, err := encodeMeta(one)
	if err != nil {
		return one, err
	}
	if err := durablefile.Replace(filepath.Join(scratch, "meta.json"), append(b, '\n')); err != nil {
		return one, err
	}
	if err := durablefile.Rename(scratch, one.dir); err != nil {
		return one, err
	}
	s.known = append(s.known, one)
	s.sortKnown()
	s.removeOld()
	return one, nil
}

// nextNumber returns the sequence number that distinguishes a new snapshot from others at the same log index and term.
// The newest snapshot is always kept, so no number is used twice.
func (s *Store) nextNumber(index, term uint64) (n int) {
	for _, one := range s.known {
		if one.Index == index && one.Term == term {
			had := 0
			_, _ = fmt.Sscanf(one.ID[strings.LastIndexByte(one.ID, '-')+1:], "%d", &had)
			n = max(n, had+1)
		}
	}
	return n
}

// removeOld removes the oldest snapshots above Keep that nobody reads. It renames a folder
// durably before it deletes it, so that the next start treats a half-deleted one as
// unfinished, whichever of the unlinks a crash keeps.
func (s *Store) removeOld() {
	for i := len(s.known) - 1; i >= Keep; i-- {
		one := s.known[i]
		if s.readers[one.ID] > 0 {
			continue
		}
		s.known = slices.Delete(s.known, i, i+1)
		s.serial++
		dead := filepath.Join(s.cfg.Dir, fmt.Sprintf("%s%d", scratchPrefix, s.serial))
		if durablefile.Rename(one.dir, dead) == nil {
			_ = os.RemoveAll(dead)
		}
	}
}

// Create begins a snapshot. For raft's own snapshot, a checkpoint is added to it. For a
// leader's snapshot, the stream is written to it.
func (s *Store) Create(version raft.SnapshotVersion, index, term uint64, c raft.Configuration,
	configurationIndex uint64, _ raft.Transport,
) (raft.SnapshotSink, error) {
	if version != 1 {
		return nil, protocol.Errorf(protocol.Unsupported, "snapshot: unsupported Raft snapshot version %d", version)
	}
	dir := s.ScratchPath()
	if err := os.Mkdir(dir, 0o700); err != nil {
		return nil, err
	}
	return &Sink{store: s, dir: dir, one: Snapshot{
		Format: format, Cluster: s.cfg.Cluster(), Index: index, Term: term,
		Servers: serversOf(c), ConfigurationIndex: configurationIndex, TakenUnixMS: s.cfg.Now().UnixMilli(),
	}}, nil
}
