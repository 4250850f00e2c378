//go:build scenarios

package fleet

import (
	"strings"
	"testing"

	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/protocol"
)

// The disk may be removed after the command has found its node.
func TestTheFolderOfARemovedDiskDoesNotNameItsNode(t *testing.T) {
	left := []report.Disk{{Path: "/srv/new/blocks", State: "works"}}
	if (&Disk{folder: "/srv/old"}).isWholeNode(left) {
		t.Error("the folder of a removed disk names the whole node")
	}
	if !(&Disk{folder: "/srv/new"}).isWholeNode(left) {
		t.Error("the folder of the only disk does not name the node")
	}
}

func TestPickDisk(t *testing.T) {
	all := []report.Disk{{Disk: "5ad1", State: "missing"}, {Disk: "5a00", State: "works"}, {Disk: "77", State: "failed"}}
	for name, want := range map[string]protocol.Kind{
		"5ad": 0, "5AD1": 0, "5a": protocol.InvalidArgument, "5a0": protocol.PreconditionFailed, "7": 0,
		"": protocol.NotFound, "5ad11": protocol.NotFound,
	} {
		if d, err := pickDisk(all, name); protocol.KindOf(err) != want || err == nil && !strings.HasPrefix(d.Disk, strings.ToLower(name)) {
			t.Errorf("%q: %+v, %v", name, d, err)
		}
	}
}
