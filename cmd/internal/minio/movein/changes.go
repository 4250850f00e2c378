package movein

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3/moving"
	"github.com/ashlar/ashlar/internal/disk/hung"
	"github.com/ashlar/ashlar/internal/minio/miniofolder"
)

// openTimeout bounds the wait for MinIO's drives, of which one may hang, once the store can serve without them. It
// exceeds the time for which miniofolder.Open looks for a running MinIO.
const openTimeout = 45 * time.Second

// HasMoved reports whether a move from MinIO has begun in this store.
func HasMoved(ctx context.Context, c *client.Client) (bool, error) {
	rec, err := loadRecord(ctx, c)
	return err == nil && rec.Phase != "", err
}

// checkFinished refuses to serve a partial copy whose source is gone.
func (r *run) checkFinished(ctx context.Context) error {
	if !r.record.isUnfinished() {
		return nil
	}
	keep := choiceFor("keep", r.client.Cluster(), r.record.Phase)
	if r.cfg.Choice != keep {
		return refuse("the move from MinIO is not finished, and MinIO's data is no longer in "+r.where(),
			"Put it back, and start again. The move resumes.", offer("serve the partial copy as if it were whole", keep))
	}
	move, err := moving.Open(ctx, moving.Config{Client: r.client})
	if err != nil {
		return err
	}
	for _, bucket := range move.Buckets() {
		if err := move.Finish(ctx, bucket); err != nil {
			return err
		}
	}
	r.record.Problems++
	r.record.end()
	return r.record.save(ctx, r.client)
}

// checkUnchanged refuses to serve a used store if MinIO has a history of its own. If that is unknown, it only warns: a
// failed disk must not stop a store that has copies.
func (r *run) checkUnchanged(ctx context.Context) error {
	store, now, err := r.openIfStarted(ctx)
	hasChanged := false
	if store != nil {
		if err := r.checkNewSafeguards(ctx, store); err != nil {
			return err
		}
		now, hasChanged, err = r.findChanges(ctx, store, now)
	}
	if err != nil {
		r.log.Warn("cannot tell whether MinIO has changed its data; serving Ashlar's store, which would lack such changes", "error", err)
		return ctx.Err()
	}
	if store == nil {
		return nil
	}
	keep := choiceFor("keep", r.client.Cluster(), now.Fingerprint)
	switch {
	case !hasChanged:
		r.log.Info("MinIO may have run on these folders, and has changed nothing")
	case r.cfg.Choice == keep:
		r.log.Warn("serving Ashlar's store without MinIO's changes; this command lists them, and copies nothing. "+importWarning,
			"command", r.command("import", "--dry-run"))
	default:
		return r.refuseChanged(keep)
	}
	r.record.Seen = now
	r.record.end()
	if err := r.record.save(ctx, r.client); err != nil { // A store that cannot write must still serve.
		r.log.Warn("the next start will read MinIO's folders again", "error", err)
	}
	return nil
}

func (r *run) refuseChanged(keep string) error {
	if r.record.Phase == "" {
		cause := fmt.Sprintf("MinIO's data in %s was never moved in, and Ashlar's store in %s already has buckets; both are intact",
			r.where(), strings.Join(r.disks(), " "))
		return refuse(cause, offer("set Ashlar's store aside and copy MinIO's data", choiceFor("again", r.client.Cluster())),
			offer("serve Ashlar's store without MinIO's objects", keep))
	}
	choices := []string{
		offer("serve Ashlar's store, and leave MinIO's changes in its files, from where single objects can be copied later", keep),
	}
	if !r.record.IsFreed {
		choices = append(choices, offerAgain(r.client.Cluster()), "To stay with MinIO, start it again. It lacks what clients have written to Ashlar.")
	}
	return refuse(fmt.Sprintf("MinIO has changed objects, settings or users in %s, and Ashlar's store in %s lacks these changes; both are intact",
		r.where(), strings.Join(r.disks(), " ")), choices...)
}

// openIfStarted returns no store unless MinIO was started since the last look at its folders.
func (r *run) openIfStarted(ctx context.Context) (*miniofolder.Store, sourceState, error) {
	type opened struct {
		store *miniofolder.Store
		state sourceState
	}
	o, err := hung.Call(&hung.Guard{}, openTimeout, func() (opened, error) {
		store, state, err := open(ctx, r.cfg.Source)
		return opened{store, state}, err
	})
	if err != nil || o.state.LastStart == r.record.Seen.LastStart {
		return nil, sourceState{}, err
	}
	return o.store, o.state, nil
}

// findChanges reads all of MinIO's metadata, and adds its fingerprint to now.
func (r *run) findChanges(ctx context.Context, store *miniofolder.Store, now sourceState) (_ sourceState, hasChanged bool, err error) {
	if err := r.fingerprint(ctx, store, &now); err != nil {
		return now, false, err
	}
	seen := r.record.Seen
	if now.Fingerprint == seen.Fingerprint {
		return now, false, nil
	}
	if now.Missing > seen.Missing {
		return now, false, fmt.Errorf("its data differs, but %d of its drives are missing", now.Missing)
	}
	isEmptyExpected := r.record.Phase == "" || r.record.IsFreed
	return now, !isEmptyExpected || !r.addsNothing(ctx, store), ctx.Err()
}

// fingerprint completes now. If only what no client can see has changed, it makes the record say the same of the new files
// as of the old ones.
func (r *run) fingerprint(ctx context.Context, store *miniofolder.Store, now *sourceState) (err error) {
	stop := repeat(func() { r.log.Info("reading the metadata of MinIO's objects, to notice changes") })
	defer stop()
	now.Fingerprint, now.Visible, err = store.Fingerprints(ctx)
	if err != nil || now.Visible == "" || now.Visible != r.record.Seen.Visible {
		return err
	}
	if r.record.Complete == r.record.Seen.Fingerprint {
		r.record.Complete = now.Fingerprint
	}
	r.record.Seen.Fingerprint = now.Fingerprint
	return nil
}

// addsNothing reports whether MinIO is known to have no object, no key, and no bucket that Ashlar lacks.
func (r *run) addsNothing(ctx context.Context, store *miniofolder.Store) bool {
	buckets, err := store.Buckets(ctx)
	if err != nil {
		return false
	}
	for o := range listAll(ctx, store, buckets) {
		if o.Exists() {
			return false
		}
	}
	for _, name := range buckets {
		if b, err := r.client.Bucket(ctx, name); err != nil || b.State == client.BucketAbsent {
			return false
		}
	}
	files, err := store.Identities(ctx)
	for _, name := range []string{"users.json", "svcaccts.json"} {
		var keys map[string]json.RawMessage
		if len(files[name]) > 0 && (json.Unmarshal(files[name], &keys) != nil || len(keys) > 0) {
			return false
		}
	}
	return err == nil
}
