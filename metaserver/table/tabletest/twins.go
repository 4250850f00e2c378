package tabletest

import (
	"bytes"
	"fmt"
	"slices"

	"pgregory.net/rapid"

	"github.com/ashlar/ashlar/metaserver/state"
)

// CompareTables makes the same random steps on two empty tables and compares every response,
// also those of older views.
func CompareTables(t *rapid.T, a, b state.Table) {
	w := &twins{a: a, b: b}
	defer w.close()
	t.Repeat(map[string]func(*rapid.T){
		"write": w.write,
		"get":   w.get,
		"scan":  w.scan,
		"view":  w.takeViews,
		"old":   w.readOldViews,
	})
}

// twins holds two tables, and pairs of views that were taken at the same time.
type twins struct {
	a, b  state.Table
	views [][2]state.View
}

// keys are few and short, so that steps often use the same key.
var keys = rapid.SliceOfN(rapid.ByteRange('a', 'd'), 1, 3)

func (w *twins) write(t *rapid.T) {
	chosen := rapid.SliceOfNDistinct(keys, 0, 8, func(k []byte) string { return string(k) }).Draw(t, "keys")
	slices.SortFunc(chosen, bytes.Compare)
	var batch []state.Mutation
	for i, k := range chosen {
		m := state.Mutation{Key: k, Delete: rapid.Bool().Draw(t, fmt.Sprintf("delete %d", i))}
		if !m.Delete {
			m.Value = rapid.SliceOfN(rapid.Byte(), 0, 5).Draw(t, fmt.Sprintf("value %d", i))
		}
		batch = append(batch, m)
	}
	if errA, errB := w.a.Write(batch), w.b.Write(slices.Clone(batch)); errA != nil || errB != nil {
		t.Fatalf("%v, %v", errA, errB)
	}
}

func (w *twins) get(t *rapid.T) { compareGet(t, w.a, w.b) }

func (w *twins) scan(t *rapid.T) { compareScan(t, w.a, w.b) }

func (w *twins) takeViews(t *rapid.T) {
	w.views = append(w.views, [2]state.View{w.a.View(), w.b.View()})
}

func (w *twins) readOldViews(t *rapid.T) {
	if len(w.views) == 0 {
		t.Skip("no views")
	}
	i := rapid.IntRange(0, len(w.views)-1).Draw(t, "view")
	compareGet(t, w.views[i][0], w.views[i][1])
	compareScan(t, w.views[i][0], w.views[i][1])
}

func (w *twins) close() {
	for _, v := range w.views {
		_, _ = v[0].Close(), v[1].Close()
	}
}

func compareGet(t *rapid.T, a, b state.Reader) {
	k := keys.Draw(t, "key")
	va, okA, errA := a.Get(k)
	vb, okB, errB := b.Get(k)
	if !bytes.Equal(va, vb) || okA != okB || errA != nil || errB != nil {
		t.Fatalf("%s: %x %v %v and %x %v %v", k, va, okA, errA, vb, okB, errB)
	}
}

func compareScan(t *rapid.T, a, b state.Reader) {
	bound := rapid.SliceOfN(rapid.ByteRange('a', 'e'), 0, 3)
	lower, upper := bound.Draw(t, "lower"), bound.Draw(t, "upper")
	limit := rapid.IntRange(1, 20).Draw(t, "limit")
	if ra, rb := listRows(t, a, lower, upper, limit), listRows(t, b, lower, upper, limit); !slices.Equal(ra, rb) {
		t.Fatalf("[%s, %s): %q and %q", lower, upper, ra, rb)
	}
}

func listRows(t *rapid.T, r state.Reader, lower, upper []byte, limit int) (out []string) {
	err := r.Scan(lower, upper, func(k, v []byte) bool {
		out = append(out, fmt.Sprintf("%s=%x", k, v))
		return len(out) < limit
	})
	if err != nil {
		t.Fatal(err)
	}
	return out
}
