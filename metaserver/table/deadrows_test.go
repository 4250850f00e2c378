package table

import (
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver/state"
)

func TestListingClearsDeadRows(t *testing.T) {
	const rows = 2 * maxDeadRows
	for name, change := range map[string]func(i int) state.Mutation{
		"deleted": func(i int) state.Mutation {
			return state.Mutation{Key: fmt.Appendf(nil, "om%05d", i%rows), Delete: i >= rows}
		},
		"overwritten": func(int) state.Mutation { return state.Mutation{Key: []byte("oa")} },
	} {
		t.Run(name, func(t *testing.T) {
			p, err := openDatabase(PebbleConfig{Dir: "db", Create: true, FS: vfs.NewMem()})
			if err != nil {
				t.Fatal(err)
			}
			defer p.Close()
			write := func(m ...state.Mutation) {
				if err := p.Write(m); err != nil {
					t.Fatal(err)
				}
			}
			write(state.Mutation{Key: []byte("oa")}, state.Mutation{Key: []byte("oz")})
			for i := range 2 * rows {
				write(change(i))
			}
			lower, upper := []byte("o"), []byte("p")
			countSteps := func() int {
				it, err := p.db.NewIter(&pebble.IterOptions{LowerBound: lower, UpperBound: upper})
				if err != nil {
					t.Fatal(err)
				}
				defer it.Close()
				for it.First(); it.Valid(); {
					it.Next()
				}
				return it.Stats().ForwardStepCount[pebble.InternalIterCall]
			}
			if steps := countSteps(); steps <= maxDeadRows {
				t.Fatalf("before any listing, a scan takes only %d steps", steps)
			}
			wait.Until(t, "a scan passes over no dead row", func() bool {
				listed := 0
				view := p.View()
				defer view.Close()
				if err := view.Scan(lower, upper, func(_, _ []byte) bool { listed++; return true }); err != nil || listed != 2 {
					t.Fatalf("%d rows, %v", listed, err)
				}
				return countSteps() == listed
			})
		})
	}
}

// TestPollsClearAnEmptiedQueue: the leader polls its work queues every second, also after a mass delete has emptied them.
func TestPollsClearAnEmptiedQueue(t *testing.T) {
	tier.Need(t, tier.CI)
	const rows = 20_000
	p, err := openDatabase(PebbleConfig{Dir: "db", Create: true, FS: vfs.NewMem()})
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	for _, deletes := range []bool{false, true} {
		var batch []state.Mutation
		for i := range rows {
			batch = append(batch, state.Mutation{Key: fmt.Appendf(nil, "q%05d", i), Delete: deletes})
		}
		if err := p.Write(batch); err != nil {
			t.Fatal(err)
		}
	}
	lower, upper := []byte("q"), []byte("r")
	poll := func() {
		if err := p.Scan(lower, upper, func(_, _ []byte) bool { return true }); err != nil {
			t.Fatal(err)
		}
	}
	poll()
	if p.dead.cancel != nil {
		t.Fatal("one poll has caused a compaction")
	}
	for range maxSkippedRows / rows {
		poll()
	}
	wait.Until(t, "a poll passes over no dead row", func() bool {
		it, err := p.db.NewIter(&pebble.IterOptions{LowerBound: lower, UpperBound: upper})
		if err != nil {
			t.Fatal(err)
		}
		defer it.Close()
		it.First()
		return it.Stats().ForwardStepCount[pebble.InternalIterCall] == 0
	})
}
