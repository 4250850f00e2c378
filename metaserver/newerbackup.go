package metaserver

import (
	"cmp"
	"context"
	"strconv"
	"sync"
	"time"

	"github.com/valyala/fasthttp"
	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/metaserver/state"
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

// refuseNewerBackup fails if a blockserver has a backup that is newer than this metadata, or if none can tell. Each
// blockserver gets the manifest of each backup.
func (s *Server) refuseNewerBackup(ctx context.Context) error {
	nodes, err := readStale(s.replica, state.Nodes)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, manifestTimeout)
	defer cancel()
	c := rpc.NewClient(rpc.ClientConfig{
		Cluster: s.Cluster(), MaxConnsPerHost: 1, MaxAnswer: protocol.MaxManifest, Timeout: manifestTimeout, Trust: s.cfg.trust, Servers: trust.Block,
	})
	defer c.Close()
	var (
		mu          sync.Mutex
		newest      protocol.Manifest
		hasResponse bool
		failed      error
		asking      errgroup.Group
	)
	asking.SetLimit(manifestsAtOnce)
	for _, addr := range addressesOf(nodes) {
		asking.Go(func() error {
			m, err := askNewestBackup(ctx, c, addr)
			mu.Lock()
			defer mu.Unlock()
			hasResponse, failed = hasResponse || err == nil, cmp.Or(failed, err)
			if newest.Version.Less(m.Version) {
				newest = m
			}
			return nil
		})
	}
	_ = asking.Wait()
	switch own := s.replica.Version(); {
	case own.Less(newest.Version):
		return protocol.Errorf(protocol.PreconditionFailed,
			"nothing was changed: this metadata is at version %s, and the blockservers have a newer backup, of version %s from %s UTC. "+
				"Restore that with `ashlar rebuild` (docs/recover/restore.md). To lose what only the backup has, add --accept-loss",
			own, newest.Version, newest.Time.UTC().Format(time.DateTime))
	case !hasResponse && failed != nil:
		return protocol.Errorf(protocol.PreconditionFailed,
			"nothing was changed: the blockservers may have a newer backup of the metadata, and none responds (%v). Start them, or add --accept-loss", failed)
	}
	return nil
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
