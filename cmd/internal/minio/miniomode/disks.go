package miniomode

import (
	"cmp"
	"net/url"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/cmd/internal/minio/movein"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/internal/disk/mount"
	"github.com/ashlar/ashlar/internal/minio/miniofolder"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/protocol"
)

const (
	storeFolder = movein.StoreFolder
	// Bitnami's older images use oldBitnamiData.
	bitnamiData, oldBitnamiData = "/bitnami/minio/data", "/data"
)

// IsConfigured reports whether the environment is set up for MinIO, so that running without a subcommand should start a
// server instead of printing help.
func IsConfigured(environ []string) bool {
	return len(ListVariables(environ)) > 0 || exists(bitnamiData)
}

func (s *Start) findDisks(line CommandLine, v *variables) error {
	named := line.Folders
	if len(named) == 0 {
		named = strings.Fields(v.take("MINIO_VOLUMES", "MINIO_ENDPOINTS", "MINIO_DATA_DIR"))
	}
	if v.takeSwitch("MINIO_DISTRIBUTED_MODE_ENABLED", false) {
		return refuseDistributed(line, splitList(v.take("MINIO_DISTRIBUTED_NODES")))
	}
	if slices.ContainsFunc(named, func(arg string) bool { return strings.Contains(arg, "://") }) {
		return refuseDistributed(line, named)
	}
	if len(named) == 0 && line.Bitnami {
		named = findBitnamiData()
	}
	if len(named) == 0 {
		return refuse("a data folder is required, as in `minio server /data`, or in MINIO_VOLUMES or MINIO_DATA_DIR")
	}
	var all []string
	for _, arg := range named {
		dirs, err := line.Expand(arg)
		if err != nil {
			return err
		}
		all = append(all, dirs...)
	}
	return s.addDisks(all)
}

// findBitnamiData chooses among the data folders of Bitnami's images. It prefers one that holds data, and then one on a
// volume, which outlives the container.
func findBitnamiData() []string {
	hasData := func(dir string) bool {
		return exists(filepath.Join(dir, storeFolder)) || exists(filepath.Join(dir, disks.MinIOFolder))
	}
	hasOrphan := func(dir string) bool { return miniofolder.FindOrphan(dir).Path != "" }
	isOnVolume := func(dir string) bool {
		point, err := mount.PointOf(dir)
		return err == nil && point != "/"
	}
	dirs := []string{bitnamiData, oldBitnamiData}
	for _, fits := range []func(string) bool{hasData, hasOrphan, isOnVolume, exists} {
		if at := slices.IndexFunc(dirs, fits); at >= 0 {
			return dirs[at : at+1]
		}
	}
	return nil
}

// HasStoreOf reports whether one of MinIO's data folders also holds a disk of this cluster.
func HasStoreOf(cluster protocol.ID, folders []string) bool {
	return cluster != protocol.ID{} && slices.ContainsFunc(folders, func(folder string) bool {
		return disks.ClusterOf(filepath.Join(folder, storeFolder)) == cluster
	})
}

func isUnencrypted(disk string) bool {
	return disks.HasStore(disk) && !exists(filepath.Join(disk, atrest.KeyFile)) && !exists(filepath.Join(disk, atrest.KeyFileCopy))
}

// refuseDistributed rejects MinIO's distributed mode. The error shows the command line that forms an Ashlar cluster of
// the same hosts.
func refuseDistributed(line CommandLine, endpoints []string) error {
	var hosts, dirs []string
	for _, endpoint := range endpoints {
		if _, rest, found := strings.Cut(endpoint, "://"); found {
			endpoint = rest
		}
		pattern, dir, _ := strings.Cut(endpoint, "/")
		if dir != "" && !slices.Contains(dirs, "/"+dir) {
			dirs = append(dirs, "/"+dir)
		}
		addresses, err := line.Expand(pattern)
		if err != nil {
			addresses = []string{pattern}
		}
		for _, address := range addresses {
			if host := (&url.URL{Host: address}).Hostname(); !slices.Contains(hosts, host) {
				hosts = append(hosts, host)
			}
		}
	}
	return refuse("this mode runs one machine. For a cluster, set the same ASHLAR_SERVER_CLUSTER_SECRET on all machines, and run `ashlar server %s --listen THIS_HOST --peers %s --s3-listen :9000 --allow-http` on each, with empty folders. To bring MinIO's data along, %s",
		cmp.Or(strings.Join(dirs, " "), "DIR"), cmp.Or(strings.Join(hosts, ","), "HOSTS"), movein.OnlineImport)
}
