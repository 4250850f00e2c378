package monitor

import (
	"cmp"
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/server/diagnosis"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/internal/server/ports"
	"github.com/ashlar/ashlar/internal/cluster/joining"
	"github.com/ashlar/ashlar/internal/cluster/splitbrain"
	"github.com/ashlar/ashlar/internal/disk/mount"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/health/metadamage"
	"github.com/ashlar/ashlar/internal/network/hostport"
	"github.com/ashlar/ashlar/internal/text/namelist"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol"
)

// Start says how a server is started.
type Start struct {
	Role diagnosis.Role `json:"role,omitempty"`
	// Folders are absolute. A gateway has none.
	Folders []string `json:"folders,omitempty"`
	// Listen is the host on which it listens.
	Listen string       `json:"listen,omitempty"`
	Place  advice.Place `json:"place"`
	// Clients reach `ashlar server` at the host Advertise and the ports from BasePort on, and a single role at Address.
	Advertise string `json:"advertise,omitempty"`
	BasePort  int    `json:"base_port,omitempty"`
	Address   string `json:"address,omitempty"`
	// KeyIDs are the ids of the access keys that the settings of `ashlar server` declare.
	KeyIDs []string `json:"key_ids,omitempty"`
	// Endpoints are the client addresses of metaservers in the settings of a single role, and Join the admin addresses.
	Endpoints []string `json:"endpoints,omitempty"`
	Join      []string `json:"join,omitempty"`
}

// Record is what is known of the last run of a server.
type Record struct {
	Start
	// User is nil if no run is known.
	User *disks.Owner `json:"user"`
	Membership
	Ending
	// File is "" unless the record is saved.
	File string `json:"-"`

	saved time.Time
	// machine is the membership of `ashlar server`, which package disks keeps. It is zero if only the folders are known.
	machine disks.Remembered
	// isCopy means that some disks are not where machine has them, so its paths may lead to their originals.
	isCopy bool
	// isListening means that the control socket of a single role accepts connections.
	isListening bool
	// isConfigured means that it was made from the settings of a unit.
	isConfigured bool
}

// Membership outlasts the run of a single role, so that a missing disk can be told from a new one.
type Membership struct {
	Cluster protocol.ID `json:"cluster,omitzero"`
	Member  string      `json:"member,omitempty"`
	Node    uint32      `json:"node,omitempty"`
	// Peers are the client addresses of the other metaservers, by the last status.
	Peers     []string `json:"peers,omitempty"`
	HasServed bool     `json:"has_served,omitempty"`
	// Mounts says where each folder was mounted.
	Mounts map[string]mount.Place `json:"mounts,omitempty"`
}

// Ending describes the error that has ended the run.
type Ending struct {
	Error      string `json:"error,omitempty"`
	IsClone    bool   `json:"is_clone,omitempty"`
	IsDamaged  bool   `json:"is_damaged,omitempty"`
	IsCorrupt  bool   `json:"is_corrupt,omitempty"`
	IsDenied   bool   `json:"is_denied,omitempty"`
	IsRemoved  bool   `json:"is_removed,omitempty"`
	NeedsToken bool   `json:"needs_token,omitempty"`
	// RefusedFolders are set if the error is that of a later start at the same address, on these other folders.
	RefusedFolders []string `json:"refused_folders,omitempty"`
}

// DescribeEnding returns the zero Ending for nil.
func DescribeEnding(err error) Ending {
	if err == nil {
		return Ending{}
	}
	e := Ending{Error: protocol.AsError(err).Detail, IsDamaged: metadamage.Of(err) != nil, IsDenied: errors.Is(err, fs.ErrPermission)}
	e.IsClone = errors.Is(err, metaserver.ErrCopy) || splitbrain.IsClone(err)
	e.IsRemoved = protocol.KindOf(err) == protocol.Removed
	e.IsCorrupt = protocol.KindOf(err) == protocol.Corrupt
	e.NeedsToken = errors.Is(err, joining.ErrNeedsToken) && !e.IsClone
	return e
}

// NewRecord returns the record of a run of this process.
func NewRecord(s Start) Record {
	return Record{Start: s, User: &disks.Owner{UID: os.Geteuid(), GID: os.Getegid()}}
}

// MakeAbsolute returns the absolute paths of names. A name stays as it is if the working directory is unknown.
func MakeAbsolute(names []string) (paths []string) {
	for _, name := range names {
		path, _ := filepath.Abs(name)
		paths = append(paths, cmp.Or(path, name))
	}
	return paths
}

// Describe returns the facts that need no look at the folders.
func (r Record) Describe() diagnosis.Machine {
	m := diagnosis.Machine{Place: r.Place, LastError: r.Error, IsClone: r.IsClone}
	if r.User != nil {
		m.User = r.User.String()
	}
	if r.Role == "" {
		r.describeServer(&m)
	} else {
		r.describeRole(&m)
	}
	m.Place.Hosts = namelist.Merge(r.Place.Hosts, []string{m.Name, m.Host})
	return m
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

// firstOf returns the first list that is not empty.
func firstOf(lists ...[]string) []string {
	at := slices.IndexFunc(lists, func(list []string) bool { return len(list) > 0 })
	return lists[max(at, 0)]
}
