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

func TestAskReportKeepsItsConnection(t *testing.T) {
	var dials atomic.Int32
	a, b := startCountingLayer(t, "a", &dials), startLayer(t, "b", nil)
	expect := func(want Room, wantDials int32) {
		t.Helper()
		b.SetRoom(want)
		if got, err := a.AskReport(t.Context(), "b", b.Addr().String()); err != nil || got.Room != want || dials.Load() != wantDials {
			t.Fatalf("got %+v, %v after %d dials; want %+v after %d", got, err, dials.Load(), want, wantDials)
		}
	}
	expect(Room{}, 1)
	expect(Room{Level: Short, Text: "little is left", Sync: time.Millisecond, Note: "slow", Readiness: Resting}, 1)
	expect(Room{}, 1)
	unmute := b.Mute()
	expect(Room{Level: None, Text: "nothing is left"}, 2)
	b.SetRoom(Room{})
	if got, err := a.AskReport(t.Context(), "b", b.Addr().String()); protocol.KindOf(err) != protocol.Busy {
		t.Fatalf("a mute port with enough space reports %+v, %v", got, err)
	}
	unmute()
	expect(Room{}, 4)
}

func TestShortIsSentAsNone(t *testing.T) {
	const want = "\x02\x00\x01x\x00\x00\x00\x00\x00\x00\x83"
	if got := (Room{Level: Short, Text: "x", Readiness: CutOff}).append(nil); string(got) != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
