package keys

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// ticketMemory is how long a ticket that was found valid is not checked again, unless a key is revoked or changed. So much
	// later can it notice that a key's time is over.
	ticketMemory = time.Second
	// maxCheckedTickets bounds the tickets that are remembered.
	maxCheckedTickets = 4096
)

// Ticket gives a gateway a ticket for the key that has made a signature. It also gives the signing key of version 4 that
// belongs to this signature, and no other.
func (v *Verbs) Ticket(ctx context.Context, gateway *access.Principal, q *pb.KeyTicketRequest) (*pb.KeyTicketAnswer, error) {
	if err := checkSignedTexts(q.GetTexts()); err != nil {
		return nil, err
	}
	if q.GetDay() != "" {
		if err := checkSigningPlace(q.GetDay(), q.GetRegion(), signedService); err != nil {
			return nil, err
		}
	}
	ans := &pb.KeyTicketAnswer{}
	holder, err := v.find(ctx, q.GetId(), func(k state.ClientKey, now state.KeyTimes) error {
		secrets, err := v.openSecrets(k, now)
		if err != nil {
			return err
		}
		for _, secret := range secrets {
			text, signingKey := findSignedText(secret, q)
			if text == nil {
				continue
			}
			// An operator could make any key, and its gateway has always accepted forms of any age.
			if at := time.UnixMilli(now.UnixMs); gateway.IsOperator() || !at.After(lastUse(q.GetDay(), text)) {
				ans.Ticket, ans.SigningKey = []byte(secret.GiveTicket(gateway.Key, at.Add(access.TicketLifetime))), signingKey
				ans.Owner, ans.Grants = k.Owner, k.Grants
			}
			return nil
		}
		// With this kind, find asks the newest state before it gives up: the key may have a new secret.
		return protocol.Errorf(protocol.Unauthorized, "%w", errNotSigned)
	})
	switch {
	case errors.Is(err, errNotSigned):
		ans.Outcome = pb.KeyTicketAnswer_WRONG_SIGNATURE
	case protocol.KindOf(err) == protocol.Unauthorized:
		ans.Outcome = pb.KeyTicketAnswer_NO_KEY
	case err != nil:
		return nil, err
	case ans.Ticket == nil:
		ans.Outcome = pb.KeyTicketAnswer_OLD_SIGNATURE
	default:
		ans.Outcome, ans.Version = pb.KeyTicketAnswer_GIVEN, state.VersionToPB(holder.Checked)
	}
	return ans, nil
}

// findSignedText returns the text of q that secret has signed, or nil. signingKey is nil for version 2.
func findSignedText(secret access.Key, q *pb.KeyTicketRequest) (text, signingKey []byte) {
	if q.GetDay() != "" {
		signingKey = secret.SigningKey(q.GetDay(), q.GetRegion(), signedService)
	}
	i := slices.IndexFunc(q.GetTexts(), func(text []byte) bool {
		if signingKey == nil {
			return access.HasSignedV2(secret.SecretText(), [][]byte{text}, q.GetSignature())
		}
		mac := hmac.New(sha256.New, signingKey)
		mac.Write(text)
		return hmac.Equal(mac.Sum(nil), q.GetSignature())
	})
	if i < 0 {
		return nil, nil
	}
	return q.GetTexts()[i], signingKey
}

// CheckTicket finds the key of a ticket that was given to the gateway with this key. The error is TicketRefused if the
// ticket, its secret or its key has expired or was revoked.
func (v *Verbs) CheckTicket(ctx context.Context, t access.Ticket, gateway string) (*Holder, error) {
	now, shown := v.cfg.Now(), shownTicket{t, gateway}
	id, until, ok := t.Read()
	switch {
	case !ok:
		return nil, protocol.Errorf(protocol.TicketRefused, "the gateway's ticket has a format that this metaserver does not know; run the same release on both")
	case now.After(until):
		return nil, protocol.Errorf(protocol.TicketRefused, "the gateway's ticket for the key %s was valid until %s, and this metaserver's clock says %s", id, stamp(until.UnixMilli()), stamp(now.UnixMilli()))
	}
	if h := v.tickets.find(shown, now); h != nil {
		err := v.read(ctx, pb.Level_LEVEL_STALE, func(_ state.Reader, cluster *record.Cluster, _ state.KeyTimes) error {
			return state.CheckKeyKept(cluster, h.Checked)
		})
		if err == nil {
			return h, nil
		}
	}
	h, err := v.find(ctx, strings.Clone(id), func(k state.ClientKey, now state.KeyTimes) error {
		secrets, err := v.openSecrets(k, now)
		if err == nil && !slices.ContainsFunc(secrets, func(s access.Key) bool { return s.HasGiven(t, gateway) }) {
			err = protocol.Errorf(protocol.Unauthorized, "the ticket for the key %s is for another gateway, or for a secret that has expired", id)
		}
		return err
	})
	if protocol.KindOf(err) == protocol.Unauthorized {
		return nil, protocol.Errorf(protocol.TicketRefused, "%s", protocol.AsError(err).Detail)
	}
	if err == nil {
		v.tickets.add(shown, h, now)
	}
	return h, err
}

type shownTicket struct {
	ticket  access.Ticket
	gateway string
}

type checkedTicket struct {
	holder *Holder
	at     time.Time
}

// checkedTickets spares most requests of a gateway the reading of a key and the opening of its secret.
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
	if c.valid == nil || len(c.valid) >= maxCheckedTickets {
		c.valid = map[shownTicket]checkedTicket{}
	}
	shown.ticket = access.Ticket(strings.Clone(string(shown.ticket))) // it is part of a larger text
	c.valid[shown] = checkedTicket{h, now}
}
