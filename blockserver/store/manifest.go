package store

import (
	"context"
	"errors"
	"io/fs"
	"strconv"
	"strings"

	"github.com/ashlar/ashlar/protocol"
)

// Every disk has the manifests of the newest backups of the metadata, so that one disk is
// enough to find a backup.

func manifestName(slot int) string { return dirData + "/ashlar-metadata-" + strconv.Itoa(slot) }

func checkSlot(slot int) error {
	if slot < 0 || slot >= protocol.BackupSlots {
		return protocol.Errorf(protocol.NotFound, "a backup manifest slot must be 0 to %d, not %d", protocol.BackupSlots-1, slot)
	}
	return nil
}

// PutManifest stores a manifest (protocol.Manifest) in its slot, on every disk that works.
// It returns Changed if the slot has a manifest of a later version, which happens when a
// deposed leader writes late. It returns WrongCluster for a manifest of another cluster.
func (s *Store) PutManifest(ctx context.Context, slot int, text []byte) error {
	m, err := protocol.ParseManifest(text)
	if err == nil {
		err = checkSlot(slot)
	}
	if err != nil {
		return err
	}
	if err := s.beginOperation(ctx); err != nil {
		return err
	}
	defer s.endOperation()
	if own := s.Cluster(); own != m.Cluster {
		return protocol.Errorf(protocol.WrongCluster, "the backup manifest belongs to cluster %s, but this node belongs to cluster %s", m.Cluster, own)
	}
	s.manifests.Lock()
	defer s.manifests.Unlock()
	if current, _, err := s.newestManifest(slot); err == nil && m.Version.Less(current.Version) {
		return protocol.Errorf(protocol.Changed, "slot %d has the manifest of version %s, which is later than %s", slot, current.Version, m.Version)
	}
	return s.replaceOnAllDisks(manifestName(slot), text)
}

// replaceOnAllDisks writes a small file to every disk that works. It fails if none takes it.
func (s *Store) replaceOnAllDisks(name string, text []byte) error {
	kept, last := false, error(protocol.Errorf(protocol.Disk, "no disk works; `ashlar disk list` says why"))
	for _, d := range s.disks {
		if d.retired.Load() || d.checkUsable() != nil {
			continue
		}
		if err := d.replaceFile(name, d.newTmpName(), text); err != nil {
			last = d.wrapCreateError("write "+name, err)
			continue
		}
		kept = true
	}
	if !kept {
		return last
	}
	return nil
}

// Manifest returns the text of the newest good manifest in a slot; NotFound if no disk has
// one.
func (s *Store) Manifest(ctx context.Context, slot int) ([]byte, error) {
	if err := checkSlot(slot); err != nil {
		return nil, err
	}
	if err := s.beginOperation(ctx); err != nil {
		return nil, err
	}
	defer s.endOperation()
	_, text, err := s.newestManifest(slot)
	return text, err
}

// unreadableManifest is error text that clients match, together with the kind NotFound, so neither may change.
const unreadableManifest = "cannot read the manifest in slot"

// IsUnreadableManifest reports whether an error of Manifest is about a file that cannot be read, and not about an empty slot.
func IsUnreadableManifest(err error) bool {
	return protocol.KindOf(err) == protocol.NotFound && strings.Contains(err.Error(), unreadableManifest)
}

func (s *Store) newestManifest(slot int) (newest protocol.Manifest, text []byte, err error) {
	err = protocol.Errorf(protocol.NotFound, "no manifest in slot %d", slot)
	for _, d := range s.disks {
		if d.retired.Load() {
			continue
		}
		content, bad := d.readFile(manifestName(slot), protocol.MaxManifest)
		var m protocol.Manifest
		if bad == nil {
			m, bad = protocol.ParseManifest(content)
		}
		if bad != nil && text == nil && !errors.Is(bad, fs.ErrNotExist) {
			err = protocol.Errorf(protocol.NotFound, "%s %d: %v", unreadableManifest, slot, bad)
		}
		if bad == nil && (text == nil || newest.Version.Less(m.Version)) {
			newest, text, err = m, content, nil
		}
	}
	return newest, text, err
}
