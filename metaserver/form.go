package metaserver

import (
	"context"
	"errors"
	"time"

	"github.com/ashlar/ashlar/internal/cluster/featurelevel"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/internal/security/securerandom"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	firstBackoff = 150 * time.Millisecond
	lastBackoff  = 4 * time.Second
)

// loadOrCreateIdentity returns the identity of the folder. For an empty folder it makes
// one: for a new cluster, or for the cluster at one of the join addresses, which it asks
// until ctx ends.
func loadOrCreateIdentity(ctx context.Context, cfg Config, own ports) (identity, error) {
	id, err := loadIdentity(cfg.Dir)
	switch {
	case err == nil && cfg.RestoreFrom != "" && (!id.Restored || id.Generation > 0):
		// The folder is used already, so nothing would be restored. If the server started
		// anyway, the operator would believe that the restore was done.
		return identity{}, protocol.Errorf(protocol.InvalidArgument,
			"%s belongs to a server of cluster %s already and was not restored from a backup; restore on an empty folder, or start without --restore-from to continue with this one",
			cfg.Dir, id.Cluster)
	case err == nil && cfg.RecoverFromSurvivor:
		return id.beginRecovery(ctx, cfg, own)
	case err == nil:
		if id.Recovered && !cfg.Replica.ReadOnly {
			id.Recovered = false
			return id, id.save(cfg.Dir)
		}
		if !id.Formed && !id.Bootstrap && len(cfg.Join) > 0 {
			id.Join = cfg.Join
		}
		return id, nil
	case !errors.Is(err, errNoIdentity):
		return identity{}, err
	case cfg.RestoreFrom != "" && (cfg.Bootstrap || len(cfg.Join) > 0):
		return identity{}, protocol.Errorf(protocol.InvalidArgument, "--restore-from cannot be combined with --bootstrap or --join; use only one of them")
	}
	if cfg.RecoverFromSurvivor {
		return identity{}, protocol.Errorf(protocol.InvalidArgument,
			"%s holds no metadata to recover from; --dir names the folder of the metaserver that is left", cfg.Dir)
	}
	if cfg.RefuseEmpty && (cfg.Bootstrap || cfg.RestoreFrom != "") {
		if err := refuseUnmounted(cfg.Dir); err != nil {
			return identity{}, err
		}
	}
	switch {
	case cfg.Bootstrap:
		if err := refuseWiped(ctx, cfg, own.raft); err != nil {
			return identity{}, err
		}
		id = identity{Format: identityFormat, Cluster: securerandom.ID(), Server: securerandom.ID(), Bootstrap: true, Join: cfg.Join}
	case len(cfg.Join) > 0:
		cluster := cfg.joined
		if cluster.IsZero() {
			if cluster, err = askClusterID(ctx, cfg, own.admin); err != nil {
				return identity{}, err
			}
		}
		id = identity{Format: featurelevel.Floor, Cluster: cluster, Server: securerandom.ID(), Join: cfg.Join}
	case cfg.RestoreFrom != "":
		if err := cfg.checkRestoreGeneration(); err != nil {
			return identity{}, err
		}
		backup, err := cfg.checkBackup()
		if err != nil {
			return identity{}, err
		}
		id = identity{Format: max(backup.Level, featurelevel.Floor), Cluster: backup.Cluster, Server: securerandom.ID(), Restored: true}
	default:
		return identity{}, protocol.Errorf(protocol.InvalidArgument,
			"%s is empty: start the first metaserver of a cluster with --bootstrap, every other one with --join and the admin address of one that runs", cfg.Dir)
	}
	if err := id.createFolder(cfg.Dir, cfg.Keys); err != nil {
		return identity{}, err
	}
	return id, forgetCaller(cfg.Dir)
}

// finishForming completes this server's initial bootstrap, join or restore, and records that in the identity file. It
// does nothing if that is already done.
func (s *Server) finishForming(ctx context.Context) error {
	if s.identity.Formed {
		return nil
	}
	begun := time.Now()
	step := func(ctx context.Context) error { return s.joinGroup(ctx, begun) }
	switch {
	case s.identity.Bootstrap:
		step = s.bootstrap
	case s.identity.Restored:
		step = s.startRestoredGroup
	}
	if err := retryUntilDone(ctx, func() error { return step(ctx) }); err != nil {
		return err
	}
	s.identity.Formed = true
	if s.identity.Generation > 0 {
		s.identity.Generation, s.identity.Lossless = 0, false
		s.identity.Restored, s.identity.Recovered = false, s.cfg.RecoverFromSurvivor
	}
	return s.identity.save(s.cfg.Dir)
}

func (s *Server) bootstrap(ctx context.Context) error {
	err := s.replica.Bootstrap(ctx, s.identity.Cluster, &record.Settings{
		Redundancy: s.cfg.Redundancy, Quorum: s.cfg.Quorum, FeatureLevel: s.identity.Format,
		GraceMs: uint64(s.cfg.Grace.Milliseconds()), AutoLayout: true,
	})
	if err == nil {
		err = s.requireEncryptionAtFounding(ctx)
	}
	if err == nil && s.cfg.AutoQuorum {
		err = s.makeAutomatic(ctx)
	}
	if err == nil {
		err = s.setFirstBlockSize(ctx)
	}
	if err == nil && s.cfg.RequireKeys {
		// The log must have the rule before the founding counts as done, because no later start sets it by default.
		err = s.recordOwnAddresses(ctx)
	}
	return err
}

// setFirstBlockSize sets the default block size of a new cluster, and is idempotent. It must run after makeAutomatic,
// which requires the settings to be unchanged since the bootstrap.
func (s *Server) setFirstBlockSize(ctx context.Context) error {
	if s.cfg.BlockSize == 0 {
		return nil
	}
	row, err := readStale(s.replica, state.ClusterRow)
	if now := row.GetSettings(); err != nil || now.GetDefaultBlockSize() != 0 || now.GetFeatureLevel() < state.BlockSizeLevel {
		return err
	}
	cmd, err := state.PlanBlockSize(row, uint32(s.cfg.BlockSize))
	if err != nil {
		return err
	}
	return s.proposeCommand(ctx, cmd)
}

// makeAutomatic makes the replication factor and write quorum of a new cluster adapt to its nodes. The Bootstrap
// command cannot set this: it is decoded before any feature level is set, so it may use only the fields of level 1.
func (s *Server) makeAutomatic(ctx context.Context) error {
	result, err := s.replica.Propose(ctx, &record.Command{NowUnixMs: s.cfg.now().UnixMilli(), Body: &record.Command_SetRedundancy{SetRedundancy: &record.SetRedundancy{
		IfVersion: state.BootstrapVersion(), AlwaysByZones: true,
		Asked: &pb.ClusterSetRequest{AutoRedundancy: s.cfg.AutoRedundancy, AutoQuorum: true},
	}}})
	// Changed means that an earlier attempt has succeeded.
	if kind := protocol.Kind(result.GetKind()); err == nil && kind != 0 && kind != protocol.Changed {
		err = protocol.Errorf(kind, "making the replication factor automatic: %s", result.GetDetail())
	}
	return err
}

// quietJoin is how long a join may fail before that is logged. Servers that join at once must take turns.
const quietJoin = 10 * time.Second

// joinGroup asks the leader once to make this server a member. begun is the time of the first attempt.
func (s *Server) joinGroup(ctx context.Context, begun time.Time) error {
	err := s.askLeader(ctx, func(addr string) error { return s.joinAtLevel(ctx, addr) })
	isWaitingItsTurn := protocol.KindOf(err) == protocol.Unavailable && time.Since(begun) < quietJoin
	if err != nil && !isWaitingItsTurn {
		s.cfg.Logger.Info("not a member yet; retrying", "error", err)
	}
	return err
}

// askLeader calls fn with the leader's admin address, which the other members know.
func (s *Server) askLeader(ctx context.Context, fn func(addr string) error) error {
	// A joining server may be elected before the log has its addresses. Then no other member can name them.
	if s.replica.Status().LeaderID == s.ID() {
		return fn(s.AdminAddr())
	}
	leaders, last := s.findLeader(ctx)
	for _, addr := range leaders {
		if last = fn(addr); last == nil || !canRetry(last) {
			return last
		}
	}
	return last
}

// canRetry reports whether a retry can succeed after err.
func canRetry(err error) bool {
	switch protocol.KindOf(err) {
	case protocol.WrongCluster, protocol.Removed, protocol.InvalidArgument, protocol.Corrupt, protocol.Disk, protocol.Unsupported:
		return false
	}
	return true
}

// retryUntilDone calls fn again and again until it succeeds, fails permanently, or ctx ends.
// The pauses grow and are partly random.
func retryUntilDone(ctx context.Context, fn func() error) error {
	backoff := sleep.Backoff{First: firstBackoff, Max: lastBackoff, Jitter: true}
	for n := 0; ; n++ {
		err := fn()
		if err == nil || !canRetry(err) {
			return err
		}
		if !backoff.Wait(ctx, n) {
			return protocol.Errorf(protocol.Canceled, "gave up: %w", err)
		}
	}
}
