package blockserver

import (
	"net/http"
	"testing"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/protocol"
)

// A node at its high watermark responds with 507 to puts, and later to copies as well. Blocks
// that it has can still be read, touched and deleted. Below the low watermark it takes new
// blocks again.
func TestFullNode(t *testing.T) {
	t.Parallel()
	n := startReady(t, func(c *Config) {
		c.Data[0].Capacity = 1 << 20
		c.Marks = store.Marks{High: 80, Low: 40, Reserve: 20}
	})
	from := startReady(t)
	block := func(i int) []byte { return randomBytes(uint64(i), 50_000) }
	size := 0
	var refusal response
	for refusal.Response == nil {
		if a := n.do(http.MethodPut, pathOf(block(size)), block(size), protocol.HeaderVersion, "1.20"); a.StatusCode == http.StatusCreated {
			size++
		} else {
			refusal = a
		}
	}
	n.wantKind(refusal, protocol.Full)
	if d := n.Status().GetDisks()[0]; size < 11 || size > 13 || !d.GetFull() {
		t.Fatalf("%d blocks of a twentieth were taken below 60%%; %v", size, d)
	}
	n.wantNoLease()
	if a := n.do(http.MethodPut, pathOf(block(0)), block(0), protocol.HeaderVersion, "1.25"); a.StatusCode != http.StatusCreated {
		t.Errorf("a block that is here: %d %s", a.StatusCode, a.body)
	}
	for i := 100; ; i++ {
		h := from.putAt(block(i), "1.20")
		a := n.runOrder(copyOrder(h, 30, from.Addr()))
		if a.GetOutcome() == held {
			size++
			continue
		}
		if a.GetOutcome() != failed || protocol.Kind(a.GetKind()) != protocol.Full {
			t.Errorf("a copy beyond the high mark: %v", a)
		}
		break
	}
	if size < 15 || size > 17 {
		t.Errorf("%d blocks of a twentieth were taken below 80%%", size)
	}
	for i := range 10 {
		n.wantOutcome(deleteOrder(protocol.HashOf(block(i)), 40), none, 0)
	}
	if d := n.Status().GetDisks()[0]; d.GetFull() {
		t.Errorf("below the low mark: %v", d)
	}
	n.putAt(block(0), "1.50")
}
