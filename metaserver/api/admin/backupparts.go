package admin

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/ashlar/ashlar/internal/backup/backupparts"
	"github.com/ashlar/ashlar/protocol"
)

// partsPace is the timeout for each write of the parts of a backup. The leader may first retire thousands of files.
const partsPace = 15 * time.Minute

// sendBackupParts sends the leader a snapshot of this member's table. After an error it cuts the connection.
func (s *server) sendBackupParts(w http.ResponseWriter, r *http.Request) {
	var q backupparts.Request
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, backupparts.MaxList))
	if err == nil {
		err = json.Unmarshal(body, &q)
	}
	if err != nil {
		writeError(w, protocol.Errorf(protocol.InvalidArgument, "the body is not the JSON that this path takes: %w", err))
		return
	}
	if q.Member != s.cfg.Self {
		writeError(w, protocol.Errorf(protocol.NotFound, "this is metaserver %s, not %s", s.cfg.Self, protocol.Quote(q.Member)))
		return
	}
	w.Header().Set("Content-Type", protocol.TypeBytes)
	out := pacedWriter{w}
	// The header goes first, because the snapshot may take longer than the client waits for a header.
	if _, err = out.Write(nil); err == nil {
		err = s.cfg.WriteBackupParts(r.Context(), q, out)
	}
	if err != nil {
		s.cfg.Logger.Warn("the leader did not get this member's table files for a backup", "to", r.RemoteAddr, "error", err)
		panic(http.ErrAbortHandler)
	}
}

// pacedWriter sends each write at once, within partsPace.
type pacedWriter struct{ w http.ResponseWriter }

// Write implements io.Writer.
func (p pacedWriter) Write(b []byte) (int, error) {
	control := http.NewResponseController(p.w)
	if err := control.SetWriteDeadline(time.Now().Add(partsPace)); err != nil {
		return 0, err
	}
	n, err := p.w.Write(b)
	if err != nil {
		return n, err
	}
	return n, control.Flush()
}

// OpenBackupParts asks the member at addr for the parts of a backup. The error is NotFound if it is another member.
func (c *Client) OpenBackupParts(ctx context.Context, addr string, q backupparts.Request) (io.ReadCloser, error) {
	resp, err := c.request(ctx, http.MethodPost, addr, pathBackupParts, q)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode != http.StatusOK {
		return nil, errors.Join(readResponse(resp, addr, &Done{}), resp.Body.Close())
	}
	return resp.Body, nil
}
