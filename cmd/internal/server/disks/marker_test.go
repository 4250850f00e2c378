package disks

import (
	"encoding/json"
	"testing"

	"github.com/ashlar/ashlar/protocol"
)

func TestTheFieldNameOfAMarkerHasTheZone(t *testing.T) {
	for _, name := range []string{"home", "second"} {
		r := Record{Machine: protocol.ID{1}}
		r.SetNames(name, "home")
		text, err := NewMarker(r, "disk", "").Encode()
		if err != nil {
			t.Fatal(err)
		}
		var stored struct{ Name string }
		if err := json.Unmarshal(text, &stored); err != nil || stored.Name != "home" {
			t.Errorf("the marker of %s has the zone %q: %v", name, stored.Name, err)
		}
		m, err := parseMarker(text)
		if err != nil || m.Name != name || m.Zone() != "home" {
			t.Errorf("%s is read as %+v: %v", name, m, err)
		}
	}
}
