package state

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/tier"
)

// changing is a small table whose writes can fail.
type changing struct{ sliceTable }

func (c *changing) View() View { panic("unused") }

func (c *changing) Write(sorted []Mutation) error {
	for _, m := range sorted {
		c.rows = slices.DeleteFunc(c.rows, func(r Mutation) bool { return bytes.Equal(r.Key, m.Key) })
		if !m.Delete {
			c.rows = append(c.rows, m)
		}
	}
	return c.fail
}

// TestHotRowsAreExact: after any reads and writes, the cache returns the same as the table.
func TestHotRowsAreExact(t *testing.T) {
	tier.Need(t, tier.CI)
	seed := chance.Seed(t)
	draw := rand.New(rand.NewPCG(seed, 0))
	table := &changing{}
	hot := &hotRows{Table: table}
	for range 20_000 {
		key := fmt.Appendf(nil, "%c%d", "sko"[draw.IntN(3)], draw.IntN(20))
		switch draw.IntN(100) {
		case 0:
			// Fill the cache with other rows, until it has none of the tested ones.
			for i := range maxHotRows {
				hot.remember(fmt.Appendf(nil, "s other %d", i), hotRow{})
			}
		case 1:
			table.fail = errors.New("broken")
			if hot.Write([]Mutation{{Key: key, Value: []byte("half written")}}) == nil {
				t.Fatal("the table's error was lost")
			}
			table.fail = nil
		case 2, 3, 4, 5, 6, 7, 8, 9:
			if err := hot.Write([]Mutation{{Key: key, Value: fmt.Append(nil, draw.Uint32()), Delete: draw.IntN(3) == 0}}); err != nil {
				t.Fatal(err)
			}
		}
		got, ok, err := hot.Get(key)
		want, wanted, _ := table.Get(key)
		if err != nil || ok != wanted || !bytes.Equal(got, want) {
			t.Fatalf("%s: %q, %v, %v; the table has %q, %v", key, got, ok, err, want, wanted)
		}
		if most := max(len(hot.recent), len(hot.before)); most > maxHotRows {
			t.Fatalf("%d rows are remembered", most)
		}
	}
}

// TestHotRowsSaveReads: the row of a session or bucket is read from the table only once.
func TestHotRowsSaveReads(t *testing.T) {
	table := &counting{}
	hot := &hotRows{Table: table}
	for range 10 {
		for _, key := range []string{"s1", "k1", "o1"} {
			if _, _, err := hot.Get([]byte(key)); err != nil {
				t.Fatal(err)
			}
		}
	}
	if table.reads != 1+1+10 {
		t.Errorf("%d reads of the table", table.reads)
	}
}

type counting struct {
	changing
	reads int
}

func (c *counting) Get(key []byte) ([]byte, bool, error) {
	c.reads++
	return c.changing.Get(key)
}
