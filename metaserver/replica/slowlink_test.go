package replica

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

// narrow is a connection with a limited speed, of rate bytes per second.
type narrow struct {
	net.Conn
	rate int
}

func (s *narrow) Write(p []byte) (n int, err error) {
	for len(p) > 0 && err == nil {
		part := p[:min(len(p), 64<<10)]
		<-time.After(time.Duration(len(part)) * time.Second / time.Duration(s.rate))
		var w int
		w, err = s.Conn.Write(part)
		n, p = n+w, p[w:]
	}
	return n, err
}

// TestALateMemberCatchesUpOnASlowLink: a slow connection cannot carry 64 large entries
// within the timeout of one call, so they must be sent in smaller calls.
func TestALateMemberCatchesUpOnASlowLink(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	const (
		rate    = 4 << 20
		timeout = time.Second // the timeout of a call, which is enough for 4 MiB
		entries = 64
	)
	g := newGroup(t, 3, func(c *Config) { c.DialTimeout = waitTimeout })
	late := g.others(g.leader())[0]
	lateAddress := late.address
	late.kill()
	value := strings.Repeat("x", 3000)
	first, _ := g.leader().logs.LastIndex()
	wait.Until(t, "many large entries", func() bool {
		l := g.leader()
		var all sync.WaitGroup
		for i := range 4 * MaxBatch {
			all.Go(func() { _, _ = l.Propose(testContext(t), putCommand(fmt.Sprint(i), value)) })
		}
		all.Wait()
		last, _ := l.logs.LastIndex()
		return last >= first+entries
	})

	// The short timeout begins only now. On a busy machine it also ends calls to the other member, and raft then pauses them.
	l := g.leader()
	other := g.others(l)[0]
	l.kill()
	other.kill()
	g.tweak = func(c *Config) {
		c.DialTimeout = timeout
		inner := c.dial
		c.dial = func(ctx context.Context, a string) (net.Conn, error) {
			conn, err := inner(ctx, a)
			if err == nil && a == lateAddress {
				return &narrow{conn, rate}, nil
			}
			return conn, err
		}
	}
	l.start()
	other.start()
	l.winAndWrite()
	late.start()
	last, _ := l.logs.LastIndex()
	wait.Until(t, "the late member has the leader's entries", func() bool {
		at, _ := late.logs.LastIndex()
		return at >= last
	})
}
