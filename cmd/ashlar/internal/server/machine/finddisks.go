package machine

import (
	"context"
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"
)

// knockTimeout is the timeout for probing whether one port of a machine is open.
const knockTimeout = 5 * time.Second

// FindBlockPorts returns the addresses of the possible blockserver ports that are open on a host. A replacement disk
// may have any of these ports.
func FindBlockPorts(ctx context.Context, host string, basePort int) []string {
	open := make([]string, maxDisks)
	var knocking sync.WaitGroup
	for slot := range open {
		knocking.Go(func() {
			address := net.JoinHostPort(host, strconv.Itoa(basePort+blockPort(slot)))
			if conn, err := (&net.Dialer{Timeout: knockTimeout}).DialContext(ctx, "tcp", address); err == nil {
				_ = conn.Close()
				open[slot] = address
			}
		})
	}
	knocking.Wait()
	return union(open)
}

// FindBlockFolders maps disk folders of `ashlar server` to the blockserver data folders on all disks of the same
// machines, including disks not in named. Other folders are returned unchanged. absent describes the disks that were
// not found.
func FindBlockFolders(named []string) (folders, absent []string) {
	found := map[string]bool{}
	take := func(path string, m *marker) {
		if !found[m.Disk] && find(metadataDisks(m.Disks, nil), m.Disk) == nil {
			found[m.Disk], folders = true, append(folders, filepath.Join(path, blocksFolder))
		}
	}
	newest := map[string]*marker{}
	var machines []string
	for _, path := range named {
		m, err := readMarker(filepath.Join(path, markerFile))
		if err != nil {
			folders = append(folders, path)
			continue
		}
		take(path, m)
		id := m.Machine.String()
		if machines = union(machines, []string{id}); newest[id] == nil || m.Revision > newest[id].Revision {
			newest[id] = m
		}
	}
	for _, id := range machines {
		for _, e := range newest[id].Disks {
			if m, err := readMarker(filepath.Join(e.Path, markerFile)); err == nil && m.Disk == e.ID {
				take(e.Path, m)
			} else if !found[e.ID] && !e.MetadataOnly {
				absent = append(absent, describeDisks([]entry{e}))
			}
		}
	}
	return folders, absent
}

// HasStore reports whether dir has the marker of a machine's disk, a blockserver or a metaserver. A folder that cannot
// be read may have one.
func HasStore(dir string) bool {
	if _, err := os.Stat(dir); err != nil {
		return errors.Is(err, syscall.EIO)
	}
	return slices.ContainsFunc(keyedKinds, func(kind keyedKind) bool {
		_, err := os.Stat(filepath.Join(dir, kind.marker))
		return !errors.Is(err, fs.ErrNotExist)
	})
}

// HasAnyStore reports whether HasStore is true for one of dirs. Then it does not wait for the others.
func HasAnyStore(dirs []string) bool {
	found := make(chan bool, len(dirs))
	for _, dir := range dirs {
		go func() { found <- HasStore(dir) }()
	}
	for range dirs {
		if <-found {
			return true
		}
	}
	return false
}

// WasDisk reports whether a machine record saved in memoryDir (Config.Memory) lists a disk at dir.
func WasDisk(memoryDir, dir string) bool {
	path, err := filepath.Abs(dir)
	return err == nil && slices.ContainsFunc(recall(memoryDir), func(m memory) bool { return m.formerDisk(path) != nil })
}
