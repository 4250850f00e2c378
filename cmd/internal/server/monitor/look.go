package monitor

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/cmd/internal/server/diagnosis"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/internal/disk/hung"
	"github.com/ashlar/ashlar/internal/disk/mount"
	"github.com/ashlar/ashlar/internal/text/namelist"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

const (
	// leastFree is the free space, in bytes, below which a disk counts as full.
	leastFree = 1 << 20
	// rebuildMargin is the space, in bytes, that a rebuild needs beyond the size of the metadata.
	rebuildMargin = 64 << 20
	// maxOwnerChecks bounds the files of each role whose owner is checked.
	maxOwnerChecks = 200
)

// layout names the files in the folder of a role.
type layout struct {
	// A folder is known by its marker and its lock. probed may get a new date.
	marker, lock, login, probed string
	// folders have the data.
	folders []string
}

var layouts = map[diagnosis.Role]layout{
	"":                    {disks.MarkerFile, disks.LockFile, disks.LoginFile, disks.LockFile, []string{disks.MetaFolder, disks.BlocksFolder}},
	diagnosis.Metaserver:  {"ashlar-meta.json", "replica/raft.db", join.FileName, "ashlar-meta.json", []string{"replica"}},
	diagnosis.Blockserver: {"data/ashlar-disk.json", "data/ashlar-lock", join.FileName, "data/ashlar-lock", []string{"data"}},
}

// HasFilesOf reports whether dir is a folder of that role. It blocks while the disk hangs.
func HasFilesOf(role diagnosis.Role, dir string) bool {
	return slices.ContainsFunc([]string{layouts[role].marker, layouts[role].lock}, func(name string) bool {
		_, err := os.Stat(filepath.Join(dir, name))
		return err == nil
	})
}

// callEach calls fn for each folder, in parallel. A folder that does not respond within limit gets the zero result.
func callEach[T any](guards *hung.Guards, limit time.Duration, dirs []string, fn func(dir string) T) []T {
	results := make([]T, len(dirs))
	var calling sync.WaitGroup
	for i, dir := range dirs {
		calling.Go(func() { results[i], _ = hung.Call(guards.Of(dir), limit, func() (T, error) { return fn(dir), nil }) })
	}
	calling.Wait()
	return results
}

// depth says how much a look at one folder does.
type depth int

const (
	// writes reaches the device, and wakes it.
	writes depth = iota
	reads
	skips
)

// look says who looks at the folders, and how.
type look struct {
	guards *hung.Guards
	// isOutside is set unless a server looks at the folders that it has open. It has the errors of its roles then.
	isOutside, checksLocks bool
	// depths has an entry for each disk. Without one, a look writes.
	depths map[int]depth
}

// sight is what a look at one folder shows.
type sight struct {
	// err is nil if the server can use the folder.
	err error
	// marker is that of a single role.
	marker
	hasFiles, hasMetadata, hasEmptyDisk, isLocked, lacksSpace bool
	login                                                     join.Saved
	// owner owns the folder, and user runs the server.
	owner, user disks.Owner
	// unusedMount is the mount point on which the server may not make this folder.
	unusedMount string
}

// inspect describes the server from its record and its folders.
func (r Record) inspect(ctx context.Context, how look) diagnosis.Machine {
	m := r.Describe()
	sights := make([]sight, len(m.Disks))
	var looking sync.WaitGroup
	for i, d := range m.Disks {
		if d.IsUnnamed || how.depths[i] == skips {
			continue
		}
		// A running server may have a new disk in the folder of one that hangs.
		guard := how.guards.Of(d.Path)
		if !how.isOutside {
			guard = how.guards.Of(cmp.Or(d.ID, d.Path))
		}
		looking.Go(func() {
			seen, err := hung.Call(guard, disks.SurveyTimeout, func() (sight, error) { return r.lookAt(i, d.Path, how) })
			if disks.IsHung(err) {
				err = disks.NewHungError(d.Path)
			}
			seen.err = err
			sights[i] = seen
		})
	}
	// The error of the start says more about a malformed address than DNS can.
	if how.isOutside && join.IsHost(r.Listen) {
		m.CheckListen(ctx, r.Listen)
	}
	looking.Wait()

	// An empty folder may be that of a new disk, unless it is known to have had one.
	lacksDisk := r.Role != "" && r.addMarkers(&m, sights)
	isOfRoot := r.User != nil && r.User.UID == 0
	mayRunAsOtherUser := r.Role == "" && how.isOutside && !isOfRoot
	for i, seen := range sights {
		d := &m.Disks[i]
		seen.describeDisk(d, lacksDisk || d.ID != "")
		if seen.hasFiles || d.Fault == diagnosis.Denied {
			m.User = seen.user.String()
		}
		m.IsRunning = m.IsRunning || seen.isLocked
		m.IsClockBehind = m.IsClockBehind || time.Now().Before(seen.login.From)
		if r.Role == "" {
			m.Peers = namelist.Merge(m.Peers, r.listPeers(seen.login.Servers.Client))
		}
		canReadOwner := d.Fault != diagnosis.Hung && !d.IsUnnamed
		if mayRunAsOtherUser && canReadOwner && m.Place.Owner == "" {
			m.Place = m.Place.WithFolders(d.Path)
		}
	}
	return m
}

func (seen sight) describeDisk(d *diagnosis.Disk, isExpected bool) {
	d.HasMetadata, d.HasEmptyDisk, d.LacksSpace = seen.hasMetadata, seen.hasEmptyDisk, seen.lacksSpace
	switch {
	case isExpected || !errors.Is(seen.err, diagnosis.ErrMissing):
		d.SetError(seen.err)
	case seen.unusedMount != "":
		d.Path, d.IsUnused, d.Fault = seen.unusedMount, true, diagnosis.Denied
	}
	// What is denied to a third user may be open to the server.
	isThirdUser := os.Geteuid() != 0 && os.Geteuid() != seen.user.UID
	if d.Fault == diagnosis.Denied && isThirdUser {
		d.Fault = diagnosis.Hidden
	}
}

// lookAt returns an error unless the server can use dir, which is its disk with the index i. It blocks while that hangs.
func (r Record) lookAt(i int, dir string, how look) (seen sight, err error) {
	files := layouts[r.Role]
	if info, err := os.Stat(dir); err == nil {
		seen.owner = disks.OwnerOf(info)
	}
	seen.user = *cmp.Or(r.User, &seen.owner)
	seen.hasFiles = HasFilesOf(r.Role, dir)
	seen.isLocked = how.checksLocks && r.isLocked(dir)
	seen.login, _ = join.Load(filepath.Join(dir, files.login)) // a server need not have one, and replaces a damaged one
	if r.Role == "" {
		err = seen.identifyDisk(r.machine.Disks[i])
	} else {
		err = seen.identifyFolder(r, dir, how)
	}
	if errors.Is(err, diagnosis.ErrMissing) {
		seen.unusedMount = r.findUnusedMount(dir)
	}
	if err == nil {
		err = checkWritable(filepath.Join(dir, files.probed), how.depths[i] == writes)
	}
	isStopped := how.isOutside && !seen.isLocked
	if err == nil && isStopped {
		seen.lacksSpace = seen.hasMetadata && protocol.KindOf(checkFreeSpace(dir, measureMetadata(dir)+rebuildMargin)) == protocol.Full
		err = r.checkStopped(dir, seen)
	}
	// The running blockservers report their full disks themselves.
	needsSpace := isStopped || r.Role == diagnosis.Metaserver
	if err == nil && needsSpace {
		err = checkFreeSpace(dir, leastFree)
	}
	return seen, err
}

// checkStopped finds what would keep a stopped server from opening its folder.
func (r Record) checkStopped(dir string, seen sight) error {
	files := layouts[r.Role]
	err := checkOwners(dir, seen.user, append([]string{files.marker, files.login}, files.folders...))
	isNamed := strings.Contains(r.Error, dir)
	isBlamed := isNamed || len(r.Folders) == 1
	switch {
	case err != nil:
		return err
	case r.IsDenied && isNamed && seen.owner.UID != seen.user.UID:
		return protocol.Errorf(protocol.Disk, "%s belongs to the user %d: %w", dir, seen.owner.UID, fs.ErrPermission)
	case r.IsCorrupt && isBlamed && r.Role == diagnosis.Blockserver:
		return protocol.Errorf(protocol.Corrupt, "%s", r.Error) // Only a start reads all its small files.
	}
	return nil
}

func explainNoMarker(dir, marker string, hasData bool) error {
	if hasData {
		return protocol.Errorf(protocol.Corrupt, "%s has data, but no %s", dir, marker)
	}
	point, err := mount.PointOf(dir)
	if err != nil {
		return err
	}
	return protocol.Errorf(protocol.Disk, "%w: %s has no %s, and is on the file system of %s", diagnosis.ErrMissing, dir, marker, point)
}

// findUnusedMount returns the mount point of a new disk that was not given to the server's user, or "". It never names
// a folder on which no disk is mounted: the server would then fill the system disk.
func (r Record) findUnusedMount(dir string) string {
	point, err := mount.PointOf(dir)
	isOwnDisk := err == nil && point != "/" && (point == dir || point == filepath.Dir(dir))
	if !r.IsDenied || r.User == nil || !isOwnDisk || !strings.Contains(r.Error, point) {
		return ""
	}
	if info, err := os.Stat(point); err != nil || disks.OwnerOf(info).UID == r.User.UID {
		return ""
	}
	return point
}

// isLocked reports whether a server has the folder open. A server that starts meanwhile waits for its turn.
func (r Record) isLocked(dir string) bool {
	if r.Role == "" {
		return disks.IsLocked(dir)
	}
	name := layouts[r.Role].lock
	if !disks.Exists(filepath.Join(dir, name)) {
		return false
	}
	root, err := durable.OpenReal(dir)
	if err != nil {
		return false
	}
	defer root.Close()
	defer disks.AwaitTurn(dir)()
	lock, err := root.Lock(name)
	if err == nil {
		_ = lock.Close()
	}
	return durable.IsLocked(err)
}

// checkWritable opens a file for writing. With probe, it also changes and syncs the file's date. That reaches the
// device, needs no space, and leaves no file of another user behind.
func checkWritable(path string, probe bool) error {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer f.Close()
	if !probe {
		return nil
	}
	_ = os.Chtimes(path, time.Time{}, time.Now()) // only its owner may
	return f.Sync()
}

// measureMetadata returns the bytes in the metaserver's folder on a disk, as far as it can be read.
func measureMetadata(path string) (size uint64) {
	_ = filepath.Walk(filepath.Join(path, disks.MetaFolder), func(_ string, info fs.FileInfo, _ error) error {
		if info != nil {
			size += uint64(info.Size())
		}
		return nil
	})
	return size
}

// checkFreeSpace returns an error of the kind Full if the file system of path has fewer than least bytes free.
func checkFreeSpace(path string, least uint64) error {
	root, err := durable.OpenReal(path)
	if err != nil {
		return err
	}
	defer root.Close()
	space, err := root.Space()
	if err == nil && space.Total > 0 && space.Free < least {
		return protocol.Errorf(protocol.Full, "%s has %d bytes free", path, space.Free)
	}
	return nil
}

// checkOwners finds files that root has left among those of user. It looks at the named files and folders in path.
func checkOwners(path string, user disks.Owner, names []string) (found error) {
	const groupWrite = 0o020
	if user.UID == 0 {
		return nil
	}
	for _, name := range names {
		left := maxOwnerChecks
		found = cmp.Or(found, filepath.Walk(filepath.Join(path, name), func(file string, info fs.FileInfo, _ error) error {
			left--
			switch {
			case left < 0:
				return fs.SkipAll
			case info != nil && disks.OwnerOf(info).UID == 0 && info.Mode()&groupWrite == 0:
				return protocol.Errorf(protocol.Disk, "%s belongs to root: %w", file, fs.ErrPermission)
			}
			return nil
		}))
	}
	return found
}
