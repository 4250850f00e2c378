package machine

import (
	"context"
	"errors"
	"log/slog"
	"slices"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/recovery/giveup"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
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
		// The login of a removed machine is revoked. keepUp replaces it with the CA, which must stay until then.
		if protocol.KindOf(err) == protocol.Unauthorized {
			return protocol.Errorf(protocol.Unavailable, "this machine needs a new login: %v", err)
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

// leaveIfRemoved ends a machine that has lost its last metaserver, if all its nodes were removed too. It may have used
// that metaserver's CA for a new login, which no removal has revoked. A machine with peers joins again (rejoin.go).
func (m *Machine) leaveIfRemoved(ctx context.Context) error {
	data := m.disks.DataDisks()
	if len(m.cfg.Peers) > 0 || len(data) == 0 || m.disks.FindMetaFolder() != nil {
		return nil
	}
	isRemoved := false
	err := m.retry(ctx, "the nodes of the cluster", func(ctx context.Context) error {
		nodes, err := admin.New(m.client).Nodes(ctx, false, true)
		mayStay := func(e disks.Entry) bool {
			return !e.MetadataOnly && !slices.ContainsFunc(nodes, func(n *pb.NodeInfo) bool {
				return m.isNodeOf(e, n.GetNode()) && n.GetNode().GetState() == pb.NodeState_NODE_STATE_REMOVED
			})
		}
		if isRemoved = err == nil && !slices.ContainsFunc(m.disks.Record().Disks, mayStay); !isRemoved {
			return err
		}
		return admin.New(m.client).RevokeCertificate(ctx, m.Trust().ID())
	})
	if !isRemoved {
		return nil
	}
	for _, d := range m.disks.All() {
		_, failed := d.EraseSecrets(false)
		err = errors.Join(err, failed)
	}
	if err != nil {
		m.log.Warn("the login of this machine may still work. "+giveup.UnerasedAdvice, "error", err)
	}
	m.fail(protocol.Errorf(protocol.Removed, "this machine was removed from the cluster; to join again, empty its folders, and run `ashlar token create --machine` on another one"))
	return nil
}
