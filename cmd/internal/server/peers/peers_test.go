package peers

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
)

const secret = "0123456789abcdef0123456789abcdef"

func TestDecide(t *testing.T) {
	empty := func(peer string) report { return report{peer, response{Self: peer, First: "a", Empty: true}, nil} }
	in := func(peer, cluster string) report {
		return report{peer, response{Self: peer, First: "a", Cluster: cluster}, nil}
	}
	silent := func(peer string) report { return report{peer: peer, err: errors.New("no such host")} }
	for name, c := range map[string]struct {
		self    string
		reports []report
		found   bool
		members []string
		why     string
	}{
		"all are empty":              {self: "a", reports: []report{empty("b"), empty("c")}, found: true},
		"only the first founds":      {self: "b", reports: []report{empty("a"), empty("c")}, why: "a is the first peer"},
		"not in the list":            {self: "d", reports: []report{empty("a"), empty("b"), empty("c")}, why: "a is the first peer"},
		"silence is not emptiness":   {self: "a", reports: []report{empty("b"), silent("c")}, why: "c does not respond"},
		"a peer may hold data":       {self: "a", reports: []report{empty("b"), {"c", response{Self: "c", First: "a"}, nil}}, why: "c is starting"},
		"two names reach one peer":   {self: "a", reports: []report{empty("b"), {"c", empty("b").response, nil}}, why: "c is served by b"},
		"another list":               {self: "a", reports: []report{empty("b"), {"c", response{Self: "c", First: "c", Empty: true}, nil}}, why: "begins with c"},
		"the first was wiped":        {self: "a", reports: []report{empty("b"), in("c", "x")}, members: []string{"c"}},
		"one member is enough":       {self: "d", reports: []report{silent("a"), in("b", "x"), in("c", "x")}, members: []string{"b", "c"}},
		"peers in different cluster": {self: "a", reports: []report{in("b", "x"), in("c", "y")}, why: "different clusters"},
	} {
		got := decide(Config{Peers: []string{"a", "b", "c"}, Self: c.self}, c.reports)
		if got.found != c.found || !slices.Equal(got.members, c.members) || !strings.Contains(strings.Join(got.waits, ";"), c.why) {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

func TestConfig(t *testing.T) {
	for text, want := range map[string]string{
		" Host1 ": "host1:7470", "host1:09": "host1:9", "0::1": "[::1]:7470", "[::1]": "[::1]:7470", "[::1]:8": "[::1]:8",
		"": "", "a:b": "", "a:0": "", "http://a": "", "a b": "",
	} {
		if got, err := Address(text, 7470); got != want || (err == nil) != (want != "") {
			t.Errorf("%q: %q, %v", text, got, err)
		}
	}
	for _, bad := range []Config{{Peers: []string{"a"}, Secret: secret[1:]}, {Secret: secret}, {Peers: []string{"a", "b", "a"}, Secret: secret}} {
		if err := bad.Check(); protocol.KindOf(err) != protocol.InvalidArgument {
			t.Errorf("%+v: %v", bad, err)
		}
	}
}

func listen(t *testing.T) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	return l
}

func start(t *testing.T, l net.Listener, secret string, list ...string) *Port {
	t.Helper()
	p, err := Start(l, Config{Peers: list, Self: l.Addr().String(), Secret: secret, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Close)
	return p
}

// startMember starts a member of a cluster, and returns its address and the number of its invitations.
func startMember(t *testing.T) (string, *atomic.Int32) {
	l, invited := listen(t), new(atomic.Int32)
	start(t, l, secret, l.Addr().String()).SetMember(protocol.ID{1}, func(context.Context) (Invitation, error) {
		invited.Add(1)
		return Invitation{Token: "token"}, nil
	})
	return l.Addr().String(), invited
}

// TestThreeMachines: they start at once. The first founds the cluster, and the others join when it has a leader.
func TestThreeMachines(t *testing.T) {
	listeners := []net.Listener{listen(t), listen(t), listen(t)}
	var list []string
	for _, l := range listeners {
		list = append(list, l.Addr().String())
	}
	ctx, cancel := context.WithTimeout(t.Context(), wait.Limit)
	defer cancel()
	first := start(t, listeners[0], secret, list...)
	invitations := make(chan *Invitation, 2)
	for _, l := range listeners[1:] {
		p := start(t, l, secret, list...)
		go func() {
			invitation, _ := p.Find(ctx)
			invitations <- invitation
		}()
	}
	if invitation, err := first.Find(ctx); invitation != nil || err != nil {
		t.Fatalf("the first: %v, %v", invitation, err)
	}
	var asked atomic.Int32
	first.SetMember(protocol.ID{1}, func(context.Context) (Invitation, error) {
		if asked.Add(1) == 1 {
			return Invitation{}, errors.New("no leader")
		}
		return Invitation{Admin: []string{"a:7430"}, Token: "token"}, nil
	})
	for range 2 {
		if got := <-invitations; got == nil || got.Token != "token" || !slices.Equal(got.Admin, []string{"a:7430"}) {
			t.Errorf("another one gets %+v", got)
		}
	}
	for _, r := range first.askAll(ctx) {
		if r.Empty {
			t.Errorf("%s has an invitation, and still says that it is empty", r.peer)
		}
	}
}

// askOnce waits until p has asked peer for an invitation, and the result is not that of a busy machine.
func askOnce(t *testing.T, p *Port, peer string) (r response, err error) {
	wait.Until(t, "the peer responds", func() bool {
		r, err = p.ask(t.Context(), peer, request{Invite: true}, wait.Limit)
		return err == nil || protocol.KindOf(err) == protocol.Unauthorized
	})
	return r, err
}

func TestWrongSecret(t *testing.T) {
	address, invited := startMember(t)
	r, err := askOnce(t, start(t, listen(t), secret+"!", address), address)
	if err == nil || !strings.Contains(err.Error(), "set the same one on all machines") || r != (response{}) || invited.Load() != 0 {
		t.Errorf("%+v, %v, %d invitations", r, err, invited.Load())
	}
}

// serveWithoutSecret runs a TLS server that does not know the secret.
func serveWithoutSecret(t *testing.T, handle func(net.Conn)) string {
	certificate, err := newCertificate()
	if err != nil {
		t.Fatal(err)
	}
	l := tls.NewListener(listen(t), &tls.Config{Certificates: []tls.Certificate{certificate}})
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			handle(conn)
			_ = conn.Close()
		}
	}()
	return l.Addr().String()
}

// TestProofIsBound: a proof counts neither on another connection nor in the other direction.
func TestProofIsBound(t *testing.T) {
	address, invited := startMember(t)
	relay := serveWithoutSecret(t, func(conn net.Conn) {
		m, _ := readMessage(conn)
		if onward, err := tls.Dial("tcp", address, &tls.Config{InsecureSkipVerify: true}); err == nil {
			_ = json.NewEncoder(onward).Encode(m)
			m, _ = readMessage(onward)
			_ = json.NewEncoder(conn).Encode(m)
			_ = onward.Close()
		}
	})
	mirror := serveWithoutSecret(t, func(conn net.Conn) {
		m, _ := readMessage(conn)
		_ = json.NewEncoder(conn).Encode(m)
	})
	p := start(t, listen(t), secret, address)
	for name, at := range map[string]string{"relay": relay, "mirror": mirror} {
		if r, err := askOnce(t, p, at); err == nil || invited.Load() != 0 {
			t.Errorf("through a %s: %+v, %v, %d invitations", name, r, err, invited.Load())
		}
	}
}

// TestSilentClients: connections that send nothing keep no machine from joining.
func TestSilentClients(t *testing.T) {
	address, _ := startMember(t)
	for range 2 * maxConns {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
	}
	if r, err := askOnce(t, start(t, listen(t), secret, address), address); err != nil || r.Invitation == nil {
		t.Errorf("%+v, %v", r, err)
	}
}

func TestLongMessage(t *testing.T) {
	_, err := readMessage(strings.NewReader(`{"refusal":"` + strings.Repeat("x", maxMessage) + `"}`))
	if protocol.KindOf(err) != protocol.TooLarge {
		t.Error(err)
	}
}

func FuzzReadMessage(f *testing.F) {
	f.Add([]byte(`{"format":1,"body":"e30=","proof":"AA=="}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		r := bytes.NewReader(text)
		_, _ = readMessage(r)
		if read, _ := r.Seek(0, io.SeekCurrent); read > maxMessage {
			t.Errorf("read %d bytes", read)
		}
	})
}
