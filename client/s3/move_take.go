package s3

import (
	"context"
	"errors"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/moving"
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
	return explainTake(move.Take(ctx, bucket, name, nameCopier(move, bucket)))
}

// takeTarget is takeName for the object of the request.
func (q *request) takeTarget() error { return q.takeName(q.ctx(), q.bucket, q.name, q.wantedID()) }

// authorizeTake refuses a client who may not use a name that MinIO owns.
func (q *request) authorizeTake(ctx context.Context, bucket, name, id string) (isMinIOs bool, err error) {
	original, err := q.gateway.cfg.Move.Find(ctx, bucket, name)
	if original == nil {
		return false, explainTake(err)
	}
	defer original.Release()
	if q.delegate == nil {
		return true, nil
	}
	return true, q.authorizeOriginal(ctx, bucket, original, id)
}

func (q *request) authorizeOriginal(ctx context.Context, bucket string, original *moving.Original, id string) error {
	_, err := q.gateway.client.Stat(ctx, bucket, original.Name, client.WithVersionID(id))
	if errors.Is(err, client.ErrNotFound) {
		return nil
	}
	return err
}

func explainTake(err error) error { return err }

// readMovingRow returns the bucket's present settings, on which it depends whether a change needs a copy.
func (q *request) readMovingRow() (client.Bucket, error) {
	if !q.recalled {
		return q.row, nil
	}
	return q.gateway.findBucket(asGateway(q.ctx()), q.bucket)
}

// keepsReplaced reports whether an object outlives its replacement or deletion.
func keepsReplaced(b client.Bucket) bool { return hasVersioning(b) || b.TrashKeep > 0 }

// beginWrite prepares a request that stores an object, and returns its condition. endWrite must follow the commit.
func (q *request) beginWrite() (writeCondition, error) {
	if err := q.takeOverwritten(); err != nil {
		return writeCondition{}, err
	}
	return q.readWriteCondition()
}

func (q *request) takeOverwritten() error {
	move := q.gateway.cfg.Move
	isMinIOs, err := q.authorizeTake(q.ctx(), q.bucket, q.name, "")
	if err != nil || !isMinIOs {
		return err
	}
	row, err := q.readMovingRow()
	if err != nil {
		return err
	}
	if keepsReplaced(row) || hasWriteCondition(q.http.Header) {
		return q.copyAndTake(q.ctx(), q.bucket, q.name)
	}
	return explainTake(move.BeginOverwrite(q.ctx(), q.bucket, q.name))
}

func (q *request) endWrite() { q.gateway.cfg.Move.EndOverwrite(q.bucket, q.name) }

// takeDeleted takes a name that the request deletes. If nothing remains of the object, not even an event, the mark alone deletes
// it. That needs no space, and works for an object that cannot be read.
func (q *request) takeDeleted(ctx context.Context, d client.Deletion, hasCondition bool) error {
	isMinIOs, err := q.authorizeTake(ctx, q.bucket, d.Name, d.VersionID)
	if err != nil {
		return err
	}
	if isMinIOs && !hasCondition {
		row, err := q.readMovingRow()
		if err != nil {
			return err
		}
		if !keepsReplaced(row) && row.FeedKeep == 0 {
			return explainTake(q.gateway.cfg.Move.Adopt(ctx, q.bucket, d.Name))
		}
	}
	return q.copyAndTake(ctx, q.bucket, d.Name)
}

// takeAllDeleted returns the objects whose names it has taken, and calls fail for the others.
func (q *request) takeAllDeleted(objects []wantedObject, fail func(wantedObject, error)) (taken []wantedObject) {
	if q.gateway.cfg.Move == nil {
		return objects
	}
	failures := make([]error, len(objects))
	var takes errgroup.Group
	takes.SetLimit(maxLookups)
	for i, o := range objects {
		takes.Go(func() error {
			d := client.Deletion{Name: o.Key, VersionID: idIn(q.row, o.VersionId)}
			ctx, err := q.serving(access.Request{Action: access.DeleteObject, Bucket: q.bucket, Name: d.Name, VersionID: d.VersionID}, o.facts()...)
			if err == nil {
				err = q.takeDeleted(ctx, d, o.hasCondition())
			}
			failures[i] = err
			return nil
		})
	}
	_ = takes.Wait() // Each name has its own outcome.
	for i, o := range objects {
		if failures[i] != nil {
			fail(o, failures[i])
		} else {
			taken = append(taken, o)
		}
	}
	return taken
}
