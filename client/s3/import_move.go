package s3

import (
	"context"
	"errors"
	"slices"

	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/client/s3/moving"
	"github.com/ashlar/ashlar/internal/minio/miniofolder"
	"github.com/ashlar/ashlar/internal/pacing/bwlimit"
	"github.com/ashlar/ashlar/internal/s3/remote"
	"github.com/ashlar/ashlar/protocol"
)

// An import with a Move runs while clients are served. So it imports a name only under its lock, and only while MinIO owns it.

// runMove is the part of run that follows begin.
func (b *bucketImport) runMove(ctx context.Context, settings []importedSetting) error {
	if !b.OnlySettings {
		return b.bringObjects(ctx)
	}
	var quota int64
	if at := slices.IndexFunc(settings, func(s importedSetting) bool { return s.BucketProperty == carry.Quota }); at >= 0 {
		quota = settings[at].quota
		settings = slices.Delete(settings, at, at+1)
	}
	if err := b.Move.Begin(ctx, b.place.Into, quota); err != nil {
		return err
	}
	if err := b.bringSettings(ctx, settings, false); err != nil {
		return err
	}
	return b.bringSettings(ctx, settings, true)
}

// moveName is bringListedName for a move. ours may be outdated by a client's take that has failed, which at worst makes the
// cluster refuse a version that it has already.
func (b *bucketImport) moveName(ctx context.Context, theirs []remote.Version, ours []ownVersion) error {
	if errors.Is(theirs[0].Err, miniofolder.ErrUnlisted) { // It stands for the names in a folder, whoever owns the folder's name.
		b.failWith(theirs[0], "", theirs[0].Err)
		return nil
	}
	isAshlars, unlock, err := b.Move.Lock(ctx, b.place.Into, theirs[0].Name)
	if err != nil {
		return b.check(ctx, theirs[0], err)
	}
	defer unlock()
	if !isAshlars && !b.Move.HasDeletions(b.place.Into, theirs[0].Name) {
		return b.bringListedName(ctx, theirs, ours)
	}
	if !isAshlars {
		if err := b.bringUndeleted(ctx, theirs[0].Name); err != nil {
			return b.check(ctx, theirs[0], err)
		}
	}
	for _, v := range theirs {
		if v.Err == nil {
			b.countPresent(v)
		}
	}
	return nil
}

// bringUndeleted imports what clients have left of a name. It counts no progress, which is measured in MinIO's versions.
func (b *bucketImport) bringUndeleted(ctx context.Context, name string) error {
	original, err := b.Move.Find(ctx, b.place.Into, name)
	if original == nil {
		return err
	}
	defer original.Release()
	rest := b.Import
	rest.Progress, rest.Problem = nil, b.report
	return importOriginal(ctx, rest, b.place.Into, original.Object)
}

// isOverwritten reports whether a client has replaced v since the import took the lock, which an overwrite does not need.
func (b *bucketImport) isOverwritten(ctx context.Context, v remote.Version) bool {
	if b.Move == nil {
		return false
	}
	isAshlars, _ := b.Move.IsAshlars(ctx, b.place.Into, v.Name) // In doubt, the problem is reported.
	return isAshlars
}

// nameCopier returns the function that copies one name for a client's request. It reads the copy back, because later the client
// may have changed it, and then its original is freed without a comparison.
func nameCopier(move *moving.Move, bucket string) moving.Copier {
	return func(ctx context.Context, o miniofolder.Object) error {
		if err := copyOriginal(ctx, move, bucket, o, false); err != nil {
			return err
		}
		return copyOriginal(ctx, move, bucket, o, true)
	}
}

// copyOriginal imports or verifies all versions of o. It fails if anything of them would be lost.
func copyOriginal(ctx context.Context, move *moving.Move, bucket string, o miniofolder.Object, verifies bool) error {
	var problem error
	note := func(p ImportProblem) {
		if !p.Warning && problem == nil {
			problem = errors.New(p.What)
		}
	}
	err := importOriginal(ctx, Import{Client: move.Client(), Move: move, Verify: verifies, Problem: note}, bucket, o)
	if err != nil || problem == nil {
		return err
	}
	return protocol.Errorf(protocol.Unavailable, "%w", &protocol.Obstacle{
		Why:  "the object is still in MinIO's files, and cannot be copied completely, which this request needs",
		Next: "`ashlar doctor` and the server's log say why", Lasting: true, Err: problem,
	})
}

// importOriginal needs the lock of the name.
func importOriginal(ctx context.Context, m Import, bucket string, o miniofolder.Object) error {
	b := &bucketImport{
		Import: m, place: ImportPlace{Bucket: bucket, Into: bucket},
		store: remote.Folders{Store: m.Move.Store(), Apply: m.Move.Apply},
		limit: bwlimit.New(0), warned: map[string]bool{}, failed: map[string]bool{},
	}
	if err := b.describeMovingBucket(ctx, o); err != nil {
		return err
	}
	if err := m.Move.DropRemoved(ctx, bucket, o); err != nil {
		return err
	}
	ours, err := b.findOwnName(ctx, o.Name)
	if err != nil {
		return err
	}
	return b.bringListedName(ctx, remote.ListVersions(o, b.listing()), ours)
}

// describeMovingBucket sets what readSettings would. Versioning and object lock cannot change while a bucket moves.
func (b *bucketImport) describeMovingBucket(ctx context.Context, o miniofolder.Object) error {
	row, err := b.Client.Bucket(ctx, b.place.Into)
	b.versioning, b.locks = row.Versioning, row.ObjectLock
	isEncrypted := func(v miniofolder.Version) bool { return v.Header.Get(encryptionHeader) != "" }
	if err != nil || !slices.ContainsFunc(o.Versions, isEncrypted) {
		return err
	}
	status, err := b.Client.Status(ctx)
	b.clusterEncrypts = status.GetEncryptionRequired()
	return err
}
