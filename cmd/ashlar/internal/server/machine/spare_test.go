package machine

import (
	"path/filepath"
	"testing"

	"github.com/ashlar/ashlar/protocol"
)

func TestASpareGetsThePortsOfItsPredecessorAtTheNextStart(t *testing.T) {
	r := record{Machine: protocol.ID{1}, Name: "a", Disks: []entry{
		{ID: "one", Meta: metaEntry{Number: 1, ID: "m1"}},
		{ID: "failed", Meta: metaEntry{Number: 2, ID: "m2"}},
		{ID: "three", Meta: metaEntry{Number: 3, ID: "m3"}},
		{ID: "spare"},
	}}
	if r.hasRoomForMetaserver(nil) || !r.hasRoomForMetaserver([]string{"failed"}) {
		t.Fatal("a fourth metaserver must start only in place of a failed one")
	}
	r.Disks[3].Meta = metaEntry{Number: r.freeMetaNumber(), ID: "m4"}
	r.Disks[1].Meta.isRetired = true
	path := filepath.Join(t.TempDir(), markerFile)
	if err := r.write(path, "one"); err != nil {
		t.Fatal(err)
	}
	read, err := readMarker(path)
	if err != nil {
		t.Fatal(err)
	}
	if read.Disks[3].Meta != (metaEntry{ID: "m4"}) || read.freeMetaNumber() != 2 {
		t.Errorf("the marker has %+v", read.Disks)
	}
}
