package blockmap

import (
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/protocol"
)

func TestConditionOfCodedBlock(t *testing.T) {
	code, err := protocol.ParseCode("2+1")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		state       string
		silent      []uint32
		strength    uint32
		tone, waits string
	}{
		{"sealed", nil, 2, "ok", ""},
		{"sealed", []uint32{4}, 2, "ok", ""},
		{"sealed", []uint32{1}, 1, "warn", "node 1 does not respond"},
		{"sealed", []uint32{2, 3}, 1, "warn", "node 2 does not respond; node 3 does not respond"},
		{"sealed", []uint32{1, 3}, 0, "bad", "node 1 does not respond; node 3 does not respond"},
		{"forming", []uint32{1}, 0, "bad", "node 1 does not respond"},
	} {
		s := client.Stripe{Code: code, State: c.state}
		for node := range client.NodeID(3) {
			s.Pieces = append(s.Pieces, client.Piece{Copy: client.BlockCopy{Node: node + 1, Trusted: true}})
		}
		b := Block{Explanation: report.Explanation{
			Phase: "live", References: 1, Redundancy: 1, Copies: []report.Copy{{Node: 1, Trusted: true}},
			Stripes: []client.Stripe{s}, SilentNodes: c.silent, WaitsFor: "nothing: it is live and whole",
		}}
		if b.GoodStrength() != c.strength || b.Tone() != c.tone || b.Waits() != c.waits {
			t.Errorf("%+v: strength %d, tone %s, waits for %q", c, b.GoodStrength(), b.Tone(), b.Waits())
		}
		var summary Summary
		summary.Add(b)
		if v := summary.Verdict(""); strings.Contains(v.Text, "shards") != (c.state == "sealed") {
			t.Errorf("%+v: %s", c, v.Text)
		}
	}
}
