//go:build scenarios

package fleet

import (
	"strings"
	"testing"

	"github.com/ashlar/ashlar/protocol/pb"
)

func TestOverflowRisks(t *testing.T) {
	v := New(Config{FreeBytes: func(node uint32) (uint64, bool) { return 20, node == 1 }})
	for name, c := range map[string]struct {
		node  uint32
		after uint64
		want  string
	}{
		"it just fits":              {1, 70, ""},
		"other files use the disk":  {1, 71, "node 1 would hold about 71 B, and has space for 70 B"},
		"the node has not reported": {2, 101, "has space for 100 B"},
		"the node gains nothing":    {3, 101, ""},
	} {
		shares := []*pb.LayoutShare{{Node: c.node, CapacityBytes: 100, BytesBefore: 50, BytesAfter: c.after}}
		got := strings.Join(v.overflowRisks(shares, func(node uint32) bool { return node < 3 }), "\n")
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}
