package state_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
)

// Below level 9, a replica must compute the table that release 0.8 does, and store no name that it would drop.
func TestCopiesOfAZoneSpreadOverMachinesFromLevel9(t *testing.T) {
	for _, level := range []uint32{8, 9} {
		m := newMachine(t)
		m.bootstrapAt(level, 0)
		for node := range uint32(6) {
			c := registerCommand(node+1, 1)
			q := c.GetRegister()
			q.Zone, q.Machine, q.Address = "home", fmt.Sprint("machine", node/2), fmt.Sprintf("host%d:%d", node/2, node)
			m.mustApply(c)
		}
		layout, err := state.Layout(m.table)
		if err != nil {
			t.Fatal(err)
		}
		isSpread := true
		for row := range slices.Chunk(layout.GetTable(), int(layout.GetWidth())) {
			a, b, c := (row[0]-1)/2, (row[1]-1)/2, (row[2]-1)/2
			isSpread = isSpread && a != b && b != c && a != c
		}
		status, err := state.Status(m.table)
		if err != nil {
			t.Fatal(err)
		}
		if name := status.GetNodes()[5].GetMachine(); isSpread != (level == 9) || (name == "machine2") != (level == 9) {
			t.Errorf("level %d: copies are on three machines: %v; the last machine is %q", level, isSpread, name)
		}
	}
}
