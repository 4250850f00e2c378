package readproof

import (
	"testing"
	"testing/synctest"
	"time"
)

func learn(p *Proof, index uint64, meanwhile func()) {
	floor, drops := p.Begin()
	meanwhile()
	c := Parse([]byte((&Call{Floor: floor}).Format()))
	c.ReadResponse([]byte(Position{Generation: 1, Counter: index}.String()))
	p.Learn(c, drops)
}

func TestWhenAProofHolds(t *testing.T) {
	nothing := func() {}
	for name, c := range map[string]struct {
		after func(p *Proof)
		floor uint64
	}{
		"a later read":                    {func(p *Proof) { learn(p, 8, nothing) }, 8},
		"a response without a position":   {func(p *Proof) { p.Learn(&Call{}, 0) }, 0},
		"a read that began before a drop": {func(p *Proof) { p.Drop(); learn(p, 8, p.Drop) }, 0},
		"a new proof keeps what was seen": {func(p *Proof) { learn(p, 9, p.Drop); learn(p, 8, nothing) }, 9},
		"the response has begun":          {func(p *Proof) { p.End(); learn(p, 8, nothing) }, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := &Proof{}
			learn(p, 5, nothing)
			c.after(p)
			if floor, _ := p.Begin(); floor.Counter != c.floor {
				t.Errorf("%s: the floor is %s, want %d", name, floor, c.floor)
			}
		})
	}
}

func TestReadsOnAFloorDoNotExtendAProof(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &Proof{}
		learn(p, 5, func() {})
		learn(p, 8, func() { time.Sleep(maxAge) })
		if floor, _ := p.Begin(); !floor.IsZero() {
			t.Errorf("the floor is still %s", floor)
		}
	})
}

func TestAnUnknownHeaderIsIgnored(t *testing.T) {
	for _, header := range []string{"", "near", "1.2 far", "1.x"} {
		if c := Parse([]byte(header)); c != nil {
			t.Errorf("%q gives %s", header, c.Format())
		}
	}
	if c := Parse([]byte("1.2 near")); !c.IsNear || c.Floor.Counter != 2 {
		t.Errorf("got %s", c.Format())
	}
}
