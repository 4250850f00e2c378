package monitor

import (
	"cmp"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/diagnosis"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/disks"
	"github.com/ashlar/ashlar/internal/cluster/splitbrain"
	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/internal/disk/mount"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/health/metadamage"
	"github.com/ashlar/ashlar/internal/text/namelist"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// roleFolder has the records of single roles, in the memory folder. Releases before 0.7 do not look into it.
	roleFolder = "roles"
	// startSuffix ends the name of the record of an `ashlar server`, which is beside the list of its disks.
	startSuffix = ".start"
	// refusedFile has the last failed start of an `ashlar server` that has no such list.
	refusedFile = "refused" + startSuffix
	// forgetAfter is how long a failed start by hand is reported, if that server has never served.
	forgetAfter = time.Hour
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
	// Each refusal of a certificate or a token names the flag that helps.
	isRefusal := slices.Contains([]protocol.Kind{protocol.InvalidArgument, protocol.Unauthorized}, protocol.KindOf(err))
	namesToken := strings.Contains(e.Error, "--token") || strings.Contains(e.Error, "join token")
	e.NeedsToken = isRefusal && namesToken && !e.IsClone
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

// recordFile repeats the user where release 0.7 has that of `ashlar server`.
type recordFile struct {
	Record
	UID int `json:"uid"`
	GID int `json:"gid"`
}

// Save writes the record of this process to its File. It blocks while that disk hangs.
func (r Record) Save() error {
	content, err := json.MarshalIndent(recordFile{r, r.User.UID, r.User.GID}, "", "  ")
	if err != nil {
		return err
	}
	return durablefile.Replace(r.File, content)
}

// readRecord returns the zero Record if the file cannot be read.
func readRecord(file string) Record {
	var f recordFile
	info, err := os.Stat(file)
	content, _ := os.ReadFile(file)
	if err != nil || json.Unmarshal(content, &f) != nil {
		return Record{}
	}
	f.File, f.saved = file, info.ModTime()
	f.User = cmp.Or(f.User, &disks.Owner{UID: f.UID, GID: f.GID})
	return f.Record
}

func (s Start) sharesFolder(other Start) bool {
	return slices.ContainsFunc(s.Folders, func(dir string) bool { return slices.Contains(other.Folders, dir) })
}

// isAbandoned reports whether the record is that of a failed first start which says nothing about the present: nobody
// has repeated it by hand, or the settings of its unit have changed since.
func (r Record) isAbandoned() bool {
	if r.HasServed {
		return false
	}
	if r.Place.Unit == nil {
		return time.Since(r.saved) > forgetAfter
	}
	settings, err := os.Stat(r.Place.Unit.EnvironmentFile)
	return err == nil && settings.ModTime().After(r.saved)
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

// firstOf returns the first list that is not empty.
func firstOf(lists ...[]string) []string {
	at := slices.IndexFunc(lists, func(list []string) bool { return len(list) > 0 })
	return lists[max(at, 0)]
}
