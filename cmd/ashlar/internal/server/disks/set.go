package disks

import (
	"log/slog"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/ports"
	"github.com/ashlar/ashlar/internal/advice"
	"github.com/ashlar/ashlar/internal/atrest"
	"github.com/ashlar/ashlar/internal/mount"
)

// Config names the folders of a set, and says how they are used.
type Config struct {
	// Disks lists one data folder for each disk.
	Disks []store.Dir
	// MetadataDirs are folders on dedicated disks, which hold the metaservers and no blocks. LeaveMetadataDirs opens
	// such disks at their recorded paths, so that the metaservers can move back to Disks.
	MetadataDirs      []string
	LeaveMetadataDirs bool
	// Keys opens encrypted disks. With a root key, each new disk is encrypted. DisksAreEncrypted means that the system
	// encrypts them.
	Keys              atrest.Keys
	DisksAreEncrypted bool
	// Format says that empty folders are new disks, even where another disk is expected.
	Format bool
	// Lost has the ids of disks that are gone for good. Other names are ignored.
	Lost []string
	// IsRestore means that this start restores the metadata from a backup.
	IsRestore bool
	// IsBrief makes a server wait for the locks of this set, instead of refusing to start. See BriefTimeout.
	IsBrief bool
	// Name is the name of the machine, if it is new.
	Name string
	// Memory is a folder outside the disks for an extra copy of the record. It may be "".
	Memory string
	// Place completes the commands of advice.
	Place advice.Place
	// ShareLogin, if set, is called with the text of the login file whenever that changes.
	ShareLogin func(text []byte)
	// Logger must not be nil.
	Logger *slog.Logger
}

// Set is the disks of one machine, with its record and its login file. Once it is open, it is safe for concurrent use,
// but only one goroutine at a time may add or release disks.
type Set struct {
	cfg    Config
	log    *slog.Logger
	survey *Survey

	// These fields are constant once the set is open.
	named             []Folder
	formerHost        string
	usesMetadataDisks bool

	// list has the disks in use. It is empty while a machine waits for the replacement of its only disk.
	list atomic.Pointer[[]*Disk]

	// saving is held while the record or the login file is written. It is locked before mu.
	saving sync.Mutex
	// shared is the text last passed to Config.ShareLogin.
	shared []byte
	// forgetful logs that Config.Memory cannot be written.
	forgetful sync.Once

	// mu is never held during I/O, or while another lock is taken.
	mu     sync.Mutex
	record Record
}

// NewSet returns a set that uses no disk yet. A start that tries again passes the same survey, which knows the folders
// that still hang. The caller must call Close.
func NewSet(cfg Config, survey *Survey) *Set { return &Set{cfg: cfg, log: cfg.Logger, survey: survey} }

// Config returns the settings of the set.
func (s *Set) Config() Config { return s.cfg }

// Close unlocks the disks.
func (s *Set) Close() {
	var closing sync.WaitGroup
	for _, d := range s.All() {
		closing.Go(d.close)
	}
	closing.Wait()
}

// All returns the disks in use. The caller must not change the slice.
func (s *Set) All() []*Disk {
	if list := s.list.Load(); list != nil {
		return *list
	}
	return nil
}

func (s *Set) setList(list []*Disk) { s.list.Store(&list) }

// useDisk adds d to the disks in use.
func (s *Set) useDisk(d *Disk) {
	s.setList(append(slices.Clone(s.All()), d))
}

// Find returns the disk with this id, or nil if this process does not use it.
func (s *Set) Find(id string) *Disk {
	if at := slices.IndexFunc(s.All(), func(d *Disk) bool { return d.ID == id }); at >= 0 {
		return s.All()[at]
	}
	return nil
}

// FindAll returns those of these disks that this process uses.
func (s *Set) FindAll(ids []string) []*Disk {
	return slices.DeleteFunc(slices.Clone(s.All()), func(d *Disk) bool { return !slices.Contains(ids, d.ID) })
}

// DataDisks returns the disks that have a blockserver.
func (s *Set) DataDisks() []*Disk {
	return slices.DeleteFunc(slices.Clone(s.All()), func(d *Disk) bool { return d.MetadataOnly })
}

// Missing returns the disks that the record lists, and that are not in use.
func (s *Set) Missing() []Entry {
	return slices.DeleteFunc(s.Record().Disks, func(e Entry) bool { return s.Find(e.ID) != nil })
}

// Named returns the folders of the command line, as Open has found them.
func (s *Set) Named() []Folder { return s.named }

// FormerHost returns the host that the machine advertised in its previous run.
func (s *Set) FormerHost() string { return s.formerHost }

// Record returns a copy of the machine's record.
func (s *Set) Record() Record {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.record.Clone()
}

// Entry returns what the record says about d.
func (s *Set) Entry(d *Disk) Entry {
	r := s.Record()
	return *r.Entry(d.ID)
}

// Update changes the machine record, and writes it to all working disks. It fails if no write succeeds.
func (s *Set) Update(change func(*Record)) error { return s.save(false, change) }

// Rewrite is like Update, but also writes a record that has not changed.
func (s *Set) Rewrite(change func(*Record)) error { return s.save(true, change) }

// Amend changes the record in memory only, while the machine starts. Rewrite writes it.
func (s *Set) Amend(change func(*Record)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(&s.record)
}

// updateOn changes the machine record like update, but fails unless the change is written to each of the given non-nil
// disks.
func (s *Set) updateOn(change func(*Record), disks ...*Disk) error {
	err := s.Update(change)
	s.saving.Lock()
	defer s.saving.Unlock()
	for _, d := range disks {
		if d != nil && err == nil {
			err = d.write(noTimeout, func() error { return d.writeMarker(s.Record()) })
		}
	}
	return err
}

func (s *Set) save(always bool, change func(*Record)) error {
	s.saving.Lock()
	defer s.saving.Unlock()
	before := s.Record()
	r := before.Clone()
	change(&r)
	changed := !reflect.DeepEqual(r, before)
	if changed {
		r.Revision++
	} else if !always {
		return nil
	}
	// Ignore write errors if the record is unchanged: a machine must start even if its disks are full. It must also
	// start on a read-only disk that is mounted elsewhere now.
	if err := s.WriteEach(func(d *Disk) error { return d.writeMarker(r) }); err != nil && changed && (!always || !durable.IsReadOnly(err)) {
		return err
	}
	s.mu.Lock()
	s.record = r
	s.mu.Unlock()
	if err := r.remember(s.cfg.Memory); err != nil {
		s.forgetful.Do(func() {
			s.log.Warn("the list of disks is kept only on the disks; if all are unmounted at a start, only "+
				mount.Table+" and other machines prevent a new cluster", "error", err)
		})
	}
	return nil
}

// RefreshMarker writes the record to a disk that has missed a change. After a failure, the next call tries again.
func (s *Set) RefreshMarker(d *Disk) {
	if !s.saving.TryLock() { // its holder may wait for the only disk
		return
	}
	defer s.saving.Unlock()
	r := s.Record()
	if d.revision.Load() < r.Revision && !d.IsReplaced() {
		_ = d.write(Timeout, func() error { return d.writeMarker(r) })
	}
}

// AssignMetaNumber gives the metaserver of d its ports, unless it has them already.
func (s *Set) AssignMetaNumber(d *Disk) error {
	err := s.Update(func(r *Record) {
		if e := r.Entry(d.ID); e.Meta.Number == 0 {
			e.Meta.Number = r.FreeMetaNumber()
		}
	})
	if err == nil && s.Entry(d).Meta.Number == 0 {
		return refuse("%s would be metaserver %d of this machine, and there are ports for %d", d.File(MetaFolder), ports.MaxMetaNumber+1, ports.MaxMetaNumber)
	}
	return err
}
