package disks

import (
	"cmp"
	"errors"
	"path/filepath"
	"slices"

	"github.com/ashlar/ashlar/internal/security/securerandom"
	"github.com/ashlar/ashlar/protocol"
)

// InspectNamed looks at the folders of the command line, and changes nothing.
func (s *Set) InspectNamed() ([]Folder, error) {
	var folders []Folder
	for _, dir := range s.cfg.Disks {
		folders = append(folders, Folder{Path: dir.Path, Capacity: dir.Capacity})
	}
	for _, dir := range s.cfg.MetadataDirs {
		folders = append(folders, Folder{Path: dir, MetadataOnly: true})
	}
	for i, f := range folders {
		path, err := filepath.Abs(f.Path)
		if err != nil {
			return nil, protocol.Errorf(protocol.Disk, "%w", err)
		}
		folders[i].Path = path
	}
	s.survey.inspect(folders)
	return folders, nil
}

// InspectAgain replaces each folder by a new look at it.
func (s *Set) InspectAgain(folders []Folder) { s.survey.inspect(folders) }

// HasLateFolders reports whether a folder has not responded in time.
func (s *Set) HasLateFolders() bool { return s.survey.HasLate() }

// Open locks the known disks among folders, which come from InspectNamed, and puts them into use. It finishes an
// interrupted move of metadata, and adds no disk. The error is InvalidArgument if a folder is refused.
func (s *Set) Open(folders []Folder) (Plan, error) {
	if s.cfg.LeaveMetadataDirs {
		folders = append(folders, s.findMetadataDirs(folders)...)
	}
	locked, err := s.lockFolders(folders)
	defer s.closeAllUnused(locked)
	if err != nil {
		return Plan{}, err
	}
	memories := Recall(s.cfg.Memory)
	p, err := makePlan(folders, memories, s.cfg.Format, s.cfg.Lost)
	if err != nil {
		return p, err
	}
	if !s.cfg.IsRestore {
		err = refuseLeftBehind(p.Known, memories)
		if err != nil {
			return p, err
		}
	}
	for _, why := range p.skipped {
		s.log.Warn("a folder is not used", "reason", why)
	}
	if p.record == nil {
		p.record = &Record{Machine: securerandom.ID(), Name: s.cfg.Name}
	}
	err = s.checkLateFolders(p)
	if err != nil {
		return p, err
	}
	err = s.useKnown(p, locked)
	if err != nil {
		return p, err
	}
	s.sortDisks()
	err = s.checkMetadataDirs(p)
	if err != nil {
		return p, err
	}
	err = s.finishMove()
	if err != nil {
		return p, err
	}
	for _, d := range s.All() {
		err = s.refuseOldCopy(d)
		if err != nil {
			return p, err
		}
	}
	return p, nil
}

// OpenStopped is Open for a command that works on the folders of a stopped server. It changes no content, and takes the
// kind of each disk from the record.
func (s *Set) OpenStopped(folders []Folder) error {
	locked, err := s.lockFolders(folders)
	defer s.closeAllUnused(locked)
	if err != nil {
		return err
	}
	if len(locked) == 0 {
		return cmp.Or(folders[0].Err, refuse("%s is not a disk of `ashlar server`; name the folders of its command line, and mount their disks", folders[0].Path))
	}
	p, err := makePlan(folders, Recall(s.cfg.Memory), false, nil)
	if err != nil {
		return err
	}
	if p.record == nil {
		return refuse("the folders have changed just now; try again")
	}
	err = s.useKnown(p, locked)
	for _, d := range s.All() {
		d.MetadataOnly = s.Entry(d).MetadataOnly
		_ = GiveToOwner(d.Path, d.File(LockFile)) // it may be new, unless the disk is read-only
	}
	s.sortDisks()
	return err
}

// lockFolders locks the folders that have a marker. Even after an error, the caller must close the disks that it does not use.
func (s *Set) lockFolders(folders []Folder) (map[string]*Disk, error) {
	// Otherwise a folder that is named twice would look like one of another process.
	err := checkFolders(folders)
	if err != nil {
		return nil, err
	}
	locked := s.survey.lock(folders, s.cfg.Keys, s.cfg.IsBrief)
	s.named = folders
	for _, f := range folders {
		if errors.Is(f.Err, ErrInUse) {
			return locked, f.Err
		}
	}
	return locked, nil
}

func (s *Set) closeAllUnused(locked map[string]*Disk) {
	for _, d := range locked {
		s.CloseUnused(d)
	}
}

// useKnown takes the record and the known disks of a plan.
func (s *Set) useKnown(p Plan, locked map[string]*Disk) error {
	s.record = p.record.Clone()
	s.formerHost = p.record.Host
	for _, f := range p.Known {
		d := locked[f.Path]
		if d.whyLocked != nil {
			return d.whyLocked
		}
		s.useDisk(d)
	}
	return nil
}

// Prepare makes the changes of a start that all checks have accepted: it rotates the root key, repairs key files, and
// turns the plan's fresh folders into disks. The caller must call Rewrite afterwards.
func (s *Set) Prepare(p Plan) error {
	err := s.refuseUnusedRootKey(p.fresh)
	if err != nil {
		return err
	}
	err = s.checkRootKeyPlace(p.fresh)
	if err != nil {
		return err
	}
	err = s.rotateRootKey(s.Missing())
	if err != nil {
		return err
	}
	s.updateKeyFiles()
	if len(p.Known) == 0 {
		s.warnOfMissingVolumes(p.fresh)
	}
	for _, f := range p.fresh {
		err = s.addDisk(f)
		if err != nil {
			return err
		}
	}
	s.sortDisks()
	s.usesMetadataDisks = s.hasMetadataDisks()
	s.warnOfSharedFileSystems()
	return nil
}

// CloseUnused unlocks d, unless the machine uses it.
func (s *Set) CloseUnused(d *Disk) {
	if !slices.Contains(s.All(), d) {
		d.close()
	}
}

// checkLateFolders refuses to create, join or restore a cluster, or to add a disk, while a folder does not respond,
// unless its disk is declared lost. It may hold a cluster, or the newest machine record.
func (s *Set) checkLateFolders(p Plan) error {
	if !p.record.Cluster.IsZero() && !s.cfg.IsRestore && len(p.fresh) == 0 {
		return nil
	}
	isLost := func(id string) bool { return FindEntry(p.record.Lost, id) != nil || slices.Contains(s.cfg.Lost, id) }
	for _, path := range s.survey.late {
		former := p.record.FormerDisk(path)
		if former == nil || !isLost(former.ID) {
			return refuse("a new disk, a new cluster and a restore need all folders, and %s does not respond; repair its disk, or leave it out", path)
		}
	}
	return nil
}

// sortDisks puts the disks that may be erased or retired last, because the first disk stores the HTTPS key and the
// client certificate in use.
func (s *Set) sortDisks() {
	rank := func(d *Disk) int {
		switch {
		case d.MetadataOnly:
			return 2 * Max
		case s.IsOutdated(d):
			return Max + s.Entry(d).Slot
		}
		return s.Entry(d).Slot
	}
	s.setList(slices.SortedStableFunc(slices.Values(s.All()), func(a, b *Disk) int { return rank(a) - rank(b) }))
}
