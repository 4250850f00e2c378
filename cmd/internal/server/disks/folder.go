package disks

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/internal/disk/mount"
	"github.com/ashlar/ashlar/internal/disk/systemfile"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/protocol"
)

func refuseMinIOData(dir string) error {
	return refuse("%s has MinIO's data (%s), which is unchanged. `ashlar minio server DIR...`, with MinIO's folders and variables, moves it into a store in DIR/_ashlar and serves that. Or start on empty folders, and copy it with `ashlar import DIR...`",
		dir, MinIOFolder)
}

// Folder is the result of inspecting, at startup, one directory named on the command line.
type Folder struct {
	Path     string
	Capacity uint64
	// MetadataOnly means that the folder was given as a metadata disk, which stores no blocks.
	MetadataOnly bool
	// Mount is the mount point of the folder's file system. Unmounted is a mount point at or above the folder that is
	// configured for a disk, but has nothing mounted.
	Mount, Unmounted string
	// Source is what is mounted at Mount.
	Source mount.Source
	// Marker is the content of the folder's marker file, or nil if it has none. In that case, Foreign names a file in
	// it that is not Ashlar's, if any.
	Marker  *marker
	Foreign string
	// IsFormerDisk means that the folder has a machine's login.
	IsFormerDisk bool
	// LacksDisk means that the folder does not exist, and that its file system is not an empty disk.
	LacksDisk bool
	// Err says why the folder cannot be read.
	Err error
}

// Inspect looks at a folder, and changes nothing.
func Inspect(path string) Folder {
	f := Folder{Path: path, IsFormerDisk: Exists(filepath.Join(path, LoginFile))}
	f.Mount, f.Err = mount.PointOf(path)
	if f.Err != nil {
		return f
	}
	f.Source = mount.SourceOf(f.Mount, mount.Now)
	f.Marker, f.Err = readMarker(filepath.Join(path, MarkerFile))
	switch {
	case f.Err == nil && FindEntry(f.Marker.Disks, f.Marker.Disk) == nil:
		f.Marker, f.Err = nil, protocol.Errorf(protocol.Corrupt,
			"%s is damaged: it does not name its own disk; `ashlar rebuild` repairs it", filepath.Join(path, MarkerFile))
		return f
	case !errors.Is(f.Err, fs.ErrNotExist):
		return f
	}
	names, err := systemfile.ReadDirWithout(path) // the home folder of a service may be on its disk, too
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		f.Err = protocol.Errorf(protocol.Disk, "%w", err)
		return f
	}
	if err != nil {
		others, err := systemfile.ReadDirWithout(f.Mount)
		f.LacksDisk = err != nil || len(others) > 0
	}
	harmless := []string{LockFile, MarkerFile + durablefile.TempSuffix, CalledFile, CalledFile + durablefile.TempSuffix}
	harmless = append(harmless, HTTPSFile) // the gateway may renew it while a disk is being replaced
	harmless = append(harmless, atrest.KeyFile, atrest.KeyFile+durablefile.TempSuffix, atrest.KeyFileCopy, atrest.KeyFileCopy+durablefile.TempSuffix)
	for _, e := range names {
		if !slices.Contains(harmless, e.Name()) {
			f.Foreign = e.Name()
		}
	}
	if _, err := os.Stat(filepath.Join(path, MinIOFolder)); err == nil && f.Foreign != "" {
		f.Foreign = MinIOFolder
	}
	f.Unmounted, f.Err = mount.FindUnmounted(filepath.Join(path, BlocksFolder), mount.Table, mount.Now)
	return f
}
