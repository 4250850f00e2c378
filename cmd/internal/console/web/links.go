package web

import (
	"context"
	"crypto/rand"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/security/securerandom"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// There are two kinds of one-time sign-in links. The console's own process prints links with a random token, which work
// without a quorum and without TLS. Other processes print links with a new access key, which signing in revokes. The
// token is in the URL fragment, so it reaches no server log, and a chat program's link preview does not consume it.

// LinkLifetime is how long an unused link is valid.
const LinkLifetime = 15 * time.Minute

// links holds the hashes of the unused sign-in tokens that this process has issued, with their creation times.
type links struct {
	mu     sync.Mutex
	unused map[digest]time.Time
}

// NewLink returns a one-time link that signs in with the rights of Config.Client.
func (s *Server) NewLink() string {
	token, now := rand.Text(), s.cfg.Now()
	s.links.mu.Lock()
	defer s.links.mu.Unlock()
	if s.links.unused == nil {
		s.links.unused = map[digest]time.Time{}
	}
	maps.DeleteFunc(s.links.unused, func(_ digest, made time.Time) bool { return now.Sub(made) >= LinkLifetime })
	s.links.unused[digestOf(token)] = now
	return formatLink(s.url.String(), token)
}

func formatLink(console, token string) string { return console + "/signin#link=" + token }

func (l *links) take(token string, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	made, found := l.unused[digestOf(token)]
	delete(l.unused, digestOf(token))
	return found && now.Sub(made) < LinkLifetime
}

// CreateLink returns a one-time link that signs in as an operator, at a console of c's cluster in another process.
func CreateLink(ctx context.Context, c *client.Client, console string) (string, error) {
	u, err := ParseURL(console)
	if err != nil {
		return "", err
	}
	made, err := admin.New(c).CreateKey(ctx, &pb.KeyCreateRequest{
		Name: linkKeyName, Grants: []*pb.Grant{{Verbs: uint32(access.Admin)}}, KeepMs: uint64(LinkLifetime.Milliseconds()),
	})
	if err != nil {
		return "", err
	}
	return formatLink(u.String(), made.GetKey().GetId()+":"+made.GetSecret()), nil
}

// SuggestOperatorLink returns the command that prints an operator's link for the address in this browser. It returns ""
// unless the key may use all buckets of the default owner, as the first key of a server may.
func (r *Request) SuggestOperatorLink() string {
	holder := r.signIn.holder.Load()
	coversAllBuckets := func(g *pb.Grant) bool {
		return g.GetBucket() == "" && access.Verbs(g.GetVerbs())&access.All == access.All
	}
	if r.Who.Operator || holder.GetOwner() != "" || !slices.ContainsFunc(holder.GetGrants(), coversAllBuckets) {
		return ""
	}
	return advice.Join("ashlar", "console", "link", r.findOrigin())
}

func refuseLink() error {
	return protocol.RefusedToken.Errorf("this link was used already, or is older than %.0f minutes; `ashlar console link` prints a new one",
		LinkLifetime.Minutes())
}

// isLinkKey reports whether a token names the key of a link from CreateLink. Such an id is random, so only the holder of
// the link knows it.
func (s *Server) isLinkKey(ctx context.Context, token string) bool {
	id, _, _ := strings.Cut(token, ":")
	if access.CheckID(id) != nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, s.stretch(openTimeout))
	defer cancel()
	key, err := admin.New(s.cfg.Client).Key(ctx, id)
	return err == nil && key.GetName() == linkKeyName
}

// redeemKey exchanges the short-lived access key in a one-time link (see CreateLink) for a key that lasts as long as a
// browser session.
func (s *Server) redeemKey(ctx context.Context, token string) (*signIn, error) {
	id, secret, _ := strings.Cut(token, ":")
	shown, err := s.openWithKey(ctx, id, secret)
	if err != nil {
		return nil, err
	}
	defer shown.release()
	operator := admin.New(shown.client)
	info, err := operator.Key(ctx, id)
	if err != nil {
		return nil, err
	}
	if info.GetName() != linkKeyName {
		return nil, refuseLink()
	}
	made, err := operator.CreateKey(ctx, &pb.KeyCreateRequest{Name: sessionKeyName, Grants: info.GetGrants(), KeepMs: uint64(SignInLifetime.Milliseconds())})
	if err != nil {
		return nil, err
	}
	in, err := s.openWithKey(ctx, made.GetKey().GetId(), made.GetSecret())
	if err != nil {
		return nil, err
	}
	in.revokeKey = func() {
		ctx, cancel := context.WithTimeout(context.Background(), s.cfg.CheckTimeout)
		defer cancel()
		_ = admin.New(in.client).RevokeKey(ctx, in.key.ID) // if the cluster does not respond, the key still expires
	}
	if err := claimKey(ctx, in.client, info); err != nil {
		in.release()
		return nil, err
	}
	_ = admin.New(in.client).RevokeKey(ctx, id) // nobody has its secret any more, and it expires
	return in, nil
}

// claimKey consumes a link by rotating its key to a secret that nobody receives. Of two browsers with one link, only
// one succeeds. Revoking the key could not identify the winner: after a lost response, the winner would find the key
// gone too.
func claimKey(ctx context.Context, c *client.Client, link *pb.KeyInfo) error {
	secret := access.Secret(securerandom.Bytes(len(access.Secret{})))
	err := c.Ask(ctx, protocol.PathKeyRotate,
		&pb.KeyRotateRequest{Id: link.GetId(), Secret: secret.Text(), IfVersion: link.GetVersion()}, &pb.KeyRotateAnswer{})
	if kind := protocol.KindOf(err); kind == protocol.NotFound || kind == protocol.Changed {
		return refuseLink()
	}
	return err
}
