package installation

import (
	"cmp"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"

	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/disks"
	"github.com/ashlar/ashlar/internal/advice"
	"github.com/ashlar/ashlar/internal/durablefile"
	"github.com/ashlar/ashlar/internal/metadamage"
	"github.com/ashlar/ashlar/internal/splitbrain"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol"
)

// startSuffix ends the name of the file with a machine's last start, which is beside its record in Config.Memory.
const startSuffix = ".start"

// Start says how a server was started, and why it has ended. It has no secret. Only advice depends on it, so a file
// that cannot be written or read is ignored.
type Start struct {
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

// MakeAbsolute returns the absolute paths of names. A name stays as it is if the working directory is unknown.
func MakeAbsolute(names []string) (paths []string) {
	for _, name := range names {
		path, _ := filepath.Abs(name)
		paths = append(paths, cmp.Or(path, name))
	}
	return paths
}

func (s *Start) setError(err error) {
	s.Error = protocol.AsError(err).Detail
	s.IsClone = errors.Is(err, metaserver.ErrCopy) || splitbrain.IsClone(err)
	s.IsDamaged = metadamage.Of(err) != nil
}

// Save keeps s in dir, beside the record of the machine with this id.
func (s Start) Save(dir string, id protocol.ID) {
	text, err := json.MarshalIndent(s, "", "  ")
	if err != nil || dir == "" || id.IsZero() {
		return
	}
	disks.AwaitAtMost(disks.Timeout, func() {
		_ = durablefile.MakeDir(dir)
		_ = durablefile.Replace(filepath.Join(dir, id.String()+startSuffix), text)
	})
}

func readStart(m disks.Remembered) (s Start) {
	text, _ := os.ReadFile(filepath.Join(filepath.Dir(m.File), m.Machine.String()+startSuffix))
	if json.Unmarshal(text, &s) != nil {
		return Start{}
	}
	return s
}

// isKnown reports whether s was read from a file, or describes this process.
func (s Start) isKnown() bool { return s.BasePort != 0 }
