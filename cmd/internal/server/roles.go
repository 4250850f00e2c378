package server

import (
	"context"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ashlar/ashlar/blockserver"
	"github.com/ashlar/ashlar/cmd/internal/server/machine"
	"github.com/ashlar/ashlar/cmd/internal/server/role"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/metaserver"
)

// RunRole is [Run] for a process with a single role, which serve runs until ctx is done. An error has the type
// *Failure if the server's folders say more.
func RunRole(ctx context.Context, cfg role.Config, serve func(context.Context, *role.Process) error) error {
	p := role.Open(cfg)
	cfg.Notifier.RecordStart(ctx)
	notifying, stopNotifying := context.WithCancel(ctx)
	var notifier sync.WaitGroup
	notifier.Go(func() { cfg.Notifier.Run(notifying, p.Observe) })
	go p.KeepLogging(notifying) // It may outlast the server, while it waits for a disk.
	err := RunUntilStopped(ctx, cfg.Logger, StopTimeout, func(ctx context.Context) error { return serve(ctx, p) })
	stopNotifying()
	notifier.Wait()
	cfg.Notifier.RecordStop()
	cause := err
	if ctx.Err() != nil {
		cause = nil // It was asked to stop.
	}
	if found := p.Close(ctx, cause); len(found) > 0 {
		return &Failure{err, found}
	}
	return err
}

// ServeMetaserver runs the metaserver of p. It completes cfg, whose callbacks may read the keys.
func ServeMetaserver(ctx context.Context, p *role.Process, cfg *metaserver.Config, rootKey atrest.Settings) error {
	cfg.IsStopping = p.IsStopping
	cfg.Beside = func(ctx context.Context, s *metaserver.Server) {
		var beside sync.WaitGroup
		defer beside.Wait()
		beside.Go(func() { machine.RunBeside(ctx, s, cfg.BackupEvery, cfg.Logger) })
		p.WatchMetaserver(ctx, s)
	}
	return p.ServeOnDisks(ctx, !cfg.RefuseEmpty || cfg.RestoreFrom != "", func() (err error) {
		if err := p.CheckJoinOfFolders(ctx, cfg.Token); err != nil {
			return err
		}
		if cfg.RefuseEmpty && len(cfg.Join) > 0 {
			if err := p.RefuseMistypedFolder(cfg.Token); err != nil {
				return err
			}
		}
		cfg.OtherMetrics = p.NewMetrics()
		if cfg.Keys, err = loadRoleKeys(ctx, rootKey, withoutStores(cfg.Dir), cfg.Logger); err != nil {
			return err
		}
		return ExplainPort(metaserver.Run(ctx, *cfg),
			ListenFlag{"client-listen", cfg.ClientListen}, ListenFlag{"raft-listen", cfg.RaftListen}, ListenFlag{"admin-listen", cfg.AdminListen})
	})
}

// ServeBlockserver runs the blockserver of p.
func ServeBlockserver(ctx context.Context, p *role.Process, cfg blockserver.Config, rootKey atrest.Settings) error {
	metrics := p.NewMetrics()
	cfg.Beside, cfg.OtherMetrics = p.WatchBlockserver, func() prometheus.Gatherer { return metrics }
	cfg.IsStopping = p.IsStopping
	p.HandleForget()
	return p.ServeOnDisks(ctx, cfg.Format, func() (err error) {
		if err := p.CheckJoinOfFolders(ctx, cfg.Token); err != nil {
			return err
		}
		if cfg.Keys, err = loadRoleKeys(ctx, rootKey, listNewFolders(cfg), cfg.Logger); err != nil {
			return err
		}
		err = p.NameMemberFolders(blockserver.Run(ctx, cfg))
		return ExplainPort(err, ListenFlag{"listen", cfg.Listen})
	})
}
