package link

import (
	"bytes"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/ashlar/ashlar/internal/network/links"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	emptyRoomBytes = "\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00"
	linkBytes      = "\x01\x05\x04\x02\x00\x00\x00\x3c\x00\x01c\x00\x03c:1"
)

func TestTheBytesOfAReport(t *testing.T) {
	a, b := startLayer(t, "a", nil), startLayer(t, "b", nil)
	want := []links.Entry{{Row: links.Row{Reason: pb.Link_STALLED, Failures: 4, Streak: 2}, Peer: "c", Address: "c:1", Age: time.Minute}}
	b.SetLinks(want)
	c, err := a.dialMember(t.Context(), b.Addr().String(), "b", 7)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Write([]byte{0}); err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(c); err != nil || string(got) != emptyRoomBytes+linkBytes {
		t.Errorf("the response is %q, %v", got, err)
	}
	if _, err := a.dialMember(t.Context(), b.Addr().String(), "b", roleRetired); protocol.KindOf(err) != protocol.Unsupported {
		t.Errorf("the retired role gives %v", err)
	}
	if got, err := a.AskReport(t.Context(), "b", b.Addr().String()); err != nil || !slices.Equal(got.Links, want) {
		t.Errorf("the report is %+v, %v", got, err)
	}
}

func FuzzLinks(f *testing.F) {
	f.Add([]byte(linkBytes))
	f.Add([]byte("\xff\x00\x00\x00\xff\xff\xff\xff\xff\xff"))
	f.Fuzz(func(t *testing.T, b []byte) {
		if entries, err := readLinks(bytes.NewReader(b)); err == nil && !bytes.HasPrefix(b, appendLinks(nil, entries)) {
			t.Fatalf("%q was read as %+v", b, entries)
		}
	})
}
