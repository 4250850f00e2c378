package backup_test

import (
	"bytes"
	"context"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/cmd/internal/recovery/backup"
	"github.com/ashlar/ashlar/cmd/internal/recovery/inventory"
	"github.com/ashlar/ashlar/integration/servers"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// leaveBackupsToTheTest stands in for Run. A leader without it would release the pin of each backup at once.
func leaveBackupsToTheTest(context.Context, *metaserver.Server) {}

// TestIndex makes backups with more blocks than their manifests may list, and finds one again in the
// folder of a blockserver.
func TestIndex(t *testing.T) {
	dir := t.TempDir()
	folder := filepath.Join(dir, "block")
	meta := servers.StartMeta(t, metaserver.Config{
		Dir: filepath.Join(dir, "meta"), Bootstrap: true, Redundancy: 1, Quorum: 1, BackupEvery: 1000 * time.Hour, Beside: leaveBackupsToTheTest,
	})
	node := servers.StartBlock(t, meta, store.Dir{Path: folder})
	c := openClient(t, meta.ClientAddr())
	// These objects are in the metadata, and make it so large that the index has more than one block.
	random, content := rand.NewChaCha8([32]byte{2}), make([]byte, protocol.MaxInlineSize)
	for i := range 100 {
		random.Read(content)
		if _, err := c.Put(t.Context(), "docs", strconv.Itoa(i), bytes.NewReader(content)); err != nil {
			t.Fatal(err)
		}
	}
	waitForNode(t, meta)
	makeBackup := func(slot, mostListed int) protocol.Manifest {
		t.Helper()
		m, err := backup.Make(t.Context(), meta, slot, backup.Options{BlockSize: 4 << 10, MostListed: mostListed})
		if err != nil {
			t.Fatal(err)
		}
		return m
	}

	makeBackup(0, 10)
	if m := makeBackup(0, 0); len(m.Index) > 0 {
		t.Errorf("a backup of only %d bytes has an index", m.Size())
	}
	if _, err := meta.Lookup(t.Context(), &pb.LookupRequest{Bucket: protocol.BackupBucket, Name: "index-0"}); protocol.KindOf(err) != protocol.NotFound {
		t.Errorf("the index of the backup that was replaced: %v", err)
	}
	made := makeBackup(1, 10)
	if len(made.Index) < 2 || len(made.Blocks) > 0 {
		t.Fatalf("the manifest names %d blocks of the index and %d of the backup", len(made.Index), len(made.Blocks))
	}
	if err := c.Close(); err != nil {
		t.Error(err)
	}
	servers.Close(t, node, meta)

	sources, err := inventory.OpenFolders([]string{folder}, atrest.Keys{}, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer sources[0].Close()
	found, err := findBackups(t.Context(), sources)
	if err != nil || len(found) != 2 || !slices.Equal(found[0].Index, made.Index) {
		t.Fatalf("found %+v, %v", found, err)
	}
	file := filepath.Join(dir, "backup")
	if err := saveBackup(t.Context(), []inventory.Source{lacking{sources[0], made.Index[1].Hash}}, found[0], file); protocol.KindOf(err) != protocol.NotFound {
		t.Errorf("without a block of the index: %v", err)
	}
	if err := saveBackup(t.Context(), sources, found[0], file); err != nil {
		t.Fatal(err)
	}
	// The backup knows neither its own blocks nor those of its index. They are no loss.
	if loss, err := findLosses(t.Context(), file, sources, found, backup.Teller{}); err != nil || loss.Newer != 0 || loss.Missing != 0 {
		t.Errorf("nothing was lost: %+v, %v", loss, err)
	}
}

// lacking is a source that cannot read one block.
type lacking struct {
	inventory.Source
	block protocol.Hash
}

func (l lacking) ReadBlock(ctx context.Context, h protocol.Hash) ([]byte, error) {
	if h == l.block {
		return nil, protocol.Errorf(protocol.NotFound, "no such block")
	}
	return l.Source.ReadBlock(ctx, h)
}

// waitForNode waits until the only blockserver would get a manifest.
func waitForNode(t *testing.T, meta *metaserver.Server) {
	t.Helper()
	c := openClient(t, meta.ClientAddr())
	defer c.Close()
	wait.Until(t, "the leader has seen the blockserver", func() bool {
		status, err := c.Status(t.Context())
		return err == nil && len(status.GetNodes()) == 1 && status.GetNodes()[0].GetReachable()
	})
}
