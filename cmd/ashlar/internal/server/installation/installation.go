package installation

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/aside"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/diagnosis"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/repair"
	"github.com/ashlar/ashlar/internal/hung"
	"github.com/ashlar/ashlar/internal/union"
	"github.com/ashlar/ashlar/protocol"
)

// Installation is a server that has run on this machine, or is set up to.
type Installation struct {
	// memory is zero if only the folders are known.
	memory disks.Remembered
	start  Start
	// guards has a guard for each path.
	guards hung.Guards
}

// List returns the servers that have left a record in these folders (disks.Config.Memory). The first record
// of a machine counts. It touches no disk.
func List(memories ...string) (all []*Installation) {
	for _, dir := range memories {
		for _, m := range disks.Recall(dir) {
			if !slices.ContainsFunc(all, func(in *Installation) bool { return in.memory.Machine == m.Machine }) {
				all = append(all, &Installation{memory: m, start: readStart(m)})
			}
		}
	}
	return all
}

// Find returns the server with these folders. It touches no disk.
func Find(folders []string, memories ...string) *Installation {
	folders = MakeAbsolute(folders)
	for _, in := range List(memories...) {
		if slices.ContainsFunc(in.Folders(), func(path string) bool { return slices.Contains(folders, path) }) {
			in.start.Folders = union.Of(folders, in.start.Folders)
			return in
		}
	}
	return &Installation{start: Start{Folders: folders}}
}

// OfStart returns the server that s starts. memory is its folder for the extra copy of the record.
func OfStart(s Start, memory string) *Installation {
	in := Find(s.Folders, memory)
	in.start = s
	return in
}

// Folders returns the folders of the last start, or else those of the record.
func (in *Installation) Folders() (paths []string) {
	if len(in.start.Folders) > 0 {
		return in.start.Folders
	}
	for _, e := range in.memory.Disks {
		paths = append(paths, e.Path)
	}
	return paths
}

// Recall returns what is known without a look at the disks.
func (in *Installation) Recall() diagnosis.Machine {
	facts := Describe(in.memory.Record, in.start)
	facts.LastError, facts.IsClone = in.start.Error, in.start.IsClone
	return facts
}

// Inspect describes the server from its folders, for a process other than the server. It changes no content. It does
// not wait for a disk that hangs, but the process cannot end until that responds.
func (in *Installation) Inspect(ctx context.Context) diagnosis.Machine {
	facts, _ := in.inspect(ctx, true)
	if !facts.IsRunning {
		facts.Damage = in.findDamage(ctx, facts)
		facts.SetAside = new(aside.Meter).FindAll(facts.ListWorkingFolders())
	}
	return facts
}

// InspectStarting is Inspect for the server itself, until it has opened its disks.
func (in *Installation) InspectStarting(ctx context.Context) diagnosis.Machine {
	facts, _ := in.inspect(ctx, false)
	facts.IsRunning = true
	return facts
}

// InspectFailed is Inspect for the server itself, after it has closed its disks. It keeps the error for `ashlar doctor`. The result is
// zero if the folders have no store yet, or another server runs on them.
func InspectFailed(ctx context.Context, s Start, memory string, cause error) diagnosis.Machine {
	in := OfStart(s, memory)
	in.start.setError(cause)
	facts, id := in.inspect(ctx, true)
	if errors.Is(cause, disks.ErrInUse) || facts.IsRunning || facts.Cluster.IsZero() {
		return diagnosis.Machine{}
	}
	in.start.Save(memory, id)
	return facts
}

// inspect looks at all disks, and returns the facts and the id of the machine.
func (in *Installation) inspect(ctx context.Context, checksLocks bool) (diagnosis.Machine, protocol.ID) {
	r, hasMoved := in.findRecord()
	facts := Describe(r, in.start)
	facts.LastError, facts.IsClone = in.start.Error, in.start.IsClone
	if in.start.IsDamaged {
		facts.Damage = []string{in.start.Error}
	}
	sights := make([]stoppedSight, len(r.Disks))
	failures := make([]error, len(r.Disks))
	var looking sync.WaitGroup
	for i, e := range r.Disks {
		// The paths in the record of a copy lead to the original.
		if hasMoved && !slices.Contains(in.Folders(), e.Path) {
			facts.Disks[i].IsUnnamed = true
			failures[i] = protocol.Errorf(protocol.Disk, "%w: it is in none of the folders that were named", diagnosis.ErrMissing)
			continue
		}
		look := func() (stoppedSight, error) { return in.start.lookAt(e, checksLocks) }
		looking.Go(func() { sights[i], failures[i] = hung.Call(in.guards.Of(e.Path), disks.SurveyTimeout, look) })
	}
	facts.CheckListen(ctx, in.start.Listen)
	looking.Wait()

	mayRunAsOtherUser := !in.start.isKnown() || in.start.UID != 0
	for i, seen := range sights {
		d := &facts.Disks[i]
		seen.describeDisk(d, failures[i])
		if d.Fault == diagnosis.Denied || d.Fault == diagnosis.Hidden {
			facts.User = seen.user.String()
		}
		facts.IsRunning = facts.IsRunning || seen.isLocked
		facts.IsClockBehind = facts.IsClockBehind || time.Now().Before(seen.Login.From)
		facts.Peers = union.Of(facts.Peers, ListPeers(seen.Login.Servers.Client, r.Host, in.start.BasePort))
		canReadOwner := d.Fault != diagnosis.Hung && !d.IsUnnamed
		if mayRunAsOtherUser && canReadOwner && facts.Place.Owner == "" {
			facts.Place = facts.Place.WithFolders(d.Path)
		}
	}
	return facts, r.Machine
}

// findRecord returns the newest machine record, with the paths at which its disks are now. If there is none, the result
// lists the folders without ids.
func (in *Installation) findRecord() (r disks.Record, hasMoved bool) {
	paths := in.Folders()
	folders := make([]disks.Folder, len(paths))
	var looking sync.WaitGroup
	for i, path := range paths {
		looking.Go(func() {
			// The next look at the folder reports a timeout.
			folders[i], _ = hung.Call(in.guards.Of(path), disks.SurveyTimeout, func() (disks.Folder, error) { return disks.Inspect(path), nil })
		})
	}
	looking.Wait()
	newest, _ := disks.FindRecord(folders, nil)
	switch {
	case newest != nil:
		r = *newest
	case !in.memory.Machine.IsZero():
		r = in.memory.Clone()
	default:
		for _, path := range paths {
			r.Disks = append(r.Disks, disks.Entry{Path: path})
		}
	}
	for _, f := range folders {
		if f.Marker != nil {
			e := r.Entry(f.Marker.Disk)
			hasMoved = hasMoved || e.Path != f.Path
			e.Path = f.Path
		}
	}
	return r, hasMoved
}

// findDamage examines the metadata. If it cannot, as without the root key, the error of the last start must do.
func (in *Installation) findDamage(ctx context.Context, facts diagnosis.Machine) []string {
	var s repair.Stopped
	for _, d := range facts.Disks {
		if d.Fault == diagnosis.Hung {
			return facts.Damage
		}
		if !d.IsUnnamed {
			s.Folders = append(s.Folders, d.Path)
		}
	}
	if in.memory.File != "" {
		s.Memory = filepath.Dir(in.memory.File)
	}
	found, err := hung.Call(new(hung.Guard), disks.BriefTimeout, func() (repair.Examination, error) { return repair.Examine(ctx, s) })
	switch {
	case err != nil:
		return facts.Damage
	case found.NeedsRebuild:
		return found.Faults
	}
	return nil
}
