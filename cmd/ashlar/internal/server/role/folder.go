package role

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/diagnosis"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/installation"
	"github.com/ashlar/ashlar/internal/hung"
	"github.com/ashlar/ashlar/internal/metadamage"
	"github.com/ashlar/ashlar/internal/mount"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

const (
	// leastFree is the free space, in bytes, below which a disk counts as full.
	leastFree = 1 << 20
	// maxSubfolders bounds the entries of a folder in which Recognize looks for that of a role.
	maxSubfolders = 100
	// peersFile is where a metaserver keeps the addresses of the other members.
	peersFile = "ashlar-peers.json"
)

// layout names the files by which a role's folder is known. probed may get a new date.
type layout struct{ marker, lock, probed string }

var layouts = map[diagnosis.Role]layout{
	diagnosis.Metaserver:  {marker: "ashlar-meta.json", lock: "replica/raft.db", probed: "ashlar-meta.json"},
	diagnosis.Blockserver: {marker: "data/ashlar-disk.json", lock: "data/ashlar-lock", probed: "data/ashlar-lock"},
}

// marker has the fields that a diagnosis needs of either role's marker.
type marker struct {
	Cluster protocol.ID `json:"cluster"`
	// Server and Formed are a metaserver's, and the rest is a blockserver's.
	Server   string   `json:"server"`
	Formed   bool     `json:"formed"`
	Identity string   `json:"identity"`
	Node     uint32   `json:"node"`
	Disk     string   `json:"disk"`
	Disks    []string `json:"disks"`
}

func readMarker(role diagnosis.Role, dir string) (m marker, err error) {
	path := filepath.Join(dir, layouts[role].marker)
	content, err := os.ReadFile(path)
	if err != nil {
		return m, err
	}
	if err := json.Unmarshal(content, &m); err != nil {
		return marker{}, protocol.Errorf(protocol.Corrupt, "%s cannot be read: %v", path, err)
	}
	return m, nil
}

func readPeers(dir string) (peers join.Servers, err error) {
	content, err := os.ReadFile(filepath.Join(dir, peersFile))
	if err != nil {
		return peers, err
	}
	err = json.Unmarshal(content, &peers)
	return peers, err
}

// Recognize returns the folders of single roles that are dir or directly in it, as below a mount point. It blocks while
// the disk hangs.
func Recognize(dir string) (found []Start) {
	// A disk of `ashlar server` has the same folders in it.
	if disks.HasOwnFiles(dir) || disks.Exists(filepath.Join(filepath.Dir(dir), disks.MarkerFile)) {
		return nil
	}
	candidates := []string{dir}
	entries, _ := os.ReadDir(dir) // a folder that cannot be read is not recognized
	for _, e := range entries[:min(len(entries), maxSubfolders)] {
		// Folders that were set aside have a suffix.
		if e.IsDir() && !strings.Contains(e.Name(), ".") {
			candidates = append(candidates, filepath.Join(dir, e.Name()))
		}
	}
	for _, candidate := range candidates {
		for _, role := range []diagnosis.Role{diagnosis.Metaserver, diagnosis.Blockserver} {
			if hasFilesOf(role, candidate) {
				found = append(found, Start{Role: role, Folders: []string{candidate}})
			}
		}
	}
	return found
}

func hasFilesOf(role diagnosis.Role, dir string) bool {
	return slices.ContainsFunc([]string{layouts[role].marker, layouts[role].lock}, func(name string) bool {
		_, err := os.Stat(filepath.Join(dir, name))
		return err == nil
	})
}

// look says how much a look at the folders does.
type look struct {
	// probesAll writes to each disk, which wakes it. Otherwise only the suspect folders are written to.
	probesAll bool
	suspect   []string
	// isOutside is set unless the running server looks at its own folders.
	isOutside bool
	// guards has a guard for each folder.
	guards *hung.Guards
}

// sight is what a look at one folder shows.
type sight struct {
	marker
	hasFiles, isLocked bool
	login              join.Saved
	owner              disks.Owner
	// unusedMount is the mount point on which the server may not make this folder.
	unusedMount string
	// isMounted means that a folder without files is on a disk that is mounted where the former one was.
	isMounted bool
}

// inspect describes the server from its record and its folders. It does not wait for a disk that hangs.
func (r record) inspect(ctx context.Context, how look) diagnosis.Machine {
	results := make([]hung.Result[sight], len(r.Folders))
	var looking sync.WaitGroup
	for i, dir := range r.Folders {
		looking.Go(func() {
			results[i].Value, results[i].Err = hung.Call(how.guards.Of(dir), disks.SurveyTimeout, func() (sight, error) { return r.lookAt(dir, how) })
		})
	}
	m := r.describe()
	// The error of the start says more about a malformed address than DNS can.
	if how.isOutside && join.IsHost(r.Listen) {
		m.CheckListen(ctx, r.Listen)
	}
	looking.Wait()
	var issued, listed, working []string
	for _, result := range results {
		seen := result.Value
		m.Cluster, r.Node = cmp.Or(seen.Cluster, m.Cluster), cmp.Or(seen.Node, r.Node)
		if seen.Formed {
			r.Member = seen.Server
		}
		if seen.hasFiles && r.User == nil {
			m.User = seen.owner.String()
		}
		m.IsRunning = m.IsRunning || seen.isLocked
		m.IsClockBehind = m.IsClockBehind || time.Now().Before(seen.login.From)
		issued, m.AdminPeers = firstOf(issued, seen.login.Servers.Client), firstOf(m.AdminPeers, seen.login.Servers.Admin)
		if result.Err == nil {
			listed, working = append(listed, seen.Disks...), append(working, seen.Disk)
		}
	}
	m.Peers = firstOf(issued, r.Peers, r.Endpoints, r.Join)
	m.AdminPeers = firstOf(m.AdminPeers, r.Join)
	m.IsAlone = r.Role == diagnosis.Metaserver && r.HasServed && len(m.Peers) == 0
	// An empty folder may be that of a new disk, unless one of the former disks was not found.
	lacksDisk := r.Member != "" || r.Node != 0
	if len(listed) > 0 {
		lacksDisk = slices.ContainsFunc(listed, func(id string) bool { return !slices.Contains(working, id) })
	}
	for i, result := range results {
		d := r.describeDisk(r.Folders[i], result.Value, result.Err, lacksDisk)
		d.IsSurplus = result.Err != nil && len(listed) > 0 && !lacksDisk
		m.Disks = append(m.Disks, d)
	}
	return m
}

func (r record) describeDisk(dir string, seen sight, err error, lacksDisk bool) diagnosis.Disk {
	d := diagnosis.Disk{ID: seen.Disk, Path: dir, Node: r.Node, Member: r.Member, HasEmptyDisk: seen.isMounted}
	isEmpty := errors.Is(err, diagnosis.ErrMissing)
	switch {
	case disks.IsHung(err):
		d.SetError(disks.NewHungError(dir))
	case isEmpty && !lacksDisk && seen.unusedMount != "":
		d.Path, d.IsUnused, d.Fault = seen.unusedMount, true, diagnosis.Denied
	case isEmpty && !lacksDisk:
	default:
		d.SetError(err)
	}
	user := cmp.Or(r.User, &seen.owner)
	if d.Fault == diagnosis.Denied && os.Geteuid() != 0 && os.Geteuid() != user.UID {
		d.Fault = diagnosis.Hidden
	}
	return d
}

// lookAt returns an error unless the server can use the folder. It blocks while the disk hangs.
func (r record) lookAt(dir string, how look) (seen sight, err error) {
	files := layouts[r.Role]
	seen.login, _ = join.Load(filepath.Join(dir, join.FileName)) // a server need not have one
	if r.Role == diagnosis.Metaserver {
		seen.login.Servers, _ = readPeers(dir) // the record has them too
	}
	if info, err := os.Stat(dir); err == nil {
		seen.owner = disks.OwnerOf(info)
	}
	seen.hasFiles = hasFilesOf(r.Role, dir)
	seen.marker, err = readMarker(r.Role, dir)
	switch isAbsent := errors.Is(err, fs.ErrNotExist); {
	case isAbsent && !seen.hasFiles:
		seen.unusedMount = r.findUnusedMount(dir)
		absent, err := mount.FindAbsent(dir, r.Mounts[dir])
		seen.isMounted = err == nil && absent == "" && r.Mounts[dir].Point != ""
		return seen, describeAbsence(dir, files.marker)
	case isAbsent && r.Role == diagnosis.Blockserver && !how.isOutside:
		return seen, nil // It is being formatted.
	case isAbsent:
		return seen, protocol.Errorf(protocol.Corrupt, "%s has data, but no %s", dir, files.marker)
	case err != nil:
		return seen, err
	}
	seen.isLocked = how.isOutside && isLocked(dir, files.lock)
	if err := installation.CheckWritable(filepath.Join(dir, files.probed), how.probesAll || slices.Contains(how.suspect, dir)); err != nil {
		return seen, err
	}
	if r.Role == diagnosis.Metaserver {
		if err := installation.CheckFreeSpace(dir, leastFree); err != nil {
			return seen, err
		}
	}
	if !how.isOutside || seen.isLocked {
		return seen, nil
	}
	user := cmp.Or(r.User, &seen.owner)
	if err := installation.CheckOwners(dir, *user, files.marker, files.lock, join.FileName, "replica", "data"); err != nil {
		return seen, err
	}
	if r.IsDenied && seen.owner.UID != user.UID && strings.Contains(r.Error, dir) {
		return seen, protocol.Errorf(protocol.Disk, "%s belongs to the user %d: %w", dir, seen.owner.UID, fs.ErrPermission)
	}
	// Only a start reads all the small files of a blockserver.
	isBlamed := len(r.Folders) == 1 || strings.Contains(r.Error, dir)
	if r.Role == diagnosis.Blockserver && r.IsCorrupt && isBlamed {
		return seen, protocol.Errorf(protocol.Corrupt, "%s", r.Error)
	}
	return seen, installation.CheckFreeSpace(dir, leastFree)
}

func describeAbsence(dir, marker string) error {
	point, err := mount.PointOf(dir)
	if err != nil {
		return err
	}
	return protocol.Errorf(protocol.Disk, "%w: %s has no %s, and is on the file system of %s", diagnosis.ErrMissing, dir, marker, point)
}

// findUnusedMount returns the mount point of a new disk that was not given to the server's user, or "". It never names
// a folder on which no disk is mounted: the server would then fill the system disk.
func (r record) findUnusedMount(dir string) string {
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
func isLocked(dir, name string) bool {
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

// findDamage marks the folder of a metaserver that does not serve, if its metadata is damaged. With examines, it reads
// the log and opens the table. If it cannot, as without the root key, the error of the last run must do.
func (r record) findDamage(m *diagnosis.Machine, examines bool) {
	if r.Role != diagnosis.Metaserver || len(m.Disks) == 0 {
		return
	}
	d := &m.Disks[0]
	if d.Fault == diagnosis.DamagedFile {
		d.Fault = diagnosis.DamagedMetadata
	}
	if d.IsFaulty() {
		return
	}
	dir := d.Path
	damage, err := hung.Call(new(hung.Guard), disks.BriefTimeout, func() (string, error) { return readDamage(dir, examines) })
	if err != nil && r.IsDamaged && !m.IsRunning {
		damage = r.Error
	}
	if damage != "" {
		d.Fault, d.Error = diagnosis.DamagedMetadata, damage
	}
}

// errUnexamined means that nothing is known about damage.
var errUnexamined = errors.New("the metadata was not examined")

func readDamage(dir string, examines bool) (string, error) {
	if note, err := os.ReadFile(filepath.Join(dir, metadamage.NoteFile)); err == nil {
		return strings.TrimSpace(string(note)), nil
	}
	if !examines || metaserver.IsEmpty(dir) {
		return "", errUnexamined
	}
	defer disks.AwaitTurn(dir)()
	c, err := metaserver.Folder{Dir: dir}.Examine(protocol.ID{}, false)
	if damage := metadamage.Of(c.Damage); err == nil && damage != nil {
		return damage.Error(), nil
	}
	return "", err
}
