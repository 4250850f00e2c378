//go:build scenarios

package reclamation_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

// raceTime is how long clients write while blocks are being deleted.
const raceTime = 8 * time.Second

// TestSameContentsComeAndGo tests the race in which stores that rely on a clock lose data.
// Many clients put, delete and put again the same few contents, while their blocks are
// condemned, deleted and reaped, and servers restart. Everything that was acknowledged can
// be read. After everything is deleted, nothing remains.
func TestSameContentsComeAndGo(t *testing.T) {
	tier.Need(t, tier.Full)
	s := startSite(t, 4)
	contents := make([][]byte, 12)
	for i := range contents {
		contents[i] = s.randomBytes(6 << 10)
	}
	ctx, cancel := context.WithTimeout(context.Background(), raceTime)
	defer cancel()
	var racing sync.WaitGroup
	for i := range 8 {
		r := rand.New(rand.NewPCG(s.r.Uint64(), 5))
		racing.Go(func() { s.raceOnName(ctx, r, fmt.Sprint("racer", i), contents) })
	}
	racing.Go(func() { s.restartServers(ctx) })
	racing.Wait()
	s.withClient(func(ctx context.Context, c *client.Client) {
		for e, err := range c.List(ctx, "bucket", client.AcceptIncomplete()) {
			if err != nil {
				t.Fatal(err)
			}
			if err := c.Delete(ctx, "bucket", e.Object.Name); err != nil {
				t.Fatal(err)
			}
		}
	})
	wait.Until(s.t, "nothing left", func() bool { return hasNothing(s.counters()) && s.areEmpty(0, 1, 2, 3) })
}

// raceOnName puts, reads and deletes an object with one name, repeatedly.
func (s *site) raceOnName(ctx context.Context, r *rand.Rand, name string, contents [][]byte) {
	c, err := client.Open(ctx, client.Config{Endpoints: s.Endpoints()})
	if err != nil {
		s.t.Error(err)
		return
	}
	defer func() { _ = c.Close() }()
	for ctx.Err() == nil {
		want := contents[r.IntN(len(contents))]
		if _, err := c.Put(ctx, "bucket", name, bytes.NewReader(want)); err != nil {
			continue // the object may exist or not; the next put decides it
		}
		if r.IntN(2) == 0 {
			s.checkReadsBack(ctx, c, name, want)
		}
		if r.IntN(2) == 0 {
			_ = c.Delete(ctx, "bucket", name)
		}
	}
}

// checkReadsBack reads an acknowledged object and compares its content. While a server is
// down, it tries again.
func (s *site) checkReadsBack(ctx context.Context, c *client.Client, name string, want []byte) {
	for {
		r, err := c.Get(ctx, "bucket", name)
		if err == nil {
			var got []byte
			got, err = io.ReadAll(r)
			_ = r.Close()
			if err == nil {
				if !bytes.Equal(got, want) {
					s.t.Errorf("%s reads back as something else", name)
				}
				return
			}
		}
		if errors.Is(err, client.ErrNotFound) {
			s.t.Errorf("%s was acknowledged and is gone: %v", name, err)
			return
		}
		if ctx.Err() != nil {
			return
		}
	}
}

// restartServers kills and restarts a leader or a blockserver, again and again.
func (s *site) restartServers(ctx context.Context) {
	patient, cancel := context.WithTimeout(context.WithoutCancel(ctx), generous)
	defer cancel()
	for i := 0; ctx.Err() == nil; i++ {
		if leader := s.Leader(); i%2 == 0 && leader >= 0 {
			s.reportError(s.KillMetaserver(leader))
			s.reportError(s.RestartMetaserver(patient, leader))
			continue
		}
		s.reportError(s.KillBlockserver(i % 4))
		s.reportError(s.RestartBlockserver(patient, i%4))
	}
}

func (s *site) reportError(err error) {
	if err != nil {
		s.t.Error(err)
	}
}
