package monitor

import (
	"cmp"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/server/diagnosis"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/internal/server/ports"
	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/internal/disk/hung"
	"github.com/ashlar/ashlar/protocol"
)

// A mistyped folder looks like that of a new store. Scripts start new stores too, so that is refused only if the
// clients of the old one would not notice (package machine). Otherwise a store that was served at the same address gets
// a reminder file beside its record, with the id of the new machine.

const (
	reminderSuffix = ".displaced"
	// maxDisplaced bounds the stores that one start names.
	maxDisplaced = 3
)

// FindDisplaced returns the servers that last ran at the address of s, and whose disks still exist, the most recent
// first. memory is the folder of their records.
func (s Start) FindDisplaced(memory string) (found []Record) {
	all := ListServers(memory)
	slices.SortFunc(all, func(a, b Record) int { return b.startedAt().Compare(a.startedAt()) })
	for _, r := range all {
		isSameAddress := r.machine.Host == s.Advertise && cmp.Or(r.BasePort, ports.DefaultBase) == s.BasePort
		if len(found) < maxDisplaced && isSameAddress && r.exists() {
			found = append(found, r)
		}
	}
	return found
}

// startedAt is only used to order advice. Each start writes the record.
func (r Record) startedAt() time.Time {
	info, err := os.Stat(r.machine.File)
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}

// exists reports whether a disk of the server is in its folder, hangs, or is not mounted where /etc/fstab has it.
func (r Record) exists() bool {
	return slices.ContainsFunc(r.machine.Disks, func(e disks.Entry) bool {
		f, err := hung.Call(new(hung.Guard), disks.Timeout, func() (disks.Folder, error) { return disks.Inspect(e.Path), nil })
		if f.Marker != nil {
			return f.Marker.Machine == r.machine.Machine
		}
		return err != nil || f.Unmounted != ""
	})
}

func (r Record) reminderFile() string {
	return strings.TrimSuffix(r.machine.File, ".json") + reminderSuffix
}

// MarkDisplaced records that the machine with this id begins a new store, for each result of FindDisplaced. Only advice
// depends on that, so a failure is ignored.
func (s Start) MarkDisplaced(memory string, id protocol.ID) {
	for _, r := range s.FindDisplaced(memory) {
		_ = durablefile.Replace(r.reminderFile(), []byte(id.String()))
	}
}

// isDisplacedBy reports whether the reminder of r names other.
func (r Record) isDisplacedBy(other Record) bool {
	id, _ := os.ReadFile(r.reminderFile())
	return string(id) == other.machine.Machine.String()
}

// findOtherStores returns the stores that the machine with this id has displaced, and the one that has displaced it,
// as far as they still exist.
func findOtherStores(memory string, id protocol.ID) (found []diagnosis.OtherStore) {
	all := ListServers(memory)
	at := slices.IndexFunc(all, func(r Record) bool { return r.machine.Machine == id })
	if at < 0 {
		return nil
	}
	own := all[at]
	for _, other := range all {
		switch {
		case other.isDisplacedBy(own) && other.exists():
			found = append(found, diagnosis.OtherStore{Folders: other.Folders, Reminder: other.reminderFile()})
		case own.isDisplacedBy(other) && other.exists():
			found = append(found, diagnosis.OtherStore{Folders: other.Folders, Reminder: own.reminderFile(), IsNewer: true})
		}
	}
	return found
}

// WarnOfDisplacedStores logs the stores that were served at this address before this one began.
func (m *Monitor) WarnOfDisplacedStores() {
	for _, store := range m.findOtherStores(m.server.ReadState().Disks) {
		if f := store.Judge(); !store.IsNewer {
			m.log.Warn(f.GetWhat(), "code", f.GetCode(), "next", f.GetNext())
		}
	}
}

func (m *Monitor) findOtherStores(set *disks.Set) []diagnosis.OtherStore {
	memory, id := set.Config().Memory, set.Record().Machine
	stores, _ := hung.Call(m.guards.Of(memory), disks.Timeout, func() ([]diagnosis.OtherStore, error) { return findOtherStores(memory, id), nil })
	return stores
}
