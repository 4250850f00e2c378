package store

import (
	"cmp"
	"errors"
	"log/slog"
	"slices"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/internal/disk/diskwatch"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/protocol"
)

// Condition describes the only disk of a stopped node.
type Condition struct {
	// Cluster and Node are zero if the marker is damaged.
	Cluster     protocol.ID
	Node        protocol.NodeID
	HighestSeen protocol.Version
	// IsClean means that the last process has closed the disk.
	IsClean bool
	// Repairs replace the files without which the disk does not open.
	Repairs []Repair
}

// Repair is the new content of a damaged or missing file. It loses no block.
type Repair struct {
	// Name is relative to the disk's folder. Content is nil for a folder.
	Name    string
	Content []byte
	Cause   error
}

// Examine reads the small files of a node's only disk, and changes nothing. A lost marker can be replaced if the caller
// knows the node's cluster and identity; otherwise these are zero.
func Examine(path string, keys atrest.Keys, cluster, identity protocol.ID) (c Condition, err error) {
	d := &disk{path: path, keys: keys, watcher: new(diskwatch.Watcher), log: slog.New(slog.DiscardHandler)}
	if err := d.openFolder(); err != nil {
		return c, err
	}
	defer d.fs.Close()
	slot, noAcks := readParsed(d, nameAcks, acksFileSize, parseAcks)
	m, noMarker := readParsed(d, nameMarker, maxMarker, parseMarker)
	for _, err := range []error{noAcks, noMarker} {
		if err != nil && !durable.IsAbsent(err) && protocol.KindOf(err) != protocol.Corrupt {
			return c, err
		}
	}
	if noMarker == nil && (!slices.Contains(m.Disks, m.Disk) || !identity.IsZero() && (m.Identity != identity || !m.Cluster.IsZero() && m.Cluster != cluster)) {
		noMarker = errors.New("its ids do not match those in the other files")
	}
	if noMarker == nil {
		c.Cluster, c.Node = m.Cluster, m.Node
	} else {
		if noAcks != nil || identity.IsZero() {
			return c, noMarker
		}
		if d.folder, err = atrest.OpenFolder(keyFiles{d}, keys); err != nil {
			return c, err
		}
		// Without its key files, an encrypted disk would pass for a plain one with corrupt blocks.
		if d.folder == nil && keys.Root != nil {
			return c, noMarker
		}
		m = marker{
			Format: chooseMarkerFormat(d.folder != nil, true), Key: d.key().ID(),
			Cluster: cluster, Identity: identity, Disk: slot.disk, Disks: []protocol.ID{slot.disk},
		}
		content, err := m.encode()
		if err != nil {
			return c, err
		}
		c.Repairs = append(c.Repairs, Repair{nameMarker, content, noMarker})
	}
	d.marker = m
	c.HighestSeen, c.IsClean = slot.highest, slot.clean
	var batches []batch
	if !slot.clean {
		if batches, _, err = d.readJournal(cmp.Or(slot.batch, 1)); err != nil {
			return c, err
		}
	}
	for _, b := range batches {
		c.HighestSeen = c.HighestSeen.Max(b.highest)
	}
	if noAcks != nil {
		c.Repairs = append(c.Repairs, Repair{nameAcks, acksAfterLoss(m.Disk, batches), noAcks})
	}
	for _, dir := range []string{dirTmp, dirQuarantine} {
		if _, err := d.fs.Stat(dir); durable.IsAbsent(err) {
			c.Repairs = append(c.Repairs, Repair{Name: dir, Cause: err})
		}
	}
	return c, nil
}

func readParsed[T any](d *disk, name string, limit int64, parse func([]byte) (T, error)) (value T, err error) {
	content, err := durable.ReadFile(d.fs, name, limit)
	if err != nil {
		return value, err
	}
	return parse(content)
}

// acksAfterLoss returns a counter file that makes the next start replay the last gapless run of batches, and count the
// block files. The count of acknowledgements can only be too low, which makes the leader verify all copies.
func acksAfterLoss(disk protocol.ID, batches []batch) []byte {
	t := tally{sequence: 1, disk: disk, batch: 1}
	for i, b := range batches {
		if i == 0 || b.number != batches[i-1].number+1 {
			t.batch = b.number
		}
	}
	content := make([]byte, acksFileSize)
	copy(content[acksSlotGap:], t.encode())
	return content
}
