package admin

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/protocol"
)

func FuzzDecode(f *testing.F) {
	f.Add([]byte(`{"id":"a","client_address":"127.0.0.1:1","raft_address":"127.0.0.1:2","admin_address":"127.0.0.1:3","feature_level":1}`))
	f.Add([]byte(``))
	f.Add([]byte(`{}{}`))
	f.Add([]byte(`{"unknown":1}`))
	f.Add([]byte(`{"feature_level":-1}`))
	f.Add([]byte("{\"id\":\"\xff\"}"))
	f.Add([]byte(`{"id":"\ud800"}`))
	f.Add([]byte(`{"id":"a","ID":"b"}`))
	f.Add([]byte(`{"id":"a"}}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		var m Member
		req := httptest.NewRequest(http.MethodPost, PathJoin, bytes.NewReader(body))
		err := decodeBody(httptest.NewRecorder(), req, &m)
		switch protocol.KindOf(err) {
		case 0:
			if len(bytes.TrimSpace(body)) > 0 && !json.Valid(body) {
				t.Errorf("accepted %q", body)
			}
		case protocol.InvalidArgument, protocol.TooLarge:
		default:
			t.Errorf("%q: %v", body, err)
		}
	})
}

// TestDecodeRefuses: bodies that encoding/json would misunderstand, or of which a part is
// missing, are refused.
func TestDecodeRefuses(t *testing.T) {
	for name, tc := range map[string]struct {
		body     string
		declared int64
		kind     protocol.Kind
	}{
		"not UTF-8":                  {"{\"id\":\"\xff\"}", 0, protocol.InvalidArgument},
		"half a character":           {`{"id":"\ud800"}`, 0, protocol.InvalidArgument},
		"a name twice, in two cases": {`{"id":"a","ID":"b"}`, 0, protocol.InvalidArgument},
		"a brace too many":           {`{"id":"a"}}`, 0, protocol.InvalidArgument},
		"cut off behind a value":     {`{"id":"a"}`, 100, protocol.ShortBody},
	} {
		t.Run(name, func(t *testing.T) {
			got := make(chan error, 1)
			s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				var m Member
				got <- decodeBody(w, r, &m)
			}))
			defer s.Close()
			conn, err := net.Dial("tcp", s.Listener.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = conn.Close() }()
			fmt.Fprintf(conn, "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: %d\r\n\r\n%s", max(tc.declared, int64(len(tc.body))), tc.body)
			_ = conn.(*net.TCPConn).CloseWrite()
			if err := <-got; protocol.KindOf(err) != tc.kind {
				t.Errorf("%v, want %v", err, tc.kind)
			}
		})
	}
}

func TestClientSaysWhatIsKnown(t *testing.T) {
	closed, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	answers := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case PathJoin:
			e := protocol.Errorf(protocol.NotLeader, "ask another")
			e.Leader = "127.0.0.1:9"
			writeError(w, e)
		case PathTransfer, PathHello, PathBackup:
			panic(http.ErrAbortHandler)
		case PathTokenList, PathTokenRevoke:
			w.Header().Set("Content-Length", "1") // The body is missing.
		case PathSnapshot:
			writePlain(w, 500, "what")
		case PathRemoveMember:
			writePlain(w, 200, strings.Repeat("x", maxResponse+1))
		}
	}))
	defer answers.Close()
	_ = closed.Close() // only now, or answers could get the same port
	addr := strings.TrimPrefix(answers.URL, "http://")
	c := NewClient(protocol.ID{})
	defer c.Close()
	joined := c.Join(t.Context(), addr, Member{})
	if e := protocol.AsError(joined); e == nil || e.Kind != protocol.NotLeader || e.Leader != "127.0.0.1:9" {
		t.Errorf("not-leader arrives as %v", joined)
	}
	_, greeted := c.Hello(t.Context(), addr)
	_, copied := c.Backup(t.Context(), addr, io.Discard)
	_, listed := c.ListTokens(t.Context(), addr)
	for _, tc := range []struct {
		name string
		err  error
		kind protocol.Kind
	}{
		{"nobody listens", c.Transfer(t.Context(), closed.Addr().String()), protocol.Unavailable},
		{"cut before the answer", c.Transfer(t.Context(), addr), protocol.UnknownOutcome},
		{"cut in the answer", c.RevokeToken(t.Context(), addr, "x"), protocol.UnknownOutcome},
		{"a read is cut before the answer", greeted, protocol.Unavailable},
		{"a read is cut in the answer", listed, protocol.Unavailable},
		{"a backup is cut before the answer", copied, protocol.Unavailable},
		{"no problem body", c.Snapshot(t.Context(), addr), protocol.Internal},
		{"an answer without end", c.RemoveMember(t.Context(), addr, "x"), protocol.TooLarge},
		{"no address", c.Transfer(t.Context(), "\x00"), protocol.InvalidArgument},
	} {
		if protocol.KindOf(tc.err) != tc.kind {
			t.Errorf("%s: %v, want %v", tc.name, tc.err, tc.kind)
		}
	}
}
