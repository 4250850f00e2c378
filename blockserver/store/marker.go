package store

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"slices"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// A disk that never had a journal has format 1. An older version of Ashlar knows only that
	// format. It refuses a disk with a journal, because it would miss the blocks that are only
	// in the journal.
	markerFormat = 2
	// An encrypted disk has format 3. An older version would take its block files for corrupt.
	encryptedMarkerFormat = 3
	// A disk that may have block files with an index has format 4, or 5 if it is encrypted.
	indexedMarkerFormat          = 4
	encryptedIndexedMarkerFormat = 5
	maxMarker                    = 64 << 10
)

// marker is the content of data/ashlar-disk.json. It says which node the disk belongs to. A
// folder without this file, or with the marker of another node, is not a disk of this node.
type marker struct {
	Format int `json:"format"`
	// Disk is the id of this disk and Identity the id of the node. They never change.
	Disk     protocol.ID `json:"disk"`
	Identity protocol.ID `json:"identity"`
	// Cluster and Node are zero until the node was registered for the first time.
	Cluster protocol.ID     `json:"cluster,omitzero"`
	Node    protocol.NodeID `json:"node,omitzero"`
	// Disks lists all disks of the node, as known when this file was written. If the folder of one of them is empty,
	// that disk is missing: it may be unmounted.
	Disks []protocol.ID `json:"disks"`
	// Key is the id of the folder key, if the disk is encrypted.
	Key string `json:"key,omitempty"`
}

func chooseMarkerFormat(encrypted, indexed bool) int {
	switch {
	case encrypted && indexed:
		return encryptedIndexedMarkerFormat
	case encrypted:
		return encryptedMarkerFormat
	case indexed:
		return indexedMarkerFormat
	}
	return markerFormat
}

func (m marker) isIndexed() bool { return m.Format >= indexedMarkerFormat }

// isRemoved reports whether the marker lists only the node's other disks (drain.go).
func (m marker) isRemoved() bool { return len(m.Disks) > 0 && !slices.Contains(m.Disks, m.Disk) }

func (m marker) encode() ([]byte, error) {
	b, err := json.MarshalIndent(m, "", "  ")
	return append(b, '\n'), err
}

func (m marker) equal(o marker) bool {
	return m.Format == o.Format && m.Disk == o.Disk && m.Identity == o.Identity &&
		m.Cluster == o.Cluster && m.Node == o.Node && slices.Equal(m.Disks, o.Disks)
}

// parseMarker reads a marker. It returns Corrupt for anything else, and Unsupported for a
// later format.
func parseMarker(content []byte) (marker, error) {
	var probe struct {
		Format int `json:"format"`
	}
	if err := json.Unmarshal(content, &probe); err != nil {
		return marker{}, protocol.Errorf(protocol.Corrupt, "%s is unreadable: %v", nameMarker, err)
	}
	if probe.Format < 1 || probe.Format > encryptedIndexedMarkerFormat {
		return marker{}, protocol.Errorf(protocol.Unsupported, "%s has format %d; this program reads formats 1 to %d, so use a later release",
			nameMarker, probe.Format, encryptedIndexedMarkerFormat)
	}
	var m marker
	dec := json.NewDecoder(bytes.NewReader(content))
	dec.DisallowUnknownFields()
	if err := dec.Decode(&m); err != nil {
		return marker{}, protocol.Errorf(protocol.Corrupt, "%s is unreadable: %v", nameMarker, err)
	}
	if _, err := dec.Token(); !errors.Is(err, io.EOF) {
		return marker{}, protocol.Errorf(protocol.Corrupt, "%s has unexpected trailing data", nameMarker)
	}
	if m.Disk.IsZero() || m.Identity.IsZero() || len(m.Disks) > protocol.MaxDisks || slices.Contains(m.Disks, protocol.ID{}) {
		return marker{}, protocol.Errorf(protocol.Corrupt, "%s names no disk or node, or too many disks", nameMarker)
	}
	if (m.Format == encryptedMarkerFormat || m.Format == encryptedIndexedMarkerFormat) != (m.Key != "") {
		return marker{}, protocol.Errorf(protocol.Corrupt, "%s names a key that does not match its format %d", nameMarker, m.Format)
	}
	return m, nil
}

// ReadDiskID returns the id in the marker of a disk's folder. It reads from the device, and needs no lock. If the folder is
// not formatted, durable.IsAbsent is true for the error.
func ReadDiskID(folder durable.FS) (protocol.ID, error) {
	content, err := folder.ReadPastCache(nameMarker, maxMarker, nil)
	if err != nil {
		return protocol.ID{}, err
	}
	m, err := parseMarker(content)
	return m.Disk, err
}

// agreeMarkers checks that all disk identity files (markers) belong to one node. It returns a marker with their common
// fields and all disks of the node, but without a disk id of its own. missing are the disks that were not found. If
// there are no markers, identity and disks are empty.
func agreeMarkers(found []marker, forget []protocol.ID) (agreed marker, missing []protocol.ID, err error) {
	agreed = marker{Format: markerFormat}
	var known []protocol.ID
	for _, m := range found {
		switch {
		case slices.Contains(agreed.Disks, m.Disk):
			return marker{}, nil, invalidArgument("two folders have the id of disk %s; one is a copy: leave it out of --data", m.Disk)
		case !agreed.Identity.IsZero() && m.Identity != agreed.Identity:
			return marker{}, nil, invalidArgument("disk %s belongs to another node (%s) than the rest (%s); leave it out of --data",
				m.Disk, m.Identity, agreed.Identity)
		case !m.Cluster.IsZero() && !agreed.Cluster.IsZero() && m.Cluster != agreed.Cluster:
			return marker{}, nil, protocol.Errorf(protocol.WrongCluster, "disk %s belongs to cluster %s, the rest to %s; leave it out of --data",
				m.Disk, m.Cluster, agreed.Cluster)
		}
		agreed.Identity = m.Identity
		if !m.Cluster.IsZero() {
			agreed.Cluster, agreed.Node = m.Cluster, m.Node
		}
		agreed.Disks = append(agreed.Disks, m.Disk)
		known = append(known, m.Disks...)
	}
	for _, id := range known {
		if !slices.Contains(agreed.Disks, id) && !slices.Contains(forget, id) {
			agreed.Disks = append(agreed.Disks, id)
			missing = append(missing, id)
		}
	}
	return agreed, missing, nil
}

// Cluster returns the cluster id stored in the disks' identity files; zero until the first SetRegistration.
func (s *Store) Cluster() protocol.ID {
	for _, d := range s.disks {
		if c := d.cluster(); !c.IsZero() {
			return c
		}
	}
	return protocol.ID{}
}

// SetRegistration records the response to the node's Register request. Before that, the store acknowledges no writes.
// diskNumbers has the number of each disk in Disks() that is not retired. The first call writes cluster and node to the
// disks' identity files. A later call with another cluster returns WrongCluster. If the node gets another number,
// because the metadata was restored from before the node joined, those files are updated. Each call sets the new
// incarnation.
func (s *Store) SetRegistration(cluster protocol.ID, node protocol.NodeID, incarnation protocol.Incarnation, diskNumbers []uint32) error {
	s.adopting.Lock()
	defer s.adopting.Unlock()
	s.gate.RLock()
	defer s.gate.RUnlock()
	if s.closed {
		return protocol.Errorf(protocol.Unavailable, "the store is closed")
	}
	shown := slices.DeleteFunc(slices.Clone(s.disks), func(d *disk) bool { return d.retired.Load() })
	if cluster.IsZero() || node == 0 || len(diskNumbers) != len(shown) {
		return protocol.Errorf(protocol.InvalidArgument, "invalid registration: cluster %s, node %s and %d disk numbers for %d disks",
			cluster, node, len(diskNumbers), len(shown))
	}
	for i, d := range shown {
		if err := d.recordCluster(cluster, node); err != nil {
			return err
		}
		d.number.Store(diskNumbers[i])
	}
	s.admission.Store(&admission{cluster: cluster, node: node, incarnation: incarnation})
	return nil
}

// Incarnation returns the incarnation of the current registration, or 0 if there is none.
func (s *Store) Incarnation() protocol.Incarnation {
	if adm := s.admission.Load(); adm != nil {
		return adm.incarnation
	}
	return 0
}

// EndRegistration ends the current registration before the node registers again. New writes fail with NotRegistered,
// and those in progress have finished when it returns. Blocks can still be read. The acknowledgement counts in Disks do
// not change until the next SetRegistration.
func (s *Store) EndRegistration() {
	if adm := s.admission.Swap(nil); adm != nil {
		adm.under.Lock()
	}
}

func (d *disk) recordCluster(cluster protocol.ID, node protocol.NodeID) error {
	d.marking.Lock()
	defer d.marking.Unlock()
	m := d.currentMarker()
	if m.Cluster == cluster && m.Node == node {
		return nil
	}
	if !m.Cluster.IsZero() && m.Cluster != cluster {
		return protocol.Errorf(protocol.WrongCluster, "%s belongs to node %s of cluster %s, not to node %s of %s", d.path, m.Node, m.Cluster, node, cluster)
	}
	m.Cluster, m.Node = cluster, node
	return d.writeMarker(m)
}

func (d *disk) currentMarker() marker {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.marker
}

// writeMarker durably replaces the disk's identity file.
func (d *disk) writeMarker(m marker) error {
	content, err := m.encode()
	if err != nil {
		return err
	}
	err = durable.ReplaceFile(d.fs, nameMarker, nameMarkerTmp, content)
	if durable.IsFull(err) && d.differsInFormatOnly(m) {
		err = d.overwriteMarker(content)
	}
	if err != nil {
		if durable.IsFull(err) {
			return d.wrapError("write "+nameMarker, err)
		}
		return d.markFailed("write "+nameMarker, err)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.marker = m
	return nil
}

// differsInFormatOnly reports whether writing m would change only the one-digit format number in the disk's identity
// file.
func (d *disk) differsInFormatOnly(m marker) bool {
	m.Format = d.marker.Format
	before, err := m.encode()
	if err != nil {
		return false
	}
	current, err := durable.ReadFile(d.fs, nameMarker, maxMarker)
	return err == nil && bytes.Equal(current, before)
}

// overwriteMarker overwrites the marker's file with one that differs in a single digit. That
// needs no space on the disk, and a single byte cannot be torn.
func (d *disk) overwriteMarker(content []byte) error {
	file, err := d.fs.OpenUpdate(nameMarker)
	if err != nil {
		return err
	}
	defer file.Close()
	if _, err := file.WriteAt(content, 0); err != nil {
		return err
	}
	return file.Sync()
}

func invalidArgument(format string, args ...any) error {
	return protocol.Errorf(protocol.InvalidArgument, format, args...)
}
