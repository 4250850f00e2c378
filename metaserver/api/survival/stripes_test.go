package survival

import (
	"strings"
	"testing"
)

func TestSurvivalWithStripes(t *testing.T) {
	// Machine a has the nodes 1 and 2, b has 3 and 4, and c has 5 and 6.
	const whole, lacksOne = "VN,N VN,N VN,N", "VN,N VN,N VN,n"
	spread, crowded := Stripe{[]uint32{1, 3, 5}, 2}, Stripe{[]uint32{1, 2, 3}, 2}
	for _, c := range []struct {
		name, drawing string
		block         Striped
		// fatal names the machines whose loss is not survived.
		fatal string
	}{
		{"a piece on each machine", whole, Striped{[]uint32{1}, []Stripe{spread}}, ""},
		{"two pieces on one machine", whole, Striped{[]uint32{1}, []Stripe{crowded}}, "a"},
		{"its own piece is elsewhere", whole, Striped{[]uint32{3}, []Stripe{crowded}}, ""},
		{"a second stripe", whole, Striped{[]uint32{1}, []Stripe{crowded, spread}}, ""},
		{"another piece is down", lacksOne, Striped{[]uint32{1}, []Stripe{{[]uint32{1, 3, 6}, 2}}}, "a"},
		{"its own piece is down", lacksOne, Striped{[]uint32{6}, []Stripe{{[]uint32{1, 3, 6}, 2}}}, "ab"},
		{"too few pieces already", lacksOne, Striped{[]uint32{6}, []Stripe{{[]uint32{1, 6}, 2}}}, "abc"},
	} {
		fatal := ""
		for _, m := range Now(build(c.drawing, 3, 2, func(cluster *Cluster) { cluster.Striped = []Striped{c.block} })).GetMachines() {
			if m.GetData() == lost {
				fatal += m.GetName()
			}
		}
		if fatal != c.fatal {
			t.Errorf("%s: data is lost with the machines %q, want %q", c.name, fatal, c.fatal)
		}
	}

	planned := build(whole, 3, 2, func(c *Cluster) { c.Planned = []Stripe{spread, crowded} })
	if s := Usually(planned); s.GetMachine().GetData() != lost || s.GetDisk().GetData() != kept {
		t.Errorf("with a table that puts two pieces on a machine: %s", s.GetText())
	}
	stored := build(whole, 3, 2, func(c *Cluster) { c.Striped = []Striped{{[]uint32{1}, []Stripe{crowded}}} })
	if why := whyNotStop(stored, 2); !strings.Contains(why, "some blocks cannot be read") {
		t.Errorf("the machine with two pieces may stop: %q", why)
	}
	if why := whyNotStop(stored, 3); why != "" {
		t.Errorf("the machine with one piece may not stop: %s", why)
	}
}
