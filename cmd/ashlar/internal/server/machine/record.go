package machine

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/ashlar/ashlar/internal/durablefile"
	"github.com/ashlar/ashlar/protocol"
)

// The names of the files and subfolders in a disk's top-level folder.
const (
	markerFile   = "ashlar-server.json"
	lockFile     = "ashlar-server.lock"
	calledFile   = "ashlar-called.txt"
	loginFile    = "login.pem"
	httpsFile    = "https.pem"
	joinKeyFile  = "join.key"
	blocksFolder = "blocks"
	metaFolder   = "meta"
)

const (
	// plainFormat and encryptedFormat are the marker formats of unencrypted and encrypted disks. All disks of a machine
	// with a metadata disk have markerFormat, because earlier releases would start without the metadata. Higher formats
	// are refused.
	plainFormat, encryptedFormat, markerFormat = 1, 2, 3
	// maxMarker bounds the size of a disk's marker file, in bytes, and maxLost the number of lost disks that it lists.
	maxMarker = 1 << 20
	maxLost   = 2 * maxDisks
)

// marker is the content of markerFile, as JSON.
type marker struct {
	Format int `json:"format"`
	// Disk is the id of the disk that holds this marker file. It is empty in the extra copy kept outside the disks
	// (Config.Memory).
	Disk string `json:"disk,omitempty"`
	// KeyID names the key of an encrypted disk.
	KeyID string `json:"encrypted_with_key,omitempty"`
	record
}

// record describes a machine.
type record struct {
	// Revision is incremented by every change to the record. A disk that was offline has a copy with a lower revision.
	Revision uint64      `json:"revision"`
	Machine  protocol.ID `json:"machine"`
	// Name is the zone of the blockservers, and the label of the metaservers.
	Name string `json:"name"`
	// Cluster is zero until the machine has founded or joined one.
	Cluster protocol.ID `json:"cluster,omitzero"`
	// Host is where other machines dialed this one at its last start.
	Host  string  `json:"host"`
	Disks []entry `json:"disks"`
	// Lost lists the disks that were declared permanently lost, oldest first.
	Lost []entry `json:"lost,omitempty"`
	// LostMachines lists the names in --lost that a start has acted on or ignored, so that a flag left in a script
	// does not remove a later machine of the same name.
	LostMachines []string `json:"lost_machines,omitempty"`
	// Restored and RestoreEnded identify the last restores started and completed on this machine, by recovery
	// generation (a counter that each restore raises). They keep a flag left in a script from repeating a restore.
	Restored     uint32 `json:"restored,omitempty"`
	RestoreEnded uint32 `json:"restore_ended,omitempty"`
	// Move is zero unless a metaserver's folder is on its way to another disk (move.go).
	Move move `json:"move,omitzero"`
	// LoginDisk is the disk whose blockserver the machine's client certificate is bound to (login.go).
	LoginDisk string `json:"login_disk,omitempty"`
	// OwesKey and OwesInvitation mean that the initial access key and the join token, respectively, have yet to be
	// shown to the operator.
	OwesKey        bool `json:"owes_key,omitempty"`
	OwesInvitation bool `json:"owes_invitation,omitempty"`
	// IsFilling means that a disk was added, and the cluster has not restored its redundancy since (filling.go).
	IsFilling bool `json:"filling,omitempty"`
	// hanging has the lost disks whose roles have not stopped yet, and may still hold their ports.
	hanging []entry
}

// entry describes a disk.
type entry struct {
	ID string `json:"id"`
	// Path is where the disk was last, and Mount the mount point of its file system.
	Path  string `json:"path"`
	Mount string `json:"mount"`
	// Slot determines the blockserver's port. Node is the blockserver's node number; 0 until it has registered, and
	// after a lost disk has been removed from the cluster.
	Slot int    `json:"slot"`
	Node uint32 `json:"node,omitempty"`
	// MetadataOnly says that the disk has no blockserver, so Slot means nothing (metadatadisk.go).
	MetadataOnly bool `json:"metadata_only,omitempty"`
	// Meta is zero unless the disk has a metaserver.
	Meta metaEntry `json:"metaserver,omitzero"`
	// Replaced marks an unencrypted disk that encrypted ones have replaced (convert.go), or a metadata disk that the
	// machine no longer uses.
	Replaced bool `json:"replaced,omitempty"`
	// HasSuccessor marks a missing disk whose folder another disk has taken (predecessor.go).
	HasSuccessor bool `json:"has_successor,omitempty"`
}

type metaEntry struct {
	// Number is the metaserver's index on this machine, starting at 1. It determines the metaserver's ports.
	Number int    `json:"number"`
	ID     string `json:"id,omitempty"`
	// isRetired is set if the metaserver has left the Raft group while its disk was failed (spare.go).
	isRetired bool
}

func (r record) clone() record {
	r.Disks, r.Lost, r.LostMachines = slices.Clone(r.Disks), slices.Clone(r.Lost), slices.Clone(r.LostMachines)
	r.hanging = slices.Clone(r.hanging)
	return r
}

// find returns the entry with this id; nil if there is none.
func find(entries []entry, id string) *entry {
	if at := slices.IndexFunc(entries, func(e entry) bool { return e.ID == id }); at >= 0 {
		return &entries[at]
	}
	return nil
}

// disk returns the entry of a disk that this process has used. A role that hangs may outlast its disk's entry. It then
// gets one that is not part of the record.
func (r *record) disk(id string) *entry {
	if e := find(r.Disks, id); e != nil {
		return e
	}
	return &entry{ID: id}
}

// formerDisk returns the disk that was last at path; nil if there was none.
func (r *record) formerDisk(path string) *entry {
	for _, e := range slices.Backward(slices.Concat(r.Lost, r.Disks)) {
		if e.Path == path {
			return &e
		}
	}
	return nil
}

// freeSlot returns the lowest blockserver port index that no current disk uses, nor a lost one still in the cluster; -1
// if there is none.
func (r *record) freeSlot() int {
	for slot := range maxDisks {
		if !slices.ContainsFunc(slices.Concat(r.Disks, r.hanging), func(e entry) bool { return e.Slot == slot && !e.MetadataOnly }) &&
			!slices.ContainsFunc(r.Lost, func(e entry) bool { return e.Slot == slot && e.Node != 0 }) {
			return slot
		}
	}
	return -1
}

// freeMetaNumber returns the lowest metaserver number not assigned to any disk; 0 if all are taken.
func (r *record) freeMetaNumber() int {
	for number := 1; number <= maxMetaNumber; number++ {
		if !slices.ContainsFunc(slices.Concat(r.Disks, r.hanging), func(e entry) bool { return e.Meta.Number == number }) {
			return number
		}
	}
	return 0
}

// readMarker returns an error that wraps fs.ErrNotExist if there is no such file.
func readMarker(path string) (*marker, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, protocol.Errorf(protocol.Disk, "%w", err)
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxMarker))
	if err != nil {
		return nil, protocol.Errorf(protocol.Disk, "%w", err)
	}
	m, err := parseMarker(text)
	if err != nil {
		return nil, protocol.Errorf(protocol.KindOf(err), "%s %s", path, protocol.AsError(err).Detail)
	}
	return m, nil
}

func parseMarker(text []byte) (*marker, error) {
	if fields, _, has := bytes.Cut(text, []byte(checksumField)); has && !bytes.Equal(appendChecksum(fields), text) {
		return nil, protocol.Errorf(protocol.Corrupt, "is damaged: its checksum is wrong")
	}
	m := &marker{}
	err := json.Unmarshal(text, m)
	isBad := func(e entry) bool {
		return e.ID == "" || e.Slot < 0 || e.Slot >= maxDisks || e.Meta.Number < 0 || e.Meta.Number > maxMetaservers
	}
	isBadMove := m.Move != move{} && (m.Move.From == m.Move.To || find(m.Disks, m.Move.From) == nil || find(m.Disks, m.Move.To) == nil)
	switch {
	case m.Format > markerFormat:
		return nil, protocol.Errorf(protocol.Unsupported, "has format %d, and this build knows %d; start the release that used the disk last, or a newer one",
			m.Format, markerFormat)
	case err != nil:
		return nil, protocol.Errorf(protocol.Corrupt, "is damaged: %w", err)
	case m.Format < 1 || m.Machine.IsZero() || m.Name == "" || slices.ContainsFunc(m.Disks, isBad) || isBadMove:
		return nil, protocol.Errorf(protocol.Corrupt, "is damaged: it does not describe a machine")
	}
	return m, nil
}

func (r record) write(path, disk string) error {
	return marker{Format: plainFormat, Disk: disk, record: r}.save(path)
}

// newMarker returns the marker of a disk. keyID is "" unless the disk is encrypted.
func newMarker(r record, disk, keyID string) marker {
	m := marker{Format: plainFormat, Disk: disk, KeyID: keyID, record: r}
	if keyID != "" {
		m.Format = encryptedFormat
	}
	if len(metadataDisks(r.Disks, nil)) > 0 {
		m.Format = markerFormat
	}
	return m
}

func (d *disk) writeMarker(r record) error {
	err := newMarker(r, d.id, d.key().ID()).save(d.file(markerFile))
	if err == nil {
		d.revision.Store(r.Revision)
	}
	return err
}

// checksumField ends a marker, and has the CRC-32 of the text before it. Releases before 0.6 ignore it and write none.
const checksumField = ",\n  \"checksum\": "

func appendChecksum(fields []byte) []byte {
	return fmt.Appendf(slices.Clip(fields), "%s\"%08x\"\n}\n", checksumField, crc32.ChecksumIEEE(fields))
}

func (m marker) encode() ([]byte, error) {
	text, err := json.MarshalIndent(m, "", "  ")
	return appendChecksum(bytes.TrimSuffix(text, []byte("\n}"))), err
}

func (m marker) save(path string) error {
	text, err := m.encode()
	if err == nil {
		err = durablefile.Replace(path, text)
	}
	if err != nil {
		return protocol.Errorf(protocol.Disk, "%w", err)
	}
	return nil
}

// memory is an extra copy of a machine record, kept outside the disks in the directory Config.Memory.
type memory struct {
	file string
	record
}

// recall reads the extra copies of machine records in dir. They only serve additional safety checks, so unreadable ones
// are ignored.
func recall(dir string) (all []memory) {
	files, _ := os.ReadDir(dir)
	for _, f := range files {
		path := filepath.Join(dir, f.Name())
		if m, err := readMarker(path); err == nil && filepath.Ext(path) == ".json" {
			all = append(all, memory{path, m.record})
		}
	}
	return all
}

// remember saves r in dir, and deletes the records of machines whose folders now all belong to r.
func (r record) remember(dir string) error {
	if dir == "" || r.Cluster.IsZero() {
		return nil
	}
	if err := durablefile.MakeDir(dir); err != nil {
		return err
	}
	for _, old := range recall(dir) {
		isElsewhere := func(e entry) bool { return r.formerDisk(e.Path) == nil }
		if old.Machine != r.Machine && !slices.ContainsFunc(old.Disks, isElsewhere) {
			if err := os.Remove(old.file); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
	}
	return r.write(filepath.Join(dir, r.Machine.String()+".json"), "")
}

// GrowthFileName is the file with the samples of the console's capacity forecast. It is a dotfile, so a folder still
// counts as empty if the file was written there while the disk was unmounted.
const GrowthFileName = ".growth.json"
