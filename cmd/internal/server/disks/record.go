package disks

import (
	"cmp"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/cmd/internal/server/ports"
	"github.com/ashlar/ashlar/internal/disk/mount"
	"github.com/ashlar/ashlar/internal/text/namelist"
	"github.com/ashlar/ashlar/protocol"
)

// Record describes a machine.
type Record struct {
	// Revision is incremented by every change to the record. A disk that was offline has a copy with a lower revision.
	Revision uint64      `json:"revision"`
	Machine  protocol.ID `json:"machine"`
	// Name is the machine of the blockservers, and the label of the metaservers.
	Name string `json:"name"`
	// OtherZone is the zone of the blockservers, unless that is Name. See marker.OwnName for how it is stored.
	OtherZone string `json:"-"`
	// WantsZoneAsName means that the zone has changed, and the machine takes its name if no other machine has it.
	WantsZoneAsName bool `json:"wants_zone_as_name,omitempty"`
	// Cluster is zero until the machine has founded or joined one.
	Cluster protocol.ID `json:"cluster,omitzero"`
	// Host is where other machines dialed this one at its last start.
	Host  string  `json:"host"`
	Disks []Entry `json:"disks"`
	// Lost lists the disks that were declared permanently lost, oldest first.
	Lost []Entry `json:"lost,omitempty"`
	// LostMachines lists the names in --lost that a start has acted on or ignored, so that a flag left in a script
	// does not remove a later machine of the same name.
	LostMachines []string `json:"lost_machines,omitempty"`
	// Restored and RestoreEnded identify the last restores started and completed on this machine, by recovery
	// generation (a counter that each restore raises). They keep a flag left in a script from repeating a restore.
	Restored     uint32 `json:"restored,omitempty"`
	RestoreEnded uint32 `json:"restore_ended,omitempty"`
	// Move is zero unless a metaserver's folder is on its way to another disk (move.go).
	Move Move `json:"move,omitzero"`
	// LoginDisk is the disk whose blockserver the machine's client certificate is bound to (login.go).
	LoginDisk string `json:"login_disk,omitempty"`
	// FormerLogins has the ids of replaced logins that a disk may still hold. OwesRevocation means that a disk has left
	// the machine, so that the login must be replaced, and these must be revoked (login.go).
	FormerLogins   []protocol.ID `json:"former_logins,omitempty"`
	OwesRevocation bool          `json:"owes_revocation,omitempty"`
	// OwesKey and OwesInvitation mean that the initial access key and the join token, respectively, have yet to be
	// shown to the operator.
	OwesKey        bool `json:"owes_key,omitempty"`
	OwesInvitation bool `json:"owes_invitation,omitempty"`
	// IsFilling means that a disk was added, and the cluster has not restored its redundancy since.
	IsFilling bool `json:"filling,omitempty"`
	// hanging has the lost disks whose roles have not stopped yet, and may still hold their ports.
	hanging []Entry
}

// Entry describes a disk.
type Entry struct {
	ID string `json:"id"`
	// Path is where the disk was last, and Mount the mount point of its file system.
	Path  string `json:"path"`
	Mount string `json:"mount"`
	// Source is what was mounted there. An old marker lacks it.
	Source mount.Source `json:"source,omitempty"`
	// Slot determines the blockserver's port. Node is the blockserver's node number; 0 until it has registered, and
	// after a lost disk has been removed from the cluster.
	Slot int    `json:"slot"`
	Node uint32 `json:"node,omitempty"`
	// MetadataOnly says that the disk has no blockserver, so Slot means nothing (metadata.go).
	MetadataOnly bool `json:"metadata_only,omitempty"`
	// Meta is zero unless the disk has a metaserver.
	Meta MetaEntry `json:"metaserver,omitzero"`
	// Replaced marks an unencrypted disk that encrypted ones have replaced, or a metadata disk that the
	// machine no longer uses.
	Replaced bool `json:"replaced,omitempty"`
	// HasSuccessor marks a missing disk whose folder another disk has taken. Only release 0.6 let that happen.
	HasSuccessor bool `json:"has_successor,omitempty"`
}

// MetaEntry describes the metaserver of a disk.
type MetaEntry struct {
	// Number is the metaserver's index on this machine, starting at 1. It determines the metaserver's ports.
	Number int    `json:"number"`
	ID     string `json:"id,omitempty"`
	// IsRetired is set if the metaserver has left the Raft group while its disk was failed.
	IsRetired bool `json:"-"`
}

// MarshalJSON omits numbers above MaxMetaservers, and those of retired metaservers. So
// the next start gives a spare the ports of its predecessor.
func (e MetaEntry) MarshalJSON() ([]byte, error) {
	if e.Number > ports.MaxMetaservers || e.IsRetired {
		e.Number = 0
	}
	type stored MetaEntry
	return json.Marshal(stored(e))
}

// Max bounds the disks of a machine.
const Max = protocol.MaxDisks

// Clone returns a copy that shares no slice with r.
func (r Record) Clone() Record {
	r.Disks, r.Lost, r.LostMachines = slices.Clone(r.Disks), slices.Clone(r.Lost), slices.Clone(r.LostMachines)
	r.hanging, r.FormerLogins = slices.Clone(r.hanging), slices.Clone(r.FormerLogins)
	return r
}

// Zone returns the zone of the blockservers.
func (r Record) Zone() string { return cmp.Or(r.OtherZone, r.Name) }

// SetNames sets the name and the zone of the machine.
func (r *Record) SetNames(name, zone string) {
	r.Name, r.OtherZone = name, zone
	if zone == name {
		r.OtherZone = ""
	}
}

// Describe names the machine and its cluster in a message.
func (r Record) Describe() string {
	return fmt.Sprintf("the machine %s (%s) in cluster %s", r.Name, r.Machine.String()[:8], r.Cluster)
}

// Entry returns the entry of a disk that this process has used. A role that hangs may outlast its disk's entry. It then
// gets one that is not part of the record.
func (r Record) Entry(id string) *Entry {
	if e := FindEntry(r.Disks, id); e != nil {
		return e
	}
	return &Entry{ID: id}
}

// FormerDisk returns the disk that was last at path; nil if there was none.
func (r Record) FormerDisk(path string) *Entry {
	for _, e := range slices.Backward(slices.Concat(r.Lost, r.Disks)) {
		if e.Path == path {
			return &e
		}
	}
	return nil
}

// FindNamed returns the disk with this id, or else the one in this folder that has a successor, or else the last one
// there; nil if there is none.
func (r Record) FindNamed(name string) *Entry {
	all := slices.Concat(r.Disks, r.Lost)
	if e := FindEntry(all, name); e != nil {
		return e
	}
	if at := slices.IndexFunc(r.Disks, func(e Entry) bool { return e.HasSuccessor && e.Path == name }); at >= 0 {
		return &r.Disks[at]
	}
	if filepath.Base(name) == BlocksFolder && r.FormerDisk(name) == nil { // as `ashlar disk list` prints it
		if e := r.FindNamed(filepath.Dir(name)); e != nil && e.Path == filepath.Dir(name) {
			return e
		}
	}
	// The folder is often one below the mount point, as with `ashlar minio`.
	var below []string
	for _, e := range all {
		if filepath.Dir(e.Path) == name {
			below = namelist.Merge(below, []string{e.Path})
		}
	}
	if e := r.FormerDisk(name); e != nil || len(below) != 1 {
		return e
	}
	return r.FormerDisk(below[0])
}

// IsHanging reports whether a lost disk has roles that have not stopped yet.
func (r Record) IsHanging(id string) bool { return FindEntry(r.hanging, id) != nil }

// HasHangingMetaserver reports whether the metaserver of a lost disk at path may still wake up. It opens and deletes
// files by their paths, so no other one may use that folder until then.
func (r Record) HasHangingMetaserver(path string) bool {
	return slices.ContainsFunc(r.hanging, func(e Entry) bool { return e.Path == path && e.Meta.Number != 0 })
}

// FreeSlot returns the lowest blockserver port index that no current disk uses, nor a lost one still in the cluster; -1
// if there is none.
func (r Record) FreeSlot() int {
	for slot := range Max {
		if !slices.ContainsFunc(slices.Concat(r.Disks, r.hanging), func(e Entry) bool { return e.Slot == slot && !e.MetadataOnly }) &&
			!slices.ContainsFunc(r.Lost, func(e Entry) bool { return e.Slot == slot && e.Node != 0 }) {
			return slot
		}
	}
	return -1
}

// FreeMetaNumber returns the lowest metaserver number not assigned to any disk; 0 if all are taken.
func (r Record) FreeMetaNumber() int {
	for number := 1; number <= ports.MaxMetaNumber; number++ {
		if !slices.ContainsFunc(slices.Concat(r.Disks, r.hanging), func(e Entry) bool { return e.Meta.Number == number }) {
			return number
		}
	}
	return 0
}

// HasRoomForMetaserver reports whether fewer than MaxMetaservers disks have one. The replaceable disks do not count.
func (r Record) HasRoomForMetaserver(replaceable []string) bool {
	count := 0
	for _, e := range r.Disks {
		if e.Meta.Number != 0 && !slices.Contains(replaceable, e.ID) {
			count++
		}
	}
	return count < ports.MaxMetaservers && r.FreeMetaNumber() != 0
}

// GiveUp moves a disk to the list of lost disks. It ignores an id that is not in Disks.
func (r *Record) GiveUp(id string) {
	if FindEntry(r.Disks, id) == nil {
		return
	}
	r.abandonLogin()
	r.Lost = append(r.Lost, *FindEntry(r.Disks, id))
	r.Lost = r.Lost[max(0, len(r.Lost)-maxLost):]
	r.Disks = slices.DeleteFunc(r.Disks, func(e Entry) bool { return e.ID == id })
}

// forgetReplaced moves the replaced disks to the list of lost disks.
func (r *Record) forgetReplaced() {
	for _, e := range r.Disks {
		if e.Replaced {
			e.Node, e.Meta = 0, MetaEntry{}
			r.Lost = append(r.Lost, e)
		}
	}
	r.Disks = slices.DeleteFunc(r.Disks, func(e Entry) bool { return e.Replaced })
	r.Lost = r.Lost[max(0, len(r.Lost)-maxLost):]
}

// NoteFound records where a known disk is. If it has returned to the folder of its successor, they change roles.
func (r *Record) NoteFound(f Folder) {
	found := r.Entry(f.Marker.Disk)
	for i, e := range r.Disks {
		if found.HasSuccessor && found.Path == f.Path && e.Path == f.Path {
			r.Disks[i].HasSuccessor, r.IsFilling = true, true
		}
	}
	found.Path, found.Mount, found.HasSuccessor = f.Path, f.Mount, false
}

// FindEntry returns the entry with this id; nil if there is none.
func FindEntry(entries []Entry, id string) *Entry {
	if at := slices.IndexFunc(entries, func(e Entry) bool { return e.ID == id }); at >= 0 {
		return &entries[at]
	}
	return nil
}

// ListMetadataDisks returns the entries of metadata-only disks, except those whose ids are in lost.
func ListMetadataDisks(entries []Entry, lost []string) []Entry {
	return slices.DeleteFunc(slices.Clone(entries), func(e Entry) bool { return !e.MetadataOnly || slices.Contains(lost, e.ID) })
}

// Describe names disks in a message, with their ids and folders.
func Describe(disks []Entry) string {
	var all []string
	for _, e := range disks {
		all = append(all, "disk "+e.ID+" ("+e.Path+")")
	}
	return strings.Join(all, " and ")
}

// ListIDs returns the ids of these disks.
func ListIDs(disks []Entry) (ids []string) {
	for _, e := range disks {
		ids = append(ids, e.ID)
	}
	return ids
}

// IDSize is the size of a disk's id, in bytes. It is small because operators type the id.
const IDSize = 4

// IsID reports whether name has the form of a disk's id.
func IsID(name string) bool {
	id, err := hex.DecodeString(name)
	return err == nil && len(id) == IDSize
}
