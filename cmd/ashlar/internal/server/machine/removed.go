package machine

import (
	"context"
	"log/slog"

	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/disks"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol"
)

// awaitVersion waits for the cluster, and returns the log version of its metadata; zero if the request fails
// permanently or ctx is done.
func (m *Machine) awaitVersion(ctx context.Context) (current protocol.Version) {
	select {
	case <-m.connected:
	case <-ctx.Done():
		return current
	}
	_ = m.retry(ctx, "the status of the cluster", func(ctx context.Context) error {
		status, err := m.client.Status(ctx)
		if err == nil {
			current = pbversion.From(status.GetVersion())
		}
		return err
	})
	return current
}

// clearMetaFolder disposes of the folder of a removed metaserver, whose metadata is at the log version held. It deletes
// the folder only if the cluster's current log version includes all of those changes.
func clearMetaFolder(d *disks.Disk, server string, held, current protocol.Version, log *slog.Logger) error {
	if metaserver.MayDiscard(held, current) {
		log.Info("the cluster does not need this metaserver any more, so its folder is deleted", "disk", d.ID)
		return metaserver.Discard(d.File(disks.MetaFolder))
	}
	aside, err := metaserver.SetAside(d.File(disks.MetaFolder), server)
	if err == nil {
		log.Warn("the cluster has continued without this metaserver. Its folder may have writes that the cluster lacks; delete it if nothing is missing",
			"folder", aside, "version", held, "cluster_version", current)
	}
	return err
}
