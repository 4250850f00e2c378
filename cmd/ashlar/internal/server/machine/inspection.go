package machine

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/diagnosis"
	"github.com/ashlar/ashlar/internal/hung"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// leastFree is the free space, in bytes, below which a stopped server's disk counts as full.
	leastFree = 1 << 20
	// rebuildMargin is the space, in bytes, that a rebuild needs beyond the size of the metadata.
	rebuildMargin = 64 << 20
	// maxOwnerChecks bounds the files of each role whose owner is checked.
	maxOwnerChecks = 200
	// examineTimeout bounds the look at the metadata.
	examineTimeout = 8 * time.Second
)

// Installation is a server that has run on this machine, or is set up to.
type Installation struct {
	// memory is zero if only the folders are known.
	memory memory
	start  start
	// guards has a *hung.Guard for each path.
	guards sync.Map
}

// ListInstallations returns the servers that have left a record in these folders (Config.Memory). The first record of
// a machine counts. It touches no disk.
func ListInstallations(memories ...string) (all []*Installation) {
	for _, dir := range memories {
		for _, m := range recall(dir) {
			if !slices.ContainsFunc(all, func(in *Installation) bool { return in.memory.Machine == m.Machine }) {
				all = append(all, &Installation{memory: m, start: m.readStart()})
			}
		}
	}
	return all
}

// FindInstallation returns the server with these folders. It touches no disk.
func FindInstallation(folders []string, memories ...string) *Installation {
	folders = makeAbsolute(folders)
	for _, in := range ListInstallations(memories...) {
		if slices.ContainsFunc(in.Folders(), func(path string) bool { return slices.Contains(folders, path) }) {
			in.start.Folders = union(folders, in.start.Folders)
			return in
		}
	}
	return &Installation{start: start{Folders: folders}}
}

// Installation returns the server that c starts.
func (c *Config) Installation() *Installation {
	s := c.newStart()
	in := FindInstallation(s.Folders, c.Memory)
	in.start = s
	return in
}

// Folders returns the folders of the last start, or else those of the record.
func (in *Installation) Folders() (paths []string) {
	if len(in.start.Folders) > 0 {
		return in.start.Folders
	}
	for _, e := range in.memory.Disks {
		paths = append(paths, e.Path)
	}
	return paths
}

// Recall returns what is known without a look at the disks.
func (in *Installation) Recall() diagnosis.Machine {
	facts := describeMachine(in.memory.record, in.start)
	facts.LastError, facts.IsClone = in.start.Error, in.start.IsClone
	return facts
}

// Inspect describes the server from its folders, for a process other than the server. It changes no content. It does
// not wait for a disk that hangs, but the process cannot end until that responds.
func (in *Installation) Inspect(ctx context.Context) diagnosis.Machine {
	facts, _ := in.inspect(ctx, true)
	if !facts.IsRunning {
		facts.Damage = in.findDamage(ctx, facts)
	}
	return facts
}

// InspectStarting is Inspect for the server itself, until Open has returned.
func (in *Installation) InspectStarting(ctx context.Context) diagnosis.Machine {
	facts, _ := in.inspect(ctx, false)
	facts.IsRunning = true
	return facts
}

// InspectFailed is Inspect for the server itself, after Close. It keeps the error for `ashlar doctor`. The result is
// zero if the folders have no store yet, or another server runs on them.
func (c *Config) InspectFailed(ctx context.Context, cause error) diagnosis.Machine {
	in := c.Installation()
	in.start.setError(cause)
	facts, id := in.inspect(ctx, true)
	if errors.Is(cause, errInUse) || facts.IsRunning || facts.Cluster.IsZero() {
		return diagnosis.Machine{}
	}
	in.start.save(c.Memory, id)
	return facts
}

func (in *Installation) inspect(ctx context.Context, checksLocks bool) (diagnosis.Machine, protocol.ID) {
	s := in.start
	r, hasMoved := in.findRecord()
	facts := describeMachine(r, s)
	facts.LastError, facts.IsClone = s.Error, s.IsClone
	if s.IsDamaged {
		facts.Damage = []string{s.Error}
	}
	results := make([]hung.Result[stoppedSight], len(r.Disks))
	var looking sync.WaitGroup
	for i, e := range r.Disks {
		// The paths in the record of a copy lead to the original.
		if hasMoved && !slices.Contains(in.Folders(), e.Path) {
			facts.Disks[i].IsUnnamed = true
			results[i].Err = protocol.Errorf(protocol.Disk, "%w: it is in none of the folders that were named", diagnosis.ErrMissing)
			continue
		}
		looking.Go(func() {
			results[i].Value, results[i].Err = hung.Call(in.guard(e.Path), surveyTimeout, func() (stoppedSight, error) { return s.lookAt(e, checksLocks) })
		})
	}
	facts.CheckListen(ctx, s.Listen)
	looking.Wait()
	for i, result := range results {
		d, seen := &facts.Disks[i], result.Value
		if isHung(result.Err) {
			result.Err = errHung(d.Path)
		}
		d.HasMetadata, d.LacksSpace = seen.hasMetadata, seen.lacksSpace
		// Without a record, an empty folder may never have had a disk.
		if d.ID != "" || !errors.Is(result.Err, diagnosis.ErrMissing) {
			d.SetError(result.Err)
		}
		if d.Fault == diagnosis.Denied {
			facts.User = seen.user.String()
			if os.Geteuid() != 0 && os.Geteuid() != seen.user.uid {
				d.Fault = diagnosis.Hidden
			}
		}
		facts.IsRunning = facts.IsRunning || seen.isLocked
		facts.IsClockBehind = facts.IsClockBehind || time.Now().Before(seen.login.From)
		facts.Peers = union(facts.Peers, listPeers(seen.login.Servers.Client, r.Host, s.BasePort))
		if d.Fault != diagnosis.Hung && !d.IsUnnamed && facts.Place.Owner == "" && (s.BasePort == 0 || s.UID != 0) {
			facts.Place = facts.Place.WithFolders(d.Path)
		}
	}
	return facts, r.Machine
}

func (in *Installation) guard(path string) *hung.Guard {
	guard, _ := in.guards.LoadOrStore(path, new(hung.Guard))
	return guard.(*hung.Guard)
}

// findRecord returns the newest machine record, with the paths at which its disks are now. If there is none, the result
// lists the folders without ids.
func (in *Installation) findRecord() (r record, hasMoved bool) {
	paths := in.Folders()
	folders := make([]folder, len(paths))
	var looking sync.WaitGroup
	for i, path := range paths {
		looking.Go(func() {
			// The next look at the folder reports a timeout.
			folders[i], _ = hung.Call(in.guard(path), surveyTimeout, func() (folder, error) { return inspect(path), nil })
		})
	}
	looking.Wait()
	newest, _ := findRecord(folders, nil)
	switch {
	case newest != nil:
		r = *newest
	case !in.memory.Machine.IsZero():
		r = in.memory.clone()
	default:
		for _, path := range paths {
			r.Disks = append(r.Disks, entry{Path: path})
		}
	}
	for _, f := range folders {
		if f.marker != nil {
			e := r.disk(f.marker.Disk)
			hasMoved = hasMoved || e.Path != f.path
			e.Path = f.path
		}
	}
	return r, hasMoved
}

type stoppedSight struct {
	sight
	isLocked, lacksSpace bool
	// user runs the server.
	user owner
}

// lookAt adds the checks for which a running server has the errors of its roles.
func (s start) lookAt(e entry, checksLock bool) (seen stoppedSight, err error) {
	seen.user = owner{s.UID, s.GID}
	if info, err := os.Stat(e.Path); err == nil && s.BasePort == 0 {
		seen.user = ownerOf(info)
	}
	seen.isLocked = checksLock && isLocked(e.Path)
	seen.sight, err = lookAt(e.Path, e.ID, true)
	if err != nil || seen.isLocked {
		return seen, err
	}
	seen.lacksSpace = seen.hasMetadata && protocol.KindOf(checkFreeSpace(e.Path, measureMetadata(e.Path)+rebuildMargin)) == protocol.Full
	return seen, cmp.Or(checkOwners(e.Path, seen.user), checkFreeSpace(e.Path, leastFree))
}

// measureMetadata returns the bytes in the metaserver's folder on a disk, as far as it can be read.
func measureMetadata(path string) (size uint64) {
	_ = filepath.Walk(filepath.Join(path, metaFolder), func(_ string, info fs.FileInfo, _ error) error {
		if info != nil {
			size += uint64(info.Size())
		}
		return nil
	})
	return size
}

func isLocked(path string) bool {
	d := &disk{path: path, isBrief: true}
	if _, err := os.Stat(d.file(lockFile)); err != nil {
		return false
	}
	defer d.release()
	return errors.Is(d.acquire(), errInUse)
}

func checkFreeSpace(path string, least uint64) error {
	root, err := durable.OpenReal(path)
	if err != nil {
		return err
	}
	defer root.Close()
	if space, err := root.Space(); err == nil && space.Total > 0 && space.Free < least {
		return protocol.Errorf(protocol.Full, "%s has %d bytes free", path, space.Free)
	}
	return nil
}

// checkOwners finds files that root has left among those of another user.
func checkOwners(path string, user owner) (found error) {
	const groupWrite = 0o020
	if user.uid == 0 {
		return nil
	}
	for _, name := range []string{markerFile, loginFile, metaFolder, blocksFolder} {
		left := maxOwnerChecks
		found = cmp.Or(found, filepath.Walk(filepath.Join(path, name), func(file string, info fs.FileInfo, _ error) error {
			left--
			switch {
			case left < 0:
				return fs.SkipAll
			case info != nil && ownerOf(info).uid == 0 && info.Mode()&groupWrite == 0:
				return protocol.Errorf(protocol.Disk, "%s belongs to root: %w", file, fs.ErrPermission)
			}
			return nil
		}))
	}
	return found
}

// findDamage examines the metadata. If it cannot, as without the root key, the error of the last start must do.
func (in *Installation) findDamage(ctx context.Context, facts diagnosis.Machine) []string {
	var s Stopped
	for _, d := range facts.Disks {
		if d.Fault == diagnosis.Hung {
			return facts.Damage
		}
		if !d.IsUnnamed {
			s.Folders = append(s.Folders, d.Path)
		}
	}
	if in.memory.file != "" {
		s.Memory = filepath.Dir(in.memory.file)
	}
	switch e, err := hung.Call(new(hung.Guard), examineTimeout, func() (Examination, error) { return Examine(ctx, s) }); {
	case err != nil:
		return facts.Damage
	case e.NeedsRebuild:
		return e.Faults
	}
	return nil
}
