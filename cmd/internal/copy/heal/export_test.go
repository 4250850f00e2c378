//go:build scenarios

package heal

import (
	"bytes"
	"slices"
	"testing"

	"filippo.io/age"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/copy/export"
	"github.com/ashlar/ashlar/cmd/internal/copy/export/target"
	"github.com/ashlar/ashlar/protocol"
)

func TestAnExportMendsObjects(t *testing.T) {
	t.Parallel()
	b, ctx := newBed(t, 1), t.Context()
	b.createBucket("docs", client.BucketChange{CutByContent: new(true), BlockSize: new(256 << 10)})
	chunked, secret, table, first, second := b.newContent(600<<10), b.newContent(2*blockSize), b.newContent(9000), b.newContent(50_000), b.newContent(60_000)
	_, err := b.c.Put(ctx, "docs", "chunked", bytes.NewReader(chunked))
	must(t, err)
	// Like a multipart object: block boundaries of the parts, no digest, and a long part table.
	b.put("parts", "1", first)
	b.put("parts", "2", second)
	_, err = b.c.Compose(ctx, "docs", "multipart", []client.Source{{Bucket: "parts", Name: "1"}, {Bucket: "parts", Name: "2"}},
		client.WithUserMetadata(map[string]string{protocol.PartTableKey: "@1"}))
	must(t, err)
	tableName := protocol.PartTableName("docs", "multipart", "@1")
	b.put(protocol.GatewayBucket, tableName, table)
	b.put("docs", "secret", secret, client.WithUserMetadata(map[string]string{protocol.EncryptedKey: "x"}))

	files, err := target.OpenFolder(t.TempDir())
	must(t, err)
	defer files.Close()
	//lint:ignore SA1019 Most users have such a key.
	identity, err := age.GenerateX25519Identity()
	must(t, err)
	keys := &target.Keys{Identities: []age.Identity{identity}, Recipients: []age.Recipient{identity.Recipient()}}
	_, err = export.Write(ctx, export.Config{Client: b.c, Target: files, Keys: keys, Buckets: []string{"docs"}, TempDir: t.TempDir()})
	must(t, err)
	exported, err := export.Open(ctx, files, keys)
	must(t, err)

	// The export has neither this name nor these two sets of block boundaries, which overlap.
	b.put("later", "a", chunked)
	b.put("later", "b", chunked, client.WithBlockSize(100_000))
	lost := slices.Concat(b.hashesOf("docs", "chunked")[1:], b.hashesOf("docs", "multipart"), b.hashesOf(protocol.GatewayBucket, tableName),
		b.hashesOf("later", "a")[2:6], b.hashesOf("later", "b")[1:3], []protocol.Hash{protocol.HashOf(secret[blockSize:])})
	b.lose(lost...)
	b.healAll(Config{Export: exported}, map[string]uint64{"export": uint64(len(lost))})
	b.expectContent("docs", "chunked", chunked)
	b.expectContent("docs", "multipart", slices.Concat(first, second))
	b.expectContent("docs", "secret", secret, client.Ciphertext())
	b.expectContent("later", "b", chunked)
	b.expectContent(protocol.GatewayBucket, tableName, table)
}
