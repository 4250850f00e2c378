package drill

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/recovery/inventory"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
)

// wasCollected reports whether a missing block was legitimately garbage collected after a newer backup was taken during
// this drill. A restore would use that newer backup. Without this exception, a long drill of a busy cluster could never
// pass.
func (r *run) wasCollected(ctx context.Context, h protocol.Hash) bool {
	if r.Live == nil || r.File != "" {
		return false
	}
	if now, err := admin.New(r.Live).Block(ctx, h); err != nil || now.GetReferences() > 0 {
		return false
	}
	status, err := r.Live.Status(ctx)
	return err == nil && r.newest.Less(pbversion.From(status.GetLastBackupVersion()))
}

// countNewerObjects counts the objects written since the backup. It lists the running cluster, because blockservers
// know neither object names nor inline objects.
func (r *run) countNewerObjects(ctx context.Context) error {
	if r.Live == nil {
		return nil
	}
	var seen, newer uint64
	for bucket, err := range r.Live.List(ctx, "") {
		if err != nil {
			return err
		}
		name := strings.TrimSuffix(bucket.Key(), "/")
		if name == protocol.GatewayBucket {
			continue
		}
		for e, err := range r.Live.List(ctx, name, client.AcceptIncomplete()) {
			if err != nil {
				return err
			}
			if seen++; r.result.Loss.Version.Less(e.Version) {
				newer++
			}
			r.Progress("current objects compared", seen)
		}
	}
	r.result.NewerObjects = &newer
	return nil
}

// askForNewest notes which automatic backup the cluster has made last, and whether the next one is overdue.
func (r *run) askForNewest(ctx context.Context) error {
	if r.Live == nil || r.File != "" {
		return nil
	}
	status, err := r.Live.Status(ctx)
	if err != nil {
		return err
	}
	r.newest = pbversion.From(status.GetLastBackupVersion())
	found, err := admin.New(r.Live).Findings(ctx, false)
	for _, f := range found.GetFindings() {
		if slices.Contains([]string{"backup-old", "backup-off", "backup-unusable"}, f.GetCode()) {
			r.outdated = protocol.Errorf(protocol.PreconditionFailed, "%s; %s", f.GetWhat(), f.GetNext())
		}
	}
	return err
}

// OpenNodes returns the Sources of a running cluster: the nodes that respond.
func OpenNodes(ctx context.Context, a *app.App, c *client.Client) ([]inventory.Source, error) {
	status, err := c.Status(ctx)
	if err != nil {
		return nil, err
	}
	last := error(protocol.Errorf(protocol.Unavailable, "the cluster has none"))
	nodes, err := inventory.OpenNodes(ctx, a, c, status, func(node uint32, err error) {
		a.Screen.Notef("node %d is left out, so its files count as lost: %v", node, err)
		last = err
	})
	if err == nil && len(nodes) == 0 {
		err = protocol.Errorf(protocol.KindOf(last), "no blockserver can be read; a drill needs running blockservers and an operator's login: %w", last)
	}
	return slices.Collect(maps.Values(nodes)), err
}
