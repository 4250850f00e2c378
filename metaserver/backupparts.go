package metaserver

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/internal/backup/backupparts"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
)

// A member may send nothing for partsStall, and for stallPerFile longer with each table file: after a start, it reads
// the ids of all files first.
const (
	partsStall   = time.Minute
	stallPerFile = 50 * time.Millisecond
)

// OpenBackupParts takes a snapshot on the member that q names, which may be this server. The error is NotFound if that
// member has left the group.
func (s *Server) OpenBackupParts(ctx context.Context, q backupparts.Request) (*backupparts.Reader, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	stream := &partsStream{cancel: cancel}
	if q.Member == s.ID() {
		from, to := io.Pipe()
		stream.from = from
		stream.running.Go(func() { _ = to.CloseWithError(s.writeBackupParts(ctx, q, to)) })
		return backupparts.Open(stream)
	}
	stream.noteWait()
	stream.running.Go(func() { s.watchParts(ctx, q, stream) })
	var err error
	if stream.from, err = s.askForParts(ctx, q); err != nil {
		return nil, errors.Join(err, stream.Close())
	}
	return backupparts.Open(stream)
}

func (s *Server) askForParts(ctx context.Context, q backupparts.Request) (io.ReadCloser, error) {
	rows, err := s.memberRows(ctx)
	if err != nil {
		return nil, err
	}
	at := slices.IndexFunc(rows, func(row *record.MetaMember) bool { return row.GetId() == q.Member })
	if at < 0 || s.replica.IsRemoved(q.Member) {
		return nil, protocol.Errorf(protocol.NotFound, "metaserver %s has left the group", q.Member)
	}
	return s.admin.OpenBackupParts(ctx, rows[at].GetAdminAddress(), q)
}

// watchParts ends a stream whose member hangs.
func (s *Server) watchParts(ctx context.Context, q backupparts.Request, stream *partsStream) {
	limit := partsStall + time.Duration(len(q.Stored))*stallPerFile
	for sleep.For(ctx, contactEvery) {
		since := stream.waitsSince.Load()
		if since == nil {
			continue
		}
		_, isSilent := s.findSilentMembers()[q.Member]
		if waited := time.Since(*since); waited > limit || isSilent && waited > 2*contactEvery {
			stream.cancel(protocol.Errorf(protocol.Unavailable, "metaserver %s has not sent its table files for %v", q.Member, waited.Round(time.Second)))
		}
	}
}

func (s *Server) writeBackupParts(ctx context.Context, q backupparts.Request, w io.Writer) error {
	parts, err := s.replica.OpenBackupAt(ctx, q.Version)
	if err != nil {
		return err
	}
	defer func() { _ = parts.Close() }()
	files := parts.Tables()
	for i := range files {
		files[i] += "-" + parts.IDs[i].String()
	}
	return backupparts.Write(untilClose{s, w}, q, files, parts)
}

// untilClose is a writer that fails once the server closes, which would otherwise wait for a whole backup.
type untilClose struct {
	server *Server
	to     io.Writer
}

// Write implements io.Writer.
func (u untilClose) Write(p []byte) (int, error) {
	if u.server.closing.Load() {
		return 0, protocol.Errorf(protocol.Unavailable, "metaserver %s is closing", u.server.ID())
	}
	return u.to.Write(p)
}

// partsStream is a stream with the goroutine that writes or watches it.
type partsStream struct {
	from    io.ReadCloser
	cancel  context.CancelCauseFunc
	running sync.WaitGroup
	// waitsSince is nil while the reader does something else.
	waitsSince atomic.Pointer[time.Time]
}

func (p *partsStream) noteWait() { p.waitsSince.Store(new(time.Now())) }

// Read implements io.Reader.
func (p *partsStream) Read(b []byte) (int, error) {
	p.noteWait()
	defer p.waitsSince.Store(nil)
	return p.from.Read(b)
}

// Close implements io.Closer.
func (p *partsStream) Close() (err error) {
	if p.from != nil {
		err = p.from.Close()
	}
	p.cancel(nil)
	p.running.Wait()
	return err
}
