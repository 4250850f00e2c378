package service

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/internal/disk/hung"
	"github.com/ashlar/ashlar/internal/disk/mount"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/protocol"
)

// DisksFolder is where ashlar-blockserver.service may write.
const DisksFolder = "/srv/ashlar/"

// diskParents has the folders below which each unit may write.
var diskParents = map[string][]string{"blockserver": {DisksFolder}, "server": {"/srv", "/mnt", "/data"}}

func (s *roleService) lookUpOwner() (disks.Owner, error) {
	u, err := user.Lookup(s.user)
	if err != nil {
		return disks.Owner{}, protocol.Errorf(protocol.PreconditionFailed, "%w; install the package, or run systemd/install of the archive", err)
	}
	uid, _ := strconv.Atoi(u.Uid)
	gid, _ := strconv.Atoi(u.Gid)
	return disks.Owner{UID: uid, GID: gid}, nil
}

// may reports whether the service's user passes a test such as -r.
func (s *roleService) may(ctx context.Context, test, path string) bool {
	_, err := runProgram(ctx, "runuser", "-u", s.user, "--", "test", test, path)
	return err == nil
}

// wanted returns all variables that the service is to have.
func (s *roleService) wanted() map[string]string {
	return parseSettings(s.withoutOneStart(s.settings).applyTo(s.stored))
}

// giveRootKey makes the root key readable for the service, unless another service would lose it.
func (s *roleService) giveRootKey(ctx context.Context) error {
	file := s.wanted()[s.variable("root-key-file")]
	if file == "" || strings.HasPrefix(file, "/run/credentials/") || s.may(ctx, "-r", file) {
		return nil
	}
	if _, err := atrest.ReadRootKey(file); err != nil {
		return protocol.Errorf(protocol.InvalidArgument, "%s. For a new server, make one: `%s`", describe(err), advice.Join("ashlar", "root-key", "new", file))
	}
	for role := range Users {
		other, _ := os.ReadFile(SettingsFolder + role + ".env") // that role need not be installed
		if role != s.role && isSameFile(parseSettings(string(other))[serviceLine{role: role}.variable("root-key-file")], file) {
			return protocol.Errorf(protocol.PreconditionFailed, "%s is the root key of ashlar-%s, which runs as another user; name a copy of it, or another key", file, role)
		}
	}
	if !s.may(ctx, "-x", filepath.Dir(file)) {
		return protocol.Errorf(protocol.PreconditionFailed, "%s cannot reach %s; move the key to %s, and name it there", s.user, file, SettingsFolder)
	}
	_, err := runProgram(ctx, "chown", "-h", s.user, file)
	return err
}

func isSameFile(a, b string) bool {
	first, firstErr := os.Stat(a)
	second, secondErr := os.Stat(b)
	return firstErr == nil && secondErr == nil && os.SameFile(first, second)
}

// listFolders returns the data folders that the variables of a service name.
func (l serviceLine) listFolders(values map[string]string) ([]string, error) {
	names := strings.Split(values[l.variable("data")]+","+values[l.variable("metadata-dir")], ",")
	names = slices.DeleteFunc(append(names, strings.Fields(values[disksVariable])...), func(name string) bool { return name == "" || name == "none" })
	if len(names) == 0 {
		return nil, nil
	}
	dirs, err := disks.ParseDataDirs(names)
	return disks.PathsOf(dirs), err
}

// listAddedFolders returns the folders of the line that the stored settings lack.
func (s *roleService) listAddedFolders() []string {
	wanted, _ := s.listFolders(s.wanted()) // giveFolders reports the error
	stored, _ := s.listFolders(parseSettings(s.stored))
	return slices.DeleteFunc(wanted, func(dir string) bool { return slices.Contains(stored, dir) })
}

// giveFolders gives the service's user its disks, and its files on them: a reinstalled system may have other user ids.
// A mount point without its disk stays root's, so that the server cannot fill the system disk if a mount fails.
func (s *roleService) giveFolders(ctx context.Context) error {
	if s.role == "metaserver" && !s.former.isActive {
		_, err := runProgram(ctx, "chown", "-hR", s.user+":", s.home())
		return err
	}
	folders, err := s.listFolders(s.wanted())
	if err != nil {
		return err
	}
	for _, dir := range folders {
		// The server runs without a disk that is missing or hangs, unless that is a new one.
		err := s.giveFolder(ctx, dir)
		if err != nil && (slices.Contains(s.listAddedFolders(), dir) || errors.Is(err, disks.ErrInUse)) {
			return err
		}
	}
	return nil
}

func (s *roleService) giveFolder(ctx context.Context, dir string) error {
	if _, err := hung.Call(new(hung.Guard), disks.SurveyTimeout, func() ([]os.DirEntry, error) { return os.ReadDir(dir) }); err != nil && !os.IsNotExist(err) {
		return protocol.Errorf(protocol.Disk, "%s: %w", dir, err)
	}
	if err := refuseOtherRole(s.role, dir); err != nil {
		return err
	}
	place := dir
	if !disks.Exists(dir) {
		place = filepath.Dir(dir)
	}
	for _, parent := range diskParents[s.role] {
		if err := s.giveStore(ctx, dir, parent); err != nil {
			return err
		}
		for _, path := range []string{dir, filepath.Dir(dir)} {
			// The disks of `ashlar server` are among those of other programs.
			if disk := findDisk(path, parent); disk != "" && (s.role == "blockserver" || path == place && isUnused(disk)) {
				if _, err := runProgram(ctx, "chown", "-h", s.user, disk); err != nil {
					return err
				}
			}
		}
	}
	if !s.may(ctx, "-w", place) && !disks.HasStore(dir) {
		if s.role == "server" {
			return protocol.Errorf(protocol.PreconditionFailed,
				"%s is not an empty disk that is mounted below /srv, /mnt or /data, and %s cannot write to it; check the path and the mount, or give the folder to that user", dir, s.user)
		}
		return refuseFolder(place, s.user)
	}
	return nil
}

// serverEntry matches what `ashlar server` keeps in its folder, which may also have files of other programs.
var serverEntry = regexp.MustCompile(`^(\.?ashlar-.*|\.growth\.json|(login|https)\.pem|\.?(blocks|meta)([.-].*)?)$`)

// storeMarkers has the file by which each role knows its folders.
var storeMarkers = map[string]string{"server": disks.MarkerFile, "blockserver": disks.BlockKeysFolder + "/ashlar-disk.json"}

// refuseOtherRole keeps a mistyped folder from being taken from the service that uses it.
func refuseOtherRole(role, dir string) error {
	for other, marker := range storeMarkers {
		for _, path := range []string{dir, filepath.Dir(dir)} {
			if other != role && disks.Exists(filepath.Join(path, marker)) {
				return protocol.Errorf(protocol.PreconditionFailed, "%s is a disk of `ashlar %s`; name another disk", path, other)
			}
		}
	}
	return nil
}

// openStore returns the folder that dir leads to if that is below parent and has the marker, and otherwise nil.
func openStore(dir, parent, marker string) *os.File {
	top, err := filepath.EvalSymlinks(parent)
	name, isBelow := strings.CutPrefix(resolveBelow(dir, parent), top+string(filepath.Separator))
	if err != nil || !isBelow {
		return nil
	}
	root, err := os.OpenRoot(top)
	if err != nil {
		return nil
	}
	defer root.Close()
	store, err := root.OpenRoot(name)
	if err != nil {
		return nil
	}
	defer store.Close()
	if _, err := store.Stat(marker); err != nil {
		return nil
	}
	folder, _ := store.Open(".") // the server reports the error
	return folder
}

// pathOfOpen returns a path that leads to the open folder, even if its name is replaced by a link.
func pathOfOpen(folder *os.File) string {
	return fmt.Sprintf("/proc/%d/fd/%d/", os.Getpid(), folder.Fd())
}

// giveStore can be repeated after an interruption, because chown changes a folder after its content. It holds the
// folder open, because the service still runs, and its user could replace the folder by a link to /etc.
func (s *roleService) giveStore(ctx context.Context, dir, parent string) error {
	folder := openStore(dir, parent, storeMarkers[s.role])
	if folder == nil {
		return nil
	}
	defer folder.Close()
	owner, err := s.lookUpOwner()
	if err != nil {
		return err
	}
	held := pathOfOpen(folder)
	if s.role == "server" && !s.former.isStarted && disks.IsLocked(held) {
		return protocol.Errorf(protocol.PreconditionFailed, "%s is in use by another `ashlar server`; %w", dir, disks.ErrInUse)
	}
	entries, _ := os.ReadDir(held) // the server reports the error
	for _, e := range entries {
		isOurs := serverEntry.MatchString(e.Name()) || s.role == "blockserver" && e.Name() != "lost+found"
		if info, err := e.Info(); err != nil || !isOurs || disks.OwnerOf(info).UID == owner.UID {
			continue
		}
		if e.Name() == disks.BlocksFolder || e.Name() == disks.BlockKeysFolder {
			s.app.Screen.Notef("giving %s to %s; with many blocks, this takes a while", dir, s.user)
		}
		if _, err := runProgram(ctx, "chown", "-hR", s.user+":", held+e.Name()); err != nil {
			return protocol.Errorf(protocol.PreconditionFailed, "cannot give %s to %s: %s", dir, s.user, describe(err))
		}
	}
	if s.may(ctx, "-w", dir) {
		return nil
	}
	if err := folder.Chown(owner.UID, owner.GID); err != nil {
		return protocol.Errorf(protocol.PreconditionFailed, "cannot give %s to %s: %w", dir, s.user, err)
	}
	return nil
}

func isUnused(disk string) bool {
	entries, err := os.ReadDir(disk)
	return err == nil && !slices.ContainsFunc(entries, func(e os.DirEntry) bool { return e.Name() != "lost+found" })
}

// resolveBelow returns the folder that dir leads to, or "" unless that is below parent. The service's user can replace
// a folder on its disk by a link to any other.
func resolveBelow(dir, parent string) string {
	dir, dirErr := filepath.EvalSymlinks(dir)
	parent, parentErr := filepath.EvalSymlinks(parent)
	if dirErr != nil || parentErr != nil || !strings.HasPrefix(dir, parent+string(filepath.Separator)) {
		return ""
	}
	return dir
}

// findDisk returns the mount point below parent that dir leads to, or "".
func findDisk(dir, parent string) string {
	if dir = resolveBelow(dir, parent); dir == "" {
		return ""
	}
	if isDisk, _ := mount.IsPoint(dir); !isDisk {
		return ""
	}
	return dir
}

// refuseFolder offers to give only a folder directly in DisksFolder to the service's user. Any other may be one of the
// system, such as /var/lib.
func refuseFolder(dir, user string) error {
	next := "mount the disk there, and name a new folder on it, such as " + DisksFolder + "disk1/blocks"
	if filepath.Dir(dir) == filepath.Clean(DisksFolder) {
		next = "mount the disk, or if this folder needs none, run `" + advice.Join("install", "-d", "-o", user, dir) + "`"
	}
	return protocol.Errorf(protocol.PreconditionFailed, "%s is not a disk that is mounted below %s, and %s cannot write to it; %s", dir, DisksFolder, user, next)
}
