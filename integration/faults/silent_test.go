//go:build scenarios

package faults_test

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
)

// soon is how long many puts may take to give up. The leader needs a part of it to see that servers are silent. If
// each put waited for them in its turn, it would take twice as long.
const soon = 4 * time.Minute

// TestPutsGiveUp freezes two of three blockservers and stores many objects. All puts must fail soon, although they
// wait for the same servers. Afterwards the same client can store objects again.
func TestPutsGiveUp(t *testing.T) {
	tier.Need(t, tier.Full)
	c, ctx := startCluster(t, cluster.Config{})
	sdk, err := client.Open(ctx, client.Config{Endpoints: c.Endpoints()})
	if err != nil {
		t.Fatal(err)
	}
	defer sdk.Close()
	seed := chance.Seed(t)
	random := rand.NewChaCha8([32]byte{byte(seed), byte(seed >> 8)})
	put := func(ctx context.Context, name string, content []byte) error {
		_, err := sdk.Put(ctx, "bucket", name, bytes.NewReader(content))
		return err
	}
	if err := put(ctx, "before", []byte("a")); err != nil {
		t.Fatal(err)
	}
	for _, m := range c.Block[1:] {
		m.Freeze()
	}
	const puts = 40
	began := time.Now()
	results := make(chan error, puts)
	for i := range puts {
		content := make([]byte, 1<<20)
		_, _ = random.Read(content)
		go func() { results <- put(ctx, fmt.Sprint(i), content) }()
	}
	for i := range puts {
		if err := <-results; err == nil {
			t.Error("a put ended with one blockserver")
		} else if i == 0 {
			t.Logf("the first put gave up after %v: %v", time.Since(began).Round(time.Second), err)
		}
	}
	if took := time.Since(began); took > soon {
		t.Errorf("the puts gave up after %v", took)
	}
	for _, m := range c.Block[1:] {
		m.Thaw()
	}
	if err := put(ctx, "after", make([]byte, 1<<20)); err != nil {
		t.Error(err)
	}
}
