//go:build scenarios

package secure_test

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"

	"github.com/ashlar/ashlar/client"
)

// putUntilDone puts small and large objects, one after the other, until ctx ends. It
// stores the acknowledged ones in acked, by name.
func putUntilDone(ctx context.Context, sdk *client.Client, r *rand.Rand, prefix string, acked *sync.Map) {
	for i := 0; ctx.Err() == nil; i++ {
		content := randomBytes(r, []int{100, 20_000}[i%2])
		name := fmt.Sprint(prefix, i)
		if _, err := sdk.Put(ctx, "load", name, bytes.NewReader(content)); err == nil {
			acked.Store(name, content)
		}
	}
}

func countEntries(m *sync.Map) (n int) {
	m.Range(func(any, any) bool { n++; return true })
	return n
}

// TestTheMajorityIsGone loses two of three metaservers under load and then follows
// docs/recover/quorum.md. Everything that the third metaserver
// had can be read, and the clients from before continue to work.
func TestTheMajorityIsGone(t *testing.T) {
	p := deploy(t)
	page := p.open("recover/quorum")
	third := p.connect("app", "10.0.0.3:7400")
	running, stop := context.WithCancel(p.ctx)
	var loading sync.WaitGroup
	var acked sync.Map
	for i := range 3 {
		loading.Go(func() {
			putUntilDone(running, p.program, rand.New(rand.NewPCG(p.seed, uint64(i))), fmt.Sprint(i, "-"), &acked)
		})
	}
	defer loading.Wait()
	defer stop()
	p.await("objects", func() bool { return countEntries(&acked) > 200 })
	p.kill("host1", "host2")
	before := countEntries(&acked)

	// The third metaserver still answers stale reads, which show what it has.
	had := map[string][]byte{}
	acked.Range(func(name, content any) bool {
		if _, err := third.Stat(p.ctx, "load", name.(string), client.WithLevel(client.Stale)); err == nil {
			had[name.(string)] = content.([]byte)
		}
		return true
	})
	if len(had) < 150 {
		t.Errorf("of %d acknowledged objects the third metaserver has %d", before, len(had))
	}
	// The lost folders turn up on other machines later.
	for lost, found := range map[string]string{"host1": "host7", "host2": "host8"} {
		p.replaceMetaDisk(found)
		p.must(found+"#", "cp -a ../../"+lost+metaDir+" "+metaDir)
		p.replaceMetaDisk(lost)
	}
	p.kill("host3")
	page.follow("See what would be lost")
	page.follow("Recover")
	p.await("the clients to go on", func() bool { return countEntries(&acked) > before+50 })
	page.follow("Let others join")
	p.awaitMembers("three metaservers again", 3, 0)
	page.follow("Resume garbage collection")
	stop()
	loading.Wait()
	p.checkReadsBack("load", had)

	// Start both lost metaservers again. Together they could agree with each other.
	for _, name := range []string{"host7", "host8"} {
		h := p.host(name)
		p.serveUnsure(h, p.command(h, h.user, "exec ashlar metaserver --dir "+metaDir+" --listen "+h.address+" --join 10.0.0.7:7430,10.0.0.8:7430"))
	}
	again, err := client.Open(p.ctx, p.config("app", "10.0.0.7:7400,10.0.0.8:7400"))
	if err == nil {
		_, err = again.Put(p.ctx, "load", "of-the-lost", strings.NewReader("x"))
		_ = again.Close()
	}
	// The lost metaservers may have given the client other addresses.
	if _, stat := p.program.Stat(p.ctx, "load", "of-the-lost"); err == nil && stat != nil {
		t.Errorf("the lost metaservers take writes: %v", stat)
	}
}
