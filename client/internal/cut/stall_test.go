package cut

import (
	"bytes"
	"io"
	"testing"
	"testing/synctest"
	"time"
)

// watchedSource fails the test if it is read while any of the budget is held.
type watchedSource struct {
	*bytes.Reader
	t      *testing.T
	budget *Budget
}

func (s watchedSource) Read(p []byte) (int, error) {
	if s.budget.gate.Held() > 0 {
		s.t.Fatalf("budget is held while the source is read, with %d bytes left", s.Len())
	}
	return s.Reader.Read(p)
}

// TestMayStall: a put holds no budget while it waits for its source, though it asks for more while it has the first piece.
func TestMayStall(t *testing.T) {
	const size = 2 * firstRead
	for _, length := range []int{1, size, size + 1, 3 * size} {
		budget := NewBudget(4*size, 4)
		source := watchedSource{bytes.NewReader(make([]byte, length)), t, budget}
		k, err := New(Config{Source: source, Size: size, MayStall: true, Budget: budget, Pool: &countingPool{}})
		for err == nil {
			var p *Piece
			if p, err = k.Next(t.Context()); err != nil {
				break
			}
			if p.Offset == 0 {
				_, err = k.HasMore()
			}
			budget.Release(p.Cost)
		}
		if err != io.EOF || k.Offset() != int64(length) {
			t.Errorf("%d of %d bytes were cut: %v", k.Offset(), length, err)
		}
	}
}

func TestPieceKnowsItsWaitForMemory(t *testing.T) {
	const size = 2 * firstRead
	for _, mayStall := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			budget := NewBudget(size, 1)
			cost, _ := budget.Acquire(t.Context(), size)
			time.AfterFunc(time.Minute, func() { budget.Release(cost) })
			k, err := New(Config{Source: bytes.NewReader(make([]byte, size)), Size: size, MayStall: mayStall, Budget: budget, Pool: &countingPool{}})
			if err != nil {
				t.Fatal(err)
			}
			p, err := k.Next(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			if p.Waited != time.Minute {
				t.Errorf("the chunk has waited for %v", p.Waited)
			}
		})
	}
}
