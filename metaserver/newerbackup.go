package metaserver

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/valyala/fasthttp"
	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/internal/cluster/topology"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/rpc"
	"github.com/ashlar/ashlar/protocol/trust"
)

const (
	// manifestTimeout bounds the search for backups. It lets a disk spin up.
	manifestTimeout = 15 * time.Second
	// manifestsAtOnce bounds the blockservers that are asked at a time.
	manifestsAtOnce = 32
)

// FindNewestBackup returns the newest manifest on the blockservers, each of which gets that of each backup. It needs no
// leader. It does not ask the nodes for which skip is true. skip gets a node's zone if it has registered no
// machine. silent has the others whose manifests it could not read.
func (s *Server) FindNewestBackup(ctx context.Context, skip func(node uint32, machine string) bool) (newest protocol.Manifest, silent []uint32, err error) {
	nodes, err := readStale(s.replica, state.Nodes)
	if err != nil {
		return newest, nil, err
	}
	newest, silent = askNewestBackups(ctx, s.Cluster(), s.cfg.trust, nodes, skip)
	return newest, silent, nil
}

func askNewestBackups(
	ctx context.Context, cluster protocol.ID, certificate *trust.Source, nodes []*record.Node, skip func(node uint32, machine string) bool,
) (newest protocol.Manifest, silent []uint32) {
	ctx, cancel := context.WithTimeout(ctx, manifestTimeout)
	defer cancel()
	c := rpc.NewClient(rpc.ClientConfig{
		Cluster: cluster, MaxConnsPerHost: 1, MaxAnswer: protocol.MaxManifest, Timeout: manifestTimeout, Trust: certificate, Servers: trust.Block,
	})
	defer c.Close()
	var mu sync.Mutex
	var asking errgroup.Group
	asking.SetLimit(manifestsAtOnce)
	for i, n := range nodes {
		id := uint32(i + 1)
		if !state.IsMember(n) || skip(id, topology.MachineOf(n)) {
			continue
		}
		asking.Go(func() error {
			m, err := askNewestBackup(ctx, c, n.GetAddress())
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				silent = append(silent, id)
			}
			if newest.Version.Less(m.Version) {
				newest = m
			}
			return nil
		})
	}
	_ = asking.Wait()
	slices.Sort(silent)
	return newest, silent
}

// refuseNewerBackup fails if a blockserver has a backup that is newer than this metadata, or does not respond. The backups of
// a new generation would replace that one.
func (s *Server) refuseNewerBackup(ctx context.Context) error {
	newest, silent, err := s.FindNewestBackup(ctx, func(uint32, string) bool { return false })
	if own := s.replica.Version(); own.Less(newest.Version) {
		return protocol.Errorf(protocol.PreconditionFailed,
			"nothing was changed: this metadata is at version %s, and the blockservers have a newer backup, of version %s from %s. "+
				"Restore that with `ashlar rebuild` (docs/recover/restore.md). To lose what only the backup has, add --accept-loss",
			own, newest.Version, text.Time(newest.Time.UTC()))
	}
	if len(silent) > 0 {
		return protocol.Errorf(protocol.PreconditionFailed,
			"nothing was changed: %s did not respond, and may have a newer backup of the metadata, which new backups would replace. "+
				"Start the nodes %v, and try again. Add --accept-loss only when this message names no node that can return",
			text.Count(uint64(len(silent)), "blockserver"), silent)
	}
	return err
}

// askNewestBackup returns the newest manifest that it could read, also with an error.
func askNewestBackup(ctx context.Context, c *rpc.Client, addr string) (newest protocol.Manifest, failed error) {
	req, resp := fasthttp.AcquireRequest(), fasthttp.AcquireResponse()
	defer fasthttp.ReleaseRequest(req)
	defer fasthttp.ReleaseResponse(resp)
	for slot := range protocol.BackupSlots {
		req.Reset()
		req.Header.SetMethod(fasthttp.MethodGet)
		var m protocol.Manifest
		err := c.Do(ctx, addr, protocol.PathMetadata+"/"+strconv.Itoa(slot), req, resp)
		if err == nil {
			m, err = protocol.ParseManifest(resp.Body())
		}
		if err == nil && newest.Version.Less(m.Version) {
			newest = m
		} else if protocol.KindOf(err) != protocol.NotFound {
			failed = cmp.Or(failed, err)
		}
	}
	return newest, failed
}
