package link

import (
	"bytes"
	"encoding/hex"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/protocol"
)

var samplePeer = Peer{ID: "a", Process: Process{1}, Group: protocol.Hash{2}, Configuration: 3, Uptime: 4 * time.Millisecond, Recorded: true, saysRemoved: true, Address: "h:1"}

func TestPeerBytes(t *testing.T) {
	got := samplePeer.append(nil)
	want := "01" + strings.Repeat("00", 15) + "02" + strings.Repeat("00", 31) + "0000000000000003" + "0000000000000004" + "05" + "0003683a31"
	if back, err := readPeer(bytes.NewReader(got), "a"); hex.EncodeToString(got) != want || err != nil || back != samplePeer || statusDescribes != 7 {
		t.Fatalf("%x is read as %+v, %v", got, back, err)
	}
}

func FuzzReadPeer(f *testing.F) {
	f.Add(samplePeer.append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		if p, err := readPeer(bytes.NewReader(b), "a"); err == nil && len(p.append(nil)) > len(b) {
			t.Fatalf("%x is read as %+v", b, p)
		}
	})
}

// openGuard admits everybody, and shows whom.
type openGuard chan Peer

func (openGuard) Describe() Peer                { return Peer{} }
func (openGuard) RecordedAddress(string) string { return "" }
func (openGuard) Yield(*Duplicate)              {}
func (g openGuard) Admit(p Peer) error {
	g <- p
	return nil
}

func TestAMemberThatDoesNotDescribeItselfIsRefused(t *testing.T) {
	seen := make(openGuard, 1)
	old, current := startLayer(t, "old", nil), startLayer(t, "current", func(c *Config) { c.Guard = seen })
	if _, err := dialLayer(t, current, old); protocol.KindOf(err) != protocol.Unsupported {
		t.Errorf("a call to it gives %v", err)
	}
	c, err := dialLayer(t, old, current)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("its call is not closed: %v", err)
	}
	if len(seen) > 0 {
		t.Errorf("the guard is asked about %+v", <-seen)
	}
}
