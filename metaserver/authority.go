package metaserver

import (
	"context"
	"errors"
	"time"

	"github.com/ashlar/ashlar/internal/cluster/joining"
	"github.com/ashlar/ashlar/metaserver/credentials"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// A cluster can have a CA of its own (package credentials). This file decides where a server gets it.

// moveTimeout bounds how long a starting server waits for the CA while its cluster migrates to TLS.
const moveTimeout = 15 * time.Second

// wantsAuthority reports whether the cluster has a CA of its own, or gets one if the server
// listens beyond loopback. Otherwise the user decides about TLS.
func (cfg Config) wantsAuthority() bool {
	if cfg.TLS.IsSet() {
		return false
	}
	if cfg.hasAuthority() || cfg.Token != "" || len(cfg.restored.GetAuthority()) > 0 {
		return true
	}
	id, err := loadIdentity(cfg.Dir)
	if cfg.Insecure || err == nil && id.Formed {
		return false
	}
	// An earlier bootstrap or restore may have been interrupted after it saved the server's identity file.
	begins := id.Generation == 0 && (id.Bootstrap || id.Restored)
	return cfg.Bootstrap || cfg.RestoreFrom != "" || begins
}

func (cfg Config) hasAuthority() bool { return credentials.HasAuthority(cfg.Dir) }

// findAuthority returns the CA in the folder. If there is none, it takes the one in the backup, gets it with
// the join token, or makes one for a new cluster. It returns nil if the cluster has no CA of its own.
func (s *Server) findAuthority(ctx context.Context) (*credentials.Keeper, error) {
	cfg := s.cfg
	if !cfg.wantsAuthority() {
		return nil, nil
	}
	id, err := loadIdentity(cfg.Dir)
	if err != nil && !errors.Is(err, errNoIdentity) {
		return nil, err // before a use of the token is lost
	}
	own := credentials.Config{
		Folder: cfg.secretsFolder(), Hosts: s.ports.hosts(), Insecure: cfg.Insecure, Lifetime: cfg.CertificateLifetime, Logger: cfg.Logger, Now: cfg.now,
	}
	switch found, err := credentials.Load(own); {
	case found != nil || err != nil:
		return found, err
	case len(cfg.restored.GetAuthority()) > 0:
		return credentials.Restore(own, cfg.restored.GetAuthority())
	case cfg.Token == "" && s.ports.isLoopback() && !cfg.OwnAuthority:
		return nil, nil
	case cfg.Token == "":
		return credentials.New(own)
	case cfg.Insecure && (cfg.RequireKeys || cfg.encrypts()):
		return nil, nil // identify refuses this, so the token stays unused
	}
	isMoving := cfg.Insecure && id.Formed
	if isMoving {
		// Do not wait indefinitely for the CA: the other members may need this server for a Raft majority, without
		// which none of them can accept its join token.
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, moveTimeout)
		defer cancel()
	}
	found, cluster, err := s.enroll(ctx, own, join.Candidate{Plain: cfg.isPlain(), Cluster: id.Cluster, FeatureLevel: state.FeatureLevel})
	switch {
	case err != nil && isMoving:
		cfg.Logger.Warn("this server runs without TLS, because it has not received the CA; restart it when the metaserver with the CA is the leader", "error", err)
		return nil, nil
	case err != nil:
		return nil, err
	case !id.Cluster.IsZero() && id.Cluster != cluster:
		return nil, protocol.Errorf(protocol.WrongCluster, "%s belongs to cluster %s, and the join token to %s", cfg.Dir, id.Cluster, cluster)
	}
	s.cfg.joined = cluster
	return found, nil
}

// enroll gets the CA and the id of a running cluster from its metaservers. It asks until one responds.
func (s *Server) enroll(ctx context.Context, own credentials.Config, self join.Candidate) (found *credentials.Keeper, cluster protocol.ID, err error) {
	token, err := join.ParseToken(s.cfg.Token)
	if err != nil {
		return nil, cluster, joining.NeedToken(err)
	}
	if err := joining.CheckFolder(s.cfg.Dir); err != nil {
		return nil, cluster, err
	}
	key, err := join.NewKey()
	if err != nil {
		return nil, cluster, err
	}
	err = retryUntilDone(ctx, func() (err error) {
		var answer join.Answer
		found, answer, err = credentials.Enroll(ctx, own, withoutOwnAddress(s.cfg.Join, s.ports.admin), token, key, self)
		if cluster = answer.Cluster; err == nil {
			return s.cfg.refuseUnencrypted(answer.EncryptionRequired)
		}
		if protocol.KindOf(err) == protocol.PreconditionFailed && self.Plain {
			return s.cfg.refuseUnencrypted(true)
		}
		if protocol.KindOf(err) == protocol.Unauthorized {
			return joining.NeedToken(protocol.Errorf(protocol.InvalidArgument, "--token: %s", protocol.AsError(err).Detail))
		}
		s.cfg.Logger.Info("waits for a metaserver that accepts the join token", "join", s.cfg.Join, "error", err)
		return err
	})
	return found, cluster, err
}

// openOwnTrust starts to use TLS with a certificate from the cluster's CA. The folder must have an identity.
func (s *Server) openOwnTrust() error {
	source, err := s.authority.Open(s.cfg.folder.Key())
	if err == nil {
		s.cfg.TLS, s.cfg.trust, s.cfg.Replica.Trust = source.Files(), source, source
	}
	return err
}

// makeAuthority creates a CA for a cluster without TLS. This server uses it after its next start, and the others get it
// with join tokens. No other member may have a CA already, because servers with different CAs would refuse each other.
func (s *Server) makeAuthority(ctx context.Context) error {
	s.making.Lock()
	defer s.making.Unlock()
	if s.cfg.hasAuthority() {
		return nil
	}
	if s.cfg.trust != nil {
		return protocol.Errorf(protocol.Unsupported, "this cluster has the certificates of a CA that you manage")
	}
	if !s.cfg.Insecure {
		// Without --insecure, this server would require TLS after its next restart, and reject the servers that have no
		// certificate yet.
		return protocol.Errorf(protocol.PreconditionFailed,
			"metaserver %s runs without --insecure, so it could not talk to servers without TLS after its next start; restart all servers with --insecure first", s.ID())
	}
	members, err := s.memberRows(ctx)
	if err != nil {
		return err
	}
	for _, m := range members {
		if m.GetId() == s.ID() {
			continue
		}
		h, err := s.admin.Hello(ctx, m.GetAdminAddress())
		if err != nil {
			return protocol.Errorf(protocol.Unavailable, "the metaserver at %s may have a CA already, and does not respond: %w", m.GetAdminAddress(), err)
		}
		if h.Authority {
			return protocol.Errorf(protocol.PreconditionFailed, "the metaserver at %s has a CA already; make it the leader", m.GetAdminAddress())
		}
	}
	return credentials.SaveNew(s.cfg.secretsFolder())
}

// takeAuthority accepts the key of the next CA from the leader.
func (s *Server) takeAuthority(ctx context.Context, text string) error {
	if s.authority == nil {
		return protocol.Errorf(protocol.Unsupported, "metaserver %s has the certificate of a CA that you manage", s.ID())
	}
	return s.authority.Take(ctx, text)
}
