package snapshots

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/metaserver/replica/bundle"
	"github.com/ashlar/ashlar/protocol"
)

// format is the layout of meta.json.
const format = 1

// Snapshot is the content of meta.json. Raft gets a part of it.
type Snapshot struct {
	Format  int         `json:"format"`
	ID      string      `json:"id"`
	Cluster protocol.ID `json:"cluster"`
	// Index and Term are those of the last entry that the snapshot covers. StateIndex and
	// StateTerm are those of the last entry that the state has applied. They may be lower,
	// because some entries are only for raft itself.
	Index      uint64 `json:"index"`
	Term       uint64 `json:"term"`
	StateIndex uint64 `json:"state_index"`
	StateTerm  uint64 `json:"state_term"`
	// Level is the feature level of the state; it is left out for level 1.
	Level uint32 `json:"feature_level,omitempty"`
	// Size is the stream's length in bytes.
	Size               int64    `json:"size"`
	Servers            []Server `json:"servers"`
	ConfigurationIndex uint64   `json:"configuration_index"`
	TakenUnixMS        int64    `json:"taken_unix_ms"`
	dir                string
}

// Server is one member of the group, as of the snapshot.
type Server struct {
	ID      string `json:"id"`
	Address string `json:"address"`
	Voter   bool   `json:"voter"`
}

// CheckpointDir returns the folder of the state's files. They are linked, copied or
// streamed, and never changed.
func (s Snapshot) CheckpointDir() string { return filepath.Join(s.dir, "checkpoint") }

func (s Snapshot) header() bundle.Header {
	return bundle.Header{Cluster: s.Cluster, Index: s.Index, Term: s.Term, StateIndex: s.StateIndex, StateTerm: s.StateTerm, Level: s.Level}
}

// setLevel sets the feature level. The form of meta.json omits level 1.
func (s *Snapshot) setLevel(level uint32) {
	if s.Level = 0; level > 1 {
		s.Level = level
	}
}

func (s Snapshot) meta() *raft.SnapshotMeta {
	return &raft.SnapshotMeta{
		Version: 1, ID: s.ID, Index: s.Index, Term: s.Term,
		Configuration: s.Configuration(), ConfigurationIndex: s.ConfigurationIndex, Size: s.Size,
	}
}

// Configuration returns Servers as a raft.Configuration. This configuration comes from the
// log entry at ConfigurationIndex, which was committed when the snapshot was made.
func (s Snapshot) Configuration() (c raft.Configuration) {
	for _, x := range s.Servers {
		server := raft.Server{ID: raft.ServerID(x.ID), Address: raft.ServerAddress(x.Address), Suffrage: raft.Nonvoter}
		if x.Voter {
			server.Suffrage = raft.Voter
		}
		c.Servers = append(c.Servers, server)
	}
	return c
}

func serversOf(c raft.Configuration) []Server {
	out := make([]Server, len(c.Servers))
	for i, s := range c.Servers {
		out[i] = Server{ID: string(s.ID), Address: string(s.Address), Voter: s.Suffrage == raft.Voter}
	}
	return out
}

func readMeta(dir string) (Snapshot, error) {
	b, err := os.ReadFile(filepath.Join(dir, "meta.json"))
	if err != nil {
		return Snapshot{}, fmt.Errorf("snapshot: %w", err)
	}
	one, err := parseMeta(b)
	if err != nil || one.ID != filepath.Base(dir) {
		return Snapshot{}, protocol.Errorf(protocol.Corrupt, "snapshot %s: broken meta.json: %v", filepath.Base(dir), err)
	}
	one.dir = dir
	return one, nil
}

// checksumLevel is the feature level from which meta.json has a checksum.
const checksumLevel = 6

// storedMeta is meta.json. Checksum is the CRC-32C of Snapshot as compact JSON.
type storedMeta struct {
	Snapshot
	Checksum *uint32 `json:"checksum,omitempty"`
}

func (s Snapshot) checksum() uint32 {
	b, _ := json.Marshal(s) // no field can fail
	return crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli))
}

func encodeMeta(one Snapshot) ([]byte, error) {
	stored := storedMeta{Snapshot: one}
	if one.Level >= checksumLevel {
		stored.Checksum = new(one.checksum())
	}
	return json.MarshalIndent(stored, "", "  ")
}

func parseMeta(b []byte) (Snapshot, error) {
	var one storedMeta
	if err := json.Unmarshal(b, &one); err != nil {
		return Snapshot{}, err
	}
	if one.Format != format {
		return Snapshot{}, fmt.Errorf("format %d, but this build needs %d", one.Format, format)
	}
	if one.Checksum != nil && *one.Checksum != one.checksum() {
		return Snapshot{}, errors.New("its checksum is wrong")
	}
	return one.Snapshot, nil
}
