package metaserver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/ashlar/ashlar/internal/cluster/featurelevel"
	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/internal/health/metadamage"
	"github.com/ashlar/ashlar/internal/network/hostport"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/internal/security/securerandom"
	"github.com/ashlar/ashlar/metaserver/api/admin"
	"github.com/ashlar/ashlar/metaserver/credentials"
	"github.com/ashlar/ashlar/metaserver/replica"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
	"github.com/ashlar/ashlar/protocol/trust"
)

// Run rebuilds a damaged metaserver by the rules of metadamage.Rebuild. The data folder may be a mount point, so it stays
// where it is, with its keys and its CA. That is why no join token is needed. Two steps change it:
//
//  1. The identity file gets a new id, so the old one never runs without its log and its votes. After a crash here, the
//     file and the log name different servers. That is damage too, so the next start asks the others again.
//  2. The folder of the replica is moved aside. From here on, this is an ordinary server that has not joined yet.

const (
	// damagedName is the name of a replica's folder that was moved aside, before its suffix.
	damagedName = "meta"
	// replaceMember is the advice for a damaged metaserver that was not rebuilt.
	replaceMember = "recovery step replace-member: if the other metaservers have a leader, move this one's folder away and start it with --join, the admin address of another one, and a new --token: " +
		"it comes back as a new member in its old place (docs/recover/machine.md#replace-a-metaserver). Otherwise keep the folder, and see docs/recover/restore.md"
)

// mayRebuild is false if an operator has asked for another recovery, or the server cannot be started twice.
func (cfg Config) mayRebuild() bool {
	hasListeners := cfg.ClientListener != nil || cfg.RaftListener != nil || cfg.AdminListener != nil
	isRecovery := cfg.RestoreFrom != "" || cfg.RecoverFromSurvivor
	return cfg.Dir != "" && !hasListeners && !isRecovery && !cfg.Replica.ReadOnly
}

func runOrRebuild(ctx context.Context, cfg Config) error {
	cfg.repairAuthority()
	for rebuilds := 0; ; rebuilds++ {
		err := cfg.checkNotedDamage()
		if err == nil {
			err = runOnce(ctx, cfg.withSavedPeers())
		}
		member := cfg.findDamagedMember(err)
		if member == nil || rebuilds > metadamage.MaxRebuilds {
			return err
		}
		member.noteDamage()
		err = member.rebuild(ctx)
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return member.explainFailure(err)
		}
	}
}

// withSavedPeers returns the configuration of a server that reads and keeps its peersFile.
func (cfg Config) withSavedPeers() Config {
	cfg.Join = slices.Concat(cfg.Join, loadPeers(cfg.Dir).Admin)
	beside := cfg.Beside
	cfg.Beside = func(ctx context.Context, s *Server) {
		var keeping sync.WaitGroup
		defer keeping.Wait()
		keeping.Go(func() { s.keepPeersFile(ctx) })
		if beside != nil {
			beside(ctx, s)
		}
	}
	return cfg
}

func (cfg Config) repairAuthority() {
	keys, err := atrest.OpenFolder(atrest.Dir(cfg.Dir), cfg.Keys)
	if err != nil {
		return // the start reports it
	}
	cause := credentials.Folder{Dir: cfg.Dir, Key: keys.Key()}.RepairAuthority()
	if cause == nil {
		return
	}
	damage := metadamage.New(metadamage.Identity, cfg.Dir, fmt.Errorf("%s: %w", credentials.AuthorityFile, cause))
	cfg.Logger.Warn("the file of the CA was replaced with its copy; check the disk", "damage", damage)
	_ = recordRepair(cfg.Dir, cfg.now(), damage) // it is only displayed
}

// checkNotedDamage reads the whole table if an earlier run has met damage. A damaged table may open, and lack rows. A
// leader on it would hide objects, and delete their blocks.
func (cfg Config) checkNotedDamage() error {
	note := filepath.Join(cfg.Dir, metadamage.NoteFile)
	if _, err := os.Stat(note); err != nil {
		return nil
	}
	if id, err := loadIdentity(cfg.Dir); err == nil && !id.Formed && isMissing(filepath.Join(cfg.Dir, replicaFolder)) {
		return removeNote(note) // it is about the files that were moved aside
	}
	cfg.Logger.Info("the metadata is checked in full, because it was damaged; that can take long", "folder", cfg.Dir)
	found, _, err := cfg.examineReplica(true)
	if err != nil {
		return err
	}
	if damage := metadamage.Of(found.Damage); damage != nil && damage.Part == metadamage.Table {
		return found.Damage
	}
	return removeNote(note) // a start finds all other damage
}

// refuseDamagedSurvivor keeps a table that may lack rows from becoming that of a new group.
func (cfg Config) refuseDamagedSurvivor() error {
	if !cfg.RecoverFromSurvivor {
		return nil
	}
	err := cfg.checkNotedDamage()
	if metadamage.Of(err) == nil {
		return err
	}
	detail := protocol.AsError(err).Detail + ". Nothing was done. Keep this folder, and recover from another metaserver, or see docs/recover/restore.md"
	return &protocol.Error{Kind: protocol.Corrupt, Detail: detail, Err: err}
}

func removeNote(path string) error {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return protocol.Errorf(protocol.Disk, "data folder: %w", err)
	}
	return nil
}

func isMissing(path string) bool {
	_, err := os.Lstat(path)
	return errors.Is(err, fs.ErrNotExist)
}

// examineReplica fails if the folder cannot be judged, for example because another process uses it.
func (cfg Config) examineReplica(readAll bool) (replica.Condition, *atrest.Key, error) {
	keys, err := atrest.OpenFolder(atrest.Dir(cfg.Dir), cfg.Keys)
	if err != nil {
		return replica.Condition{}, nil, err
	}
	found, err := replica.Examine(replica.Config{Dir: filepath.Join(cfg.Dir, replicaFolder), Key: keys.Key()}, readAll)
	return found, keys.Key(), err
}

// damagedMember is a stopped metaserver that cannot run on its files.
type damagedMember struct {
	cfg    Config
	key    *atrest.Key
	damage error
	// id is the zero value if the identity file is damaged. peers has the ids in any case.
	id    identity
	peers savedPeers
}

// findDamagedMember returns nil unless cause, the error that has ended a server, is damage in a folder that provably
// belongs to a metaserver. A person may have named a wrong one.
func (cfg Config) findDamagedMember(cause error) *damagedMember {
	mayBeDamage := []protocol.Kind{protocol.Corrupt, protocol.WrongCluster, protocol.InvalidArgument}
	if !slices.Contains(mayBeDamage, protocol.KindOf(cause)) || refuseKnownCopy(cfg.Dir) != nil {
		return nil
	}
	id, badIdentity := loadIdentity(cfg.Dir)
	if badIdentity != nil && protocol.KindOf(badIdentity) != protocol.Corrupt {
		return nil
	}
	found, key, err := cfg.examineReplica(false)
	if err != nil {
		return nil
	}
	m := &damagedMember{cfg: cfg, key: key, damage: cause, id: id, peers: loadPeers(cfg.Dir)}
	logged, _ := protocol.ParseID(found.ID)
	hasLoggedIDs := !logged.IsZero() && !found.Cluster.IsZero()
	if badIdentity == nil && hasLoggedIDs && (logged != id.Server || found.Cluster != id.Cluster) {
		badIdentity = fmt.Errorf("%s and the Raft log name different servers", identityFile)
	}
	switch {
	case hasLoggedIDs:
		m.peers.Cluster, m.peers.Server = found.Cluster, logged
	case badIdentity == nil:
		m.peers.Cluster, m.peers.Server = id.Cluster, id.Server
	}
	if badIdentity != nil {
		m.damage = metadamage.New(metadamage.Identity, cfg.Dir, badIdentity)
	}
	if metadamage.Of(m.damage) == nil || m.peers.Server.IsZero() {
		return nil
	}
	m.peers.addMembers(found.Metaservers)
	return m
}

func (m *damagedMember) noteDamage() {
	err := durablefile.Replace(filepath.Join(m.cfg.Dir, metadamage.NoteFile), []byte(m.damage.Error()+"\n"))
	if err != nil {
		m.cfg.Logger.Error("a damaged metadata table may be used again at the next start", "error", err)
	}
}

// explainFailure returns the damage with the reason why it remains.
func (m *damagedMember) explainFailure(cause error) error {
	if errors.Is(cause, metadamage.ErrRebuiltTooOften) {
		return cause
	}
	detail := fmt.Sprintf("%s. It was not rebuilt from the other metaservers, and the next start tries again: %s; %s",
		protocol.AsError(m.damage).Detail, protocol.AsError(cause).Detail, replaceMember)
	return &protocol.Error{Kind: protocol.Corrupt, Detail: detail, Err: m.damage}
}

// rebuild makes the folder that of a new member, if a quorum works without the old one.
func (m *damagedMember) rebuild(ctx context.Context) error {
	next := identity{Format: featurelevel.Floor, Cluster: m.peers.Cluster, Server: securerandom.ID(), KeyID: m.key.ID(), Join: m.listAdminAddresses()}
	if len(next.Join) == 0 {
		return protocol.Errorf(protocol.Unavailable, "no other metaserver is known")
	}
	if m.id.KeyID != "" && m.key == nil {
		return protocol.Errorf(protocol.Corrupt, "the encrypted folder has lost its key files")
	}
	source, err := m.openTrust()
	if err != nil {
		return err
	}
	if err := source.CheckID(next.Server.String()); err != nil {
		return protocol.Errorf(protocol.InvalidArgument, "its certificate names its id, and a rebuild needs a new id; issue a certificate without one")
	}
	others := newPeerClient(m.peers, next.Join, source)
	defer others.close()
	rules := metadamage.Rebuild{
		Member: m.peers.Server.String(), Damage: m.damage, Name: filepath.Join(m.cfg.Dir, damagedName),
		ListMembers: others.listMembers, Commit: others.commit,
	}
	m.cfg.Logger.Warn("the metadata is damaged; it is rebuilt if the other metaservers have a quorum", "damage", m.damage)
	isMember, err := rules.AwaitQuorum(ctx)
	if err != nil {
		return err
	}
	isJoining := !m.id.Server.IsZero() && !m.id.Formed && !m.id.Bootstrap && !m.id.Restored
	if !isMember && !isJoining {
		return protocol.Errorf(protocol.Removed, "metaserver %s %w", m.peers.Server, ErrRemoved)
	}
	next.Join = append(next.Join, others.leaderAdmin)
	return m.replaceFiles(rules, next)
}

func (m *damagedMember) replaceFiles(rules metadamage.Rebuild, next identity) error {
	dir := m.cfg.Dir
	if now, _ := loadIdentity(dir); now.Server != m.id.Server {
		return protocol.Errorf(protocol.Disk, "%s has changed meanwhile", dir)
	}
	if err := next.save(dir); err != nil {
		return err
	}
	var repair metadamage.Repair
	if old := filepath.Join(dir, replicaFolder); !isMissing(old) {
		var err error
		if repair, err = rules.MoveAside(old); err != nil {
			return err
		}
		_ = metadamage.Record(dir, repair) // it is only displayed
	}
	m.cfg.Logger.Warn("a damaged metaserver is rebuilt from the others; nothing is lost", "old_files", repair.OldFiles, "damage", m.damage)
	return nil
}

func (m *damagedMember) listAdminAddresses() []string {
	all := slices.Concat(m.cfg.Join, m.id.Join, m.peers.Admin)
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(address string) bool {
		return address == "" || address == m.cfg.AdminListen || address == m.cfg.AdminAdvertise
	})
}

// openTrust returns the server's certificate, as a start does; nil without TLS.
func (m *damagedMember) openTrust() (*trust.Source, error) {
	cfg, err := m.cfg.withDefaults()
	if err != nil || cfg.trust != nil {
		return cfg.trust, err
	}
	keeper, err := credentials.Load(credentials.Config{
		Folder: credentials.Folder{Dir: cfg.Dir, Key: m.key}, Hosts: []string{hostport.Host(cmp.Or(cfg.AdminAdvertise, cfg.AdminListen))},
		Insecure: cfg.Insecure, Lifetime: cfg.CertificateLifetime, Logger: cfg.Logger, Now: cfg.now,
	})
	if keeper == nil || err != nil {
		return nil, err
	}
	return keeper.Open(m.key)
}

// peerClient asks the other members of a server that does not run.
type peerClient struct {
	admin                           *admin.Client
	rpc                             *rpc.Client
	adminAddresses, clientAddresses []string
	// leaderClient and leaderAdmin are the addresses of the leader that has listed the members last.
	leaderClient, leaderAdmin string
}

func newPeerClient(peers savedPeers, adminAddresses []string, source *trust.Source) *peerClient {
	return &peerClient{
		admin:          admin.NewTLSClient(peers.Cluster, source),
		rpc:            rpc.NewClient(rpc.ClientConfig{Cluster: peers.Cluster, Timeout: meetTimeout, Trust: source, Servers: trust.Meta}),
		adminAddresses: adminAddresses, clientAddresses: slices.Clone(peers.Client),
	}
}

func (c *peerClient) close() {
	c.admin.Close()
	c.rpc.Close()
}

// listMembers returns the response of the leader.
func (c *peerClient) listMembers(ctx context.Context) (found *pb.MemberListAnswer, failed error) {
	failed = protocol.Errorf(protocol.Unavailable, "no metaserver at %v is the leader, or names one", c.adminAddresses)
	askAll(ctx, c.adminAddresses, c.admin.Hello, func(_ string, hello admin.Hello, err error) bool {
		if protocol.KindOf(err) == protocol.Unauthorized {
			failed = err
		}
		if hello.LeaderClient != "" && !slices.Contains(c.clientAddresses, hello.LeaderClient) {
			c.clientAddresses = append(c.clientAddresses, hello.LeaderClient)
		}
		return hello.Leader != ""
	})
	ask := func(ctx context.Context, address string) (*pb.MemberListAnswer, error) {
		list := &pb.MemberListAnswer{}
		return list, c.rpc.Call(ctx, address, protocol.PathMemberList, &pb.MemberListRequest{}, list)
	}
	askAll(ctx, c.clientAddresses, ask, func(address string, list *pb.MemberListAnswer, err error) bool {
		for _, m := range list.GetMembers() {
			if err == nil && m.GetLeader() && m.GetId() == list.GetAnsweredBy() {
				found, failed = list, nil
				c.leaderClient, c.leaderAdmin = address, m.GetAdminAddress()
			}
		}
		return found != nil
	})
	return found, failed
}

// commit opens a client session, which is a write that every cluster accepts, and closes it.
func (c *peerClient) commit(ctx context.Context) error {
	var opened pb.SessionOpenAnswer
	err := c.rpc.Call(ctx, c.leaderClient, protocol.PathSessionOpen, &pb.SessionOpenRequest{}, &opened)
	if err != nil {
		_, _ = c.listMembers(ctx) // the leader may have changed
		return err
	}
	closing := &pb.SessionCloseRequest{Session: opened.GetSession()}
	_ = c.rpc.Call(ctx, c.leaderClient, protocol.PathSessionClose, closing, &pb.SessionCloseAnswer{}) // an idle session ends by itself
	return nil
}
