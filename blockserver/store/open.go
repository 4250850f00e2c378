package store

import (
	"cmp"
	"errors"
	"log/slog"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/internal/disk/diskwatch"
	"github.com/ashlar/ashlar/protocol"
)

// Open opens the disks. It formats a folder without an identity file (marker) if the folder has no blocks and no
// foreign files. It refuses a configuration or folder with InvalidArgument or WrongCluster. An unreadable identity or
// counter file is Corrupt, and a disk that fails is Disk. Open syncs everything that it finds before the store
// acknowledges any write, and removes temporary files. After a crash, it reads the header of every block file once if
// the disk had no journal.
func Open(cfg Config) (*Store, error) {
	if len(cfg.Dirs) == 0 || len(cfg.Dirs) > protocol.MaxDisks {
		return nil, invalidArgument("a node must have 1 to %d data folders, not %d", protocol.MaxDisks, len(cfg.Dirs))
	}
	if err := cfg.Marks.Check(); err != nil {
		return nil, err
	}
	s := &Store{log: cfg.Logger, marks: cfg.Marks, locks: newLocks(), moving: newLocks(), sound: newSound(), failed: make(chan struct{}, 1)}
	if s.log == nil {
		s.log = slog.New(slog.DiscardHandler)
	}
	if err := s.openDisks(&cfg); err != nil {
		for _, d := range s.disks {
			err = errors.Join(err, d.closeFiles())
		}
		return nil, err
	}
	openStores.Add(1)
	s.readFirstLock()
	s.readHasStripes()
	for _, d := range s.disks {
		d.committer.start()
	}
	return s, nil
}

func (s *Store) openDisks(cfg *Config) (err error) {
	if s.codecs, err = processCodecs(); err != nil {
		return err
	}
	for _, dir := range cfg.Dirs {
		watcher := cmp.Or(dir.Watcher, new(diskwatch.Watcher))
		watcher.SetFailed(false)
		s.disks = append(s.disks, &disk{
			log: s.log, path: dir.Path, fs: dir.FS, openFS: cfg.OpenFolder, capacity: dir.Capacity, marks: s.marks, failed: s.failed,
			keys: cfg.Keys, needsAllSpace: cfg.NeedsAllSpace, lendsReserve: cfg.LendsReserve,
			watcher: watcher, quarantined: map[protocol.Hash]badCopy{},
			directWrites: make(chan struct{}, maxDirectWrites),
		})
	}
	if err := s.runOnEachDisk((*disk).openAndLock); err != nil {
		return err
	}
	if err := s.leaveOutRemoved(cfg); err != nil {
		return err
	}
	agreed, err := s.resolveIdentity(cfg)
	if err != nil {
		return err
	}
	if cfg.ReadOnly {
		s.findShares()
		return s.runOnEachDisk((*disk).openReadOnly)
	}
	if err := s.runOnEachDisk((*disk).checkCapacity); err != nil {
		return err
	}
	if err := s.formatDisks(cfg, agreed); err != nil {
		return err
	}
	if err := s.runOnEachDisk((*disk).updateKeyFiles); err != nil {
		return err
	}
	s.findShares()
	isTarget := len(s.disks) > 1
	return s.runOnEachDisk(func(d *disk) error { return d.recover(cfg.journal(), isTarget) })
}

// runOnEachDisk runs one step of Open on every disk. It continues without the disks that
// fail, if it may (continueWithout). It decides that after all disks were tried, because it
// depends on whether another one works.
func (s *Store) runOnEachDisk(step func(*disk) error) error {
	var failed []*disk
	var errs []error
	for _, d := range s.disks {
		if err := step(d); err != nil {
			failed, errs = append(failed, d), append(errs, err)
		}
	}
	for i, d := range failed {
		if err := s.continueWithout(d, errs[i]); err != nil {
			return err
		}
	}
	return nil
}

// openAndLock locks the disk for this process and reads its identity file (marker). If there is none, the folder must
// be empty or missing, and nothing is written to it.
func (d *disk) openAndLock() error {
	if err := d.openFolder(); durable.IsAbsent(err) {
		return nil
	} else if err != nil {
		return d.wrapError("open", err)
	}
	if _, err := d.fs.Stat(nameMarker); durable.IsAbsent(err) {
		return d.checkEmpty()
	} else if err != nil {
		return d.wrapError("look for "+nameMarker, err)
	}
	return d.lockAndReadMarker()
}

// openFolder opens the disk's folder, unless it is open.
func (d *disk) openFolder() error {
	if d.fs != nil {
		return nil
	}
	open := d.openFS
	if open == nil {
		open = durable.OpenReal
	}
	real, err := open(d.path)
	if err == nil {
		d.fs, d.ownsFS = real, true
	}
	if watched, ok := d.fs.(interface{ Watcher() *diskwatch.Watcher }); ok {
		d.watcher = watched.Watcher()
	}
	return err
}

// lockAndReadMarker locks the disk against other processes, and reads its identity file if there is one.
func (d *disk) lockAndReadMarker() error {
	lock, err := d.fs.Lock(nameLock)
	if err != nil {
		return d.wrapError("lock", err)
	}
	d.lock = lock
	content, err := durable.ReadFile(d.fs, nameMarker, maxMarker)
	switch {
	case durable.IsAbsent(err):
		return nil
	case err != nil:
		return d.wrapError("read "+nameMarker, err)
	}
	m, err := parseMarker(content)
	if err != nil {
		return protocol.Errorf(protocol.KindOf(err), "%s: %w", d.path, err)
	}
	if err := d.openKey(m); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.marker = m
	return nil
}

// resolveIdentity checks that all disks belong to one node. It records which disks are missing, and returns the fields
// that all their identity files should share.
func (s *Store) resolveIdentity(cfg *Config) (*marker, error) {
	var found []marker
	for _, d := range s.disks {
		if d.isFormatted() {
			found = append(found, d.marker)
		}
	}
	agreed, missing, err := agreeMarkers(found, cfg.Forget)
	if err != nil {
		return nil, err
	}
	if cfg.Cluster != nil {
		if want := cfg.Cluster(); !want.IsZero() && !agreed.Cluster.IsZero() && agreed.Cluster != want {
			return nil, protocol.Errorf(protocol.WrongCluster, "the disks belong to cluster %s, not to %s; check --data and --cluster", agreed.Cluster, want)
		}
	}
	s.noteMissingDisks(missing, cfg.Format)
	if agreed.Identity.IsZero() {
		if agreed.Identity, err = newID(cfg.random()); err != nil {
			return nil, err
		}
	}
	s.identity = agreed.Identity
	return &agreed, nil
}
