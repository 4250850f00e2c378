//go:build scenarios

package fleet

import (
	"testing"

	"github.com/ashlar/ashlar/cmd/internal/report"
)

func TestMatchNode(t *testing.T) {
	nodes := []report.Node{
		{Node: 1, Address: "10.0.0.1:7420", Zone: "one"},
		{Node: 2, Address: "10.0.0.1:7421", Zone: "one"},
		{Node: 3, Address: "10.0.0.2:7420", Zone: "two"},
	}
	all := Folders{1: {"/a/blocks"}, 2: {"/b/blocks"}, 3: {"/a/blocks", "/c"}}
	lacksThree := Folders{1: all[1], 2: all[2]}
	lacksTwo := Folders{1: all[1], 3: all[3]}
	for _, c := range []struct {
		name    string
		folders Folders
		want    uint32
	}{
		{"10.0.0.1:7421", all, 2},
		{"10.0.0.2", all, 3},
		{"two", all, 3},
		{"one", all, 0},
		{"three", all, 0},
		{"/b", all, 2},
		{"/c/", all, 3},
		{"/a", all, 0},
		{"one:/a", all, 1},
		{"10.0.0.2:/a/blocks", all, 3},
		{"two:/b", all, 0},
		// The folder of a node that is down must not lead to the same folder on another machine.
		{"/a", lacksThree, 0},
		{"two:/a", lacksThree, 0},
		{"one:/a", lacksThree, 1},
		// Nor to the disk that has replaced it in that folder.
		{"one:/a", lacksTwo, 0},
		{"/a", Folders{1: all[1], 3: {"/c"}}, 0},
		{"two:/a", lacksTwo, 3},
	} {
		got, err := matchNode(nodes, c.name, func([]report.Node) Folders { return c.folders })
		if got != c.want || (err == nil) != (c.want != 0) {
			t.Errorf("%s among %v: got %d, %v; want %d", c.name, c.folders, got, err, c.want)
		}
	}
}
