package apply

import (
	"context"
	"os"
	"path/filepath"
	"strings"

	"github.com/ashlar/ashlar/client"
)

// Source says who declares something.
type Source struct {
	// Name is the identity of the source, such as the result of IdentifyFile. A source without one ends nothing.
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
	// be older. A line is new only if it differs from both.
	latest, own *statements
}

// Recall reads the memory for an import, which has no statements of its own because it declares only entries.
func Recall(ctx context.Context, c *client.Client, source Source) (*Memory, error) {
	return recall(ctx, c, source, "")
}

func recall(ctx context.Context, c *client.Client, source Source, ownList string) (m *Memory, err error) {
	m = &Memory{source: source}
	if source.Name != "" {
		m.id = digest(source.Name)
	}
	if m.own, err = loadStatements(ctx, c, ownList); err == nil {
		m.latest, err = loadStatements(ctx, c, "latest")
	}
	return m, err
}

func (s *Setup) recall(ctx context.Context, c *client.Client) (*Memory, error) {
	ownList := ""
	if s.Source.Name != "" || s.Source.Machine != "" {
		ownList = digest(s.Source.Machine + "\x00" + s.Source.Name)
	}
	return recall(ctx, c, s.Source, ownList)
}

// WasDeclared reports whether a source has declared the entry, and has not removed it.
func (m *Memory) WasDeclared(e Entry) bool { return m.repeats(line{e, exists}, digest("")) }

func (m *Memory) repeats(l line, value string) bool {
	return m.own.get(l).value == value || m.latest.get(l).value == value
}

// isFirstStart reports whether a server has never applied this source, as after an upgrade from a release without a memory.
func (m *Memory) isFirstStart() bool { return m.source.Machine != "" && len(m.own.records) == 0 }

// mayBeOld reports whether the source may have declared the entry before anything was remembered.
func (m *Memory) mayBeOld(e Entry) bool { return m.isFirstStart() && !m.latest.knows(e) }
