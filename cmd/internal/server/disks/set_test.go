package disks

import (
	"context"
	"sync"
	"testing"
)

func TestADiskIsFoundWhileAnotherIsReleased(t *testing.T) {
	released, kept := &Disk{ID: "released"}, &Disk{ID: "kept"}
	var s Set
	s.setList([]*Disk{kept})
	ctx, stop := context.WithCancel(t.Context())
	var changing sync.WaitGroup
	defer changing.Wait()
	defer stop()
	changing.Go(func() {
		for ctx.Err() == nil {
			s.setList([]*Disk{released, kept})
			s.setList([]*Disk{kept})
		}
	})
	for range 2_000_000 {
		if d := s.Find(kept.ID); d != kept {
			t.Fatalf("the result is %+v", d)
		}
	}
}
