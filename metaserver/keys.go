package metaserver

import (
	"context"
	"time"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/metaserver/state/record"
)

// revokedEvery is the interval between checks for newly revoked certificates.
const revokedEvery = time.Second

// watchRevoked makes this server refuse certificates that are revoked from now on, until ctx ends.
func (s *Server) watchRevoked(ctx context.Context) {
	for sleep.ToTick(ctx, revokedEvery) {
		s.learnRevoked(ctx)
	}
}

// learnRevoked makes this server refuse the certificates that it knows to be revoked, and replaces its own certificate
// if that is among them.
func (s *Server) learnRevoked(ctx context.Context) {
	if err := s.api.LearnRevoked(ctx, s.cfg.trust); err != nil && ctx.Err() == nil {
		s.cfg.Logger.Info("the revoked certificates could not be read", "error", err)
	}
	if s.authority != nil && s.cfg.trust.HasRevoked(s.cfg.trust.ID()) {
		s.authority.Wake()
	}
}

// maintainKeysEvery is the pause between two passes of maintainKeys.
const maintainKeysEvery = time.Minute

// bindOldKeysEvery is short, because the store takes changes as soon as it is migrated. A bucket that another owner creates
// before a key is bound would count as the one that the key names.
const bindOldKeysEvery = time.Second

// bindOldKeys ends when this server has led a migrated store and bound its keys, or with ctx.
func (s *Server) bindOldKeys(ctx context.Context) {
	var loggedAt time.Time
	for sleep.ToTick(ctx, bindOldKeysEvery) {
		if !s.IsLeader() {
			continue
		}
		areBound, err := s.api.BindOldKeys(ctx, s.cfg.Logger)
		if areBound {
			return
		}
		if err != nil && ctx.Err() == nil && s.IsLeader() && time.Since(loggedAt) >= maintainKeysEvery {
			s.cfg.Logger.Info("some keys were not bound to the owners of their buckets; will try again", "error", err)
			loggedAt = time.Now()
		}
	}
}

// maintainKeys writes the last use of keys to the log, and removes the keys of gateways that are gone. It does so while
// this server leads, until ctx ends.
func (s *Server) maintainKeys(ctx context.Context) {
	for sleep.For(ctx, maintainKeysEvery) {
		if !s.IsLeader() {
			continue
		}
		if err := s.api.NoteKeyUses(ctx); err != nil && ctx.Err() == nil {
			s.cfg.Logger.Info("the last use of some keys was not noted", "error", err)
		}
		if err := s.api.RemoveKeysOfGoneGateways(ctx); err != nil && ctx.Err() == nil {
			s.cfg.Logger.Info("the keys of gateways that are gone were not removed; will try again", "error", err)
		}
	}
}

func (s *Server) openToken(w *record.Webhook) (string, error) {
	sealer, err := s.secrets.Sealer()
	if err != nil {
		return "", err
	}
	return sealer.OpenToken(w)
}
