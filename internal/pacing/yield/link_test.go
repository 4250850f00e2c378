package yield_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ashlar/ashlar/internal/pacing/yield"
)

func TestOnlyAThinLinkWithUsersIsLeftToThem(t *testing.T) {
	const block = 4 << 20
	for _, c := range []struct {
		name              string
		bytes             int64
		quiet, took, want time.Duration
	}{
		{"a thin link", block, 0, 2 * time.Second, 2 * time.Second},
		{"a very thin link", block, 0, time.Minute, yield.MaxLinkPause},
		{"a thin link without users", block, time.Minute, 2 * time.Second, 0},
		{"many transfers on a LAN", 24 * block, 0, time.Second, 0},
		{"the seeks of a hard disk", 16 << 10, 0, 50 * time.Millisecond, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			g := yield.NewGate(1)
			g.NoteRequest()
			time.Sleep(c.quiet + c.took)
			g.NoteTransfer(c.bytes, c.took)
			ended, cancel := context.WithCancel(t.Context())
			cancel()
			if g.AwaitLink(ended) != (c.want == 0) {
				t.Errorf("%s: wrong result for a caller that cannot wait", c.name)
			}
			begun := time.Now()
			if !g.AwaitLink(t.Context()) || time.Since(begun) != c.want || g.Waited() != c.want {
				t.Errorf("%s: waited for %v and counted %v, want %v", c.name, time.Since(begun), g.Waited(), c.want)
			}
		})
	}
}
