package metaserver

import (
	"bytes"
	"context"
	"crypto/x509"
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/ashlar/ashlar/internal/security/securerandom"
	"github.com/ashlar/ashlar/metaserver/credentials"
	"github.com/ashlar/ashlar/metaserver/replica"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// BeginRecovery does the first part of a start with RecoverFromSurvivor, up to its commit
// point.
func BeginRecovery(ctx context.Context, cfg Config) error {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return err
	}
	p, err := listen(ctx, cfg)
	if err != nil {
		return err
	}
	defer p.close()
	_, err = loadOrCreateIdentity(ctx, cfg, p)
	return err
}

// SuccessorTimeout is successorTimeout.
const SuccessorTimeout = successorTimeout

// AdoptSuccessor is the step after BeginRecovery.
var AdoptSuccessor = adoptSuccessor

// HearOfGeneration does what a start does when a blockserver has seen this generation.
func (s *Server) HearOfGeneration(met uint32) { s.met.Store(met) }

// OpenSession opens a session for a client at another address, which sends one request in it if used is set.
func (s *Server) OpenSession(ctx context.Context, id protocol.ID, used bool) error {
	from := []byte{127, 0, 0, 2}
	res, err := s.replica.Propose(ctx, &record.Command{From: from, Body: &record.Command_OpenSession{OpenSession: &record.OpenSession{Session: id[:]}}})
	if err == nil && res.GetKind() != 0 {
		err = protocol.Errorf(protocol.Kind(res.GetKind()), "%s", res.GetDetail())
	}
	if err != nil || !used {
		return err
	}
	call := &pb.Call{Session: id[:], Opened: res.GetVersion(), Sequence: 1, LowestUnacked: 1, NoneUploading: true}
	_, err = s.replica.Propose(ctx, &record.Command{From: from, Body: &record.Command_AbortUpload{AbortUpload: &pb.UploadAbortRequest{Call: call, Upload: id[:]}}})
	return err
}

// WantsAuthority is wantsAuthority.
func (cfg Config) WantsAuthority() bool { return cfg.wantsAuthority() }

// LoseSuccessor begins to replace the authority, or goes on with that, and loses the key of the new one.
func (s *Server) LoseSuccessor(ctx context.Context) error {
	row, err := s.authorities(ctx)
	if err != nil {
		return err
	}
	certificates, issuer, err := s.authority.MakeSuccessor()
	if err = errors.Join(err, os.Remove(filepath.Join(s.cfg.Dir, credentials.SuccessorFile))); err != nil {
		return err
	}
	return s.proposeCommand(ctx, &record.Command{Body: &record.Command_ReplaceAuthority{ReplaceAuthority: &record.ReplaceAuthority{
		Certificates: certificates, Issuer: issuer, KeepOld: row.GetKeepOld(), LogInAgain: row.GetLogInAgain(), IfVersion: row.GetVersion(),
	}}})
}

func (s *Server) authorities(ctx context.Context) (*record.Authorities, error) {
	v, err := s.replica.View(ctx, pb.Level_LEVEL_LINEARIZABLE, protocol.Version{})
	if err != nil {
		return nil, err
	}
	row, err := state.Authorities(v)
	return row, errors.Join(err, v.Close())
}

// BeginJoin is that of the server's authority.
func (s *Server) BeginJoin(ctx context.Context, shown []*x509.Certificate) (end func(), err error) {
	return s.authority.BeginJoin(ctx, shown)
}

// UsesNamedAuthority reports whether this server uses the authorities that the log names.
func (s *Server) UsesNamedAuthority(ctx context.Context) bool {
	row, err := s.authorities(ctx)
	return err == nil && slices.EqualFunc(s.authority.Authority().Certificates(), row.GetCertificates(), func(c *x509.Certificate, raw []byte) bool { return bytes.Equal(c.Raw, raw) })
}

// AuthorityWaitsFor names the servers that do not use the new authority yet.
func (s *Server) AuthorityWaitsFor() []string {
	names, _ := s.authority.WaitsFor()
	return names
}

// Refuses reports whether this server refuses the certificate with this id.
func (s *Server) Refuses(id protocol.ID) bool { return s.cfg.trust.HasRevoked(id) }

// IssueLike renews a certificate without the checks of a connection.
func (s *Server) IssueLike(ctx context.Context, old *x509.Certificate) error {
	_, err := s.authority.IssueLike(ctx, old)
	return err
}

// Gauges returns the server's gauges, by their names and the values of their labels.
func (s *Server) Gauges(t testing.TB) map[string]float64 {
	families, err := s.registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	gauges := map[string]float64{}
	for _, family := range families {
		for _, m := range family.GetMetric() {
			series := family.GetName()
			for _, label := range m.GetLabel() {
				series += " " + label.GetValue()
			}
			gauges[series] = m.GetGauge().GetValue()
		}
	}
	return gauges
}

// MakeOldFolder gives cfg.Dir the store of one metaserver at an old feature level, with the commands applied.
func MakeOldFolder(ctx context.Context, cfg Config, level uint32, commands ...*record.Command) (cluster protocol.ID, err error) {
	id := identity{Format: level, Cluster: securerandom.ID(), Server: securerandom.ID(), Bootstrap: true, Formed: true}
	if err := id.save(cfg.Dir); err != nil {
		return cluster, err
	}
	rc := cfg.Replica
	if rc.Listener, err = net.Listen("tcp", cfg.RaftListen); err != nil {
		return cluster, err
	}
	rc.Dir, rc.Advertise = filepath.Join(cfg.Dir, replicaFolder), rc.Listener.Addr().String()
	rc.Cluster, rc.ID, rc.Logger = id.Cluster, id.Server.String(), cfg.Logger
	r, err := replica.Open(rc)
	if err != nil {
		return cluster, err
	}
	defer func() { err = errors.Join(err, r.Close(ctx)) }()
	if err := r.Bootstrap(ctx, id.Cluster, &record.Settings{Redundancy: 1, Quorum: 1, FeatureLevel: level}); err != nil {
		return cluster, err
	}
	for _, cmd := range commands {
		if _, err := r.Propose(ctx, cmd); err != nil {
			return cluster, err
		}
	}
	return id.Cluster, nil
}

// ReadFormat returns the feature level that a folder is marked with.
func ReadFormat(dir string) (uint32, error) {
	id, err := loadIdentity(dir)
	return id.Format, err
}
