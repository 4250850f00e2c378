package recovery

import (
	"context"
	"io"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/cmd/internal/recovery/backup"
	"github.com/ashlar/ashlar/cmd/internal/recovery/inventory"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust"
)

const (
	// nodeTimeout is how long a blockserver of another machine has for a response, and nodesAtOnce bounds those that are
	// asked at a time.
	nodeTimeout = 3 * time.Second
	nodesAtOnce = 32
)

// blockservers are those that a start can reach without a leader.
type blockservers []inventory.Source

// listStartingNodes returns the nodes of the disks in use. They do not respond before the start, but have their blocks.
func (s Site) listStartingNodes(status *pb.ClusterStatus) (nodes []uint32) {
	for _, d := range s.Disks.All() {
		nodes = append(nodes, s.ListNodes(status, s.Disks.Entry(d))...)
	}
	return nodes
}

// openOtherNodes returns the remaining nodes that respond, and the numbers of those that do not.
func (s Site) openOtherNodes(ctx context.Context, c cost) (open blockservers, silent []uint32) {
	skipped := slices.Concat(c.nodes, s.listStartingNodes(c.status))
	missing := s.ListNodes(c.status, s.Disks.Missing()...)
	path, _ := s.Disks.FindLogin()
	certificate, noLogin := trust.OpenFiles(s.Disks.LoginFiles(path), nil)
	var mu sync.Mutex
	var asking errgroup.Group
	asking.SetLimit(nodesAtOnce)
	for _, n := range c.status.GetNodes() {
		if n.GetState() == pb.NodeState_NODE_STATE_REMOVED || slices.Contains(skipped, n.GetNode()) {
			continue
		}
		asking.Go(func() error {
			var source inventory.Source
			if noLogin == nil && !slices.Contains(missing, n.GetNode()) {
				source = s.openNode(ctx, n, certificate)
			}
			mu.Lock()
			defer mu.Unlock()
			if source == nil {
				silent = append(silent, n.GetNode())
			} else {
				open = append(open, source)
			}
			return nil
		})
	}
	_ = asking.Wait()
	return open, silent
}

// openNode returns nil unless n responds.
func (s Site) openNode(ctx context.Context, n *pb.BlockNode, certificate *trust.Source) inventory.Source {
	return openInCluster(ctx, s.Disks.Record().Cluster, func(ctx context.Context) (inventory.Source, error) {
		return inventory.OpenNode(ctx, n.GetAddress(), protocol.NodeID(n.GetNode()), certificate)
	})
}

// openInCluster returns nil unless open succeeds in time, with a blockserver of cluster.
func openInCluster(ctx context.Context, cluster protocol.ID, open func(context.Context) (inventory.Source, error)) inventory.Source {
	ctx, cancel := context.WithTimeout(ctx, nodeTimeout)
	defer cancel()
	source, err := open(ctx)
	if err != nil {
		return nil
	}
	if source.Cluster() != cluster {
		_ = source.Close() // it was only asked for its status
		return nil
	}
	return source
}

// FindReadableBackup is metaserver.Config.FindReadableBackup.
func FindReadableBackup(
	ctx context.Context, cluster protocol.ID, addresses []string, certificate *trust.Source, after protocol.Version,
) (protocol.Manifest, bool) {
	var open blockservers
	defer func() { _ = inventory.CloseAll(open) }()
	for _, address := range addresses {
		source := openInCluster(ctx, cluster, func(ctx context.Context) (inventory.Source, error) {
			return inventory.OpenServer(ctx, address, certificate)
		})
		if source != nil {
			open = append(open, source)
		}
	}
	found, isUnreadable := open.findNewerBackup(ctx, after)
	return found, after.Less(found.Version) && !isUnreadable
}

func (all blockservers) findHighestSeen() (seen protocol.Version) {
	for _, source := range all {
		seen = seen.Max(source.HighestSeen())
	}
	return seen
}

// findNewerBackup returns the newest backup after version that can be read in full, or else the newest one. The result
// is zero if there is none.
func (all blockservers) findNewerBackup(ctx context.Context, version protocol.Version) (found protocol.Manifest, isUnreadable bool) {
	newer := slices.DeleteFunc(all.listBackups(ctx), func(m protocol.Manifest) bool { return !version.Less(m.Version) })
	for _, m := range newer {
		if backup.Copy(ctx, io.Discard, all, m) == nil {
			return m, false
		}
	}
	if len(newer) == 0 {
		return found, false
	}
	return newer[0], true
}

// listBackups returns the backups, newest first. It asks each blockserver alone, so that one cannot end the search.
func (all blockservers) listBackups(ctx context.Context) []protocol.Manifest {
	lists := make([][]protocol.Manifest, len(all))
	var asking errgroup.Group
	asking.SetLimit(nodesAtOnce)
	for i, source := range all {
		asking.Go(func() error {
			search, _ := backup.FindDespiteFailures(ctx, []inventory.Source{source}, func(string, ...any) {})
			lists[i] = search.Manifests
			return nil
		})
	}
	_ = asking.Wait()
	manifests := slices.Concat(lists...)
	slices.SortFunc(manifests, func(a, b protocol.Manifest) int { return b.Version.Compare(a.Version) })
	return slices.CompactFunc(manifests, func(a, b protocol.Manifest) bool { return a.Version == b.Version })
}
