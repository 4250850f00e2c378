package link

import (
	"context"
	"encoding/binary"
	"io"
	"time"

	"github.com/ashlar/ashlar/protocol"
)

// markSize is the length of an encoded Mark.
const markSize = 52

// Mark is a member's state checksum as of the last digest mark that it applied. A digest mark is a log entry at which
// all members record their checksum for comparison. The zero Mark means that none was applied. Encoded, big endian:
//
//	index uint64 │ generation uint32 │ counter uint64 │ digest 32 bytes
type Mark struct {
	// Index is the log index at which the state checksum was recorded; 0 if an old state has it without the index.
	Index  uint64
	At     protocol.Version
	Digest protocol.Hash
}

func (m Mark) append(b []byte) []byte {
	b = binary.BigEndian.AppendUint64(b, m.Index)
	b = binary.BigEndian.AppendUint32(b, m.At.Generation)
	b = binary.BigEndian.AppendUint64(b, m.At.Counter)
	return append(b, m.Digest[:]...)
}

func parseMark(b [markSize]byte) Mark {
	return Mark{
		Index:  binary.BigEndian.Uint64(b[:]),
		At:     protocol.Version{Generation: binary.BigEndian.Uint32(b[8:]), Counter: binary.BigEndian.Uint64(b[12:])},
		Digest: protocol.Hash(b[20:]),
	}
}

// serveMark sends this member's last recorded state checksum. If that is unavailable, the connection is closed without
// a response.
func (l *Layer) serveMark(c *conn) {
	m, err := l.cfg.Mark()
	if err != nil {
		l.cfg.Logger.Warn("raft port: no state digest is available", "error", err)
		return
	}
	if err := c.SetDeadline(time.Now().Add(l.cfg.HandshakeTimeout)); err == nil {
		_, _ = c.Write(m.append(nil))
	}
}

// AskMark asks member id for its last recorded state checksum, at addr as in DialTerm, until ctx ends or
// HandshakeTimeout has passed.
func (l *Layer) AskMark(ctx context.Context, id, addr string) (Mark, error) {
	c, err := l.dialMember(ctx, addr, id, RoleMark)
	if err != nil {
		return Mark{}, err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	if err := c.SetDeadline(l.exchangeDeadline(ctx)); err != nil {
		return Mark{}, err
	}
	var b [markSize]byte
	if _, err := io.ReadFull(c, b[:]); err != nil {
		return Mark{}, err
	}
	return parseMark(b), nil
}
