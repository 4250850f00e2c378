package replica

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/ashlar/ashlar/internal/health/metadamage"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/internal/security/securerandom"
	"github.com/ashlar/ashlar/metaserver/replica/bundle"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// BackupParts is a snapshot whose table files can be backed up one by one. It stays on disk until Close.
type BackupParts struct {
	*bundle.Parts
	io.Closer
	// IDs has an id for each table file. Files with the same name and id have the same content.
	IDs []protocol.ID

	paths   []string
	replica *Replica
}

// OpenBackup is Backup for a caller that has some of the table files already. It needs feature level bundle.PartsLevel.
func (r *Replica) OpenBackup(ctx context.Context) (*BackupParts, error) {
	return r.openParts(ctx, pb.Level_LEVEL_LINEARIZABLE, protocol.Version{})
}

// OpenBackupAt is OpenBackup for any member. The snapshot has this version of the metadata, or a later one.
func (r *Replica) OpenBackupAt(ctx context.Context, least protocol.Version) (*BackupParts, error) {
	return r.openParts(ctx, pb.Level_LEVEL_SESSION, least)
}

func (r *Replica) openParts(ctx context.Context, level pb.Level, least protocol.Version) (*BackupParts, error) {
	one, stream, err := r.openFreshSnapshot(ctx, level, least)
	if err != nil {
		return nil, err
	}
	b := &BackupParts{Closer: stream, replica: r}
	b.Parts, err = r.snapshots.Split(one)
	if err != nil {
		return nil, errors.Join(err, b.Close())
	}
	for _, name := range b.Tables() {
		b.paths = append(b.paths, filepath.Join(one.CheckpointDir(), name))
	}
	var current *generation
	err = r.useState(func(g *generation) { current = g })
	if err == nil {
		b.IDs, err = current.identifyFiles(ctx, b.paths, r.cfg.Key)
	}
	if err != nil {
		return nil, errors.Join(r.handleBackupError(err), b.Close())
	}
	return b, nil
}

// WriteTable is [bundle.Parts.WriteTable], and then verifies the file. Later backups rely on this copy, also after the
// member was repaired.
func (b *BackupParts) WriteTable(w io.Writer, index int) (protocol.Hash, error) {
	sum, err := b.Parts.WriteTable(w, index)
	if err != nil && protocol.KindOf(err) != protocol.Corrupt {
		return sum, err
	}
	if cause := table.CheckFile(b.paths[index], b.replica.cfg.Key); cause != nil {
		return sum, b.replica.handleBackupError(classifyTableError(b.paths[index], cause))
	}
	return sum, err
}

// classifyTableError tells a damaged table file of a snapshot from one that the system could not read.
func classifyTableError(path string, cause error) error {
	err := metadamage.Classify(metadamage.Snapshot, path, cause)
	if metadamage.Of(err) != nil {
		return err
	}
	return fmt.Errorf("%s cannot be read, so it was not backed up: %w", path, err)
}

// handleBackupError stops the member if err is about a damaged file that its table has too. Every later snapshot would
// have that file, so no backup could succeed until the member is rebuilt.
func (r *Replica) handleBackupError(err error) error {
	damage := metadamage.Of(err)
	if damage == nil {
		return err
	}
	var own error
	_ = r.useState(func(g *generation) { own = g.checkOwnCopy(damage.Path, r.cfg.Key) })
	if metadamage.Of(own) == nil {
		return fmt.Errorf("%w; the next backup takes a new snapshot", err)
	}
	r.fail(own)
	return own
}

// checkOwnCopy verifies the file of g that a checkpoint has at path, as a link or a copy. It returns nil if g has none.
func (g *generation) checkOwnCopy(path string, key *atrest.Key) error {
	own := filepath.Join(g.dir, filepath.Base(path))
	if !isSameSize(path, own) {
		return nil
	}
	err := table.CheckFile(own, key)
	if err == nil || errors.Is(err, os.ErrNotExist) {
		return nil // a compaction may have deleted it
	}
	return metadamage.Classify(metadamage.Table, own, err)
}

// identifyFiles returns the ids of a checkpoint's table files. It remembers those that are links to files of g, because
// an open database never uses a name twice. A file of an earlier release has no id, and gets one for as long as g lasts.
func (g *generation) identifyFiles(ctx context.Context, paths []string, key *atrest.Key) (ids []protocol.ID, err error) {
	var known map[string]protocol.ID
	if last := g.fileIDs.Load(); last != nil {
		known = *last
	}
	next := map[string]protocol.ID{}
	for _, path := range paths {
		name := filepath.Base(path)
		isOwn := isSameFile(path, filepath.Join(g.dir, name))
		id, isKnown := known[name]
		if !isOwn || !isKnown {
			id, err = table.ReadFileID(path, key)
		}
		if err != nil {
			return nil, classifyTableError(path, err)
		}
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		if id.IsZero() {
			id = securerandom.ID()
		}
		if isOwn {
			next[name] = id
		}
		ids = append(ids, id)
	}
	g.fileIDs.Store(&next)
	return ids, nil
}

func isSameFile(a, b string) bool {
	first, errFirst := os.Stat(a)
	second, errSecond := os.Stat(b)
	return errFirst == nil && errSecond == nil && os.SameFile(first, second)
}

func isSameSize(a, b string) bool {
	first, errFirst := os.Stat(a)
	second, errSecond := os.Stat(b)
	return errFirst == nil && errSecond == nil && first.Size() == second.Size()
}
