package monitor

import (
	"cmp"
	"encoding/json"
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/diagnosis"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/disks"
	"github.com/ashlar/ashlar/internal/disk/hung"
	"github.com/ashlar/ashlar/internal/disk/mount"
	"github.com/ashlar/ashlar/internal/health/metadamage"
	"github.com/ashlar/ashlar/internal/network/hostport"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

const (
	// maxSubfolders bounds the entries of a folder in which Recognize looks for that of a role.
	maxSubfolders = 100
	// peersFile is where a metaserver keeps the addresses of the other members.
	peersFile = "ashlar-peers.json"
)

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

func (r Record) describeRole(m *diagnosis.Machine) {
	m.Process = diagnosis.Process{
		Role: r.Role, Address: r.Address, NeedsToken: r.NeedsToken, IsRemoved: r.IsRemoved, Record: r.File, RefusedFolders: r.RefusedFolders,
	}
	m.Cluster, m.Host = r.Cluster, hostport.Host(r.Address)
	m.Name = m.Host
	if m.Host == "" || hostport.IsLoopback(m.Host) || net.ParseIP(m.Host).IsUnspecified() {
		m.Name, _ = os.Hostname() // it only labels messages
	}
	// The first start had flags that are not recorded, such as its token.
	if !r.HasServed {
		m.Place.ServerArgs = nil
	}
	for _, dir := range r.Folders {
		m.Disks = append(m.Disks, diagnosis.Disk{Path: dir})
	}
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

// examineMetaserver marks the folder of a metaserver that does not serve, if its metadata is damaged. With examines, it reads
// the log and opens the table. If it cannot, as without the root key, the error of the last run must do.
func (r Record) examineMetaserver(m *diagnosis.Machine, examines bool) {
	if r.Role != diagnosis.Metaserver || len(m.Disks) == 0 {
		return
	}
	d := &m.Disks[0]
	if d.Fault == diagnosis.DamagedFile {
		d.Fault = diagnosis.DamagedMetadata
	}
	if d.IsFaulty() {
		return
	}
	dir := d.Path
	damage, err := hung.Call(new(hung.Guard), disks.BriefTimeout, func() (string, error) { return readDamage(dir, examines) })
	if err != nil && r.IsDamaged && !m.IsRunning {
		damage = r.Error
	}
	if damage != "" {
		d.Fault, d.Error = diagnosis.DamagedMetadata, damage
	}
}

// errUnexamined means that nothing is known about damage.
var errUnexamined = errors.New("the metadata was not examined")

func readDamage(dir string, examines bool) (string, error) {
	if note, err := os.ReadFile(filepath.Join(dir, metadamage.NoteFile)); err == nil {
		return strings.TrimSpace(string(note)), nil
	}
	if !examines || metaserver.IsEmpty(dir) {
		return "", errUnexamined
	}
	defer disks.AwaitTurn(dir)()
	c, err := metaserver.Folder{Dir: dir}.Examine(protocol.ID{}, false)
	if damage := metadamage.Of(c.Damage); err == nil && damage != nil {
		return damage.Error(), nil
	}
	return "", err
}
