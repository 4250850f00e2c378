package web

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// SignInLifetime is how long a sign-in lasts, unless its key expires before.
	SignInLifetime = 12 * time.Hour
	// maxSignIns limits all browser sessions. maxSignInsPerKey limits those of one access key, of one OIDC user, or of
	// all one-time links. At a limit, a new session evicts the oldest.
	maxSignIns, maxSignInsPerKey = 256, 16
)

// digest is the hash of a secret token, so that the timing of a lookup reveals nothing about the token.
type digest [sha256.Size]byte

func digestOf(token string) digest { return sha256.Sum256([]byte(token)) }

// signIn is one browser that has signed in. It is only in memory, because it has the secret of its key.
type signIn struct {
	client *client.Client
	key    access.Key
	// person and renewal are set if the user signed in through OIDC. In that case key is a temporary credential that no other
	// process holds.
	person  Person
	renewal *renewal
	// ownsClient is false if client is Config.Client.
	ownsClient bool
	// life is canceled when the browser session ends.
	life    context.Context
	endLife context.CancelFunc
	// revokeKey is set if the key was made for this sign-in alone.
	revokeKey func()
	token     digest
	began     time.Time

	isOperator atomic.Bool
	// checked is the cluster's last description of the key, or nil.
	checked atomic.Pointer[pb.KeyTicketAnswer]
	// sessionsEnded is when the sessions of its user were last revoked before the sign-in, or nil if that is not known yet.
	sessionsEnded atomic.Pointer[protocol.Version]
	// holder has the key's user, owner and grants from the last delegation, or is nil.
	holder atomic.Pointer[pb.KeyTicketAnswer]
	// toast is shown on the next page, and alert also at the next update of a page.
	toast, alert atomic.Pointer[string]
	publicAccess accessCache
}

func (in *signIn) hasExpired(now time.Time) bool { return now.Sub(in.began) >= SignInLifetime }

func (in *signIn) hasHolderOf(other *signIn) bool {
	return in.person == other.person && (in.person != Person{} || in.key.ID == other.key.ID)
}

// check asks the cluster about the rights of the sign-in. Unauthorized means that its key has expired or was revoked, or
// that its user's sessions were.
func (in *signIn) check(ctx context.Context, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	resp, err := admin.New(in.client).Ticket(ctx, &pb.KeyTicketRequest{})
	if err != nil {
		return err
	}
	ended := pbversion.From(resp.GetSessionsEnded())
	in.sessionsEnded.CompareAndSwap(nil, &ended)
	if in.sessionsEnded.Load().Less(ended) {
		return protocol.RefusedKey.Errorf("the sign-in was revoked")
	}
	in.isOperator.Store(resp.GetIsOperator())
	in.checked.Store(resp)
	return nil
}

// signIns has the sign-ins, the oldest first.
type signIns struct {
	// prefix begins each token of this process.
	prefix  string
	mu      sync.Mutex
	all     []*signIn
	closing sync.WaitGroup
}

// add registers a browser session, and returns the token for its cookie.
func (s *signIns) add(in *signIn, now time.Time) (token string) {
	token = s.prefix + rand.Text()
	in.token, in.began = digestOf(token), now
	in.life, in.endLife = context.WithCancel(context.Background())
	s.mu.Lock()
	defer s.mu.Unlock()
	rivals := slices.DeleteFunc(slices.Clone(s.all), func(other *signIn) bool { return !other.hasHolderOf(in) })
	switch {
	case len(rivals) >= maxSignInsPerKey:
		s.endLocked(rivals[0])
	case len(s.all) >= maxSignIns:
		s.endLocked(s.all[max(0, slices.IndexFunc(s.all, func(other *signIn) bool { return !other.isOperator.Load() }))])
	}
	s.all = append(s.all, in)
	return token
}

// isForeign reports whether a token is from before a restart, or from the console of another machine.
func (s *signIns) isForeign(token string) bool {
	return token != "" && !strings.HasPrefix(token, s.prefix)
}

func (s *signIns) find(token string, now time.Time) *signIn {
	wanted := digestOf(token)
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, in := range s.all {
		if in.token == wanted && !in.hasExpired(now) {
			return in
		}
	}
	return nil
}

func (s *signIns) end(in *signIn) { s.endIf(func(other *signIn) bool { return other == in }) }

func (s *signIns) endIf(ends func(*signIn) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, in := range slices.Clone(s.all) {
		if ends(in) {
			s.endLocked(in)
		}
	}
}

func (s *signIns) endLocked(in *signIn) {
	s.all = slices.DeleteFunc(s.all, func(other *signIn) bool { return other == in })
	in.endLife()
	s.closing.Go(in.release)
}

// release revokes the key and closes the client, if they were created for this browser session.
func (in *signIn) release() {
	if in.revokeKey != nil {
		in.revokeKey()
	}
	if in.ownsClient {
		_ = in.client.Close()
	}
}
