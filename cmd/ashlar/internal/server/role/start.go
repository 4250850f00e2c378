package role

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/control"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/diagnosis"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/disks"
	"github.com/ashlar/ashlar/internal/advice"
	"github.com/ashlar/ashlar/internal/durablefile"
	"github.com/ashlar/ashlar/internal/hostport"
	"github.com/ashlar/ashlar/internal/hung"
	"github.com/ashlar/ashlar/internal/metadamage"
	"github.com/ashlar/ashlar/internal/mount"
	"github.com/ashlar/ashlar/internal/splitbrain"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// recordFolder has the records, in Config.Memory. Earlier releases do not look into it.
	recordFolder = "roles"
	// socketTimeout bounds a connection to a control socket.
	socketTimeout = time.Second
)

// Start says how a single role is started.
type Start struct {
	Role diagnosis.Role `json:"role"`
	// Folders are absolute. A gateway has none.
	Folders []string `json:"folders,omitempty"`
	// Listen is the host on which it listens, and Address where clients reach it.
	Listen  string `json:"listen,omitempty"`
	Address string `json:"address,omitempty"`
	// Endpoints are the client addresses of metaservers in its settings, and Join the admin addresses.
	Endpoints []string     `json:"endpoints,omitempty"`
	Join      []string     `json:"join,omitempty"`
	Place     advice.Place `json:"place"`
}

// record is what is known of the last run.
type record struct {
	Start
	// User is nil if no run is known.
	User *disks.Owner `json:"user"`
	membership
	ending

	// file is "" unless the record is saved.
	file  string
	saved time.Time
	// isListening means that the control socket accepts connections.
	isListening bool
	// isConfigured means that it was made from the settings of a unit.
	isConfigured bool
	// laterFolders are those of a later start at the same address.
	laterFolders []string
}

// membership outlasts the run, so that a missing disk can be told from a new one.
type membership struct {
	Cluster protocol.ID `json:"cluster,omitzero"`
	Member  string      `json:"member,omitempty"`
	Node    uint32      `json:"node,omitempty"`
	// Peers are the client addresses of the other metaservers, by the last status.
	Peers     []string `json:"peers,omitempty"`
	HasServed bool     `json:"has_served,omitempty"`
	// Mounts says where each folder was mounted.
	Mounts map[string]mount.Place `json:"mounts,omitempty"`
}

// ending describes the error that has ended the run.
type ending struct {
	Error      string `json:"error,omitempty"`
	IsClone    bool   `json:"is_clone,omitempty"`
	IsDamaged  bool   `json:"is_damaged,omitempty"`
	IsCorrupt  bool   `json:"is_corrupt,omitempty"`
	IsDenied   bool   `json:"is_denied,omitempty"`
	IsRemoved  bool   `json:"is_removed,omitempty"`
	NeedsToken bool   `json:"needs_token,omitempty"`
}

func describeEnding(err error) ending {
	if err == nil {
		return ending{}
	}
	e := ending{Error: protocol.AsError(err).Detail, IsDamaged: metadamage.Of(err) != nil, IsDenied: errors.Is(err, fs.ErrPermission)}
	e.IsClone = errors.Is(err, metaserver.ErrCopy) || splitbrain.IsClone(err)
	e.IsRemoved = protocol.KindOf(err) == protocol.Removed
	e.IsCorrupt = protocol.KindOf(err) == protocol.Corrupt
	// Each refusal of a certificate or a token names the flag that helps.
	isRefusal := slices.Contains([]protocol.Kind{protocol.InvalidArgument, protocol.Unauthorized}, protocol.KindOf(err))
	namesToken := strings.Contains(e.Error, "--token") || strings.Contains(e.Error, "join token")
	e.NeedsToken = isRefusal && namesToken && !e.IsClone
	return e
}

// nameRecord returns the file of the record. Two processes that can run at the same time get different ones.
func (s Start) nameRecord(memory string) string {
	key := s.Address
	if len(s.Folders) > 0 {
		key = slices.Min(s.Folders)
	}
	sum := sha256.Sum256([]byte(key))
	return filepath.Join(memory, recordFolder, fmt.Sprintf("%s-%x.json", s.Role, sum[:4]))
}

func (s Start) sharesFolder(other Start) bool {
	return slices.ContainsFunc(s.Folders, func(dir string) bool { return slices.Contains(other.Folders, dir) })
}

// isSameServer reports whether two starts are those of one server, unless both run.
func (s Start) isSameServer(other Start) bool {
	return s.Role == other.Role && (s.Role == diagnosis.Gateway || s.sharesFolder(other))
}

func (r record) save() error {
	content, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}
	return durablefile.Replace(r.file, content)
}

// readRecords skips the records that it cannot read. It blocks while their disk hangs.
func readRecords(memory string) (all []record) {
	dir := filepath.Join(memory, recordFolder)
	files, _ := os.ReadDir(dir)
	for _, f := range files {
		info, err := f.Info()
		if err != nil || filepath.Ext(f.Name()) != ".json" {
			continue
		}
		r := record{file: filepath.Join(dir, f.Name()), saved: info.ModTime()}
		content, _ := os.ReadFile(r.file)
		if json.Unmarshal(content, &r) == nil && r.Role != "" {
			r.isListening = mayListen(r.file)
			all = append(all, r)
		}
	}
	return all
}

// mayListen also is true if the disk hangs, because a connection changes the access time of the socket.
func mayListen(file string) bool {
	isListening, err := hung.Call(new(hung.Guard), socketTimeout, func() (bool, error) { return control.IsListening(file), nil })
	return isListening || err != nil
}

// describe returns the facts that need no look at the folders.
func (r record) describe() diagnosis.Machine {
	m := diagnosis.Machine{
		Process: diagnosis.Process{
			Role: r.Role, Address: r.Address, NeedsToken: r.NeedsToken, IsRemoved: r.IsRemoved, Record: r.file, LaterFolders: r.laterFolders,
		},
		Host: hostport.Host(r.Address), Cluster: r.Cluster, Place: r.Place, LastError: r.Error, IsClone: r.IsClone,
	}
	m.Name = m.Host
	if m.Host == "" || hostport.IsLoopback(m.Host) || net.ParseIP(m.Host).IsUnspecified() {
		m.Name, _ = os.Hostname() // it only labels messages
	}
	m.Place.Hosts = append(slices.Clip(m.Place.Hosts), m.Name)
	// The first start had flags that are not recorded, such as its token.
	if !r.HasServed {
		m.Place.ServerArgs = nil
	}
	if r.User != nil {
		m.User = r.User.String()
	}
	return m
}

// firstOf returns the first list that is not empty.
func firstOf(lists ...[]string) []string {
	at := slices.IndexFunc(lists, func(list []string) bool { return len(list) > 0 })
	return lists[max(at, 0)]
}
