package state_test

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
)

func validate(c *record.Command) error { return state.Validate(c) }

// plainTable is the simplest possible table: a sorted slice.
type plainTable struct{ rows []state.Mutation }

func (p *plainTable) find(key []byte) (int, bool) {
	return slices.BinarySearchFunc(p.rows, key, func(m state.Mutation, key []byte) int { return bytes.Compare(m.Key, key) })
}

func (p *plainTable) Get(key []byte) ([]byte, bool, error) {
	at, ok := p.find(key)
	if !ok {
		return nil, false, nil
	}
	return p.rows[at].Value, true, nil
}

func (p *plainTable) Scan(lower, upper []byte, fn func(key, value []byte) bool) error {
	for at, _ := p.find(lower); at < len(p.rows) && (upper == nil || bytes.Compare(p.rows[at].Key, upper) < 0); at++ {
		if !fn(p.rows[at].Key, p.rows[at].Value) {
			return nil
		}
	}
	return nil
}

func (p *plainTable) Write(sorted []state.Mutation) error {
	for i, m := range sorted {
		if i > 0 && bytes.Compare(sorted[i-1].Key, m.Key) >= 0 {
			return errors.New("the mutations are not sorted")
		}
		at, found := p.find(m.Key)
		switch {
		case m.Delete && found:
			p.rows = slices.Delete(p.rows, at, at+1)
		case !m.Delete && found:
			p.rows[at] = m
		case !m.Delete:
			p.rows = slices.Insert(p.rows, at, m)
		}
	}
	return nil
}

func (p *plainTable) View() state.View { return plainView{&plainTable{slices.Clone(p.rows)}} }

type plainView struct{ *plainTable }

func (plainView) Close() error { return nil }

// layoutSeeds returns a planned change of layout, and the first step of the sweep that
// follows it.
func layoutSeeds(f *testing.F, m *machine) (change, step *record.Command) {
	plan, err := state.PlanLayout(m.table, nil)
	if err != nil {
		f.Fatal(err)
	}
	return &record.Command{Body: &record.Command_ChangeLayout{ChangeLayout: &record.ChangeLayout{
		IfLayoutVersion: plan.LayoutVersion, Algorithm: plan.Algorithm, TableDigest: plan.TableDigest,
	}}}, &record.Command{Body: &record.Command_SweepStep{SweepStep: &record.SweepStep{Sweep: 1, Count: 1}}}
}

// FuzzApply applies arbitrary bytes as an entry to two kinds of table. Both must give the
// same answers, digest and rows, the invariants must hold, and the index must advance.
func FuzzApply(f *testing.F) {
	base := newMachineOn(f, &plainTable{})
	for _, c := range allSamples() {
		f.Add(encodeEntry(f, c))
	}
	f.Add(encodeEntry(f, sampleReclamation()...))
	f.Add(encodeEntry(f, samplePrefixCommands()...))
	f.Add(encodeEntry(f, sampleCommands()...))
	f.Add(encodeEntry(f, sampleTrash()...))
	f.Add([]byte("no entry"))
	for _, c := range sampleCommands()[:6] {
		base.applyOne(c)
	}
	for _, c := range sampleTrash()[:3] {
		base.applyOne(c)
	}
	for _, c := range trashSeeds(f, base) {
		f.Add(encodeEntry(f, c))
	}
	change, step := layoutSeeds(f, base)
	f.Add(encodeEntry(f, change, step, step))
	rows := base.table.(*plainTable).rows
	index, _ := base.Applied()
	f.Fuzz(func(t *testing.T, entry []byte) {
		one := newMachineOn(t, &plainTable{slices.Clone(rows)})
		other := newMachine(t)
		if err := other.table.Write(rows); err != nil {
			t.Fatal(err)
		}
		other = newMachineOn(t, other.table)
		results, err := one.Apply(index+1, 7, entry)
		again, errAgain := other.Apply(index+1, 7, entry)
		if errors.Is(err, state.ErrDiverged) && errors.Is(errAgain, state.ErrDiverged) {
			return
		}
		if err != nil || errAgain != nil {
			t.Fatal(err, errAgain)
		}
		if !slices.EqualFunc(results, again, func(x, y *record.Result) bool { return bytes.Equal(marshal(t, x), marshal(t, y)) }) {
			t.Fatalf("the tables answer\n%v\n%v", results, again)
		}
		if dumpRows(t, one.table) != dumpRows(t, other.table) || !bytes.Equal(digestOf(t, one.table), digestOf(t, other.table)) {
			t.Fatal("the tables differ")
		}
		one.check()
		if at, term := other.Applied(); at != index+1 || term != 7 {
			t.Fatalf("applied %d of term %d", at, term)
		}
		if results, err := one.Apply(index+1, 7, entry); results != nil || err != nil {
			t.Fatal("an entry was applied twice", results, err)
		}
	})
}
