package disks

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/disk/device"
	"github.com/ashlar/ashlar/internal/health/metadamage"
	"github.com/ashlar/ashlar/protocol"
)

// The names of the files and subfolders in a disk's top-level folder.
const (
	// MarkerFile has the disk's id and a copy of the record (marker.go).
	MarkerFile = "ashlar-server.json"
	// LockFile is locked by the process that uses the disk (lock.go).
	LockFile = "ashlar-server.lock"
	// CalledFile names a server that has connected to this machine before it had a cluster.
	CalledFile = "ashlar-called.txt"
	// LoginFile has the machine's client certificate, its key, the CA and the metaservers' addresses (login.go).
	LoginFile = "login.pem"
	// SecretsFile has a share of the cluster's secrets, while it has no recovery key (spare_secrets.go).
	SecretsFile = "secrets.key"
	// HTTPSFile has the gateway's certificate and its key.
	HTTPSFile = "https.pem"
	// JoinKeyFile has the machine's private key until it has joined.
	JoinKeyFile = "join.key"
	// BlocksFolder and MetaFolder belong to the disk's blockserver and metaserver.
	BlocksFolder, MetaFolder = "blocks", "meta"
)

// GrowthFile is the file with the samples of the console's capacity forecast. It is a dotfile, so a folder still
// counts as empty if the file was written there while the disk was unmounted.
const GrowthFile = ".growth.json"

// BlockKeysFolder is where a blockserver's folder has its marker and its key files.
const BlockKeysFolder = "data"

// DamageNote is the file in which a metaserver's folder says that it has met damage.
const DamageNote = metadamage.NoteFile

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

// ListMetaFolders returns the folder of a disk's metaserver, and the preserved folders of former ones, which may have
// the newest metadata.
func ListMetaFolders(disk string) (dirs []string, err error) {
	entries, err := os.ReadDir(disk)
	for _, e := range entries {
		isFormer := e.IsDir() && strings.HasPrefix(e.Name(), MetaFolder+".")
		if e.Name() == MetaFolder || isFormer {
			dirs = append(dirs, filepath.Join(disk, e.Name()))
		}
	}
	return dirs, err
}
