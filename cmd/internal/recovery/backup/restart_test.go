package backup_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/tier"
)

// TestARestartStoresLittle: each start flushes a few rows, and every second one merges them into the level below.
func TestARestartStoresLittle(t *testing.T) {
	tier.Need(t, tier.Full)
	s := newSite(t)
	defer s.stop()
	copyFolder := func(from, to string) {
		id, err := s.c.CopyPrefix(t.Context(), "docs", from, "docs", to)
		s.must(err)
		_, err = s.c.WaitPrefix(t.Context(), id, nil)
		s.must(err)
	}
	s.putSmall("0/0/", 500)
	for i := 1; i < 8; i++ {
		copyFolder("0/0/", fmt.Sprint("0/", i, "/"))
	}
	for i := 1; i < 4; i++ {
		copyFolder("0/", fmt.Sprint(i, "/"))
	}
	s.backUp()
	known, whole := s.listOwn("table/"), s.status().GetBackupPlainBytes()
	for i := range 4 {
		s.restart(1000 * time.Hour)
		s.putSmall(fmt.Sprint("new", i), 1)
		s.backUp()
		s.backUp() // The compaction may have ended only after the first.
		var size uint64
		for name, o := range s.listOwn("table/") {
			if known[name] == nil {
				known[name], size = o, size+o.GetSize()
			}
		}
		limit := whole / 10
		if i < 2 { // These also merge what the last writes have left in level 0.
			limit = whole / 3
		}
		t.Logf("restart %d has stored %d of %d bytes", i+1, size, whole)
		if size > limit {
			t.Errorf("that is more than %d", limit)
		}
	}
}
