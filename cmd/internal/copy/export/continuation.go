package export

import (
	"cmp"
	"context"
	"encoding/hex"
	"slices"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/cmd/internal/copy/export/lastrun"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// maxSampledObjects bounds the objects of each bucket that hasImportedObjects compares.
const maxSampledObjects = 1000

func isRolledBack(before, now protocol.Version) bool {
	return now.Generation != before.Generation || now.Less(before)
}

// checkSource refuses a cluster that has not written the last run. With the operator's consent, it prepares the manifest
// for one that was rolled back, or restored from this export. Without consent, a drill could take the export over.
func (w *writer) checkSource(ctx context.Context) error {
	// The status must be newer than the manifest, which another run may have just committed.
	status, err := w.Client.Status(ctx)
	if err != nil {
		return err
	}
	m, name := &w.manifest, w.Target.Name()
	cluster, now, last := hex.EncodeToString(status.GetCluster()), pbversion.From(status.GetVersion()), m.Runs.last()
	switch {
	case m.Cluster != cluster:
		if restored, err := w.hasImportedObjects(ctx); err != nil {
			return err
		} else if !restored {
			return protocol.Errorf(protocol.PreconditionFailed, "%s holds the export of another cluster, %q, and this is cluster %s; "+
				"use another target, or restore this cluster from it with `ashlar import` first", name, m.Cluster, cluster)
		} else if !w.AcceptRollback {
			return protocol.Errorf(protocol.PreconditionFailed, "%s holds the export of another cluster, %q, whose objects this cluster has imported; "+
				"if this cluster replaces it and the import is complete, export once with --accept-rollback. What was not imported then expires", name, m.Cluster)
		}
	case last.Number == 0 || !isRolledBack(last.LogVersion, now):
		w.compareAll = m.ContinuedAt > last.Number
		return nil
	case !w.AcceptRollback:
		return protocol.Errorf(protocol.PreconditionFailed,
			"the cluster was restored or rolled back since run %d (log version %s, now %s), so the export may have objects that the cluster has lost; "+
				"bring them back with `ashlar import`, then export once with --accept-rollback", last.Number, last.LogVersion, now)
	}
	m.Cluster, m.ContinuedAt, m.Runs = cluster, last.Number+1, slices.Clone(m.Runs)
	w.compareAll = true
	// The counted time has another origin now. The time since the last run is not counted.
	for i := range m.Runs {
		m.Runs[i].ElapsedMs += int64(status.GetElapsedMs()) - last.ElapsedMs
	}
	return nil
}

// RecordRestore tells a cluster that is restored from another cluster's export about its target. Otherwise its first run
// could take the empty mount point of that disk for a new target.
func (r *Reader) RecordRestore(ctx context.Context, c *client.Client) error {
	if cluster := c.Cluster(); r.Cluster() == hex.EncodeToString(cluster[:]) {
		return nil
	}
	if err := lastrun.Begin(ctx, c, r.files, nil, r.manifest.Runs.last().Time); !refusesRecord(err) {
		return err
	}
	return nil // A restore matters more.
}

// hasImportedObjects reports whether the cluster has an object of the export, with its date to the millisecond.
func (w *writer) hasImportedObjects(ctx context.Context) (bool, error) {
	for _, bucket := range w.Catalogs() {
		dates := map[string]time.Time{}
		var first, last string
		for o, err := range w.Client.List(ctx, bucket) {
			if protocol.KindOf(err) == protocol.Unauthorized && w.hasRestoredPolicy(ctx, bucket) {
				return true, nil
			}
			if err != nil || len(dates) == maxSampledObjects {
				break
			}
			dates[o.Name] = o.Modified
			first, last = cmp.Or(first, o.Name), o.Name
		}
		for e, err := range w.entries(ctx, bucket, first, "") {
			if err != nil && !isDamage(err) {
				return false, err
			}
			if date, found := dates[e.Name]; found && date.Equal(e.Modified) {
				return true, nil
			}
			if e.Name > last {
				break
			}
		}
	}
	return false, ctx.Err()
}

// hasRestoredPolicy is the evidence for a bucket whose policy denies a listing: the last run has the same policy.
func (w *writer) hasRestoredPolicy(ctx context.Context, bucket string) bool {
	exported, _ := w.Reader.Buckets(ctx, w.manifest.Runs.last())
	i := slices.IndexFunc(exported, func(b Bucket) bool { return b.Name == bucket })
	if i < 0 {
		return false
	}
	info, err := exported[i].Info()
	var here pb.BucketGetAnswer
	q := &pb.BucketGetRequest{Bucket: bucket, Settings: []pb.SettingKind{pb.SettingKind_SETTING_KIND_POLICY}}
	return err == nil && w.Client.Ask(ctx, protocol.PathBucketGet, q, &here) == nil && len(here.GetBucket().GetSettings()) > 0 &&
		carry.Policy.Same(client.BucketFromWire(info), client.BucketFromWire(here.GetBucket()))
}
