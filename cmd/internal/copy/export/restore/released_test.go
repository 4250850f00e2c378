//go:build scenarios

package restore

import (
	"archive/zip"
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/integration/servers"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/cluster/featurelevel"
	"github.com/ashlar/ashlar/metaserver"
)

// TestExportOfFormat1 imports an export that release 0.5 has written, and continues it from the migrated cluster.
func TestExportOfFormat1(t *testing.T) {
	tier.Need(t, tier.CI)
	dir := t.TempDir()
	to := ashlartest.Start(t, ashlartest.WithMetaservers(1), ashlartest.WithBlockservers(1)).Client()
	b := &bed{T: t, to: to, bucket: "plain", folder: filepath.Join(dir, "export")}
	archive, err := zip.OpenReader("../../../testdata/release-0.5.zip")
	b.must(nil, err)
	defer archive.Close()
	b.must(nil, os.CopyFS(dir, archive))

	b.expectFormat("1")
	b.expectDamage()
	b.expectImport(Config{}, 3)
	b.expectContent("replaced", "again")
	b.expectContent("deleted", "")

	meta := servers.StartMeta(t, metaserver.Config{Dir: filepath.Join(dir, "meta")})
	node := servers.StartBlock(t, meta, store.Dir{Path: filepath.Join(dir, "block")})
	defer servers.Close(t, node, meta)
	b.from, err = client.Open(t.Context(), client.Config{Endpoints: []string{meta.ClientAddr()}})
	b.must(nil, err)
	defer b.from.Close()
	wait.Until(t, "the migration", func() bool {
		status, _ := b.from.Status(t.Context())
		return status.GetFeatureLevel() >= featurelevel.Floor
	})
	b.put(b.from, "replaced", "a third time")
	b.exportKeeping(100 * 365 * 24 * time.Hour)
	b.expectFormat("2")
	b.expectDamage()

	runs := b.open().Runs()
	if len(runs) != 3 {
		t.Fatalf("the export has the runs %+v", runs)
	}
	for i, want := range []struct {
		into, replaced, deleted string
		versions                int64
	}{{"first", "replaced", "deleted", 4}, {"second", "again", "", 3}, {"third", "a third time", "", 3}} {
		b.expectImport(Config{Run: runs[i], Places: []s3.ImportPlace{{Bucket: "plain", Into: want.into}}}, want.versions)
		b.bucket = want.into
		b.expectContent("kept", "kept")
		b.expectContent("replaced", want.replaced)
		b.expectContent("deleted", want.deleted)
	}
}

func (b *bed) expectFormat(number string) {
	b.Helper()
	manifest, err := os.ReadFile(filepath.Join(b.folder, ".ashlar", "manifest.json"))
	if err != nil || !bytes.HasPrefix(manifest, []byte(`{"format":`+number+",")) {
		b.Fatalf("the manifest must have format %s: %.20s, %v", number, manifest, err)
	}
}
