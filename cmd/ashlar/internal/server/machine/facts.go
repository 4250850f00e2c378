package machine

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/diagnosis"
	"github.com/ashlar/ashlar/internal/hung"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// PathFacts is the command of package control that calls [Machine.Facts].
const PathFacts = "/facts"

// Facts describes the running machine for a diagnosis. With probe, it writes to each disk. That wakes a disk that
// sleeps, and takes up to surveyTimeout.
func (m *Machine) Facts(_ context.Context, probe bool) (diagnosis.Machine, error) {
	r := m.snapshot()
	facts := describeMachine(r, m.cfg.newStart())
	facts.IsRunning, facts.Uptime, facts.FormerHost = true, time.Since(m.opened), m.formerHost
	facts.Peers = listPeers(m.addresses().Client, r.Host, m.cfg.BasePort)
	facts.ServesReads = m.servesOnlyReads()
	issued := make([]time.Time, len(facts.Disks))
	var looking sync.WaitGroup
	for i := range facts.Disks {
		looking.Go(func() { issued[i] = m.describeDisk(&facts.Disks[i], probe) })
	}
	if group := m.findGroup(); group != nil {
		facts.Voters, facts.KnowsLeader = votersOf(group.Members), group.LeaderID != ""
	}
	looking.Wait()
	facts.IsClockBehind = slices.ContainsFunc(issued, time.Now().Before)
	return facts, nil
}

// describeDisk fills in the state of a disk, and returns when its login was issued.
func (m *Machine) describeDisk(out *diagnosis.Disk, probe bool) (issued time.Time) {
	d := m.findDisk(out.ID)
	guard, _ := m.probes.LoadOrStore(out.ID, new(hung.Guard))
	m.mu.Lock()
	trouble := m.troubleOf(out.ID)
	_, out.HasMetadata = m.metas[d]
	hasRoles := out.HasMetadata == (out.Member != "") && (m.blocks[d] != nil || out.MetadataOnly && out.HasMetadata)
	isWell := hasRoles && trouble == nil && !m.readOnly[part{disk: out.ID}]
	m.mu.Unlock()
	if isHung(trouble) || d != nil && d.stalled() > surveyTimeout {
		out.SetError(errHung(out.Path))
		return issued
	}
	// Its roles check it anyway. Files that are read only now and then leave the page cache, and would wake the disk.
	if isWell && !probe {
		return issued
	}
	path, id := out.Path, out.ID
	// A disk that hangs at the start may have its marker in the page cache.
	seen, err := hung.Call(guard.(*hung.Guard), surveyTimeout, func() (sight, error) { return lookAt(path, id, probe || d == nil) })
	switch {
	case isHung(err):
		err = errHung(path)
	case err == nil && d == nil:
		err = protocol.Errorf(protocol.Disk, "%w for the server: %s is not among its folders, or its log says why that is not used", diagnosis.ErrMissing, path)
	}
	out.HasMetadata = out.HasMetadata || seen.hasMetadata
	// The error of a role may only be a consequence of the disk's.
	out.SetError(cmp.Or(err, trouble))
	return seen.login.From
}

// sight is what a look at a disk's folder shows.
type sight struct {
	hasMetadata bool
	login       join.Saved
}

// lookAt returns an error unless the disk with this id is at path, and writable. It blocks while the disk hangs.
func lookAt(path, id string, probe bool) (seen sight, err error) {
	f := inspect(path)
	seen.login, _ = join.Load(filepath.Join(path, loginFile)) // the server replaces a damaged one
	_, err = os.Stat(filepath.Join(path, metaFolder))
	seen.hasMetadata = err == nil && hasMetaFolder(&disk{path: path})
	switch {
	case f.err != nil:
		return seen, f.err
	case f.marker == nil && (seen.hasMetadata || HasStore(filepath.Join(path, blocksFolder))):
		return seen, protocol.Errorf(protocol.Corrupt, "%s has data, but no %s", path, markerFile)
	case f.marker == nil:
		return seen, protocol.Errorf(protocol.Disk, "%w: %s has no %s, and is on the file system of %s", diagnosis.ErrMissing, path, markerFile, f.mount)
	case id != "" && f.marker.Disk != id:
		return sight{}, protocol.Errorf(protocol.Disk, "%w: %s has disk %s of %s", diagnosis.ErrMissing, path, f.marker.Disk, f.marker.describe())
	}
	return seen, checkWritable(filepath.Join(path, lockFile), probe)
}

// checkWritable opens a file for writing. With probe, it also changes and syncs the file's date. That reaches the
// device, needs no space, and leaves no file of another user behind.
func checkWritable(path string, probe bool) error {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	defer f.Close()
	if !probe {
		return nil
	}
	_ = os.Chtimes(path, time.Time{}, time.Now()) // only its owner may
	return f.Sync()
}

// describeMachine returns the facts that need no I/O.
func describeMachine(r record, s start) diagnosis.Machine {
	facts := diagnosis.Machine{
		Name: r.Name, Cluster: r.Cluster, Host: cmp.Or(s.Advertise, r.Host), FormerHost: r.Host,
		BasePort: cmp.Or(s.BasePort, DefaultBasePort), Place: s.Place, User: owner{s.UID, s.GID}.String(),
	}
	facts.S3Port = facts.BasePort + S3Port
	facts.Place.Hosts = union(s.Place.Hosts, []string{r.Name, facts.Host})
	for _, e := range r.Disks {
		facts.Disks = append(facts.Disks, diagnosis.Disk{
			ID: e.ID, Path: e.Path, Node: e.Node, Member: e.Meta.ID, MetadataOnly: e.MetadataOnly,
			HasSuccessor: e.HasSuccessor,
		})
	}
	return facts
}

// listPeers returns the addresses that are not those of the machine at host. basePort is 0 if it is unknown.
func listPeers(addresses []string, host string, basePort int) []string {
	return slices.DeleteFunc(slices.Clone(addresses), func(address string) bool {
		at, port := splitAddress(address)
		return at == host && (basePort == 0 || port >= basePort+clientPorts && port < basePort+raftPorts)
	})
}
