package s3

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"io"
	"path"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3/internal/statebucket"
	"github.com/ashlar/ashlar/protocol"
)

// An object needs a partTable if keyParts cannot say everything about its parts. A short table is the value of
// keyPartTable, in Base64. A longer one is an object of StateBucket, and the value is storedTable and its id:
//
//	part-table/BUCKET/SHA-256 OF THE NAME/ID
//
// The id is a hash of the multipart upload's id and the table, so an object can never refer to a table with different
// content. The table is stored before its object, and EndAbandonedUploads deletes it once neither the upload nor any
// version of the object exists. An import has no upload record to protect the table, so it stores the table after the
// object, and every later import checks that it exists.
const (
	keyPartTable    = protocol.PartTableKey
	storedTable     = protocol.StoredPartTable
	partTablePrefix = protocol.PartTablePrefix
	// maxShortTable bounds a part table that is stored inline in metadata (keyPartTable). It is half of the metadata
	// space that maxKeptHeaders leaves.
	maxShortTable = 512
)

func partTableName(bucket, name, id string) string {
	return protocol.PartTableName(bucket, name, storedTable+id)
}

// savePartTable adds the table to the metadata of the request's object, which must be otherwise complete.
func (q *request) savePartTable(t *partTable, metadata map[string]string) error {
	if long := noteParts(t, metadata); long != nil {
		return storePartTable(q.ctx(), q.gateway.client, q.bucket, q.name, long, metadata)
	}
	return nil
}

// noteParts describes the parts in metadata, which must be otherwise complete. If the table does not fit, noteParts
// returns it.
func noteParts(t *partTable, metadata map[string]string) (long []byte) {
	if sizes := formatParts(t.sizes()); sizes != "" {
		metadata[keyParts] = sizes
	}
	if t.hasOnlySizes() && metadata[keyParts] != "" {
		return nil
	}
	return noteTable(t.encode(), metadata)
}

// noteTable stores an encoded part table in metadata. If it is too long, noteTable stores a reference instead, and
// returns the table to be stored separately.
func noteTable(encoded []byte, metadata map[string]string) (long []byte) {
	metadata[keyPartTable] = base64.StdEncoding.EncodeToString(encoded)
	size := protocol.MetadataSize{Own: len(protocol.GatewayMark)}
	for key, value := range metadata {
		size.Add(key, value)
	}
	if len(metadata[keyPartTable]) <= maxShortTable && size.FitsLevel1() {
		return nil
	}
	metadata[keyPartTable] = nameStoredTable(metadata[keyUpload], encoded)
	return encoded
}

// nameStoredTable returns the metadata value that refers to a separately stored part table. upload is the multipart
// upload id, which is empty for an imported object.
func nameStoredTable(upload string, encoded []byte) string {
	sum := sha256.Sum256(append([]byte(upload), encoded...))
	return storedTable + hex.EncodeToString(sum[:16])
}

// storePartTable stores a part table that is too long for the object's metadata as a separate object in StateBucket.
func storePartTable(ctx context.Context, c *client.Client, bucket, name string, long []byte, metadata map[string]string) error {
	id, owner := strings.TrimPrefix(metadata[keyPartTable], storedTable), map[string]string{keyUpload: metadata[keyUpload]}
	statebucket.StoreName(owner, statebucket.KeyName, name)
	_, err := c.Put(ctx, StateBucket, partTableName(bucket, name, id), bytes.NewReader(long),
		client.WithUserMetadata(owner), client.WithBlockSize(maxPartTable))
	return err
}

// readPartTable returns an object's encoded part table, or nil if there is none. A stored object can refer to a
// separate table that it does not have.
func (g *Gateway) readPartTable(ctx context.Context, o client.Object) ([]byte, error) {
	id, stored := strings.CutPrefix(o.UserMetadata[keyPartTable], storedTable)
	if !stored {
		encoded, _ := base64.StdEncoding.DecodeString(id)
		return encoded, nil
	}
	r, err := g.client.Get(ctx, StateBucket, partTableName(g.homeOf(o.Bucket), o.Name, id))
	if errors.Is(err, client.ErrNotFound) || errors.Is(err, client.ErrInvalidArgument) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return io.ReadAll(io.LimitReader(r, maxPartTable))
}

// copyPartTable gives a finished copy its source's separately stored part table. The metaservers
// have already done so for copies that share blocks. The copy is valid even without the table.
func (q *request) copyPartTable(from, to client.Object) {
	id, stored := strings.CutPrefix(to.UserMetadata[keyPartTable], storedTable)
	if !stored || from.Bucket == to.Bucket && from.Name == to.Name {
		return
	}
	table := client.Source{Bucket: StateBucket, Name: partTableName(q.gateway.homeOf(from.Bucket), from.Name, id)}
	_, err := q.gateway.client.Copy(q.ctx(), table, StateBucket, partTableName(to.Bucket, to.Name, id), statebucket.WithName(to.Name))
	if err != nil && !errors.Is(err, client.ErrNotFound) {
		q.gateway.cfg.Logger.Warn("a copy has no table of its parts, so reads by partNumber may get it as one part",
			"request", q.id, "path", q.http.URL.Path, "err", err)
	}
}

// sweepPartTables deletes orphaned part tables, for all buckets that the gateway's own access key may read.
func (g *Gateway) sweepPartTables(ctx context.Context) error {
	var sweeps errgroup.Group
	sweeps.SetLimit(statebucket.MaxSweeping)
	for e, err := range g.client.List(ctx, StateBucket, client.WithPrefix(partTablePrefix)) {
		if err != nil {
			return errors.Join(err, sweeps.Wait())
		}
		sweeps.Go(func() error {
			err := g.sweepPartTable(ctx, e.Object)
			if errors.Is(err, client.ErrUnauthorized) || errors.Is(err, client.ErrIncomplete) { // The table's object may still arrive.
				return nil
			}
			return err
		})
	}
	return sweeps.Wait()
}

// sweepPartTable deletes an orphaned part table. It looks for the upload first: once the upload is gone, its object
// exists or never will.
func (g *Gateway) sweepPartTable(ctx context.Context, table client.Object) error {
	bucket, _, _ := strings.Cut(strings.TrimPrefix(table.Name, partTablePrefix), "/")
	name := statebucket.StoredName(table, statebucket.KeyName)
	if id := table.UserMetadata[keyUpload]; id != "" {
		upload, _ := uploadName(bucket, name, id)
		if _, err := g.client.Stat(ctx, StateBucket, upload); !errors.Is(err, client.ErrNotFound) {
			return err
		}
	}
	if needed, err := g.needsPartTable(ctx, bucket, name, storedTable+path.Base(table.Name)); needed || err != nil {
		return err
	}
	return statebucket.DeleteFound(ctx, g.client, table)
}

// needsPartTable reports whether any version of the named object refers to the part table. It searches in the order in
// which a deleted version moves, so as not to miss one: the bucket, the trash, the snapshots. Restoring a version
// meanwhile rewrites its table, which makes the table's deletion fail.
func (g *Gateway) needsPartTable(ctx context.Context, bucket, name, table string) (bool, error) {
	for _, needs := range []func(ctx context.Context, bucket, name, table string) (bool, error){
		g.versionsNeedPartTable, g.trashNeedsPartTable, g.snapshotsNeedPartTable,
	} {
		if needed, err := needs(ctx, bucket, name, table); needed || err != nil {
			return needed, err
		}
	}
	return false, nil
}

func (g *Gateway) versionsNeedPartTable(ctx context.Context, bucket, name, table string) (bool, error) {
	o, err := g.client.Stat(ctx, bucket, name)
	if o.UserMetadata[keyPartTable] == table || err != nil && !errors.Is(err, client.ErrNotFound) {
		return true, err
	}
	if b, err := g.client.Bucket(ctx, bucket); err != nil || !hasVersioning(b) {
		return false, err
	}
	for e, err := range g.client.ListVersions(ctx, bucket, client.WithPrefix(name)) {
		if err != nil || e.Name != name {
			return false, err
		}
		if e.UserMetadata[keyPartTable] == table {
			return true, nil
		}
	}
	return false, nil
}

func (g *Gateway) trashNeedsPartTable(ctx context.Context, bucket, name, table string) (bool, error) {
	for d, err := range g.client.ListDeleted(ctx, bucket, client.WithPrefix(name)) {
		if err != nil || d.Name != name {
			return false, err
		}
		if d.UserMetadata[keyPartTable] == table {
			return true, nil
		}
	}
	return false, nil
}
