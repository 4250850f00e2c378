package link

import (
	"bufio"
	"context"
	"encoding/binary"
	"io"
	"time"

	"github.com/ashlar/ashlar/protocol"
)

// maxKeptFiles bounds the files of one Kept. The leader sends the others again.
const maxKeptFiles = 1 << 22

// Kept is what a member has kept of a snapshot whose transfer broke. Encoded, big endian:
//
//	space uint64 │ files uint32 │ for each file: length uint16 │ id
type Kept struct {
	// Space is how many bytes a snapshot may have on the member's disk, including the kept files.
	Space uint64
	// Files are the ids of the files.
	Files []string
}

// serveKept closes the connection without a response if the files cannot be listed.
func (l *Layer) serveKept(c *conn) {
	kept, err := l.cfg.Kept()
	if err != nil {
		l.cfg.Logger.Warn("raft port: the received files of a snapshot cannot be listed", "error", err)
		return
	}
	files := kept.Files[:min(len(kept.Files), maxKeptFiles)]
	w := bufio.NewWriter(patientConn{c})
	_, _ = w.Write(binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(nil, kept.Space), uint32(len(files))))
	for _, id := range files {
		_, _ = w.Write(appendText(nil, id))
	}
	_ = w.Flush()
}

// AskKept asks member id what it has kept.
func (l *Layer) AskKept(id string) (Kept, error) {
	c, err := l.dialMember(context.Background(), "", id, roleKept)
	if err != nil {
		return Kept{}, err
	}
	defer c.Close()
	return readKept(bufio.NewReader(patientConn{c}))
}

func readKept(from io.Reader) (Kept, error) {
	var b [8 + 4]byte
	if _, err := io.ReadFull(from, b[:]); err != nil {
		return Kept{}, err
	}
	kept, files := Kept{Space: binary.BigEndian.Uint64(b[:])}, binary.BigEndian.Uint32(b[8:])
	if files > maxKeptFiles {
		return Kept{}, protocol.Errorf(protocol.TooLarge, "raft port: a list of %d files is too long", files)
	}
	for range files {
		id, err := readText(from)
		if err != nil {
			return Kept{}, err
		}
		kept.Files = append(kept.Files, id)
	}
	return kept, nil
}

// patientConn bounds each pause instead of the whole exchange, so that a long list passes a slow link.
type patientConn struct{ *conn }

func (c patientConn) Read(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(c.layer.cfg.Silence)) // fails only if Read does too
	return c.conn.Read(p)
}

func (c patientConn) Write(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(c.layer.cfg.Silence))
	return c.conn.Write(p)
}
