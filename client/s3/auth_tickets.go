package s3

import (
	"context"
	"crypto/sha256"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/internal/cluster/readproof"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// keyMemory is how long a gateway caches a ticket or a refusal. The metaservers refuse the ticket of a revoked key
	// at once.
	keyMemory = 5 * time.Second
	// maxKeys bounds the cache of keys and STS sessions, which has an entry per day and region, and also the cache of
	// refused ids.
	maxKeys = 10000
)

// tickets fetches and caches delegation tickets, which let the gateway act for a cluster key whose signature it has
// seen.
type tickets struct {
	admin *admin.Client

	mu sync.Mutex
	// known caches a delegation token for each valid secret of an access key, newest first. refused is a negative cache
	// of credentials that the cluster has rejected.
	known   map[signerUse][]*ticketOfKey
	refused map[signer]refusedSigner
	// shownToLeader has the time at which a request of each key was last sent to the leader on purpose.
	shownToLeader map[string]time.Time
}

// newTickets returns a cache of delegation tokens, or nil unless the gateway uses the cluster's access keys.
func newTickets(cfg Config) *tickets {
	if _, ok := cfg.Keys.(*ClusterKeys); !ok {
		return nil
	}
	return &tickets{
		admin: admin.New(cfg.Client), known: map[signerUse][]*ticketOfKey{}, refused: map[signer]refusedSigner{},
		shownToLeader: map[string]time.Time{},
	}
}

func (k *tickets) forgetRefusals() {
	k.mu.Lock()
	defer k.mu.Unlock()
	clear(k.refused)
}

// signer identifies an access key, or an STS session together with the hash of its token. Including the hash keeps a
// wrong token from hitting the valid token's cache entry, or from getting the valid token cached as refused.
type signer struct {
	id    string
	token [sha256.Size]byte
}

type signerUse struct {
	signer
	at SigningPlace
}

type refusedSigner struct {
	err error
	at  time.Time
}

// ticketOfKey holds the delegation token and key details that a metaserver returns for a valid signature by a cluster
// access key.
type ticketOfKey struct {
	ticket access.Ticket
	// signingKey lets the gateway verify further SigV4 signatures with the same secret, day and region by itself.
	signingKey []byte
	owner      string
	// grants are only a hint that saves the gateway a round trip. The metaservers authorize the request.
	grants access.Grants
	actor  actor
	// limitSubjects names the key, user and owner whose rate limits apply.
	limitSubjects []string
	// minioAccess is set if MinIO's rules of access apply to the key.
	minioAccess bool
	// given is when the gateway requested the delegation token, and fresh is how long further requests may reuse it.
	given time.Time
	fresh time.Duration
	// visitLeader, if it is not nil, has a token for the one request that reads at the leader.
	visitLeader chan struct{}
}

// showToLeaderEvery is how often one request of each key reads at the leader, and not at the nearest voter. Only the
// leader records when a key was last used.
const showToLeaderEvery = 10 * time.Minute

// maxSecrets is how many secrets of a key can be valid, during a rotation.
const maxSecrets = 2

// signature is a client's SigV2 or SigV4 signature, from a header, the query or a form.
type signature struct {
	id, token string
	at        SigningPlace
	// verify fails unless the signature was made with one of these signing keys. It is nil for Signature Version 2.
	verify func(signingKeys [][]byte) error
	// show returns the candidate strings to sign and the client's HMAC. For SigV4, verify must have run first.
	show func() (texts [][]byte, mac []byte)
	// arrived is when the gateway first looked up a delegation token for this signature.
	arrived time.Time
}

// use returns the cache key.
func (s *signature) use() signerUse {
	use := signerUse{signer{id: s.id}, s.at}
	if s.token != "" {
		use.token = sha256.Sum256([]byte(s.token))
	}
	return use
}

// find returns a delegation token (ticket) for the access key that made signature s. It fails with client.ErrNotFound
// if there is no such key.
func (k *tickets) find(ctx context.Context, s *signature) (*ticketOfKey, error) {
	now, use := time.Now(), s.use()
	s.arrived = now
	k.mu.Lock()
	known, refused := k.known[use], k.refused[use.signer]
	k.mu.Unlock()
	switch {
	case access.CheckAnyID(s.id) != nil:
		return nil, client.ErrNotFound
	case len(s.token) > access.MaxToken || !utf8.ValidString(s.token):
		return nil, refuse("InvalidToken", "the session token is too long, or is not text; get new credentials")
	case refused.err != nil && now.Sub(refused.at) < keyMemory:
		return nil, refused.err
	case s.verify == nil:
		return k.ask(ctx, s, "")
	}
	for _, t := range known {
		if now.Sub(t.given) < t.fresh && s.verify([][]byte{t.signingKey}) == nil {
			return t, nil
		}
	}
	mismatch := s.verify(nil)
	if asS3(mismatch).Code != signatureMismatch { // such as the wrong time
		return nil, mismatch
	}
	t, err := k.ask(ctx, s, "")
	switch {
	case err == errNotSigned:
		return nil, mismatch
	case err != nil:
		return nil, err
	}
	return t, s.verify([][]byte{t.signingKey}) // The chunks of the body need the key.
}

const signatureMismatch = "SignatureDoesNotMatch"

var errNotSigned error = refuse(signatureMismatch,
	"the signature is wrong; check the secret key, and that the request has the Content-Type and the x-amz- headers that were signed")

var errOldSignature error = refuse("AccessDenied",
	"the signature is too old for the cluster: version 4 is valid for a week; sign again, or check the clocks of the metaservers")

// ask sends the signature to a metaserver in exchange for a delegation token. For a renewal, first is the token with
// which the request began, which allows the renewal even if the credentials have since expired.
func (k *tickets) ask(ctx context.Context, s *signature, first access.Ticket) (*ticketOfKey, error) {
	now, use := time.Now(), s.use()
	q := &pb.KeyTicketRequest{Id: s.id, Token: s.token, Day: s.at.Day, Region: s.at.Region, SupportsLoad: true}
	q.Texts, q.Signature = s.show()
	if first != "" {
		q.FirstTicket, q.RunningMs = []byte(first), uint64(now.Sub(s.arrived).Milliseconds())
	}
	ans, err := k.admin.Ticket(ctx, q)
	k.mu.Lock()
	defer k.mu.Unlock()
	if err != nil {
		return nil, err
	}
	remember := func(refusal error) (*ticketOfKey, error) {
		// Clone the id, so that the cache does not keep the request's possibly large header in memory.
		addBounded(k.refused, signer{strings.Clone(s.id), use.token}, refusedSigner{refusal, now})
		return nil, refusal
	}
	switch ans.GetOutcome() {
	case pb.KeyTicketAnswer_GIVEN:
	case pb.KeyTicketAnswer_NOT_A_GATEWAY:
		return nil, errNotAGateway
	case pb.KeyTicketAnswer_NO_KEY:
		return remember(client.ErrNotFound)
	case pb.KeyTicketAnswer_EXPIRED_TOKEN:
		return remember(refuse("ExpiredToken", ans.GetDetail()))
	case pb.KeyTicketAnswer_INVALID_TOKEN:
		return remember(refuse("InvalidToken", ans.GetDetail()))
	case pb.KeyTicketAnswer_WRONG_SIGNATURE:
		return nil, errNotSigned
	case pb.KeyTicketAnswer_OLD_SIGNATURE:
		return nil, errOldSignature
	default:
		return nil, protocol.Errorf(protocol.Internal, "a request for a ticket has the unknown outcome %d", ans.GetOutcome())
	}
	t := &ticketOfKey{
		ticket: access.Ticket(ans.GetTicket()), signingKey: ans.GetSigningKey(), owner: ans.GetOwner(), grants: grantsFromWire(ans.GetGrants()),
		actor: actor{ans.GetParent(), ans.GetSession(), ans.GetSubject()}, given: now, fresh: keyMemory,
		limitSubjects: ans.GetLimitSubjects(), minioAccess: ans.GetMinioAccess(),
	}
	if now.Sub(k.shownToLeader[s.id]) > showToLeaderEvery {
		addBounded(k.shownToLeader, strings.Clone(s.id), now)
		t.visitLeader = make(chan struct{}, 1)
		t.visitLeader <- struct{}{}
	}
	if left := ans.GetSessionLeftMs(); left > 0 { // The ticket outlasts its session, but only for requests that have begun.
		t.fresh = min(keyMemory, time.Duration(left)*time.Millisecond)
	}
	if len(t.signingKey) > 0 { // Version 2 has none, nor have expired credentials.
		// Modify a copy, because other requests read the old list without holding the lock.
		others := slices.DeleteFunc(slices.Clone(k.known[use]), func(old *ticketOfKey) bool { return slices.Equal(old.signingKey, t.signingKey) })
		addBounded(k.known, use, append([]*ticketOfKey{t}, others[:min(len(others), maxSecrets-1)]...))
	}
	return t, nil
}

// addBounded adds a value to a cache of maxKeys entries. A full cache evicts one at random, so that many STS sessions
// do not make all clients miss at once.
func addBounded[K comparable, V any](m map[K]V, key K, value V) {
	if _, known := m[key]; !known && len(m) >= maxKeys {
		for other := range m {
			delete(m, other)
			break
		}
	}
	m[key] = value
}

func grantsFromWire(wire []*pb.Grant) (grants access.Grants) {
	for _, g := range wire {
		grants = append(grants, identities.GrantFromPB(g))
	}
	return grants
}

// renewTicket resends the request's signature to get a new delegation token. The old one was refused because it expired
// during a long upload, or because the access key or its secret is no longer valid.
func (q *request) renewTicket(ctx context.Context) (access.Ticket, error) {
	first := q.ticket.ticket
	if q.streams { // A stream never finishes, so it must end when its credentials expire.
		first = ""
	}
	t, err := q.gateway.tickets.ask(readproof.With(ctx, nil), q.signed, first)
	if err = explainKey(q.keyID, err); err == nil {
		return t.ticket, nil
	}
	if e := asS3(err); statusOf(e) == statuses["AccessDenied"] || e.Code == "ExpiredToken" || e.Code == "InvalidToken" {
		err = protocol.Errorf(protocol.Unauthorized, "%w", err)
	}
	return "", err
}
