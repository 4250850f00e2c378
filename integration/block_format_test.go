//go:build scenarios

package integration_test

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/twins"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/block/blockindex"
)

// TestBlockFormatAcrossReleases upgrades a cluster of release 0.4. Blockservers can be rolled back until the feature level
// rises. Then new files get an index, all released clients read them, and the old server refuses the disk.
func TestBlockFormatAcrossReleases(t *testing.T) {
	tier.Need(t, tier.Full)
	must := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	released, random := cluster.BuildReleased(t, t.Context(), "cf7ade5e"), chance.New(t)
	c, ctx := cluster.StartTest(t, cluster.Config{Binary: released, Released: true, Metaservers: 1})
	restart := func(members []*cluster.Member, program string) {
		for _, m := range members {
			must(m.Stop(), m.Upgrade(program))
		}
		must(c.WaitReady(ctx))
	}
	sdk, err := c.Client(ctx)
	must(err)
	defer sdk.Close()
	objects := map[string][]byte{}
	// put stores a raw and a compressed block, and reports whether a range of both needs only their pages.
	put := func(name string) (indexed bool) {
		const block = 512 << 10
		content := append(randomBytes(random, block), hex.Dump(randomBytes(random, block/4))[:block/2+1]...)
		objects[name] = content
		_, err := sdk.Put(ctx, "docs", name, bytes.NewReader(content), client.WithBlockSize(block))
		must(err)
		r, err := sdk.Get(ctx, "docs", name, client.WithRange(block-5, 10))
		must(err)
		defer r.Close()
		if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, content[block-5:][:10]) {
			t.Fatalf("a range of %s is %x: %v", name, got, err)
		}
		return r.Stats().BytesFetched == 2*blockindex.PageSize
	}
	for i, program := range []string{binary, released, binary} {
		if restart(c.Block, program); put(fmt.Sprint("before-", i)) {
			t.Fatal("a file has an index at feature level 4")
		}
	}
	restart(c.Meta, binary)
	wait.Until(t, "all disks have indexed files", func() bool {
		indexed := put("after")
		for _, m := range c.Block {
			marker, _ := os.ReadFile(m.Data + "/data/ashlar-disk.json")
			indexed = indexed && bytes.Contains(marker, []byte(`"format": 4`))
		}
		return indexed
	})
	for _, release := range cluster.Releases {
		program := cluster.BuildReleased(t, ctx, release)
		for name, content := range objects {
			get := c.Command(ctx, "get", "docs/"+name, "-")
			get.Path = program
			if got, err := get.Output(); err != nil || !bytes.Equal(got, content) {
				t.Errorf("release %s reads %d bytes of %s: %v", release, len(got), name, err)
			}
		}
	}
	must(c.Block[0].Stop())
	if out, err := c.Block[0].Command(ctx, released).CombinedOutput(); err == nil || !strings.Contains(string(out), "use a later release") {
		t.Errorf("the old server: %v: %s", err, out)
	}
}

// TestSecondSiteOfOlderRelease replicates large objects to and from a cluster of release 0.4, with the replicator of each.
func TestSecondSiteOfOlderRelease(t *testing.T) {
	tier.Need(t, tier.Full)
	released, random := cluster.BuildReleased(t, t.Context(), "cf7ade5e"), chance.New(t)
	old, _ := cluster.StartTest(t, cluster.Config{Binary: released, Released: true, Metaservers: 1})
	current, ctx := startCluster(t, cluster.Config{Metaservers: 1})
	for _, c := range []struct {
		bucket         string
		source, target *cluster.Cluster
		replicator     string
	}{
		{"to-old-by-old", current, old, released},
		{"to-old-by-new", current, old, binary},
		{"to-new-by-old", old, current, released},
		{"to-new-by-new", old, current, binary},
	} {
		t.Run(c.bucket, func(t *testing.T) {
			source, target := openClient(t, ctx, c.source), openClient(t, ctx, c.target)
			defer source.Close()
			defer target.Close()
			if _, err := source.CreateBucket(ctx, c.bucket, client.BucketChange{}); err != nil {
				t.Fatal(err)
			}
			// Each release writes raw and compressed blocks of its default size.
			put := c.source.Command(ctx, "put", "-", c.bucket+"/large")
			put.Stdin = bytes.NewReader(append(randomBytes(random, 9<<20), hex.Dump(randomBytes(random, 2<<20))...))
			if out, err := put.CombinedOutput(); err != nil {
				t.Fatalf("put: %v: %s", err, out)
			}
			replicate := c.target.Command(ctx, "replicate", "--from", strings.Join(c.source.Endpoints(), ","), "--include", c.bucket)
			replicate.Path = c.replicator
			if out, err := replicate.CombinedOutput(); err != nil {
				t.Fatalf("replicate: %v: %s", err, out)
			}
			twins.RequireEqual(t, source, target, c.bucket)
		})
	}
}
