package s3

import (
	"context"
	"errors"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/minio/miniopolicy"
	"github.com/ashlar/ashlar/internal/minio/movemark"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
)

// During a move from MinIO, a request takes a name before it changes the name or copies from it (package moving). Then it finds
// the name's whole history in Ashlar, and runs as it would after the move. It is authorized first, so a stranger causes no copy.

// takeName returns when Ashlar owns the name. ctx says for what the client must be authorized.
func (q *request) takeName(ctx context.Context, bucket, name, id string) error {
	if _, err := q.authorizeTake(ctx, bucket, name, id); err != nil {
		return err
	}
	return q.copyAndTake(ctx, bucket, name)
}

// copyAndTake is needed for Ashlar's names too: it waits for their imports, and makes their marks final.
func (q *request) copyAndTake(ctx context.Context, bucket, name string) error {
	move := q.gateway.cfg.Move
	return explainUncopied(move.Take(ctx, bucket, name, nameCopier(move, bucket)))
}

// explainUncopied names the way out of a lack of space, because the usual one, to delete objects, gains none during a move.
func explainUncopied(err error) error {
	if err == nil || protocol.KindOf(err) != protocol.Full {
		return explainUnreadable(err)
	}
	return protocol.Errorf(protocol.Full, "%w", &protocol.Obstacle{
		Why:  "this request needs a copy of an object that is still in MinIO's files, and the cluster has no space for it",
		Next: "add space, or free MinIO's files with the choice that `ashlar minio move` prints", Lasting: true, Err: err,
	})
}

// takeTarget is takeName for the object of the request.
func (q *request) takeTarget() error { return q.takeName(q.ctx(), q.bucket, q.name, q.wantedID()) }

// authorizeTake refuses a client who may not use a name that MinIO owns. found is nil if Ashlar owns it.
func (q *request) authorizeTake(ctx context.Context, bucket, name, id string) (found *unmovedVersion, err error) {
	original, err := q.gateway.cfg.Move.Find(ctx, bucket, name)
	if original == nil {
		return nil, explainUnreadable(err)
	}
	defer original.Release()
	v := findUnmoved(ctx, bucket, original.Object, id)
	v.err = nil // The request may not need the object, or has its own error for a missing one.
	_, err = q.statUnmoved(ctx, v, id)
	return &v, err
}

// describeChanged returns the context for a call that authorizes a change ahead of it. Until the name is taken, a policy
// needs the tags that MinIO has.
func (q *request) describeChanged() (context.Context, error) {
	if q.delegate == nil || q.operation.effects.IsRead() {
		return q.ctx(), nil
	}
	original, err := q.gateway.cfg.Move.Find(q.ctx(), q.bucket, q.name)
	if original == nil {
		return q.ctx(), explainUnreadable(err)
	}
	defer original.Release()
	d, err := q.delegate.derive(findUnmoved(q.ctx(), q.bucket, original.Object, q.query.Get("versionId")).describeIn)
	return forDelegate(q.ctx(), d), err
}

func (q *request) findCurrentRow(ctx context.Context) (client.Bucket, error) {
	if q.recalled {
		return q.gateway.findBucket(asGateway(ctx), q.bucket)
	}
	return q.row, nil
}

// maySkipCopy reports whether an unconditional request can replace or delete found without it being in Ashlar.
func (q *request) maySkipCopy(ctx context.Context, found *unmovedVersion, deletes bool) (bool, error) {
	row, err := q.findCurrentRow(ctx)
	isKept := hasVersioning(row) || row.TrashKeep > 0
	sendsEvent := deletes && row.FeedKeep > 0
	if err != nil || isKept || sendsEvent {
		return false, err
	}
	if len(found.Tags) == 0 {
		return true, nil
	}
	// The change itself is authorized again, and a policy may allow it only for an object with these tags.
	_, err = q.statUnmoved(ctx, unmovedVersion{Object: client.Object{Bucket: q.bucket, Name: found.Name}, state: miniopolicy.Missing}, "")
	if errors.Is(err, client.ErrUnauthorized) {
		return false, nil
	}
	return err == nil, err
}

// beginWrite prepares a request that stores an object, and returns its condition. endWrite must follow the commit.
func (q *request) beginWrite() (writeCondition, error) {
	if err := q.takeOverwritten(); err != nil {
		return writeCondition{}, err
	}
	return q.readWriteCondition()
}

func (q *request) takeOverwritten() error {
	found, err := q.authorizeTake(q.ctx(), q.bucket, q.name, "")
	if found == nil || err != nil {
		return err
	}
	if !hasAnyCondition(q.http.Header) {
		if skips, err := q.maySkipCopy(q.ctx(), found, false); err != nil {
			return err
		} else if skips {
			return explainUnreadable(q.gateway.cfg.Move.BeginOverwrite(q.ctx(), q.bucket, q.name))
		}
	}
	return q.copyAndTake(q.ctx(), q.bucket, q.name)
}

func (q *request) endWrite() { q.gateway.cfg.Move.EndOverwrite(q.bucket, q.name) }

// takeDeleted takes a name that the request deletes, unless a mark can do the whole deletion. Then it returns the outcome. If
// nothing remains of the object, not even an event, taking the name deletes it. Both need no space for blocks, and work for an
// object that cannot be read.
func (q *request) takeDeleted(ctx context.Context, d client.Deletion, hasCondition bool) (*client.Deleted, error) {
	found, err := q.authorizeTake(ctx, q.bucket, d.Name, d.VersionID)
	if err != nil {
		return nil, err
	}
	if found != nil && !hasCondition {
		if skips, err := q.maySkipCopy(ctx, found, true); err != nil {
			return nil, err
		} else if skips {
			return nil, explainUnreadable(q.gateway.cfg.Move.Adopt(ctx, q.bucket, d.Name))
		}
		if done, err := q.deleteByMark(ctx, d); done != nil || err != nil {
			return done, explainUnreadable(err)
		}
	}
	return nil, q.copyAndTake(ctx, q.bucket, d.Name)
}

// deleteByMark returns nil if the metaservers must delete, because they keep the object, send an event, or judge a lock.
func (q *request) deleteByMark(ctx context.Context, d client.Deletion) (*client.Deleted, error) {
	row, err := q.findCurrentRow(ctx)
	if err != nil || !hasVersioning(row) || row.TrashKeep > 0 || row.FeedKeep > 0 {
		return nil, err
	}
	return q.gateway.cfg.Move.Delete(ctx, q.bucket, d, row.Versioning != client.VersioningEnabled)
}

// takeAllDeleted returns the objects whose names it has taken. outcomes has nil for these, and the outcome of each other
// one.
func (q *request) takeAllDeleted(objects []wantedObject) (taken []wantedObject, outcomes []*client.Deleted) {
	outcomes = make([]*client.Deleted, len(objects))
	if q.gateway.cfg.Move == nil {
		return objects, outcomes
	}
	var takes errgroup.Group
	takes.SetLimit(maxLookups)
	for i, o := range objects {
		takes.Go(func() error {
			d := client.Deletion{Name: o.Key, VersionID: idIn(q.row, o.VersionId)}
			ctx, err := q.serving(access.Request{Action: access.DeleteObject, Bucket: q.bucket, Name: d.Name, VersionID: d.VersionID}, o.facts()...)
			if err == nil {
				outcomes[i], err = q.takeDeleted(ctx, d, o.hasCondition())
			}
			if err != nil {
				outcomes[i] = &client.Deleted{Err: err}
			}
			return nil
		})
	}
	_ = takes.Wait() // Each name has its own outcome.
	for i, o := range objects {
		if outcomes[i] == nil {
			taken = append(taken, o)
		}
	}
	return taken, outcomes
}

// deleteMovingBucket is for a deletion that the metaservers have refused. An empty bucket does not wait for the move's cursor.
func (q *request) deleteMovingBucket(refusal error) error {
	if !q.gateway.cfg.Move.IsMoving(q.bucket) || !movemark.IsRefusal(refusal) {
		return refusal
	}
	view := q.gateway.cfg.Move.View(q.bucket)
	first := pageQuery{bucket: q.bucket, listQuery: listQuery{limit: 1}, withVersions: true}
	name, err := q.gateway.findFirstMoving(asGateway(q.ctx()), view, first)
	view.Close()
	if name != "" {
		return refuse("BucketNotEmpty", "the bucket still has objects; delete them first")
	}
	if err != nil || q.gateway.cfg.Move.FinishEarly(q.ctx(), q.bucket) != nil {
		return refusal
	}
	return q.gateway.deleteBucket(q.ctx(), q.row)
}
