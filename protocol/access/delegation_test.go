package access

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/protocol"
)

var someDelegations = []Delegation{
	{Facts: Facts{}},
	{Ticket: "t", Serves: Request{Action: GetObject, Bucket: "docs", Name: "a\x00b", VersionID: "null"}, Facts: Facts{{KeySourceIP, "::1"}, {KeyACL, ""}}},
	{Key: "app", Owner: "bob", Verbs: All | Purge, Serves: Request{Action: PutBucketCORS, Bucket: "docs"}, Facts: Facts{}},
}

func TestDelegation(t *testing.T) {
	for _, d := range someDelegations {
		b, err := d.Encode()
		if got, bad := ParseDelegation(string(b)); err != nil || bad != nil || !reflect.DeepEqual(got, d) {
			t.Errorf("%+v comes back as %+v: %v, %v", d, got, err, bad)
		}
		if _, err := ParseDelegation(string(b[:len(b)-1])); protocol.KindOf(err) != protocol.InvalidArgument {
			t.Errorf("%+v without its last byte: %v", d, err)
		}
	}
	const golden = "\x01\x00\x00\x00\x01\x00\x00\x00\x01k\x00\x01o\x00\x09GetObject\x00\x01b\x00\x01n\x00\x01v\x00\x01f\x00\x01x"
	if b, _ := (&Delegation{Key: "k", Owner: "o", Verbs: Read, Serves: Request{Action: GetObject, Bucket: "b", Name: "n", VersionID: "v"}, Facts: Facts{{"f", "x"}}}).Encode(); string(b) != golden {
		t.Errorf("the format has changed: %q", b)
	}
	for what, d := range map[string]Delegation{
		"an operator":             {Owner: "bob", Verbs: Admin},
		"a gateway":               {Owner: "bob", Verbs: Gateway},
		"a ticket with more":      {Ticket: "t", Owner: "bob"},
		"an anonymous one's key":  {Key: "app"},
		"an anonymous one's verb": {Verbs: Read},
		"a visitor with a key":    {IsVisitor: true, Owner: "bob"},
		"a visitor with a ticket": {IsVisitor: true, Ticket: "t"},
	} {
		b, _ := d.Encode()
		if _, err := ParseDelegation(string(b)); protocol.KindOf(err) != protocol.InvalidArgument {
			t.Errorf("%s: %v", what, err)
		}
	}
	if _, err := (&Delegation{Facts: Facts{{KeyACL, strings.Repeat("x", 1<<16)}}}).Encode(); protocol.KindOf(err) != protocol.TooLarge {
		t.Errorf("a long fact: %v", err)
	}
}

func FuzzParseDelegation(f *testing.F) {
	for _, d := range someDelegations {
		b, _ := d.Encode()
		f.Add(string(b))
	}
	f.Fuzz(func(t *testing.T, text string) {
		d, err := ParseDelegation(text)
		if err != nil {
			return
		}
		d.Ticket.Read()
		b, err := d.Encode()
		if again, bad := ParseDelegation(string(b)); err != nil || bad != nil || !reflect.DeepEqual(again, d) {
			t.Errorf("%+v comes back as %+v: %v, %v", d, again, err, bad)
		}
	})
}

func TestTicket(t *testing.T) {
	key, until := Key{ID: "app", Secret: Secret{1}}, time.Unix(1e9, 0)
	ticket := key.GiveTicket("gateway", until)
	if id, end, ok := ticket.Read(); !ok || id != key.ID || !end.Equal(until) || !key.HasGiven(ticket, "gateway") {
		t.Fatalf("%q is for %q until %v", ticket, id, end)
	}
	if key.HasGiven(ticket, "other") || (Key{ID: "app", Secret: Secret{2}}).HasGiven(ticket, "gateway") {
		t.Error("the ticket is valid for another gateway, or another secret")
	}
	for i := range len(ticket) {
		changed := []byte(ticket)
		changed[i]++
		if key.HasGiven(Ticket(changed), "gateway") {
			t.Errorf("byte %d can be changed", i)
		}
	}
}
