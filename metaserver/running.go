package metaserver

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/ashlar/ashlar/internal/cluster/livecluster"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/metaserver/api/admin"
	"github.com/ashlar/ashlar/metaserver/replica/bundle"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// A restore or recovery raises the recovery generation, which fences the previous metaservers off from the
// blockservers. To avoid fencing off a working cluster, it first asks the servers listed in its metadata whether they
// have a leader. Blockservers are included, because they also know of metaservers that joined later.

// refuseRestoreOfRunning refuses to restore a cluster that is still running. It runs before the restore creates its
// folder.
func (s *Server) refuseRestoreOfRunning(ctx context.Context) error {
	cfg := s.cfg
	id, unused := loadIdentity(cfg.Dir)
	begins := errors.Is(unused, errNoIdentity) || unused == nil && id.Restored && !id.Formed && id.Generation == 0
	if !begins || cfg.RestoreFrom == "" || cfg.ReplaceRunningCluster {
		return nil
	}
	if cfg.Bootstrap || cfg.checkRestoreGeneration() != nil {
		return nil // a later check refuses that
	}
	backup, err := cfg.checkBackup()
	if err != nil {
		return err
	}
	// Encrypt the scratch copy of the backup with an ephemeral key, so that a crash leaves no readable data.
	scratch := bundle.Folder{Dir: scratchFor(cfg.Dir), Key: atrest.NewKey()}
	if err := errors.Join(os.RemoveAll(scratch.Dir), os.Mkdir(scratch.Dir, 0o700)); err != nil {
		return protocol.Errorf(protocol.Disk, "restore: %w", err)
	}
	defer func() { _ = os.RemoveAll(scratch.Dir) }()
	members, nodes, err := cfg.readServersOfBackup(scratch, backup.Size)
	if err != nil {
		return err
	}
	var addresses []string
	for _, m := range members {
		addresses = append(addresses, m.GetAdminAddress())
	}
	if err := livecluster.Check(ctx, backup.Cluster, withoutOwnAddress(addresses, s.ports.admin)); err != nil {
		return err
	}
	source := cfg.trust
	if source == nil && s.authority != nil && !s.authority.IsNew() {
		if source, err = s.issueScratchCertificate(scratch); err != nil {
			return err
		}
	}
	if witness := findWitness(ctx, backup.Cluster, source, nodes, nil); witness != "" {
		return livecluster.Refuse(backup.Cluster, witness)
	}
	return ctx.Err()
}

// scratchFor names a folder on the file system of dir, which may not exist yet. A second try gets the same name.
func scratchFor(dir string) string {
	name := inspectedFolder
	for at := filepath.Clean(dir); ; at = filepath.Dir(at) {
		if _, err := os.Stat(at); err == nil || at == filepath.Dir(at) {
			return filepath.Join(at, name)
		}
		name = "." + filepath.Base(at) + "." + name
	}
}

func (cfg Config) readServersOfBackup(scratch bundle.Folder, size int64) ([]*record.MetaMember, []*record.Node, error) {
	err := cfg.backup.read(func(r io.Reader) error {
		_, err := scratch.Unpack(io.LimitReader(r, size), func(bundle.Header) error { return nil })
		return err
	})
	if err != nil {
		return nil, nil, err
	}
	t, err := table.OpenPebble(table.PebbleConfig{Dir: scratch.Dir, Key: scratch.Key, Logger: cfg.Logger})
	if err != nil {
		return nil, nil, err
	}
	v := t.View()
	members, err := state.MetaMembers(v)
	nodes, failed := state.Nodes(v)
	return members, nodes, errors.Join(err, failed, v.Close(), t.Close())
}

func (s *Server) issueScratchCertificate(scratch bundle.Folder) (*trust.Source, error) {
	key, err := join.NewKey()
	if err != nil {
		return nil, err
	}
	cert, err := s.authority.Authority().Issue(key.Public(), trust.Meta, "", s.ports.hosts(), s.cfg.now())
	if err != nil {
		return nil, err
	}
	path := filepath.Join(scratch.Dir, join.FileName)
	if err := join.NewFile(cert, key).SaveSealed(path, scratch.Key); err != nil {
		return nil, err
	}
	return trust.OpenFiles(join.SealedNames(path, scratch.Key), s.cfg.Logger)
}

// findWitness describes a blockserver that is in contact with a leader; "" if there is none. ignore may be nil.
func findWitness(
	ctx context.Context, cluster protocol.ID, source *trust.Source, nodes []*record.Node, ignore func(context.Context, *pb.BlockserverStatus) bool,
) (witness string) {
	c := rpc.NewClient(rpc.ClientConfig{Cluster: cluster, MaxConnsPerHost: 1, MaxAnswer: 64 << 10, Timeout: meetTimeout, Trust: source, Servers: trust.Block})
	defer c.Close()
	ask := func(ctx context.Context, addr string) (string, error) {
		st, err := askStatusAt(ctx, c, addr, protocol.PathStatus+"?leader=1")
		if !st.GetHearsLeader() || ignore != nil && ignore(ctx, st) {
			return "", err
		}
		return "the blockserver at " + addr + ", which follows the metaserver at " + st.GetLeaderAddress(), nil
	}
	askAll(ctx, addressesOf(nodes), ask, func(_, found string, _ error) bool {
		if witness == "" {
			witness = found
		}
		return witness != ""
	})
	return witness
}

// guardGeneration calls start, which raises the recovery generation. Unless replace is set, it refuses if the cluster
// has a leader other than this server, because this Raft group is then a clone or has been superseded.
func (s *Server) guardGeneration(ctx context.Context, replace bool, start func() error) error {
	if !replace {
		if err := s.refuseOtherLeader(ctx); err != nil {
			return err
		}
	}
	err := start()
	if err == nil {
		s.nodes.replacesLeader.Store(replace)
	}
	return err
}

func (s *Server) refuseOtherLeader(ctx context.Context) error {
	v, err := s.replica.View(ctx, pb.Level_LEVEL_STALE, protocol.Version{})
	if err != nil {
		return err
	}
	nodes, err := state.Nodes(v)
	if err = errors.Join(err, v.Close()); err != nil {
		return err
	}
	witness := findWitness(ctx, s.Cluster(), s.cfg.trust, nodes, s.isFollowedBy)
	if witness == "" {
		askAll(ctx, s.otherAdminAddresses(ctx), s.admin.Hello, func(addr string, h admin.Hello, err error) bool {
			if err == nil && h.LeaderAdmin != "" && h.LeaderAdmin != s.AdminAddr() && h.Generation >= s.generation() {
				witness = "the metaserver at " + addr + ", whose leader is at " + h.LeaderAdmin
			}
			return witness != ""
		})
	}
	if witness != "" {
		return livecluster.Refuse(s.Cluster(), witness+", and not this one")
	}
	return nil
}

// isFollowedBy reports whether a blockserver's leader is this server, perhaps under another name.
func (s *Server) isFollowedBy(ctx context.Context, st *pb.BlockserverStatus) bool {
	if st.GetLeaderAddress() == s.ClientAddr() {
		return true
	}
	var list pb.MemberListAnswer
	err := s.pinger.Call(ctx, st.GetLeaderAddress(), protocol.PathMemberList, &pb.MemberListRequest{Level: pb.Level_LEVEL_STALE}, &list)
	return err == nil && slices.ContainsFunc(list.GetMembers(), func(m *pb.MetaMember) bool {
		return m.GetLeader() && m.GetId() == s.ID() && m.GetClientAddress() == s.ClientAddr()
	})
}
