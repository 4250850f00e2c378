package blockserver

import (
	"context"
	"path/filepath"
	"time"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// drainBackoff is the pause after a pass that has left blocks on a draining disk, or a move that lacks memory.
var drainBackoff = sleep.Backoff{First: 200 * time.Millisecond, Max: time.Minute}

// drainDisk serves POST /v1/disk/drain. The metaservers count copies by node, so they take no part in it.
func (s *Server) drainDisk(ctx context.Context, q *pb.DrainDiskRequest) error {
	id, err := protocol.IDFromBytes(q.GetDisk())
	if err != nil {
		return err
	}
	switch q.GetAction() {
	case pb.DrainDiskRequest_START:
		defer s.wakeDrains()
		return s.store.BeginDrain(ctx, id)
	case pb.DrainDiskRequest_CANCEL:
		return s.store.CancelDrain(ctx, id)
	case pb.DrainDiskRequest_REMOVE:
		return s.removeDisk(ctx, id)
	}
	return protocol.Errorf(protocol.InvalidArgument, "unknown action %d; the actions are start, cancel and remove", q.GetAction())
}

// wakeDrains is also called after each registration, because moves need one, and a disk may have failed before it.
func (s *Server) wakeDrains() {
	select {
	case s.drainsChanged <- struct{}{}:
	default:
	}
}

// keepDraining moves blocks whenever a disk is draining.
func (s *Server) keepDraining() {
	mover := store.Mover{Admit: s.admitMove, Report: s.reportBadCopy}
	var retry <-chan time.Time
	for attempt := 0; ; attempt++ {
		select {
		case <-s.drainsChanged:
			attempt = 0
		case <-retry:
		case <-s.life.Done():
			return
		}
		retry = nil
		if s.store.Drain(s.life, mover) != nil {
			retry = time.After(drainBackoff.Pause(attempt))
		}
	}
}

// admitMove yields to clients, and waits for the memory of one file.
func (s *Server) admitMove(ctx context.Context, size int) (leave func(), err error) {
	leaveGate := s.users.Enter(ctx)
	for attempt := 0; ; attempt++ {
		discharge, err := s.charge(size)
		if err == nil {
			return func() {
				discharge()
				leaveGate()
			}, nil
		}
		if protocol.KindOf(err) != protocol.Busy || !drainBackoff.Wait(ctx, attempt) {
			leaveGate()
			return nil, err
		}
	}
}

// removeDisk returns nil only to a repeated request, after Run has opened the store without the disk.
func (s *Server) removeDisk(ctx context.Context, id protocol.ID) error {
	if path, isClosed := s.store.RemovedDisks()[id]; isClosed {
		return eraseCertificate(path)
	}
	if s.joined && s.lacksCertificateCopy() {
		return protocol.Errorf(protocol.Unavailable, "not every disk has the node's certificate yet; try again in a minute, and then see the log of the blockserver")
	}
	if err := s.store.RemoveDisk(ctx, id); err != nil {
		return err
	}
	return protocol.Errorf(protocol.Unavailable, "the node closes disk %s first; try again in a moment", id)
}

// eraseRemovedDisks completes removals, even if nobody repeats the request.
func (s *Server) eraseRemovedDisks() {
	for _, path := range s.store.RemovedDisks() {
		if err := eraseCertificate(path); err != nil {
			s.cfg.Logger.Warn("a removed disk still has a private key", "error", err)
		}
	}
}

func eraseCertificate(folder string) error {
	path := filepath.Join(folder, join.FileName)
	if err := durablefile.Erase(path); err != nil {
		return protocol.Errorf(protocol.Disk, "the disk is removed, but the node's private key in %s cannot be erased (%w); erase or destroy the disk", path, err)
	}
	return nil
}
