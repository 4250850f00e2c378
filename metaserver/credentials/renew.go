package credentials

import (
	"context"
	"path/filepath"
	"time"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// issueOwn writes a new certificate for this server. Package trust notices it.
func (k *Keeper) issueOwn() error {
	key, err := join.NewKey()
	if err != nil {
		return err
	}
	cert, err := k.Authority().Issue(key.Public(), trust.Meta, "", k.cfg.Hosts, k.cfg.Now())
	if err != nil {
		return err
	}
	return join.NewFile(cert, key).SaveSealed(k.certificateFile(), k.cfg.Key)
}

const (
	// aloneEvery is the longest interval between checks of whether this server knows a leader.
	aloneEvery = 5 * time.Second
	// maxAlone is the longest backoff between new certificates while this server knows no leader.
	maxAlone = time.Hour
)

// Renew renews this server's certificate until ctx ends. It also replaces a revoked one. Peers may refuse the
// certificate before this server learns of the revocation. So Renew also issues a new one when the leader is lost, and
// repeats that with backoff until there is a leader.
func (k *Keeper) Renew(ctx context.Context) {
	for issued, rest := time.Now(), aloneEvery; ; {
		saved, err := join.Load(k.certificateFile())
		alone := k.server.Replica.Status().LeaderID == ""
		if !alone {
			rest = aloneEvery
		}
		if err != nil || alone && time.Since(issued) >= rest || k.source.HasRevoked(saved.ID) ||
			saved.ShouldRenew(k.cfg.Now()) || saved.Chain != trust.ChainOf(k.Authority().Certificates()) {
			if err = k.issueOwn(); err != nil {
				k.cfg.Logger.Warn("this server's certificate was not renewed; the server tries again", "valid_until", saved.Until, "error", err)
			} else {
				issued, rest = time.Now(), min(2*rest, maxAlone)
			}
		}
		if !sleep.OrWake(ctx, sleep.UntilTick(min(saved.LookEvery(), aloneEvery)), k.changed) {
			return
		}
	}
}

// Wake makes Renew look at this server's certificate now.
func (k *Keeper) Wake() {
	select {
	case k.changed <- struct{}{}:
	default:
	}
}

func (k *Keeper) certificateFile() string { return filepath.Join(k.cfg.Dir, join.FileName) }
