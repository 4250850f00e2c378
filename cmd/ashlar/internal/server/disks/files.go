package disks

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/device"
	"github.com/ashlar/ashlar/protocol"
)

// The names of the files and subfolders in a disk's top-level folder.
const (
	MarkerFile   = "ashlar-server.json"
	LockFile     = "ashlar-server.lock"
	CalledFile   = "ashlar-called.txt"
	LoginFile    = "login.pem"
	HTTPSFile    = "https.pem"
	JoinKeyFile  = "join.key"
	BlocksFolder = "blocks"
	MetaFolder   = "meta"
)

// GrowthFile is the file with the samples of the console's capacity forecast. It is a dotfile, so a folder still
// counts as empty if the file was written there while the disk was unmounted.
const GrowthFile = ".growth.json"

// BlockKeysFolder is where a blockserver's folder has its marker and its key files.
const BlockKeysFolder = "data"

// DamageNote is a file in a metaserver's folder. It says that the server has met damage, which opening the table may not
// show, so the next start reads all of it.
const DamageNote = "ashlar-damage.txt"

// MinIOFolder marks a data folder of MinIO.
const MinIOFolder = ".minio.sys"

// Exists reports whether there is a file, folder or link at path.
func Exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

func isWithin(path, dir string) bool {
	separator := string(filepath.Separator)
	return path == dir || strings.HasPrefix(path, strings.TrimSuffix(dir, separator)+separator)
}

// IsVolatile reports whether path is on a file system that is lost with the container or at a reboot.
func IsVolatile(path string) bool {
	return slices.Contains([]string{"tmpfs", "ramfs", "overlay"}, device.FileSystemType(path))
}

func refuse(format string, args ...any) error {
	return protocol.Errorf(protocol.InvalidArgument, format, args...)
}
