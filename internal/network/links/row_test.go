package links

import (
	"testing"

	"github.com/ashlar/ashlar/protocol/pb"
)

func TestRow(t *testing.T) {
	results := map[rune]pb.Link_Reason{'.': pb.Link_NONE, 't': pb.Link_TIMEOUT, 's': pb.Link_STALLED, 'r': pb.Link_REFUSED, 'l': pb.Link_LATE}
	for _, c := range []struct {
		calls               string
		state               pb.Link_State
		isSteady, isLasting bool
	}{
		{"", pb.Link_WORKS, true, false},
		{"t", pb.Link_WORKS, false, false},
		{"ts", pb.Link_BROKEN, false, false},
		{"tt.", pb.Link_WORKS, false, false},
		{"t.t..t...t", pb.Link_WORKS, false, true},
		{"tttt...", pb.Link_WORKS, false, true},
		{"tttt....", pb.Link_WORKS, true, false},
		{"rrrr", pb.Link_BROKEN, false, true},
		{"rrrr.", pb.Link_WORKS, true, false},
		{"l", pb.Link_WORKS, true, false},
		{"llllll", pb.Link_SLOW, true, false},
		{"ttttllll", pb.Link_SLOW, true, false},
	} {
		var r Row
		for _, call := range c.calls {
			r = r.Record(results[call])
		}
		if r.State() != c.state || r.IsSteady() != c.isSteady || r.IsLasting() != c.isLasting {
			t.Errorf("after %q: %v, steady %v, lasting %v; want %+v", c.calls, r.State(), r.IsSteady(), r.IsLasting(), c)
		}
	}
}
