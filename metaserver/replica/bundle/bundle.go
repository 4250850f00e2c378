package bundle

import (
	"encoding/binary"
	"hash/crc32"
	"io"
	"slices"

	"github.com/ashlar/ashlar/internal/disk/systemfile"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/table/tablefile"
	"github.com/ashlar/ashlar/protocol"
)

const (
	headerMagic  = "ASHS"
	trailerMagic = "ASHE"
	// streamFormat is the format for states of feature level 1, levelFormat for states of
	// higher levels. Only the header of levelFormat names the level, and a build of level 1
	// refuses it.
	streamFormat = 1
	levelFormat  = 2
	// partsFormat is levelFormat for a stream that was written in parts.
	partsFormat = 3

	// HeaderSize is the length of the header in bytes.
	HeaderSize = 4 + 2 + 2 + 16 + 4*8 + 4 + 4
	fieldsSize = 2 + 8
	hashSize   = protocol.HashSize
	// MaxFiles bounds the files of one stream below feature level PartsLevel, MaxName the bytes of a name.
	MaxFiles = 1 << 20
	MaxName  = 255
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Header describes the content of a stream.
type Header struct {
	Cluster protocol.ID
	// Index and Term are those of the last log entry that the snapshot covers.
	Index, Term uint64
	// StateIndex and StateTerm are those of the last entry that the state has applied.
	// StateIndex is at most Index, because the log also has entries that only raft uses.
	StateIndex, StateTerm uint64
	// Level is the feature level of the state; 0 means 1.
	Level uint32
	files uint32
	// inParts means partsFormat.
	inParts bool
}

func (h Header) append(b []byte) []byte {
	start := len(b)
	b = append(b, headerMagic...)
	format, level := uint16(levelFormat), uint16(h.Level)
	if h.inParts {
		format = partsFormat
	} else if h.Level <= 1 {
		format, level = streamFormat, 0
	}
	b = binary.BigEndian.AppendUint16(b, format)
	b = binary.BigEndian.AppendUint16(b, level)
	b = append(b, h.Cluster[:]...)
	for _, v := range []uint64{h.Index, h.Term, h.StateIndex, h.StateTerm} {
		b = binary.BigEndian.AppendUint64(b, v)
	}
	b = binary.BigEndian.AppendUint32(b, h.files)
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b[start:], castagnoli))
}

func corruptStream(format string, args ...any) error {
	return protocol.Errorf(protocol.Corrupt, "snapshot stream: "+format, args...)
}

// ReadHeader reads a stream's first HeaderSize bytes: Corrupt if they are not a
// header, Unsupported for another format.
func ReadHeader(r io.Reader) (Header, error) {
	var b [HeaderSize]byte
	if _, err := io.ReadFull(r, b[:]); err != nil {
		return Header{}, corruptStream("header: %w", err)
	}
	if string(b[:4]) != headerMagic || binary.BigEndian.Uint32(b[HeaderSize-4:]) != crc32.Checksum(b[:HeaderSize-4], castagnoli) {
		return Header{}, corruptStream("not a header")
	}
	f, level := binary.BigEndian.Uint16(b[4:]), uint32(binary.BigEndian.Uint16(b[6:]))
	switch {
	case f == streamFormat && level == 0:
	case f == levelFormat && level >= 2 && level <= state.FeatureLevel:
	case f == partsFormat && level >= PartsLevel && level <= state.FeatureLevel:
	case (f == levelFormat || f == partsFormat) && level > state.FeatureLevel:
		return Header{}, protocol.Errorf(protocol.Unsupported,
			"snapshot stream: it holds metadata of feature level %d and this build knows only level %d: use the release that made it, or a newer one",
			level, state.FeatureLevel)
	default:
		return Header{}, protocol.Errorf(protocol.Unsupported, "snapshot stream: format %d, this build knows %d to %d", f, streamFormat, partsFormat)
	}
	h := Header{
		Cluster:    protocol.ID(b[8:24]),
		Index:      binary.BigEndian.Uint64(b[24:]),
		Term:       binary.BigEndian.Uint64(b[32:]),
		StateIndex: binary.BigEndian.Uint64(b[40:]),
		StateTerm:  binary.BigEndian.Uint64(b[48:]),
		Level:      level,
		inParts:    f == partsFormat,
		files:      binary.BigEndian.Uint32(b[56:]),
	}
	hasTooManyFiles := h.files > MaxFiles && level < PartsLevel
	if hasTooManyFiles || h.StateIndex > h.Index {
		return Header{}, corruptStream("impossible header")
	}
	return h, nil
}

// checkName refuses every file name that could escape the folder (path traversal).
func checkName(name string) error {
	ok := func(c byte) bool {
		return c >= '0' && c <= '9' || c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c == '.' || c == '-' || c == '_'
	}
	if name == "" || len(name) > MaxName || name[0] == '.' {
		return corruptStream("bad file name %q", name)
	}
	for i := range len(name) {
		if !ok(name[i]) {
			return corruptStream("bad file name %q", name)
		}
	}
	return nil
}

// file is the name and size of one file in a snapshot stream.
type file struct {
	name string
	size int64
}

// listFiles returns the files that the stream will have, in the order of the stream.
func (d Folder) listFiles() ([]file, error) {
	entries, err := systemfile.ReadDirWithout(d.Dir)
	if err != nil {
		return nil, err
	}
	files := make([]file, 0, len(entries))
	for _, e := range entries {
		if d.OnlyPebble && !pebbleName.MatchString(e.Name()) {
			continue
		}
		if d.Resume != nil && d.Resume.Omitted[e.Name()] {
			continue
		}
		info, err := e.Info()
		if err != nil {
			return nil, err
		}
		if !info.Mode().IsRegular() {
			return nil, corruptStream("%q is not a plain file", e.Name())
		}
		if err := checkName(e.Name()); err != nil {
			return nil, err
		}
		files = append(files, file{e.Name(), tablefile.ContentSize(d.Key, info.Size())})
	}
	slices.SortFunc(files, func(a, b file) int {
		if a.name < b.name {
			return -1
		}
		return 1
	})
	return files, nil
}

// Size returns the exact length of the folder's snapshot stream in bytes, without producing the stream.
func (d Folder) Size() (int64, error) {
	files, err := d.listFiles()
	if err != nil {
		return 0, err
	}
	total := int64(HeaderSize + len(trailerMagic) + hashSize)
	for _, f := range files {
		total += fieldsSize + int64(len(f.name)) + f.size + hashSize
	}
	return total, nil
}

// hashes computes the hashes of a stream: all for the trailer, and one for the current file, if there is one.
type hashes struct {
	all, one *protocol.Hasher
	// inParts means that the trailer covers a file only by its hash.
	inParts bool
}

func (h *hashes) add(p []byte) {
	if h.one != nil {
		_, _ = h.one.Write(p)
	}
	if h.one == nil || !h.inParts {
		_, _ = h.all.Write(p)
	}
}

func sumOf(h *protocol.Hasher) []byte {
	sum := h.Sum()
	return sum[:]
}
