package access

import (
	"encoding/hex"
	"fmt"
	"strings"
	"testing"
	"time"
)

var temporary = Key{ID: MakeSessionID([idSize]byte{1}), Secret: Secret{2}, Token: "the-token"}

func TestTicketOfSession(t *testing.T) {
	until := time.Unix(1_800_000_000, 0)
	ticket := temporary.GiveTicket("gateway", until)
	if got, want := hex.EncodeToString([]byte(ticket)), "02000000006b49d2005261db26356f1b6d4a4ab77e17c5841241534853414541414141414141414141414141417468652d746f6b656e"; got != want {
		t.Errorf("the format has changed:\ngot  %s\nwant %s", got, want)
	}
	if id, end, ok := ticket.Read(); !ok || id != temporary.ID || !end.Equal(until) || ticket.Token() != temporary.Token {
		t.Errorf("read %q, %v, %v", id, end, ok)
	}
	if !temporary.HasGiven(ticket, "gateway") || temporary.HasGiven(ticket, "another") {
		t.Error("the ticket is not for exactly its gateway")
	}
	for i := range len(ticket) {
		changed := []byte(ticket)
		changed[i] ^= 3
		if temporary.HasGiven(Ticket(changed), "gateway") || temporary.HasGiven(ticket[:i], "gateway") {
			t.Errorf("accepted with a change or a cut at byte %d", i)
		}
	}
}

func TestHeaderCarriesTheToken(t *testing.T) {
	for _, k := range []Key{temporary, {ID: "with.dots"}} {
		header, token := CutToken(k.Authorize([]byte("binding")))
		if id, proof, err := ParseHeader(header); err != nil || token != k.Token || !k.Secret.IsProven(id, []byte("binding"), proof) {
			t.Errorf("%s: %v", k.ID, err)
		}
	}
	if text := fmt.Sprintf("%v %+v %#v", temporary, temporary, temporary); strings.Contains(text, "the-token") {
		t.Errorf("printed as %s", text)
	}
}

func TestOnlySessionsHaveTokens(t *testing.T) {
	secret := temporary.Secret.Text()
	if k, err := NewTemporaryKey(temporary.ID, secret, "the-token"); err != nil || k != temporary {
		t.Errorf("got %v, %v", k, err)
	}
	if k, err := NewTemporaryKey(MakeID([idSize]byte{1}), secret, "left over"); err != nil || k.Token != "" {
		t.Errorf("a key has kept a token: %v", err)
	}
	for _, token := range []string{"line\r\nHost: x", "a b", strings.Repeat("a", MaxToken+1)} {
		if _, err := NewTemporaryKey(temporary.ID, secret, token); err == nil {
			t.Errorf("accepted %.20q", token)
		}
	}
}
