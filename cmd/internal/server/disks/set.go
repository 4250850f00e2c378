package disks

import (
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/security/atrest"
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
	// warnsOfMemory logs that Config.Memory cannot be written.
	warnsOfMemory sync.Once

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

func (s *Set) setList(list []*Disk) {
	for _, d := range list {
		d.SetProbe(d.requestProbe)
	}
	s.list.Store(&list)
}

// useDisk adds d to the disks in use.
func (s *Set) useDisk(d *Disk) {
	s.setList(append(slices.Clone(s.All()), d))
}

// Find returns the disk with this id, or nil if this process does not use it.
func (s *Set) Find(id string) *Disk {
	for _, d := range s.All() {
		if d.ID == id {
			return d
		}
	}
	return nil
}

// findAt returns the disk in use in the folder at path, or nil.
func (s *Set) findAt(path string) *Disk {
	for _, d := range s.All() {
		if d.Path == path {
			return d
		}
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

// FileOnFirst returns the path of a file that the machine keeps only once, such as HTTPSFile.
func (s *Set) FileOnFirst(name string) string { return s.All()[0].File(name) }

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
	s.mu.Lock()
	defer s.mu.Unlock()
	return *s.record.Entry(d.ID)
}
