package installation

import (
	"cmp"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/diagnosis"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/ports"
	"github.com/ashlar/ashlar/internal/durablefile"
	"github.com/ashlar/ashlar/internal/hung"
	"github.com/ashlar/ashlar/protocol"
)

// A mistyped folder looks like that of a new store. Scripts start new stores too, so that is not refused. Instead, a
// store that was served at the same address gets a reminder file beside its record, with the id of the new machine.

const (
	reminderSuffix = ".displaced"
	// maxDisplaced bounds the stores that one start names.
	maxDisplaced = 3
)

// FindDisplaced returns the servers that last ran at the address of s, and whose disks still exist, the most recent
// first. memory is the folder of their records.
func (s Start) FindDisplaced(memory string) (found []*Installation) {
	all := List(memory)
	slices.SortFunc(all, func(a, b *Installation) int { return b.startedAt().Compare(a.startedAt()) })
	for _, in := range all {
		isSameAddress := in.memory.Host == s.Advertise && cmp.Or(in.start.BasePort, ports.DefaultBase) == s.BasePort
		if len(found) < maxDisplaced && isSameAddress && in.exists() {
			found = append(found, in)
		}
	}
	return found
}

// startedAt is only used to order advice. Each start writes the record.
func (in *Installation) startedAt() time.Time {
	info, err := os.Stat(in.memory.File)
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}

// exists reports whether a disk of the server is in its folder, hangs, or is not mounted where /etc/fstab has it.
func (in *Installation) exists() bool {
	return slices.ContainsFunc(in.memory.Disks, func(e disks.Entry) bool {
		f, err := hung.Call(in.guards.Of(e.Path), disks.Timeout, func() (disks.Folder, error) { return disks.Inspect(e.Path), nil })
		if f.Marker != nil {
			return f.Marker.Machine == in.memory.Machine
		}
		return err != nil || f.Unmounted != ""
	})
}

func (in *Installation) reminderFile() string {
	return strings.TrimSuffix(in.memory.File, ".json") + reminderSuffix
}

// MarkDisplaced records that the machine with this id begins a new store, for each result of FindDisplaced. Only advice
// depends on that, so a failure is ignored.
func (s Start) MarkDisplaced(memory string, id protocol.ID) {
	for _, in := range s.FindDisplaced(memory) {
		_ = durablefile.Replace(in.reminderFile(), []byte(id.String()))
	}
}

// isDisplacedBy reports whether the reminder of in names other.
func (in *Installation) isDisplacedBy(other *Installation) bool {
	id, _ := os.ReadFile(in.reminderFile())
	return string(id) == other.memory.Machine.String()
}

// FindOtherStores returns the stores that the machine with this id has displaced, and the one that has displaced it,
// as far as they still exist.
func FindOtherStores(memory string, id protocol.ID) (found []diagnosis.OtherStore) {
	all := List(memory)
	at := slices.IndexFunc(all, func(in *Installation) bool { return in.memory.Machine == id })
	if at < 0 {
		return nil
	}
	own := all[at]
	for _, other := range all {
		switch {
		case other.isDisplacedBy(own) && other.exists():
			found = append(found, diagnosis.OtherStore{Folders: other.Folders(), Reminder: other.reminderFile()})
		case own.isDisplacedBy(other) && other.exists():
			found = append(found, diagnosis.OtherStore{Folders: other.Folders(), Reminder: own.reminderFile(), IsNewer: true})
		}
	}
	return found
}
