package segments

import (
	"encoding/binary"
	"hash/crc32"
	"time"

	"github.com/hashicorp/raft"
)

const (
	magic      = "AshlrLog"
	format     = 1
	headerSize = 32
	// frameSize is the size of an entry's length and checksum. fixedSize is that of the
	// fields of a body before the extensions.
	frameSize = 8
	fixedSize = 40
	alignment = 8
	// maxBody bounds the length field that a reader accepts.
	maxBody = 64 << 20
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

var little = binary.LittleEndian

func encodeHeader(salt uint32, first uint64) []byte {
	b := append(make([]byte, 0, headerSize), magic...)
	b = little.AppendUint32(b, format)
	b = little.AppendUint32(b, salt)
	b = little.AppendUint64(b, first)
	b = little.AppendUint32(b, 0)
	return little.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

// decodeHeader validates the header of a segment whose first log index is first, and returns its checksum salt.
func decodeHeader(b []byte, first uint64) (salt uint32, ok bool) {
	if len(b) < headerSize {
		return 0, false
	}
	salt = little.Uint32(b[12:])
	return salt, string(b[:headerSize]) == string(encodeHeader(salt, first))
}

// appendEntry appends the bytes of an entry to b, whose length is a multiple of 8.
func appendEntry(b []byte, salt uint32, durable uint64, l *raft.Log) []byte {
	begin := len(b)
	b = little.AppendUint32(b, uint32(fixedSize+len(l.Extensions)+len(l.Data)))
	b = little.AppendUint32(b, 0)
	b = little.AppendUint64(b, l.Index)
	b = little.AppendUint64(b, durable)
	b = little.AppendUint64(b, l.Term)
	appended := int64(0)
	if !l.AppendedAt.IsZero() {
		appended = l.AppendedAt.UnixNano()
	}
	b = little.AppendUint64(b, uint64(appended))
	b = little.AppendUint32(b, uint32(l.Type))
	b = little.AppendUint32(b, uint32(len(l.Extensions)))
	b = append(b, l.Extensions...)
	b = append(b, l.Data...)
	little.PutUint32(b[begin+4:], checksum(salt, b[begin:]))
	for len(b)%alignment != 0 {
		b = append(b, 0)
	}
	return b
}

// checksum returns the checksum of the entry in b, which ends with its body.
func checksum(salt uint32, b []byte) uint32 {
	sum := crc32.Update(salt, castagnoli, b[:4])
	return crc32.Update(sum, castagnoli, b[frameSize:])
}

// entrySize returns how many bytes the entry at the beginning of b has in the file; 0 if
// there is none.
func entrySize(b []byte) int {
	if len(b) < frameSize+fixedSize {
		return 0
	}
	length := int(little.Uint32(b))
	size := (frameSize + length + alignment - 1) / alignment * alignment
	if length < fixedSize || length > maxBody || size > len(b) {
		return 0
	}
	return size
}

// decodeEntry reads the entry at the beginning of b. It reports false if there is no whole
// entry with the right checksum. The data of the entry is a part of b.
func decodeEntry(b []byte, salt uint32, out *raft.Log) (durable uint64, ok bool) {
	if entrySize(b) == 0 {
		return 0, false
	}
	b = b[:frameSize+little.Uint32(b)]
	if checksum(salt, b) != little.Uint32(b[4:]) {
		return 0, false
	}
	b = b[frameSize:]
	extensions := little.Uint32(b[36:])
	if uint64(extensions) > uint64(len(b)-fixedSize) {
		return 0, false
	}
	*out = raft.Log{Index: little.Uint64(b), Term: little.Uint64(b[16:]), Type: raft.LogType(little.Uint32(b[32:]))}
	if appended := int64(little.Uint64(b[24:])); appended != 0 {
		out.AppendedAt = time.Unix(0, appended)
	}
	if rest := b[fixedSize:]; extensions > 0 {
		out.Extensions = rest[:extensions:extensions]
	}
	if data := b[fixedSize+extensions:]; len(data) > 0 {
		out.Data = data
	}
	return little.Uint64(b[8:]), true
}
