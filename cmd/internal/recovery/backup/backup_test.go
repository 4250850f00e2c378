package backup_test

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/ashlar/ashlar/blockserver"
	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/recovery/backup"
	"github.com/ashlar/ashlar/cmd/internal/recovery/inventory"
	"github.com/ashlar/ashlar/integration/servers"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestMain(m *testing.M) {
	goleak.VerifyTestMain(m,
		goleak.IgnoreAnyFunction("github.com/valyala/fasthttp.updateServerDate.func1"),
		goleak.IgnoreAnyFunction("github.com/valyala/fasthttp.(*workerPool).Start.func2"))
}

func openClient(t *testing.T, meta string) *client.Client {
	t.Helper()
	c, err := client.Open(t.Context(), client.Config{Endpoints: []string{meta}})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// findBackups lists the backups that the sources have, the newest first. It fails if one cannot read a manifest.
func findBackups(ctx context.Context, sources []inventory.Source) ([]protocol.Manifest, error) {
	search, err := backup.FindDespiteFailures(ctx, sources, func(string, ...any) {})
	if len(search.Failures) > 0 {
		err = errors.New(search.Failures[0])
	}
	return search.Manifests, err
}

// saveBackup writes the backup that m describes into an unencrypted file.
func saveBackup(ctx context.Context, sources []inventory.Source, m protocol.Manifest, file string) error {
	fetched, err := backup.Fetch(ctx, sources, m, file)
	if err != nil {
		return err
	}
	return errors.Join(fetched.Save(file, nil), fetched.Close())
}

// findLosses compares a backup file with the blocks of the sources.
func findLosses(ctx context.Context, file string, sources []inventory.Source, known []protocol.Manifest, tell backup.Teller) (backup.Loss, error) {
	stream, err := os.ReadFile(file)
	if err != nil {
		return backup.Loss{}, err
	}
	fetched, err := backup.FetchStream(ctx, bytes.NewReader(stream), file)
	if err != nil {
		return backup.Loss{}, err
	}
	loss, err := fetched.FindLosses(ctx, sources, known, tell)
	return loss, errors.Join(err, fetched.Close())
}

// TestWorstDay loses all metadata of a cluster that has backed it up, and restores the
// metadata from the folders of the blockservers alone.
func TestWorstDay(t *testing.T) {
	tier.Need(t, tier.CI)
	dir := t.TempDir()
	const every = time.Second
	meta := servers.StartMeta(t, metaserver.Config{
		Dir: filepath.Join(dir, "meta"), Bootstrap: true, Redundancy: 2, Quorum: 1, BackupEvery: every,
		Beside: func(ctx context.Context, s *metaserver.Server) { backup.Run(ctx, s, every, servers.Logger(t)) },
	})
	address := meta.ClientAddr()
	var folders []string
	var nodes []*blockserver.Server
	for i := range 2 {
		folders = append(folders, filepath.Join(dir, "block"+strconv.Itoa(i)))
		nodes = append(nodes, servers.StartBlock(t, meta, store.Dir{Path: folders[i]}))
	}
	c := openClient(t, address)
	content := make([]byte, 100_000)
	rand.NewChaCha8([32]byte{1}).Read(content)
	if _, err := c.Put(t.Context(), "docs", "large", bytes.NewReader(content)); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Put(t.Context(), "docs", "lost", bytes.NewReader(content[:50_000])); err != nil {
		t.Fatal(err)
	}
	small, err := c.Put(t.Context(), "docs", "small", strings.NewReader("small"))
	if err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "a backup after the objects", func() bool {
		last, _, err := meta.LastBackup(t.Context())
		return err == nil && !last.Version.Less(small.Version)
	})
	checkClosedToUsers(t, c)
	if err := c.Close(); err != nil {
		t.Error(err)
	}
	servers.Close(t, nodes[0], nodes[1], meta)

	sources, err := inventory.OpenFolders(folders, atrest.Keys{}, nil)
	if err != nil {
		t.Fatal(err)
	}
	found, err := findBackups(t.Context(), sources)
	if err != nil || len(found) == 0 || found[0].Version.Less(small.Version) {
		t.Fatalf("found %+v, %v", found, err)
	}
	file := filepath.Join(dir, "backup")
	if err := saveBackup(t.Context(), sources, found[0], file); err != nil {
		t.Fatal(err)
	}
	checkLosses(t, sources, file, found, content)
	checkFailingSource(t, sources, found[0])
	for _, s := range sources {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	}

	meta = servers.StartMeta(t, metaserver.Config{Dir: filepath.Join(dir, "anew"), ClientListen: address, RestoreFrom: file, RestoreGeneration: 2, Redundancy: 2, Quorum: 1})
	for i := range nodes {
		nodes[i] = servers.StartBlock(t, meta, store.Dir{Path: folders[i]})
	}
	c = openClient(t, address)
	for name, want := range map[string][]byte{"large": content, "small": []byte("small")} {
		r, err := c.Get(t.Context(), "docs", name)
		if err != nil {
			t.Fatal(err)
		}
		var got bytes.Buffer
		if _, err := got.ReadFrom(r); err != nil || !bytes.Equal(got.Bytes(), want) {
			t.Errorf("%s: %d bytes, %v", name, got.Len(), err)
		}
		if err := r.Close(); err != nil {
			t.Error(err)
		}
	}
	if err := c.Close(); err != nil {
		t.Error(err)
	}
	servers.Close(t, nodes[0], nodes[1], meta)
}

// TestLateLeader: a leader loses its role while it makes a backup. It ends this backup
// only after the next leader has made another one in the same slot. The later backup must
// stay.
func TestLateLeader(t *testing.T) {
	dir := t.TempDir()
	meta := servers.StartMeta(t, metaserver.Config{Dir: filepath.Join(dir, "meta"), Bootstrap: true, Redundancy: 2, Quorum: 1})
	var nodes []*blockserver.Server
	for i := range 2 {
		nodes = append(nodes, servers.StartBlock(t, meta, store.Dir{Path: filepath.Join(dir, "block"+strconv.Itoa(i))}))
	}
	defer servers.Close(t, nodes[0], nodes[1], meta)
	wait.Until(t, "it leads", meta.IsLeader)
	begin := func(counter uint64) func() error {
		finish, err := backup.Begin(t.Context(), meta, 1, protocol.Version{Generation: 1, Counter: counter})
		if err != nil {
			t.Fatal(err)
		}
		return finish
	}
	early, late := begin(1), begin(2)
	if err := late(); err != nil {
		t.Fatal(err)
	}
	slot := func() string {
		ans, err := meta.Lookup(t.Context(), &pb.LookupRequest{Bucket: protocol.BackupBucket, Name: "backup-1"})
		if err != nil {
			t.Fatal(err)
		}
		return ans.GetObject().String()
	}
	before := slot()
	if err := early(); protocol.KindOf(err) != protocol.PreconditionFailed {
		t.Errorf("the earlier one ends with %v", err)
	}
	last, _, err := meta.LastBackup(t.Context())
	if err != nil || last.Version.Counter != 2 || slot() != before {
		t.Errorf("the later backup was replaced: %+v, %v", last, err)
	}
}

// checkClosedToUsers checks that clients cannot list, read, write or delete the backups
// and their bucket.
func checkClosedToUsers(t *testing.T, c *client.Client) {
	t.Helper()
	for e, err := range c.List(t.Context(), "") {
		if err != nil || strings.HasPrefix(e.Key(), protocol.BackupBucket) {
			t.Errorf("the list of buckets has %s, %v", e.Key(), err)
		}
	}
	_, read := c.Get(t.Context(), protocol.BackupBucket, protocol.LatestBackup)
	_, written := c.Put(t.Context(), protocol.BackupBucket, "mine", strings.NewReader("x"))
	deleted := c.Delete(t.Context(), protocol.BackupBucket, protocol.LatestBackup)
	for what, err := range map[string]error{"read": read, "written": written, "deleted": deleted} {
		if protocol.KindOf(err) != protocol.InvalidArgument {
			t.Errorf("%s: %v", what, err)
		}
	}
}

// checkLosses checks that FindLosses reports nothing for the real sources. Then it makes
// the sources hide one block and show a newer one, and checks that FindLosses reports
// both.
func checkLosses(t *testing.T, sources []inventory.Source, file string, found []protocol.Manifest, content []byte) {
	t.Helper()
	loss, err := findLosses(t.Context(), file, sources, found, backup.Teller{})
	if err != nil || loss.Nodes != 2 || loss.Blocks != 2 || loss.Missing != 0 || loss.Unreadable != 0 || loss.Newer != 0 {
		t.Errorf("nothing was lost: %+v, %v", loss, err)
	}
	lost := protocol.HashOf(content[:50_000])
	newer := protocol.HashOf([]byte("newer"))
	for i, s := range sources {
		sources[i] = changed{s, lost, newer}
	}
	var told []string
	loss, err = findLosses(t.Context(), file, sources, found, backup.Teller{
		Missing: func(h protocol.Hash, size uint32) {
			told = append(told, "missing", h.String(), strconv.Itoa(int(size)))
		},
		Newer: func(h protocol.Hash, size uint32, v protocol.Version, _ inventory.Source) {
			told = append(told, "newer", h.String(), strconv.Itoa(int(size)), v.String())
		},
		Unreadable: func(bucket, name string) { told = append(told, bucket+"/"+name) },
	})
	want := []string{"missing", lost.String(), "50000", "newer", newer.String(), "5", "1.999999", "docs/lost"}
	if newer.Compare(lost) < 0 {
		want = append(append(want[3:7:7], want[:3]...), want[7])
	}
	if err != nil || loss.Missing != 1 || loss.Unreadable != 1 || loss.Newer != 1 || !slices.Equal(told, want) {
		t.Errorf("%+v, %v; told %q, want %q", loss, err, told, want)
	}
	loss, err = findLosses(t.Context(), file, sources, found, backup.Teller{Dismiss: func(h protocol.Hash) bool { return h == lost }})
	if err != nil || loss.Missing != 0 || loss.Unreadable != 0 {
		t.Errorf("the block was dismissed: %+v, %v", loss, err)
	}
	for i, s := range sources {
		sources[i] = s.(changed).Source
	}
}

// changed is a source whose inventory lacks one block and has an additional one.
type changed struct {
	inventory.Source
	without, with protocol.Hash
}

func (c changed) List(ctx context.Context, after protocol.Hash) (*pb.InventoryPage, error) {
	page, err := c.Source.List(ctx, after)
	page.Items = slices.DeleteFunc(page.GetItems(), func(i *pb.InventoryItem) bool { return protocol.Hash(i.GetHash()) == c.without })
	page.Items = append(page.Items, &pb.InventoryItem{Hash: c.with[:], Version: &pb.Version{Generation: 1, Counter: 999_999}, PlainSize: 5, StoredSize: 14, State: "good"})
	slices.SortFunc(page.Items, func(a, b *pb.InventoryItem) int { return bytes.Compare(a.GetHash(), b.GetHash()) })
	return page, err
}

// withoutManifests is a blockserver that fails to read them.
type withoutManifests struct {
	inventory.Source
	kind protocol.Kind
}

func (w withoutManifests) ReadManifest(context.Context, int) ([]byte, error) {
	return nil, protocol.Errorf(w.kind, "no manifest")
}

// failingOnce fails the first read of a manifest. It has the same one in all slots.
type failingOnce struct {
	inventory.Source
	kind  protocol.Kind
	text  []byte
	reads int
}

func (f *failingOnce) ReadManifest(context.Context, int) ([]byte, error) {
	if f.reads++; f.reads == 1 {
		return nil, protocol.Errorf(f.kind, "no manifest")
	}
	return f.text, nil
}

func checkFailingSource(t *testing.T, sources []inventory.Source, m protocol.Manifest) {
	t.Helper()
	warnings := 0
	warn := func(string, ...any) { warnings++ }
	some := []inventory.Source{withoutManifests{sources[0], protocol.Disk}, sources[1]}
	if got, err := backup.FindDespiteFailures(t.Context(), some, warn); err != nil || len(got.Manifests) == 0 || len(got.Usable) != 2 || len(got.Failures) != 1 || got.Incomplete || warnings != 1 {
		t.Errorf("%+v, and %d warnings: %v", got, warnings, err)
	}
	for kind, isFinal := range map[protocol.Kind]bool{protocol.Unavailable: false, protocol.Corrupt: true} {
		withEmpty := []inventory.Source{&failingOnce{Source: sources[0], kind: kind, text: m.Text()}, withoutManifests{sources[1], protocol.NotFound}}
		if got, err := backup.FindDespiteFailures(t.Context(), withEmpty, warn); err != nil || got.Incomplete != isFinal {
			t.Errorf("after one failure of kind %s: %+v, %v", kind, got, err)
		}
	}
	if _, err := backup.FindDespiteFailures(t.Context(), some[:1], warn); protocol.KindOf(err) != protocol.Disk {
		t.Errorf("with only the failing source: %v", err)
	}
	some[0] = withoutManifests{sources[0], protocol.Unsupported}
	if _, err := backup.FindDespiteFailures(t.Context(), some, warn); protocol.KindOf(err) != protocol.Unsupported {
		t.Errorf("with the backup of a newer release: %v", err)
	}
}
