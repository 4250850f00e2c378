package monitor

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"

	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/aside"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/diagnosis"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/ports"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/repair"
	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/internal/disk/hung"
	"github.com/ashlar/ashlar/internal/text/namelist"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// ListServers returns each `ashlar server` that has left a record in these memory folders. The first record of a
// machine counts. It touches no disk.
func ListServers(memories ...string) (all []Record) {
	for _, dir := range memories {
		for _, m := range disks.Recall(dir) {
			if slices.ContainsFunc(all, func(known Record) bool { return known.machine.Machine == m.Machine }) {
				continue
			}
			r := readRecord(filepath.Join(dir, m.Machine.String()+startSuffix))
			r.machine = m
			r.Folders = firstOf(r.Folders, listPaths(m.Disks))
			all = append(all, r)
		}
	}
	return all
}

// ListRefused returns the failed starts of servers that [ListServers] does not know, such as first starts.
func ListRefused(memories ...string) (all []Record) {
	for _, dir := range namelist.Merge(memories) {
		if r := readRecord(filepath.Join(dir, refusedFile)); len(r.Folders) > 0 && !r.isAbandoned() {
			all = append(all, r)
		}
	}
	return all
}

func listPaths(entries []disks.Entry) (paths []string) {
	for _, e := range entries {
		paths = append(paths, e.Path)
	}
	return paths
}

// FindServer returns the `ashlar server` with these folders. It touches no disk.
func FindServer(folders []string, memories ...string) Record {
	named := Start{Folders: MakeAbsolute(folders)}
	for _, r := range slices.Concat(ListServers(memories...), ListRefused(memories...)) {
		if r.sharesFolder(named) {
			r.Folders = namelist.Merge(named.Folders, r.Folders)
			return r
		}
	}
	return Record{Start: named}
}

// RecallServer returns the record of the `ashlar server` that this process starts with s.
func (s Start) RecallServer(memory string) Record {
	r := NewRecord(s)
	r.machine = FindServer(s.Folders, memory).machine
	return r
}

// SaveServer keeps the record in the memory folder, for the machine with this id. It ends the report of a refused start.
// Only advice depends on it, so a failure is ignored.
func (r Record) SaveServer(memory string, id protocol.ID) {
	if !id.IsZero() {
		r.saveAs(memory, id.String()+startSuffix)
	}
}

func (r Record) saveAs(memory, name string) {
	if memory == "" {
		return
	}
	r.File = filepath.Join(memory, name)
	disks.AwaitAtMost(disks.Timeout, func() {
		_ = durablefile.MakeDir(memory)
		_ = os.Remove(filepath.Join(memory, refusedFile))
		_ = r.Save()
	})
}

func (r Record) describeServer(m *diagnosis.Machine) {
	m.Name, m.Cluster = r.machine.Name, r.machine.Cluster
	m.Host, m.FormerHost = cmp.Or(r.Advertise, r.machine.Host), r.machine.Host
	m.BasePort = cmp.Or(r.BasePort, ports.DefaultBase)
	m.S3Port = m.BasePort + ports.S3
	if r.IsDamaged {
		m.Damage = []string{r.Error}
	}
	for _, e := range r.machine.Disks {
		d := diagnosis.Disk{ID: e.ID, Path: e.Path, Node: e.Node, Member: e.Meta.ID, MetadataOnly: e.MetadataOnly, HasSuccessor: e.HasSuccessor}
		if r.isCopy && !slices.Contains(r.Folders, e.Path) {
			d.IsUnnamed = true
			d.SetError(protocol.Errorf(protocol.Disk, "%w: it is in none of the folders that were named", diagnosis.ErrMissing))
		}
		m.Disks = append(m.Disks, d)
	}
}

// listPeers returns the addresses that are not those of this machine.
func (r Record) listPeers(addresses []string) []string {
	return slices.DeleteFunc(slices.Clone(addresses), func(address string) bool {
		host, port := ports.SplitAddress(address)
		isOwnPort := port >= r.BasePort+ports.Client && port < r.BasePort+ports.Raft
		mayBeOwnPort := r.BasePort == 0 || isOwnPort
		return host == r.machine.Host && mayBeOwnPort
	})
}

// InspectServer describes an `ashlar server` from its folders, for a process other than the server.
func (r Record) InspectServer(ctx context.Context) diagnosis.Machine {
	guards := new(hung.Guards)
	m := r.locate(guards).inspect(ctx, look{guards: guards, isOutside: true, checksLocks: true})
	if !m.IsRunning {
		m.Damage = r.examineServer(ctx, m)
		m.SetAside = new(aside.Meter).FindAll(m.ListWorkingFolders())
	}
	return m
}

// InspectStarting is InspectServer for the server itself, until it has opened its disks.
func (r Record) InspectStarting(ctx context.Context, guards *hung.Guards) diagnosis.Machine {
	m := r.locate(guards).inspect(ctx, look{guards: guards, isOutside: true})
	m.IsRunning = true
	return m
}

// InspectFailed is InspectServer for the server itself, after it has closed its disks. It keeps the error for
// `ashlar doctor`. The result is zero if the folders have no store yet, or another server runs on them.
func (s Start) InspectFailed(ctx context.Context, memory string, cause error) diagnosis.Machine {
	guards := new(hung.Guards)
	r := s.RecallServer(memory).locate(guards)
	r.Ending = DescribeEnding(cause)
	m := r.InspectEnded(ctx, guards)
	if errors.Is(cause, disks.ErrInUse) || m.IsRunning {
		return diagnosis.Machine{}
	}
	if id := r.machine.Machine; slices.ContainsFunc(ListServers(memory), func(known Record) bool { return known.machine.Machine == id }) {
		r.SaveServer(memory, id)
	} else {
		r.saveAs(memory, refusedFile)
	}
	if m.Cluster.IsZero() {
		return diagnosis.Machine{}
	}
	return m
}

// locate returns r with the newest list of the machine's disks, and the paths at which they are now. If there is no
// such list, the folders stand for disks without ids.
func (r Record) locate(guards *hung.Guards) Record {
	folders := callEach(guards, disks.SurveyTimeout, r.Folders, disks.Inspect) // The next look at a folder reports a timeout.
	switch newest, _ := disks.FindRecord(folders, nil); {
	case newest != nil:
		r.machine.Record = *newest
	case !r.machine.Machine.IsZero():
		r.machine.Record = r.machine.Clone()
	default:
		for _, path := range r.Folders {
			r.machine.Disks = append(r.machine.Disks, disks.Entry{Path: path})
		}
	}
	for _, f := range folders {
		if f.Marker != nil {
			e := r.machine.Entry(f.Marker.Disk)
			r.isCopy = r.isCopy || e.Path != f.Path
			e.Path = f.Path
		}
	}
	return r
}

// identifyDisk returns an error unless the disk of e is in its folder.
func (seen *sight) identifyDisk(e disks.Entry) error {
	f, meta := disks.Inspect(e.Path), filepath.Join(e.Path, disks.MetaFolder)
	if f.Err == nil && f.Marker != nil && e.ID != "" && f.Marker.Disk != e.ID {
		seen.login = join.Saved{}
		return protocol.Errorf(protocol.Disk, "%w: %s has disk %s of %s", diagnosis.ErrMissing, e.Path, f.Marker.Disk, f.Marker.Describe())
	}
	_, err := os.Stat(meta)
	seen.hasMetadata = err == nil && !metaserver.IsEmpty(meta)
	if f.Err != nil || f.Marker != nil {
		return f.Err
	}
	hasData := seen.hasMetadata || disks.HasStore(filepath.Join(e.Path, disks.BlocksFolder))
	seen.hasEmptyDisk = !hasData && f.IsEmptyDiskFor(e)
	return explainNoMarker(e.Path, disks.MarkerFile, hasData)
}

// examineServer returns the damage to the metadata. If it cannot look, as without the root key, the error of the last
// start must do.
func (r Record) examineServer(ctx context.Context, m diagnosis.Machine) []string {
	var s repair.Stopped
	for _, d := range m.Disks {
		if d.Fault == diagnosis.Hung {
			return m.Damage
		}
		if !d.IsUnnamed {
			s.Folders = append(s.Folders, d.Path)
		}
	}
	if r.machine.File != "" {
		s.Memory = filepath.Dir(r.machine.File)
	}
	found, err := hung.Call(new(hung.Guard), disks.BriefTimeout, func() (repair.Examination, error) { return repair.Examine(ctx, s) })
	switch {
	case err != nil:
		return m.Damage
	case found.NeedsRebuild:
		return found.Faults
	}
	return nil
}
