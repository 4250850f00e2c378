package link

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ashlar/ashlar/protocol"
)

func startCountingLayer(t *testing.T, id string, dials *atomic.Int32) *Layer {
	return startLayer(t, id, func(c *Config) {
		c.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			dials.Add(1)
			return new(net.Dialer).DialContext(ctx, "tcp", address)
		}
	})
}

func TestAskRoomKeepsItsConnection(t *testing.T) {
	var dials atomic.Int32
	a, b := startCountingLayer(t, "a", &dials), startLayer(t, "b", nil)
	expect := func(want Room, wantDials int32) {
		t.Helper()
		b.SetRoom(want)
		if got, err := a.AskRoom(t.Context(), "b", b.Addr().String()); err != nil || got != want || dials.Load() != wantDials {
			t.Fatalf("got %+v, %v after %d dials; want %+v after %d", got, err, dials.Load(), want, wantDials)
		}
	}
	expect(Room{}, 1)
	expect(Room{Level: Short, Text: "little is left", Sync: time.Millisecond, Note: "slow", Readiness: Resting}, 1)
	expect(Room{}, 1)
	unmute := b.Mute()
	expect(Room{Level: None, Text: "nothing is left"}, 2)
	b.SetRoom(Room{})
	if got, err := a.AskRoom(t.Context(), "b", b.Addr().String()); protocol.KindOf(err) != protocol.Busy {
		t.Fatalf("a mute port with enough space reports %+v, %v", got, err)
	}
	unmute()
	expect(Room{}, 4)
}

// Older builds refuse the role with links, and close the connection after one response, which may lack the last fields.
func TestAskRoomDialsOlderBuildsAgain(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	go func() {
		for {
			c, err := ln.Accept()
			if err != nil {
				return
			}
			if h, _ := readHello(c); h.Role == RoleRoom {
				_, _ = c.Write(appendText(append(Hello{Role: RoleRoom, Cluster: ours, ID: "b"}.Append(nil), byte(Short)), "little"))
			} else {
				_, _ = c.Write(Hello{Role: h.Role, Status: StatusUnsupported, Cluster: ours, ID: "b"}.Append(nil))
			}
			_ = c.Close()
		}
	}()
	var dials atomic.Int32
	a := startCountingLayer(t, "a", &dials)
	for i := range int32(3) {
		if got, err := a.AskRoom(t.Context(), "b", ln.Addr().String()); err != nil || got != (Room{Level: Short, Text: "little"}) || dials.Load() != 2*(i+1) {
			t.Fatalf("call %d: got %+v, %v after %d dials", i, got, err, dials.Load())
		}
	}
}

func TestAnEarlierLeaderReadsShortAsNone(t *testing.T) {
	const want = "\x02\x00\x01x\x00\x00\x00\x00\x00\x00\x83"
	if got := (Room{Level: Short, Text: "x", Readiness: CutOff}).append(nil); string(got) != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
