//go:build scenarios

package heal

import (
	"bytes"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const blockSize = 40 << 10

// bed is a cluster in the process of the test.
type bed struct {
	*ashlartest.Cluster
	t      *testing.T
	c      *client.Client
	random *rand.Rand
	nodes  int
}

func newBed(t *testing.T, nodes int, opts ...ashlartest.Option) *bed {
	cluster := ashlartest.Start(t, append(opts, ashlartest.WithMetaservers(1), ashlartest.WithBlockservers(nodes))...)
	return &bed{Cluster: cluster, t: t, c: cluster.Client(), random: chance.New(t), nodes: nodes}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (b *bed) newContent(size int) []byte {
	content := make([]byte, size)
	for i := range content {
		content[i] = byte(b.random.Uint32())
	}
	return content
}

func (b *bed) put(bucket, name string, content []byte, opts ...client.Option) client.Object {
	b.t.Helper()
	o, err := b.c.Put(b.t.Context(), bucket, name, bytes.NewReader(content), append([]client.Option{client.WithBlockSize(blockSize)}, opts...)...)
	must(b.t, err)
	return o
}

func (b *bed) createBucket(bucket string, settings client.BucketChange) {
	b.t.Helper()
	wait.Until(b.t, "the bucket is created", func() bool {
		_, err := b.c.CreateBucket(b.t.Context(), bucket, settings)
		return err == nil
	})
}

func (b *bed) setWork(q *pb.WorkSetRequest) {
	b.t.Helper()
	must(b.t, b.c.Ask(b.t.Context(), protocol.PathWorkSet, q, &pb.WorkSetAnswer{}))
}

func (b *bed) stat(h protocol.Hash) client.BlockStat {
	b.t.Helper()
	s, err := b.c.StatBlock(b.t.Context(), h)
	must(b.t, err)
	return s
}

// hashesOf returns the blocks of a current object.
func (b *bed) hashesOf(bucket, name string) (hashes []protocol.Hash) {
	b.t.Helper()
	for q, more := (&pb.LookupRequest{Bucket: bucket, Name: name}), true; more; {
		var resp pb.LookupAnswer
		must(b.t, b.c.Ask(b.t.Context(), protocol.PathLookup, q, &resp))
		refs, err := client.BlockRefsFromWire(&resp)
		must(b.t, err)
		for _, ref := range refs {
			hashes, q.Offset = append(hashes, ref.Hash), uint64(ref.Offset)+uint64(ref.Size)
		}
		more = resp.GetMore()
	}
	return hashes
}

func blockPath(folder string, h protocol.Hash) string {
	name := h.String()
	return filepath.Join(folder, "data", name[:2], name[2:4], name)
}

// filesOf returns the files of a block, when it has as many as it should.
func (b *bed) filesOf(h protocol.Hash) (paths []string) {
	b.t.Helper()
	wait.Until(b.t, "the block has its files", func() bool {
		paths = nil
		for i := range b.nodes {
			if _, err := os.Stat(blockPath(b.BlockDir(i), h)); err == nil {
				paths = append(paths, blockPath(b.BlockDir(i), h))
			}
		}
		s := b.stat(h)
		return len(s.Copies) == s.Redundancy && len(paths) == s.Redundancy+len(s.Drops)
	})
	return paths
}

// lose removes all files of blocks behind the back of their nodes. Those of every second block rot instead.
func (b *bed) lose(hashes ...protocol.Hash) {
	b.t.Helper()
	var files [][]string
	for _, h := range hashes {
		files = append(files, b.filesOf(h))
	}
	for i, paths := range files {
		for _, path := range paths {
			if i%2 == 0 {
				must(b.t, os.Remove(path))
			} else {
				rot(b.t, path)
			}
		}
	}
}

// removeCounted removes the file of a block's only counted copy, and leaves the dropped ones.
func (b *bed) removeCounted(h protocol.Hash) {
	b.t.Helper()
	node := b.stat(h).Copies[0].Node
	for i := range b.nodes {
		if b.NodeOf(i) == node {
			must(b.t, os.Remove(blockPath(b.BlockDir(i), h)))
		}
	}
}

func (b *bed) awaitDeletes(hashes []protocol.Hash) {
	b.t.Helper()
	for _, h := range hashes {
		wait.Until(b.t, "the dropped files are deleted", func() bool { return len(b.stat(h).Drops) == 0 })
	}
}

func rot(t *testing.T, path string) {
	t.Helper()
	file, err := os.ReadFile(path)
	must(t, err)
	file[len(file)/2] ^= 1
	must(t, os.WriteFile(path, file, 0o600))
}

// diskWith returns the folder of a disk that has only these blocks.
func (b *bed) diskWith(hashes ...protocol.Hash) string {
	b.t.Helper()
	folder := b.t.TempDir()
	writeFile(b.t, filepath.Join(folder, "data", "ashlar-disk.json"), nil)
	for _, h := range hashes {
		file, err := os.ReadFile(b.filesOf(h)[0])
		must(b.t, err)
		writeFile(b.t, blockPath(folder, h), file)
	}
	return folder
}

func writeFile(t *testing.T, path string, content []byte) {
	t.Helper()
	must(t, os.MkdirAll(filepath.Dir(path), 0o700))
	must(t, os.WriteFile(path, content, 0o600))
}

// giveUp ends a blockserver and removes its node.
func (b *bed) giveUp(i int) {
	b.t.Helper()
	node := b.NodeOf(i)
	must(b.t, b.KillBlockserver(i))
	wait.Until(b.t, "the node is removed", func() bool { return admin.New(b.c).Remove(b.t.Context(), uint32(node), true) == nil })
}

// awaitSilence waits until the leader has noticed that a blockserver does not respond.
func (b *bed) awaitSilence() {
	b.t.Helper()
	wait.Until(b.t, "the node is silent", func() bool {
		status, err := b.c.Status(b.t.Context())
		return err == nil && slices.ContainsFunc(status.GetNodes(), func(n *pb.BlockNode) bool { return !n.GetReachable() })
	})
}

func (b *bed) heal(cfg Config) Result {
	b.t.Helper()
	cfg.Cluster = b.c
	r, err := Run(b.t.Context(), cfg)
	must(b.t, err)
	return r
}

// healAll expects a run to mend these blocks, and to leave nothing.
func (b *bed) healAll(cfg Config, from map[string]uint64) Result {
	b.t.Helper()
	r := b.heal(cfg)
	if r.Err() != nil || r.LostBlocks > 0 || !reflect.DeepEqual(r.MendedFrom, from) {
		b.t.Fatalf("want %v, got %+v", from, r)
	}
	return r
}

func (b *bed) read(bucket, name string, opts ...client.Option) ([]byte, error) {
	r, err := b.c.Get(b.t.Context(), bucket, name, opts...)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return io.ReadAll(r)
}

func (b *bed) expectContent(bucket, name string, want []byte, opts ...client.Option) {
	b.t.Helper()
	if got, err := b.read(bucket, name, opts...); err != nil || !bytes.Equal(got, want) {
		b.t.Fatalf("%s/%s has %d bytes that are not its %d: %v", bucket, name, len(got), len(want), err)
	}
}

func (b *bed) expectStrength(want int, hashes ...protocol.Hash) {
	b.t.Helper()
	for _, h := range hashes {
		if s := b.stat(h); s.Strength < want {
			b.t.Fatalf("want the strength %d: %+v", want, s)
		}
	}
}

func namesOf(objects []Object) (names []string) {
	for _, o := range objects {
		names = append(names, o.Kind+" "+o.Bucket+"/"+o.Name)
	}
	slices.Sort(names)
	return names
}

// describeTree returns what any write below a folder would change.
func describeTree(t *testing.T, folder string) map[string][2]int64 {
	t.Helper()
	files := map[string][2]int64{}
	must(t, filepath.Walk(folder, func(path string, info fs.FileInfo, err error) error {
		if err == nil {
			files[path] = [2]int64{info.Size(), info.ModTime().UnixNano()}
		}
		return err
	}))
	return files
}
