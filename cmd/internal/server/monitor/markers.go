package monitor

import (
	"cmp"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/ashlar/ashlar/cmd/internal/server/diagnosis"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/internal/disk/hung"
	"github.com/ashlar/ashlar/internal/disk/mount"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// peersFile is where a metaserver keeps the addresses of the other members.
const peersFile = "ashlar-peers.json"

// marker has the fields that a diagnosis needs of either role's marker.
type marker struct {
	Cluster protocol.ID `json:"cluster"`
	// Server and Formed are a metaserver's, and the rest is a blockserver's.
	Server   string   `json:"server"`
	Formed   bool     `json:"formed"`
	Identity string   `json:"identity"`
	Node     uint32   `json:"node"`
	Disk     string   `json:"disk"`
	Disks    []string `json:"disks"`
}

func readMarker(role diagnosis.Role, dir string) (m marker, err error) {
	path := filepath.Join(dir, layouts[role].marker)
	content, err := os.ReadFile(path)
	if err != nil {
		return m, err
	}
	if err := json.Unmarshal(content, &m); err != nil {
		return marker{}, protocol.Errorf(protocol.Corrupt, "%s cannot be read: %v", path, err)
	}
	return m, nil
}

// ReadCluster returns the cluster that the folders of a single role belong to. It is zero if none of them says that in time.
func (s Start) ReadCluster() protocol.ID {
	return cmp.Or(callEach(new(hung.Guards), disks.Timeout, s.Folders, func(dir string) protocol.ID {
		m, _ := readMarker(s.Role, dir) // the role reports the error
		return m.Cluster
	})...)
}

// ReadPeers returns the other members of the metaserver in dir. It blocks while the disk hangs.
func ReadPeers(dir string) (peers join.Servers, err error) {
	content, err := os.ReadFile(filepath.Join(dir, peersFile))
	if err != nil {
		return peers, err
	}
	err = json.Unmarshal(content, &peers)
	return peers, err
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

// identifyFolder returns an error unless dir has the marker of the single role.
func (seen *sight) identifyFolder(r Record, dir string, how look) (err error) {
	if r.Role == diagnosis.Metaserver {
		seen.login.Servers, _ = ReadPeers(dir) // the record has them too
	}
	seen.marker, err = readMarker(r.Role, dir)
	switch {
	case !errors.Is(err, fs.ErrNotExist):
		return err
	case !seen.hasFiles:
		absent, err := mount.FindAbsent(dir, r.Mounts[dir])
		seen.hasEmptyDisk = err == nil && absent == "" && r.Mounts[dir].Point != ""
	case r.Role == diagnosis.Blockserver && !how.isOutside:
		return nil // It is being formatted.
	}
	return explainNoMarker(dir, layouts[r.Role].marker, seen.hasFiles)
}

// addMarkers adds what the folders of a single role say of its membership. It reports whether one of its former disks
// was not found.
func (r Record) addMarkers(m *diagnosis.Machine, sights []sight) (lacksDisk bool) {
	var issued, listed, working []string
	for _, seen := range sights {
		m.Cluster, r.Node = cmp.Or(seen.Cluster, m.Cluster), cmp.Or(seen.Node, r.Node)
		if seen.Formed {
			r.Member = seen.Server
		}
		issued, m.AdminPeers = firstOf(issued, seen.login.Servers.Client), firstOf(m.AdminPeers, seen.login.Servers.Admin)
		if seen.err == nil {
			listed, working = append(listed, seen.Disks...), append(working, seen.Disk)
		}
	}
	m.Peers = firstOf(issued, r.Peers, r.Endpoints, r.Join)
	m.AdminPeers = firstOf(m.AdminPeers, r.Join)
	m.IsAlone = r.Role == diagnosis.Metaserver && r.HasServed && len(m.Peers) == 0
	lacksDisk = r.Member != "" || r.Node != 0
	if len(listed) > 0 {
		lacksDisk = slices.ContainsFunc(listed, func(id string) bool { return !slices.Contains(working, id) })
	}
	for i, seen := range sights {
		d := &m.Disks[i]
		d.ID, d.Node, d.Member = seen.Disk, r.Node, r.Member
		d.IsSurplus = seen.err != nil && len(listed) > 0 && !lacksDisk
	}
	return lacksDisk
}
