package disks

import (
	"encoding/json"
	"testing"

	"github.com/ashlar/ashlar/protocol"
)

// Release 0.8 reads only the field "name", and starts its blockservers in that zone.
func TestAMachineKeepsItsZoneAfterARollback(t *testing.T) {
	for _, name := range []string{"home", "second"} {
		r := Record{Machine: protocol.ID{1}}
		r.SetNames(name, "home")
		text, err := NewMarker(r, "disk", "").Encode()
		if err != nil {
			t.Fatal(err)
		}
		var released struct{ Name string }
		if err := json.Unmarshal(text, &released); err != nil || released.Name != "home" {
			t.Errorf("release 0.8 puts %s into the zone %q: %v", name, released.Name, err)
		}
		m, err := parseMarker(text)
		if err != nil || m.Name != name || m.Zone() != "home" {
			t.Errorf("%s is read as %+v: %v", name, m, err)
		}
	}
}
