package machine

import (
	"cmp"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"

	"github.com/ashlar/ashlar/internal/advice"
	"github.com/ashlar/ashlar/internal/durablefile"
	"github.com/ashlar/ashlar/internal/fork"
	"github.com/ashlar/ashlar/internal/metadamage"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol"
)

// startSuffix ends the name of the file with a machine's last start, which is beside its record in Config.Memory.
const startSuffix = ".start"

// start says how a server was started, and why it has ended. It has no secret. Only advice depends on it, so a file
// that cannot be written or read is ignored.
type start struct {
	Folders   []string     `json:"folders"`
	Listen    string       `json:"listen,omitempty"`
	Advertise string       `json:"advertise,omitempty"`
	BasePort  int          `json:"base_port"`
	UID       int          `json:"uid"`
	GID       int          `json:"gid"`
	Place     advice.Place `json:"place"`
	Error     string       `json:"error,omitempty"`
	IsClone   bool         `json:"is_clone,omitempty"`
	IsDamaged bool         `json:"is_damaged,omitempty"`
}

func (c *Config) newStart() start {
	s := start{Listen: c.Listen, Advertise: cmp.Or(c.Advertise, c.Listen), BasePort: c.BasePort, UID: os.Geteuid(), GID: os.Getegid(), Place: c.Place}
	for _, dir := range c.Disks {
		s.Folders = append(s.Folders, dir.Path)
	}
	s.Folders = makeAbsolute(append(s.Folders, c.MetadataDirs...))
	return s
}

func makeAbsolute(names []string) (paths []string) {
	for _, name := range names {
		path, _ := filepath.Abs(name)
		paths = append(paths, cmp.Or(path, name))
	}
	return paths
}

func (s *start) setError(err error) {
	s.Error = protocol.AsError(err).Detail
	s.IsClone = errors.Is(err, metaserver.ErrCopy) || fork.IsClone(err)
	s.IsDamaged = metadamage.Of(err) != nil
}

func (s start) save(dir string, machine protocol.ID) {
	text, err := json.MarshalIndent(s, "", "  ")
	if err != nil || dir == "" || machine.IsZero() {
		return
	}
	awaitAtMost(diskTimeout, func() {
		_ = durablefile.MakeDir(dir)
		_ = durablefile.Replace(filepath.Join(dir, machine.String()+startSuffix), text)
	})
}

func (m memory) readStart() (s start) {
	text, _ := os.ReadFile(filepath.Join(filepath.Dir(m.file), m.Machine.String()+startSuffix))
	if json.Unmarshal(text, &s) != nil {
		return start{}
	}
	return s
}
