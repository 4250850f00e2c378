package disks

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"slices"

	"github.com/ashlar/ashlar/cmd/internal/server/ports"
	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// plainFormat and encryptedFormat are the marker formats of unencrypted and encrypted disks. All disks of a machine
	// with a metadata disk have markerFormat. Higher formats are refused.
	plainFormat, encryptedFormat, markerFormat = 1, 2, 3
	// maxMarker bounds the size of a disk's marker file, in bytes, and maxLost the number of lost disks that it lists.
	maxMarker = 1 << 20
	maxLost   = 2 * Max
)

// marker is the content of MarkerFile, as JSON.
type marker struct {
	Format int `json:"format"`
	// Disk is the id of the disk that holds this marker file. It is empty in the extra copy kept outside the disks
	// (Config.Memory).
	Disk string `json:"disk,omitempty"`
	// KeyID names the key of an encrypted disk.
	KeyID string `json:"encrypted_with_key,omitempty"`
	// OwnName is only set in the file, for a machine that is not named after its zone. The field "name" always
	// has the zone.
	OwnName string `json:"own_name,omitempty"`
	// Written is only set in the extra copy (Remembered).
	Written []string `json:"written,omitempty"`
	Record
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
	fields, _, hasChecksum := bytes.Cut(text, []byte(checksumField))
	if hasChecksum && !bytes.Equal(appendChecksum(fields), text) {
		return nil, protocol.Errorf(protocol.Corrupt, "is damaged: its checksum is wrong")
	}
	m := &marker{}
	err := json.Unmarshal(text, m)
	switch {
	case m.Format > markerFormat:
		return nil, protocol.Errorf(protocol.Unsupported, "has format %d, and this build knows %d; start the release that used the disk last, or a newer one",
			m.Format, markerFormat)
	case err != nil:
		return nil, protocol.Errorf(protocol.Corrupt, "is damaged: %w", err)
	case !m.isValid():
		return nil, protocol.Errorf(protocol.Corrupt, "is damaged: it does not describe a machine")
	}
	m.SetNames(cmp.Or(m.OwnName, m.Name), m.Name)
	m.OwnName = ""
	return m, nil
}

func (m *marker) isValid() bool {
	if m.Format < 1 || m.Machine.IsZero() || m.Name == "" {
		return false
	}
	for _, e := range m.Disks {
		hasSlot := e.Slot >= 0 && e.Slot < Max
		hasMetaNumber := e.Meta.Number >= 0 && e.Meta.Number <= ports.MaxMetaservers
		if e.ID == "" || !hasSlot || !hasMetaNumber {
			return false
		}
	}
	if m.Move == (Move{}) {
		return true
	}
	return m.Move.From != m.Move.To && FindEntry(m.Disks, m.Move.From) != nil && FindEntry(m.Disks, m.Move.To) != nil
}

// NewMarker returns the marker of a disk. keyID is "" unless the disk is encrypted.
func NewMarker(r Record, disk, keyID string) marker {
	m := marker{Format: plainFormat, Disk: disk, KeyID: keyID, Record: r}
	if keyID != "" {
		m.Format = encryptedFormat
	}
	if len(ListMetadataDisks(r.Disks, nil)) > 0 {
		m.Format = markerFormat
	}
	return m
}

func (d *Disk) writeMarker(r Record) error {
	err := NewMarker(r, d.ID, d.Key().ID()).save(d.File(MarkerFile))
	if err == nil {
		d.revision.Store(r.Revision)
	}
	return err
}

// checksumField ends a marker, and has the CRC-32 of the text before it. Markers from before release 0.6 have none.
const checksumField = ",\n  \"checksum\": "

func appendChecksum(fields []byte) []byte {
	return fmt.Appendf(slices.Clip(fields), "%s\"%08x\"\n}\n", checksumField, crc32.ChecksumIEEE(fields))
}

// Encode returns the text of the marker file.
func (m marker) Encode() ([]byte, error) {
	if m.OtherZone != "" {
		m.OwnName, m.Name = m.Name, m.OtherZone
	}
	text, err := json.MarshalIndent(m, "", "  ")
	return appendChecksum(bytes.TrimSuffix(text, []byte("\n}"))), err
}

func (m marker) save(path string) error {
	text, err := m.Encode()
	if err == nil {
		err = durablefile.Replace(path, text)
	}
	if err != nil {
		return protocol.Errorf(protocol.Disk, "%w", err)
	}
	return nil
}
