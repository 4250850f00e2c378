package credentials

import (
	"bytes"
	"context"
	"crypto/x509"
	"errors"
	"os"
	"path/filepath"
	"slices"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/metaserver/authority"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust"
)

// errNoKey means that this server lacks the key of the CA that the log names.
var errNoKey = errors.New("this server does not have the key of the CA in the log")

// isNamed reports whether row, from the replicated metadata, lists exactly the CA certificates of a.
func isNamed(a *authority.Authority, row *record.Authorities) bool {
	return slices.EqualFunc(a.Certificates(), row.GetCertificates(), func(cert *x509.Certificate, raw []byte) bool { return bytes.Equal(cert.Raw, raw) })
}

// follow makes this server use the CAs that the log names. It returns errNoKey if it cannot.
func (k *Keeper) follow(row *record.Authorities) error {
	if len(row.GetCertificates()) == 0 {
		return nil
	}
	k.using.Lock()
	defer k.using.Unlock()
	next := k.Authority()
	if !isNamed(next, row) {
		next = next.Alone()
	}
	if !isNamed(next, row) {
		text, err := k.cfg.read(SuccessorFile)
		if err != nil {
			return errNoKey
		}
		if next, err = authority.Parse(text); err != nil || !isNamed(next, row) {
			return errNoKey
		}
	}
	if next.Pin() != k.Authority().Pin() || len(next.Certificates()) != len(k.Authority().Certificates()) {
		if err := k.use(next); err != nil {
			return err
		}
	}
	k.source.EndLogins(row.GetLogInAgain())
	if chain := trust.ChainOf(next.Certificates()); k.expected != chain {
		k.expected = chain
		k.source.Expect(next.Certificates())
	}
	return nil
}

// use replaces the CA in the folder. Renew then gets a new certificate for this server.
func (k *Keeper) use(next *authority.Authority) error {
	if err := k.cfg.save(next, AuthorityFile); err != nil {
		return err
	}
	if err := os.Remove(filepath.Join(k.cfg.Dir, SuccessorFile)); err != nil && !errors.Is(err, os.ErrNotExist) {
		return protocol.Errorf(protocol.Disk, "CA: %w", err)
	}
	next.Lifetime = k.Authority().Lifetime
	k.present.Store(next)
	k.Wake()
	return nil
}

// Take accepts a CA and its private key from the leader, after checking it against the CAs in the replicated metadata.
func (k *Keeper) Take(ctx context.Context, text string) error {
	next, err := authority.Parse([]byte(text))
	if err != nil {
		return err
	}
	r, err := k.readReplacement(ctx, pb.Level_LEVEL_STALE)
	if err != nil {
		return err
	}
	if !isNamed(next, r.row) {
		return protocol.Errorf(protocol.Unavailable, "the log of metaserver %s does not name this CA yet", k.server.ID)
	}
	k.using.Lock()
	defer k.using.Unlock()
	return k.use(next)
}

// Follow makes this server use the CAs that the log names, until ctx ends.
func (k *Keeper) Follow(ctx context.Context) {
	for {
		r, err := k.readReplacement(ctx, pb.Level_LEVEL_STALE)
		if err == nil {
			err = k.follow(r.row)
		}
		if err != nil && !errors.Is(err, errNoKey) && ctx.Err() == nil {
			k.cfg.Logger.Warn("this server does not use the new CA yet", "error", err)
		}
		if !sleep.ToTick(ctx, authorityEvery) {
			return
		}
	}
}
