package server

import (
	"context"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/moving"
	"github.com/ashlar/ashlar/cmd/internal/report/movestatus"
	"github.com/ashlar/ashlar/cmd/internal/server/control"
)

// Mover is the part of a Provisioner that moves MinIO's objects in while clients are served.
type Mover interface {
	// Move tells the gateway which names are still in MinIO's files. After Provision, it is nil if there are none.
	Move() *moving.Move
	// CORSOrigins replace those of the gateway, unless they are nil. They are known after Provision.
	CORSOrigins() []string
	// Status is nil unless a move is under way, or MinIO's files take space that is scarce.
	Status() *movestatus.Status
	Obey(context.Context, movestatus.Order) (movestatus.Status, error)
	// NoteRequest lets the move yield to clients.
	NoteRequest(s3.Served)
	// NeedsAllSpace reports whether background work may take the space that it otherwise leaves for clients.
	NeedsAllSpace() bool
	// LendsReserve reports whether a part of the disks' reserves may be used, because MinIO's files are being freed.
	LendsReserve() bool
}

// attachMover must be called when the gateway is open, and before it serves.
func (s *runningServer) attachMover() {
	p := s.cfg.Provisioner
	if p == nil {
		return
	}
	control.Handle(&s.control, movestatus.Path, p.Obey)
	others := s.gateway.cfg.S3.Served
	s.gateway.cfg.S3.Served = func(r s3.Served) {
		others(r)
		p.NoteRequest(r)
	}
	s.gateway.cfg.Complete = func(cfg *s3.Config) {
		cfg.Move = p.Move()
		if origins := p.CORSOrigins(); origins != nil {
			cfg.CORSOrigins = origins
		}
	}
}

// findMove returns nil until the server has started, and if no object is left to move.
func (s *runningServer) findMove() *moving.Move {
	if p := s.cfg.Provisioner; p != nil && p.Obstacle() == nil {
		return p.Move()
	}
	return nil
}

func (s *runningServer) describeMove() *movestatus.Status {
	if s.cfg.Provisioner == nil {
		return nil
	}
	return s.cfg.Provisioner.Status()
}
