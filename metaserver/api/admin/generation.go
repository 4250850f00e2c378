package admin

import (
	"context"
	"net/http"
	"time"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// startGeneration starts a new recovery generation, the epoch part of version numbers (reclamation.md, Generation). An
// operator requests this after restoring older metadata.
func (s *server) startGeneration(ctx context.Context, q StartGeneration) (Generation, error) {
	met, err := s.highestGeneration(ctx)
	if err != nil {
		return Generation{}, err
	}
	if q.IfMet != nil && *q.IfMet != met {
		return Generation{}, protocol.Errorf(protocol.Changed, "the highest generation that a node has seen is %d, not %d", met, *q.IfMet)
	}
	a := Generation{By: s.cfg.Self, Generation: q.Generation, Met: met}
	if a.Generation == 0 {
		a.Generation = met + 1
	}
	err = s.cfg.GuardGeneration(ctx, q.ReplaceRunningCluster, func() error {
		if s.cfg.RefuseNewerBackup != nil && !q.AcceptLoss {
			if err := s.cfg.RefuseNewerBackup(ctx); err != nil {
				return err
			}
		}
		_, err := s.propose(ctx, &record.Command{Body: &record.Command_StartGeneration{StartGeneration: &record.StartGeneration{
			Generation: a.Generation, PausedClasses: state.HeldByRestore, HasRun: true,
		}}})
		return err
	})
	return a, err
}

// highestGeneration returns the highest recovery generation (the epoch that a restore raises) recorded in the metadata.
func (s *server) highestGeneration(ctx context.Context) (uint32, error) {
	v, err := s.cfg.Replica.View(ctx, pb.Level_LEVEL_LINEARIZABLE, protocol.Version{})
	if err != nil {
		return 0, err
	}
	defer func() { _ = v.Close() }()
	c, err := state.ClusterRow(v)
	return state.HighestGeneration(c), err
}

// backup sends a backup of the current state. After an error it cuts the connection if it
// has already sent a part. The reader notices this, because a backup ends with its hash.
func (s *server) backup(w http.ResponseWriter, r *http.Request) {
	out := &lazy{w: w}
	err := s.cfg.Backup(r.Context(), out)
	s.cfg.Logger.Info("backup", "from", r.RemoteAddr, "bytes", out.n, "error", err)
	switch {
	case err == nil:
	case out.n == 0:
		writeError(w, s.explainNotLeader(r.Context(), err))
	default:
		panic(http.ErrAbortHandler)
	}
}

// backupPace is the write timeout for each part of a backup.
const backupPace = time.Minute

// lazy sends the response's header with the first bytes, so that an error before them still
// has its own status.
type lazy struct {
	w http.ResponseWriter
	n int64
}

func (l *lazy) Write(p []byte) (int, error) {
	if l.n == 0 {
		l.w.Header().Set("Content-Type", protocol.TypeBytes)
	}
	if err := http.NewResponseController(l.w).SetWriteDeadline(time.Now().Add(backupPace)); err != nil {
		return 0, err
	}
	n, err := l.w.Write(p)
	l.n += int64(n)
	return n, err
}
