package keys

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// ticketMemory is how long a gateway's validated delegation ticket is cached, unless an access key is revoked or
	// changed. A key's expiry may be noticed this much later.
	ticketMemory = time.Second
	// maxCheckedTickets bounds the cache of validated delegation tickets.
	maxCheckedTickets = 4096
)

// Ticket verifies a client's signature, and gives the gateway a ticket with which it can act for the signing access key
// or STS session. For SigV4 it also returns the derived signing key of this signature only.
func (v *Verbs) Ticket(ctx context.Context, gateway *access.Principal, q *pb.KeyTicketRequest) (*pb.KeyTicketAnswer, error) {
	if err := checkSignedTexts(q.GetTexts()); err != nil {
		return nil, err
	}
	if q.GetDay() != "" {
		if err := checkSigningPlace(q.GetDay(), q.GetRegion()); err != nil {
			return nil, err
		}
	}
	ans := &pb.KeyTicketAnswer{}
	signer, err := v.findSigner(ctx, credentials{id: q.GetId(), token: access.Token(q.GetToken())}, errWrongSignature, func(secret access.Key, now state.KeyTimes) bool {
		text, signingKey := findSignedText(secret, q)
		// Reject old signatures unless the gateway is an operator. An operator could create any access key anyway, and
		// such gateways have always accepted signed POST forms of any age.
		if at := time.UnixMilli(now.UnixMs); text != nil && (gateway.IsOperator() || !at.After(lastUse(q.GetDay(), text))) {
			ans.Ticket, ans.SigningKey = []byte(secret.GiveTicket(gateway.Key, at.Add(access.TicketLifetime))), signingKey
		}
		return text != nil
	})
	if protocol.KindOf(err) == protocol.Unauthorized && len(q.GetFirstTicket()) > 0 {
		switch ticket, err := v.ticketAfterExpiry(ctx, gateway.Key, q); {
		case err == nil:
			return &pb.KeyTicketAnswer{Outcome: pb.KeyTicketAnswer_GIVEN, Ticket: []byte(ticket)}, nil
		case protocol.KindOf(err) != protocol.Unauthorized:
			return nil, err
		}
	}
	switch {
	case errors.Is(err, errNotSigned):
		return &pb.KeyTicketAnswer{Outcome: pb.KeyTicketAnswer_WRONG_SIGNATURE}, nil
	case errors.Is(err, errSessionEnded):
		return &pb.KeyTicketAnswer{Outcome: pb.KeyTicketAnswer_EXPIRED_TOKEN, Detail: protocol.AsError(err).Detail}, nil
	case errors.Is(err, errInvalidToken):
		return &pb.KeyTicketAnswer{Outcome: pb.KeyTicketAnswer_INVALID_TOKEN, Detail: protocol.AsError(err).Detail}, nil
	case protocol.KindOf(err) == protocol.Unauthorized:
		return &pb.KeyTicketAnswer{Outcome: pb.KeyTicketAnswer_NO_KEY}, nil
	case err != nil:
		return nil, err
	case ans.Ticket == nil:
		return &pb.KeyTicketAnswer{Outcome: pb.KeyTicketAnswer_OLD_SIGNATURE}, nil
	}
	ans.Outcome, ans.Version = pb.KeyTicketAnswer_GIVEN, state.VersionToPB(signer.Checked)
	ans.Owner, ans.SessionLeftMs = storedOwner(signer.Owner), uint64(signer.left.Milliseconds())
	for _, g := range signer.Grants { // users and sessions have none that hold by themselves
		ans.Grants = append(ans.Grants, identities.GrantToPB(g))
	}
	ans.MinioAccess = signer.Actor != nil && signer.Actor.IsFromMinIO
	actor := signer.Describe()
	ans.Parent, ans.Session, ans.Subject = actor.GetParent(), actor.GetSession(), actor.GetSubject()
	ans.LimitSubjects, err = v.LimitSubjects(ctx, signer.Holder)
	return ans, err
}

// findSignedText returns the candidate string to sign in q that matches the signature under secret, or nil. signingKey
// is nil for SigV2.
func findSignedText(secret access.Key, q *pb.KeyTicketRequest) (text, signingKey []byte) {
	if q.GetDay() != "" {
		signingKey = secret.SigningKey(q.GetDay(), q.GetRegion(), signedService)
	}
	i := slices.IndexFunc(q.GetTexts(), func(text []byte) bool {
		if signingKey == nil {
			return access.HasSignedV2(secret.SecretText(), [][]byte{text}, q.GetSignature())
		}
		return hasSignedV4(signingKey, text, q.GetSignature())
	})
	if i < 0 {
		return nil, nil
	}
	return q.GetTexts()[i], signingKey
}

// CheckTicket validates a delegation ticket and returns the client credentials that it stands for. gateway is the
// access key id of the presenting gateway. The error is TicketRefused if the ticket, or the client's secret or key, has
// expired or was revoked.
func (v *Verbs) CheckTicket(ctx context.Context, t access.Ticket, gateway string) (*Holder, error) {
	now, shown := v.cfg.Now(), shownTicket{t, gateway}
	id, until, ok := t.Read()
	switch {
	case !ok:
		return nil, protocol.Errorf(protocol.TicketRefused,
			"the gateway's ticket has a format that this metaserver does not know; run the same release on both")
	case now.After(until):
		return nil, protocol.Errorf(protocol.TicketRefused, "the gateway's ticket for the key %s was valid until %s, and this metaserver's clock says %s",
			id, stamp(until.UnixMilli()), stamp(now.UnixMilli()))
	}
	if h := v.tickets.find(shown, now); h != nil {
		err := v.read(ctx, pb.Level_LEVEL_STALE, func(_ state.Reader, cluster *record.Cluster, _ state.KeyTimes) error {
			return state.CheckKeyKept(cluster, h.Checked)
		})
		if err == nil {
			return h, nil
		}
	}
	// The grace period lets a running request finish without a new ticket after the client's credentials expire.
	c := credentials{id: strings.Clone(id), token: t.Token(), grace: access.TicketLifetime}
	wrong := protocol.Errorf(protocol.Unauthorized, "the ticket for the key %s is for another gateway, or for a secret that has expired", id)
	signer, err := v.findSigner(ctx, c, wrong, func(s access.Key, _ state.KeyTimes) bool { return s.HasGiven(t, gateway) })
	if protocol.KindOf(err) == protocol.Unauthorized {
		refusal := protocol.Errorf(protocol.TicketRefused, "%s", protocol.AsError(err).Detail)
		c.grace, c.ago = 0, longestRequest
		signer, err = v.findSigner(ctx, c, wrong, func(s access.Key, _ state.KeyTimes) bool { return s.HasGiven(t, gateway+afterExpiry) })
		if protocol.KindOf(err) == protocol.Unauthorized {
			return nil, refusal
		}
	}
	if err == nil {
		v.tickets.add(shown, signer.Holder, now)
	}
	return signer.Holder, err
}

type shownTicket struct {
	ticket  access.Ticket
	gateway string
}

type checkedTicket struct {
	holder *Holder
	at     time.Time
}

// checkedTickets caches validated tickets, so that most gateway requests need not read a key and decrypt its secret.
type checkedTickets struct {
	mu    sync.RWMutex
	valid map[shownTicket]checkedTicket
}

func (c *checkedTickets) find(shown shownTicket, now time.Time) *Holder {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if found := c.valid[shown]; now.Sub(found.at).Abs() < ticketMemory {
		return found.holder
	}
	return nil
}

func (c *checkedTickets) add(shown shownTicket, h *Holder, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.valid == nil {
		c.valid = map[shownTicket]checkedTicket{}
	}
	for other := range c.valid { // a full cache loses one at random
		if len(c.valid) < maxCheckedTickets {
			break
		}
		delete(c.valid, other)
	}
	shown.ticket = access.Ticket(strings.Clone(string(shown.ticket))) // it is part of a larger text
	c.valid[shown] = checkedTicket{h, now}
}
