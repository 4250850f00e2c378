package monitor

import (
	"cmp"
	"net"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/ashlar/ashlar/cmd/internal/server/diagnosis"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/internal/disk/hung"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/text/namelist"
)

// shippedMetaFolder is --dir of ashlar-metaserver.service.
const shippedMetaFolder = "/var/lib/ashlar-meta/data"

// maxSubfolders bounds the entries of a folder in which Recognize looks for that of a role.
const maxSubfolders = 100

// usualPorts are those at which clients reach each role.
var usualPorts = map[diagnosis.Role]string{diagnosis.Metaserver: "7400", diagnosis.Blockserver: "7420", diagnosis.Gateway: "7480"}

// Search says where to look for single roles.
type Search struct {
	// Memories are the folders in which users keep the records of their servers.
	Memories []string
	// Named are absolute folders. If there are any, only the servers in or below them count.
	Named []string
	// Volumes are folders in which there may be a server without a record.
	Volumes []string
}

// recall returns the records in these memory folders that still say something, and that match. The first record of a
// machine counts. It skips a folder on a disk that hangs.
func recall(memories []string, matches func(Record) bool) (all []Record) {
	for _, r := range slices.Concat(callEach(new(hung.Guards), disks.Timeout, namelist.Merge(memories), ReadRecords)...) {
		id := r.machine.Machine
		isRepeated := !id.IsZero() && slices.ContainsFunc(all, func(known Record) bool { return known.machine.Machine == id })
		isCurrent := r.isListening || !r.isAbandoned()
		if matches(r) && isCurrent && !isRepeated {
			all = append(all, r)
		}
	}
	return all
}

// ListServers returns each `ashlar server` that has been in a cluster.
func ListServers(memories ...string) []Record {
	return recall(memories, func(r Record) bool { return r.Role == "" && r.HasServed })
}

// ListRefused returns the failed starts of servers that [ListServers] does not know, such as first starts.
func ListRefused(memories ...string) []Record {
	return recall(memories, func(r Record) bool { return r.Role == "" && !r.HasServed })
}

// FindServer returns the `ashlar server` with these folders.
func FindServer(folders []string, memories ...string) Record {
	named := Start{Folders: MakeAbsolute(folders)}
	found := recall(memories, func(r Record) bool { return r.isSameServer(named) })
	if len(found) == 0 {
		return Record{Start: named}
	}
	r := found[max(0, slices.IndexFunc(found, func(r Record) bool { return r.HasServed }))]
	r.Folders = namelist.Merge(named.Folders, r.Folders)
	return r
}

// RecallServer returns the record of the `ashlar server` that this process starts with s.
func (s Start) RecallServer(memory string) Record {
	r := NewRecord(s)
	r.machine = FindServer(s.Folders, memory).machine
	return r
}

// ListRunning returns the paths at which package control reaches the running single roles, by their descriptions.
func ListRunning(memories ...string) map[string]string {
	paths := map[string]string{}
	for _, r := range recall(memories, func(r Record) bool { return r.isListening }) {
		paths[string(r.Role)+" "+r.Address] = r.File
	}
	return paths
}

// FindMember returns the record of the server that has served at this address on other folders, if these still have its
// files, and else the zero Record. It blocks while their disk hangs.
func (s Start) FindMember(memory string) Record {
	for _, r := range ReadRecords(memory) {
		hasFiles := func(dir string) bool { return HasFilesOf(r.Role, dir) }
		if r.hasAddressOf(s) && r.HasServed && !r.IsRemoved && !r.sharesFolder(s) && slices.ContainsFunc(r.Folders, hasFiles) {
			return r
		}
	}
	return Record{}
}

// listRecords returns one record for each single role. The best evidence counts: a running process, the latest run, the
// settings of a unit, and at last the folders alone.
func (s Search) listRecords() []Record {
	recorded := recall(s.Memories, func(r Record) bool { return r.Role != "" })
	slices.SortStableFunc(recorded, func(a, b Record) int { return b.saved.Compare(a.saved) })
	all := slices.DeleteFunc(slices.Clone(recorded), func(r Record) bool { return !r.isListening })
	for _, r := range slices.Concat(recorded, listConfigured(), recognizeAll(firstOf(s.Named, s.Volumes))) {
		if !slices.ContainsFunc(all, func(known Record) bool { return known.isSameServer(r.Start) }) {
			all = append(all, r)
		}
	}
	if len(s.Named) == 0 {
		return all
	}
	return slices.DeleteFunc(all, func(r Record) bool { return !slices.ContainsFunc(r.Folders, s.names) })
}

func (s Search) names(dir string) bool {
	return slices.ContainsFunc(s.Named, func(named string) bool {
		return dir == named || strings.HasPrefix(dir, strings.TrimSuffix(named, string(filepath.Separator))+string(filepath.Separator))
	})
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
			if HasFilesOf(role, candidate) {
				found = append(found, Start{Role: role, Folders: []string{candidate}})
			}
		}
	}
	return found
}

// recognizeAll joins the disks of one blockserver.
func recognizeAll(dirs []string) (all []Record) {
	type recognized struct {
		Start
		identity string
	}
	results := callEach(new(hung.Guards), disks.Timeout, dirs, func(dir string) (found []recognized) {
		for _, start := range Recognize(dir) {
			m, _ := readMarker(start.Role, start.Folders[0]) // the next look reports the error
			found = append(found, recognized{start, cmp.Or(m.Identity, start.Folders[0])})
		}
		return found
	})
	positions := map[string]int{}
	for _, one := range slices.Concat(results...) {
		if at, isKnown := positions[one.identity]; isKnown {
			all[at].Folders = append(all[at].Folders, one.Folders...)
			continue
		}
		positions[one.identity] = len(all)
		all = append(all, Record{Start: one.Start})
	}
	return all
}

// listConfigured returns the servers that the settings of the shipped units describe. A package installs the settings
// of all roles, so one counts only if it names an address or a disk.
func listConfigured() (all []Record) {
	for _, role := range []diagnosis.Role{diagnosis.Metaserver, diagnosis.Blockserver, diagnosis.Gateway} {
		unit, lookUp := advice.ReadRoleUnit(os.DirFS("/"), string(role))
		if cmp.Or(lookUp("--listen"), lookUp("--client-listen"), lookUp("--join"), lookUp("--bootstrap"), lookUp("--data")) == "" {
			continue
		}
		r := Record{Start: Start{Role: role, Place: advice.Place{Unit: unit}}, User: lookUpUser(unit.User), isConfigured: true}
		r.Join, r.Endpoints = splitList(lookUp("--join")), splitList(lookUp("--metaservers"))
		r.Address = cmp.Or(lookUp("--listen"), "127.0.0.1")
		if _, _, err := net.SplitHostPort(r.Address); err != nil {
			r.Address = net.JoinHostPort(r.Address, usualPorts[role])
		}
		if role == diagnosis.Metaserver {
			r.Folders = []string{cmp.Or(lookUp("--dir"), shippedMetaFolder)}
		}
		for _, folder := range splitList(lookUp("--data")) {
			path, _, _ := strings.Cut(folder, "=")
			r.Folders = append(r.Folders, filepath.Clean(path))
		}
		all = append(all, r)
	}
	return all
}

func splitList(list string) []string {
	return strings.FieldsFunc(list, func(c rune) bool { return c == ',' })
}

func lookUpUser(name string) *disks.Owner {
	u, err := user.Lookup(name)
	if err != nil {
		return nil
	}
	uid, _ := strconv.Atoi(u.Uid)
	gid, _ := strconv.Atoi(u.Gid)
	return &disks.Owner{UID: uid, GID: gid}
}
