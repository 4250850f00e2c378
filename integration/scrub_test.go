//go:build scenarios

package integration_test

import (
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/ashlar/ashlar/blockserver/store/blockfile"
	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
)

const (
	scrubObjects = 1500
	scrubDamaged = 1000
	// scrubAtOnce limits how many puts, gets and checks run at the same time.
	scrubAtOnce = 8
)

// TestScrubRepairsANode damages 1,000 block files of one node while objects are written
// and read: it flips a bit, cuts them short, swaps their contents or removes them. No
// client reads a wrong byte. The scrub and the inventory of the leader find all damage,
// and the cluster makes the copies again. At the end all copies of one block are damaged.
// The cluster lists the block's object and deletes nothing. After the same content is put
// again, the object can be read.
func TestScrubRepairsANode(t *testing.T) {
	tier.Need(t, tier.Full)
	c, ctx := startCluster(t, cluster.Config{Blockservers: 3})
	o, sdk := newOperator(t, ctx, c), openClient(t, ctx, c)
	t.Cleanup(func() { _ = sdk.Close() })
	seed := chance.Seed(t)
	random := rand.New(rand.NewPCG(seed, 0))

	base := randomBytes(random, 100_000)
	runParallel(scrubObjects, func(i int) {
		if err := putNumbered(ctx, sdk, base, i); err != nil {
			t.Error(err)
		}
	})
	wait.Within(t, ctx, "all copies", func() bool {
		s, err := sdk.Status(ctx)
		return err == nil && s.GetAtRiskBlocks() == 0 && !s.GetAtRiskAtMost() && o.nodeInfo(c.Block[0]).GetCopies() >= scrubObjects
	})

	loaded, end := context.WithCancel(ctx)
	var load sync.WaitGroup
	defer load.Wait()
	defer end()
	var reads, writes atomic.Int64
	load.Go(func() {
		// The scrub yields to the writer, and has to verify its blocks too. One without an end could outrun it.
		for i := scrubObjects; i < 2*scrubObjects && loaded.Err() == nil; i++ {
			if err := putNumbered(loaded, sdk, base, i); err != nil && loaded.Err() == nil {
				t.Error(err)
			}
			writes.Add(1)
		}
	})
	load.Go(func() {
		for i := 0; loaded.Err() == nil; i++ {
			if err := getNumbered(loaded, sdk, base, i*7919%scrubObjects); err != nil && loaded.Err() == nil {
				t.Error(err)
			}
			reads.Add(1)
		}
	})

	victims := listBlockFiles(t, c.Block[0].Data)
	random.Shuffle(len(victims), func(i, j int) { victims[i], victims[j] = victims[j], victims[i] })
	victims = victims[:scrubDamaged]
	damageFiles(t, random, victims)
	o.runCommand("scrub", "start")
	wait.Within(t, ctx, "every damaged file to be good again", func() bool {
		return !slices.ContainsFunc(victims, func(path string) bool { return checkBlockFile(path) != nil })
	})
	wait.Within(t, ctx, "the ledger to say so", func() bool {
		s := o.nodeInfo(c.Block[0]).GetNode().GetScrub()
		return s.GetBad() > 0 && s.GetWaiting() == 0 && s.GetPermille() == 1000
	})
	end()
	load.Wait()
	t.Logf("%d reads and %d writes meanwhile; %v", reads.Load(), writes.Load(), o.nodeInfo(c.Block[0]).GetNode().GetScrub())
	runParallel(scrubObjects, func(i int) {
		if err := getNumbered(ctx, sdk, base, i); err != nil {
			t.Error(err)
		}
	})

	const lost = 3
	var files []string
	name := protocol.HashOf(numberedContent(base, lost)).String()
	for _, m := range c.Block {
		path := filepath.Join(m.Data, "data", name[:2], name[2:4], name)
		flipFile(t, random, path)
		files = append(files, path)
	}
	o.runCommand("scrub", "start")
	wait.Within(t, ctx, "the object to be listed", func() bool {
		out, err := c.Command(ctx, "scrub", "damaged").Output()
		return err == nil && strings.Contains(string(out), fmt.Sprintf("scrub/object-%d ", lost))
	})
	for _, m := range c.Block {
		if kept, err := filepath.Glob(filepath.Join(m.Data, "quarantine", name+"-*")); err != nil || len(kept) != 1 {
			t.Errorf("%s keeps %v of the last copies, %v", m.Name, kept, err)
		}
	}
	if _, err := sdk.Put(ctx, "scrub", "the same again", bytes.NewReader(numberedContent(base, lost))); err != nil {
		t.Fatal(err)
	}
	wait.Within(t, ctx, "all copies of it", func() bool {
		return !slices.ContainsFunc(files, func(path string) bool { return checkBlockFile(path) != nil })
	})
	if err := getNumbered(ctx, sdk, base, lost); err != nil {
		t.Error(err)
	}
	wait.Within(t, ctx, "nothing to be listed", func() bool {
		out, err := c.Command(ctx, "scrub", "damaged").Output()
		return err == nil && strings.HasPrefix(string(out), "No object is damaged")
	})
}

// runParallel calls fn for 0 to n-1, several at the same time.
func runParallel(n int, fn func(int)) {
	var next atomic.Int64
	var all sync.WaitGroup
	for range scrubAtOnce {
		all.Go(func() {
			for i := int(next.Add(1)) - 1; i < n; i = int(next.Add(1)) - 1 {
				fn(i)
			}
		})
	}
	all.Wait()
}

// numberedContent returns the content of object i. It has one block, which differs for
// each i.
func numberedContent(base []byte, i int) []byte {
	content := slices.Clone(base)
	copy(content, fmt.Sprintf("object %d;", i))
	return content
}

func putNumbered(ctx context.Context, sdk *client.Client, base []byte, i int) error {
	_, err := sdk.Put(ctx, "scrub", fmt.Sprint("object-", i), bytes.NewReader(numberedContent(base, i)))
	return err
}

func getNumbered(ctx context.Context, sdk *client.Client, base []byte, i int) error {
	r, err := sdk.Get(ctx, "scrub", fmt.Sprint("object-", i))
	if err != nil {
		return err
	}
	got, err := readAll(r)
	if err == nil && !bytes.Equal(got, numberedContent(base, i)) {
		err = fmt.Errorf("object %d came back with wrong bytes", i)
	}
	return err
}

// listBlockFiles lists the block files below a disk's folder.
func listBlockFiles(t *testing.T, disk string) (paths []string) {
	t.Helper()
	err := filepath.WalkDir(filepath.Join(disk, "data"), func(path string, _ fs.DirEntry, err error) error {
		if _, parsed := protocol.ParseHash(filepath.Base(path)); err == nil && parsed == nil {
			paths = append(paths, path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return paths
}

// damageFiles flips one bit in a quarter of the files, cuts a quarter short, swaps the
// contents of a quarter in pairs, and removes the others.
func damageFiles(t *testing.T, random *rand.Rand, paths []string) {
	t.Helper()
	part := len(paths) / 4
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	for i, path := range paths {
		switch i / part {
		case 0:
			flipFile(t, random, path)
		case 1:
			must(os.Truncate(path, random.Int64N(90_000)))
		case 2:
			if i%2 == 0 {
				must(os.Rename(path, path+".other"))
				must(os.Rename(paths[i+1], path))
				must(os.Rename(path+".other", paths[i+1]))
			}
		default:
			must(os.Remove(path))
		}
	}
}

// flipFile flips one bit behind the header.
func flipFile(t *testing.T, random *rand.Rand, path string) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	at := blockfile.HeaderSize + random.Int64N(90_000)
	var one [1]byte
	if _, err := f.ReadAt(one[:], at); err != nil {
		t.Fatal(err)
	}
	one[0] ^= 1 << random.UintN(8)
	if _, err := f.WriteAt(one[:], at); err != nil {
		t.Fatal(err)
	}
}

// checkBlockFile returns an error if a block file is damaged.
func checkBlockFile(path string) error {
	content, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	head, err := blockfile.ParseHeader(content)
	if err != nil {
		return err
	}
	h, err := protocol.ParseHash(filepath.Base(path))
	if err != nil {
		return err
	}
	codec, err := blockfile.NewCodec()
	if err != nil {
		return err
	}
	defer codec.Close()
	index, frames, err := blockfile.OpenBody(nil, h, head, content)
	if err != nil {
		return err
	}
	return codec.CheckBody(h, index, frames, head.PlainSize)
}
