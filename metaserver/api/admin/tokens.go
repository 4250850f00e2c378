package admin

import (
	"context"
	"encoding/hex"
	"time"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

func hexOf(id []byte) string { return hex.EncodeToString(id) }

// needCertificate refuses callers without a certificate while the cluster moves to TLS. With a join token or a
// recovery key, they could get the key of the CA, and keep it after the move.
func needCertificate(ctx context.Context, what string) error {
	c, _ := ctx.Value(connKey{}).(*trust.Conn)
	if c == nil || c.Name().Role == 0 {
		return protocol.RefusedNobody.Errorf("only a client with a certificate can make a %s, even while the servers run with --insecure; on the machine of the metaserver with the CA, `ashlar login ADMIN-ADDRESS --dir DIR` gets one", what)
	}
	return nil
}

// createToken makes a join token. Its text is in the response and nowhere else.
func (s *server) createToken(ctx context.Context, q NewToken) (a CreatedToken, err error) {
	if err := s.needAuthority(); err != nil {
		return a, err
	}
	if err := needCertificate(ctx, "join token"); err != nil {
		return a, err
	}
	if _, err := parseTokenRole(q.Role); err != nil {
		return a, err
	}
	if q.EndsWithKey {
		if ctx, err = s.actAsAdminKey(ctx); err != nil {
			return a, err
		}
	}
	t := join.NewToken(s.cfg.Authority().Pin())
	put := &record.Command_PutJoinToken{PutJoinToken: &record.PutJoinToken{
		Id: t.ID[:], Role: q.Role, SecretHash: t.SecretHash(), KeepMs: q.KeepMs, Uses: q.Uses,
	}}
	_, err = s.propose(ctx, &record.Command{Body: put})
	return CreatedToken{ID: hexOf(t.ID[:]), Token: t.String()}, err
}

// putRecoveryKey sets the recovery key to which later backups encrypt the cluster's secrets. The request contains only
// the public key.
func (s *server) putRecoveryKey(ctx context.Context, q NewRecoveryKey) (Done, error) {
	name, err := s.cfg.CheckRecoveryKey(q.PublicKey)
	if err == nil {
		err = needCertificate(ctx, "recovery key")
	}
	if err != nil {
		return Done{}, err
	}
	return s.propose(ctx, &record.Command{Body: &record.Command_PutRecoveryKey{PutRecoveryKey: &record.RecoveryKey{PublicKey: q.PublicKey, Name: name}}})
}

// listTokens lists the join tokens, including those that are no longer usable but not deleted yet.
func (s *server) listTokens(ctx context.Context, _ struct{}) (a Tokens, err error) {
	tokens, err := s.joinTokens(ctx)
	a.Tokens = []Token{}
	for _, t := range tokens {
		a.Tokens = append(a.Tokens, Token{ID: hexOf(t.ID), Role: t.Role, Uses: t.Uses, Used: len(t.Keys), Until: time.UnixMilli(t.DueUnixMs).UTC()})
	}
	return a, err
}

// revokeToken revokes a join token. Certificates that were issued for it stay valid.
func (s *server) revokeToken(ctx context.Context, q RevokeToken) (Done, error) {
	id, err := hex.DecodeString(q.ID)
	if err != nil {
		return Done{}, protocol.Errorf(protocol.InvalidArgument, "%s is not the id of a join token; `ashlar token list` shows them", protocol.Quote(q.ID))
	}
	return s.propose(ctx, &record.Command{Body: &record.Command_RemoveJoinToken{RemoveJoinToken: &record.RemoveJoinToken{Id: id}}})
}
