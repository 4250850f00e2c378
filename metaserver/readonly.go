package metaserver

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/internal/health/readonly"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/metaserver/replica"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// These times decide only when a server tries to read without a leader, and when it stops keeping writers waiting.
// replica.ViewAlone decides for each read whether it is safe.
const (
	serviceEvery = 200 * time.Millisecond
	// calmServiceEvery applies without exactly one other voter, until a write stalls. It is shorter than the times below.
	calmServiceEvery = time.Second
	// readAloneAfter is longer than an election.
	readAloneAfter = 2 * time.Second
	// refuseWritesAfter applies if no disk is known to have failed. It is longer than a hard disk takes to spin up, and
	// shorter than clients retry.
	refuseWritesAfter = 20 * time.Second
	// proveEvery is the pause after a failed attempt to read without a leader.
	proveEvery = time.Second
)

// service says how a server with at most one other voter treats clients. The zero value is full service.
type service struct {
	readsAlone bool
	// generation is that of the whole log while readsAlone is set. The table may be in an earlier one.
	generation uint32
	// isOneOfTwo means that there is exactly one other voter.
	isOneOfTwo bool
	// stepsAside means that this server's disk hangs, and clients should ask the other voter.
	stepsAside bool
	// refusal is the error for writes, or nil while they may wait.
	refusal error
}

// WhyReadOnly returns the error that writes get while this server serves only reads, and else nil.
func (s *Server) WhyReadOnly() error { return s.currentService().refusal }

func (s *Server) currentService() service {
	now := s.service.Load()
	switch {
	case now == nil:
		return service{}
	case now.isOneOfTwo && s.replica.Stalled() > readAloneAfter:
		// watchService cannot decide this, because it may be waiting for the same disk.
		return service{stepsAside: true}
	}
	return *now
}

// watchService keeps s.service and the witness up to date, until ctx is done.
func (s *Server) watchService(ctx context.Context) {
	w := serviceWatch{s: s, led: time.Now()}
	for {
		now := w.decide(ctx)
		s.service.Store(&now)
		every := serviceEvery
		if !now.isOneOfTwo && s.replica.Stalled() == 0 {
			every = calmServiceEvery
		}
		if !sleep.ToTick(ctx, every) {
			return
		}
	}
}

// noteProgress tells the witness how far a leader has come.
func (s *Server) noteProgress() {
	if st, w := s.replica.Status(), s.cfg.Replica.Witness; w != nil && st.Leadership.Leader && !st.Version.IsZero() {
		w.Note(readonly.Position{Generation: st.Version.Generation, Index: st.AppliedIndex})
	}
}

type serviceWatch struct {
	s *Server
	// led is when a leader was last known, and failed when the last attempt to read without one has failed.
	// There is one warning for each outage.
	led, failed, warned time.Time
	generation          uint32
}

func (w *serviceWatch) decide(ctx context.Context) service {
	s := w.s
	s.noteProgress()
	st, stalled, isReadOnly := s.replica.Status(), s.replica.Stalled(), s.cfg.Replica.ReadOnly
	if st.LeaderID != "" {
		w.led = time.Now()
	}
	others := slices.DeleteFunc(slices.Clone(st.Members), func(m replica.Member) bool { return !m.Voter || m.ID == st.ID })
	votes := slices.ContainsFunc(st.Members, func(m replica.Member) bool { return m.Voter && m.ID == st.ID })
	switch {
	case !votes || len(others) > 1:
		return service{}
	case isReadOnly:
	case len(others) == 0 && stalled > refuseWritesAfter:
		return service{refusal: readonly.Refuse("the disk with its metadata does not complete writes")}
	case len(others) == 0:
		return service{}
	case stalled > readAloneAfter, time.Since(w.led) < readAloneAfter:
		return service{isOneOfTwo: true}
	}
	now := service{isOneOfTwo: len(others) == 1}
	if !w.prove(ctx) {
		return now
	}
	now.readsAlone, now.generation = true, w.generation
	if isReadOnly {
		now.refusal = readonly.Refuse("the disk with its metadata is read-only")
	} else if fault := s.cfg.Replica.Witness.Fault(others[0].ID); fault != "" {
		now.refusal = readonly.Refuse(fault + ", and a write needs both disks with the metadata")
	} else if time.Since(w.led) > refuseWritesAfter {
		now.refusal = readonly.Refuse("one of the two disks with its metadata does not respond, and a write needs both")
	}
	return now
}

// prove reports whether reads without a leader can begin or go on.
func (w *serviceWatch) prove(ctx context.Context) bool {
	if w.s.currentService().readsAlone {
		// If the other voter has continued alone, this one must not tell clients that writes are in vain.
		v, err := w.s.replica.ViewAlone()
		return err == nil && v.Close() == nil
	}
	if time.Since(w.failed) < proveEvery {
		return false
	}
	generation, err := w.s.checkHasAllWrites(ctx)
	if err == nil {
		w.generation = generation
		w.s.cfg.Logger.Warn("there is no leader; this metaserver has every acknowledged write, and serves reads")
		return true
	}
	if w.warned.Before(w.led) && time.Since(w.led) > sayEvery && ctx.Err() == nil {
		w.warned = time.Now()
		w.s.cfg.Logger.Warn("reads are refused, because they might be stale", "error", err)
	}
	w.failed = time.Now()
	return false
}

// checkHasAllWrites also asks the blockservers. With a leader, their registration would show that the metadata was
// rolled back.
func (s *Server) checkHasAllWrites(ctx context.Context) (generation uint32, err error) {
	v, err := s.replica.ViewAlone()
	if err != nil {
		return 0, err
	}
	row, err := state.ClusterRow(v)
	nodes, failed := state.Nodes(v)
	if err := errors.Join(err, failed, v.Close()); err != nil {
		return 0, err
	}
	var met protocol.Version
	heard := false
	places := addressesOf(nodes)
	askAll(ctx, places[:min(len(places), mostAsked)], s.askNode, func(_ string, st *pb.BlockserverStatus, err error) bool {
		met = met.Max(pbversion.From(st.GetHighestSeen()))
		heard = heard || err == nil
		return false
	})
	switch own := state.PresentVersion(row); {
	case !heard:
		return 0, protocol.Errorf(protocol.Unavailable, "no blockserver has confirmed yet that the metadata is current")
	case own.Less(met):
		return 0, protocol.Errorf(protocol.Unavailable, "the metadata ends at version %s, and a blockserver has seen %s: this folder is an older copy", own, met)
	}
	return row.GetGeneration(), nil
}

// clientLog is the replica as the client port uses it. Nothing else reads without a leader.
type clientLog struct {
	*replica.Replica
	s *Server
}

var errHangs = protocol.Errorf(protocol.Unavailable, "the disk of this metaserver does not complete writes; ask another one")

func (l clientLog) Propose(ctx context.Context, cmd *record.Command) (*record.Result, error) {
	switch now := l.s.currentService(); {
	case now.stepsAside:
		return nil, errHangs
	case now.refusal != nil:
		return nil, now.refusal
	}
	return l.Replica.Propose(ctx, cmd)
}

// View shows the whole log at every level while there is no leader. Keys are checked with stale reads, and the entry
// that revokes one may not be applied for a long time.
func (l clientLog) View(ctx context.Context, level pb.Level, min protocol.Version) (state.View, error) {
	now := l.s.currentService()
	if now.stepsAside && level != pb.Level_LEVEL_STALE {
		return nil, errHangs
	}
	if !now.readsAlone && (!l.s.cfg.Replica.ReadOnly || level != pb.Level_LEVEL_STALE) {
		return l.Replica.View(ctx, level, min)
	}
	v, err := l.ViewAlone()
	if err == nil && level == pb.Level_LEVEL_LINEARIZABLE {
		if err = l.ShareWithMirror(ctx, v); err != nil {
			_ = v.Close()
		}
	}
	if err != nil {
		return l.Replica.View(ctx, level, min)
	}
	row, err := state.ClusterRow(v)
	if err == nil && level != pb.Level_LEVEL_STALE && state.PresentVersion(row).Less(min) {
		err = protocol.Errorf(protocol.Unavailable, "there is no leader, and this metaserver does not have version %s", min)
	}
	if err != nil {
		return nil, errors.Join(err, v.Close())
	}
	return v, nil
}
