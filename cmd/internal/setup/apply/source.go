package apply

import (
	"context"
	"os"
	"path/filepath"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/cluster/featurelevel"
	"github.com/ashlar/ashlar/protocol"
)

// Source says who declares something.
type Source struct {
	// Name is the identity of the source, such as the field source of a file, or else the result of IdentifyFile.
	// A source without one ends nothing.
	Name string
	// Machine is set if a server applies the source at its start.
	Machine string
	// KeyInUse is the id of the caller's key, which a removal does not end.
	KeyInUse string
	// Overwrites also applies the unchanged lines, and the removals of a source that seems to be mistaken.
	Overwrites bool
}

// IdentifyFile returns the absolute path of a file, or "" for a name such as /dev/stdin, which any content can have. It
// follows no symbolic link, because Kubernetes changes their targets with the content.
func IdentifyFile(path string) string {
	info, err := os.Stat(path)
	absolute, _ := filepath.Abs(path)
	isDescriptor := absolute == "/dev/stdin" || strings.HasPrefix(absolute, "/dev/fd/") || strings.HasPrefix(absolute, "/proc/")
	if err != nil || isDescriptor || info.Mode()&os.ModeNamedPipe != 0 {
		return ""
	}
	return absolute
}

// AtStartOf returns s as the server of a machine applies it.
func (s *Setup) AtStartOf(machine string) *Setup {
	s = new(*s)
	s.Source.Machine = machine
	return s
}

// Memory has what a source and all others have declared before.
type Memory struct {
	source Source
	// id stands for the source in statements. It is empty if the source has no name.
	id string
	// latest has the newest statement of any source for each line. own has those of this source on this machine, which may
	// be older. A line is new only if it differs from both. firstKeys has the first key of each machine.
	latest, own, firstKeys statements
	// obstacle says why nothing is remembered, if so. The lists are then empty, and are not stored.
	obstacle string
}

// CanRemember reports whether the cluster has the feature level for a Memory.
func CanRemember(ctx context.Context, c *client.Client) (bool, error) {
	status, err := c.Status(ctx)
	return status.GetFeatureLevel() >= featurelevel.SourceMemory, err
}

// Recall reads the memory for an import, which has no statements of its own because it declares only entries.
func Recall(ctx context.Context, c *client.Client, source Source) (*Memory, error) {
	m := &Memory{source: source}
	if source.Name != "" {
		m.id = digest(source.Name)
	}
	can, err := CanRemember(ctx, c)
	if err == nil && !can {
		m.obstacle = "until the upgrade is finalized"
		return m, nil
	}
	if err == nil {
		err = m.latest.load(ctx, c, "latest")
	}
	if protocol.KindOf(err) == protocol.Unauthorized {
		m.obstacle = "for a caller who is no operator"
		return m, nil
	}
	return m, err
}

func (s *Setup) recall(ctx context.Context, c *client.Client) (*Memory, error) {
	m, err := Recall(ctx, c, s.Source)
	if err != nil || m.obstacle != "" || s.Source.Name == "" && s.Source.Machine == "" {
		return m, err
	}
	if s.Source.Machine != "" {
		if err := m.firstKeys.load(ctx, c, "first-keys"); err != nil {
			return nil, err
		}
	}
	return m, m.own.load(ctx, c, digest(s.Source.Machine+"\x00"+s.Source.Name))
}

// WasDeclared reports whether a source has declared the entry, and has not removed it.
func (m *Memory) WasDeclared(e Entry) bool { return m.repeats(line{e, exists}, digest("")) }

func (m *Memory) repeats(l line, value string) bool {
	return m.own.get(l).value == value || m.latest.get(l).value == value
}

// isFirstStart reports whether nothing is remembered of this source on a starting machine. Any of its lines may then be old.
func (m *Memory) isFirstStart() bool { return m.source.Machine != "" && len(m.own.records) == 0 }
