package gateway

import (
	"io/fs"
	"math"
	"os"
	"path"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
)

// unlimited stands for a limit that is not set, or not known.
const unlimited = math.MaxInt64

// Resources are a process's limits on memory and open files.
type Resources struct {
	// Memory is in bytes.
	Memory int64
	Files  int64
	// Reserved is the part of Memory that the other roles of the process have.
	Reserved int64
	// SharedBlocks is the memory for which the blockservers of the process compete. It is 0 if each has its own.
	SharedBlocks int64
}

// FindResources returns the lowest limits that the machine, the cgroups, the rlimits and GOMEMLIMIT set for this process.
func FindResources() Resources {
	r := readRlimits().narrow(os.DirFS("/"))
	if os.Getenv("GOMEMLIMIT") != "" {
		r.Memory = min(r.Memory, debug.SetMemoryLimit(-1))
	}
	return r
}

// rlimits holds the process's limits on open files, address space and data segment size.
type rlimits struct{ files, addressSpace, data int64 }

// narrow applies the further limits that Linux reports in the file system at root.
func (l rlimits) narrow(root fs.FS) Resources {
	memory := cgroupMemory(root)
	if l.data != unlimited {
		// This limit counts mappings, even unused ones: the program's variables, and the gaps that Go leaves in its heap.
		mapped, _ := readKiB(root, "proc/self/status", "VmData:")
		memory = min(memory, max(l.data-mapped, 0)/8*7)
	}
	if total, found := readKiB(root, "proc/meminfo", "MemTotal:"); found {
		memory = min(memory, total)
	}
	if l.addressSpace != unlimited {
		// Go reserves much address space that it never uses.
		reserved, _ := readKiB(root, "proc/self/status", "VmSize:")
		memory = min(memory, max(l.addressSpace-reserved, 0))
	}
	return Resources{Memory: memory, Files: l.files}
}

// readKiB returns the bytes of a line such as "MemTotal: 1024 kB".
func readKiB(root fs.FS, file, name string) (n int64, found bool) {
	text, _ := fs.ReadFile(root, file)
	for line := range strings.Lines(string(text)) {
		if fields := strings.Fields(line); len(fields) > 1 && fields[0] == name {
			n, err := strconv.ParseInt(fields[1], 10, 64)
			return n << 10, err == nil
		}
	}
	return 0, false
}

// cgroupMemory returns the lowest memory limit of the process's cgroup and its ancestors, for cgroup v2 or v1. A
// container may see its own cgroup mounted as the root, not under the path in /proc/self/cgroup.
func cgroupMemory(root fs.FS) int64 {
	lowest := int64(unlimited)
	text, _ := fs.ReadFile(root, "proc/self/cgroup")
	for line := range strings.Lines(string(text)) {
		_, rest, _ := strings.Cut(strings.TrimSpace(line), ":")
		controllers, group, _ := strings.Cut(rest, ":")
		top, files := "sys/fs/cgroup", []string{"memory.max", "memory.high"}
		if slices.Contains(strings.Split(controllers, ","), "memory") {
			top, files = "sys/fs/cgroup/memory", []string{"memory.limit_in_bytes"}
		} else if controllers != "" {
			continue
		}
		for group = path.Join("/", group); ; group = path.Dir(group) {
			for _, file := range files {
				value, _ := fs.ReadFile(root, path.Join(top, group, file))
				if n, err := strconv.ParseInt(strings.TrimSpace(string(value)), 10, 64); err == nil {
					lowest = min(lowest, n)
				}
			}
			if group == "/" {
				break
			}
		}
	}
	return lowest
}
