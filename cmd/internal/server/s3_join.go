package server

import (
	"context"
	"crypto/ecdsa"
	"crypto/tls"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/internal/server/gateway"
	"github.com/ashlar/ashlar/cmd/internal/server/role"
	"github.com/ashlar/ashlar/internal/cluster/joining"
	"github.com/ashlar/ashlar/metaserver/api/admin"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// rejoinAdvice is the next step for a gateway whose certificate the cluster does not accept.
const rejoinAdvice = "start the gateway with --join and a --token from `ashlar token create --role gateway`"

// GatewayLogin gets the certificate with which a gateway that joins calls the cluster. While the gateway runs, its
// client renews the file.
type GatewayLogin struct {
	// Addresses, Token and Dir are the flags --join, --token and --dir.
	Addresses  []string
	Token, Dir string
	// Hosts are those for which the gateway needs an HTTPS certificate.
	Hosts   []string
	Logger  *slog.Logger
	Process *role.Process
	// key stays the same in all attempts to join, so that they use the token once.
	key *ecdsa.PrivateKey
}

// IsWanted reports whether any flag for joining is set.
func (l *GatewayLogin) IsWanted() bool { return len(l.Addresses) > 0 || l.Token != "" || l.Dir != "" }

// Path is the file with the certificate.
func (l *GatewayLogin) Path() string { return filepath.Join(l.Dir, join.FileName) }

// Prepare checks the flags and makes the folder. configFile is the user's configuration file, or "".
func (l *GatewayLogin) Prepare(configFile string) (err error) {
	if l.Token != "" {
		if len(l.Addresses) == 0 {
			return joining.NeedToken(protocol.Errorf(protocol.InvalidArgument, "--token needs --join with the admin address of a metaserver, such as 10.0.0.1:7430"))
		}
		if _, err := join.ParseToken(l.Token); err != nil {
			return joining.NeedToken(BlameFlag("token", err))
		}
	}
	if l.Dir == "" {
		if configFile == "" {
			return protocol.Errorf(protocol.InvalidArgument, "this user has no configuration folder; name a folder for the gateway's certificates with --dir")
		}
		l.Dir = filepath.Join(filepath.Dir(configFile), "gateway")
	}
	if err := os.MkdirAll(l.Dir, 0o700); err != nil {
		return BlameFlag("dir", err)
	}
	l.key, err = join.NewKey()
	return err
}

// Obtain leaves a valid certificate in the folder. It uses the token only if the cluster does not renew the stored one.
func (l *GatewayLogin) Obtain(ctx context.Context) error {
	cluster, err := l.renew(ctx)
	if err == nil {
		return l.Process.CheckJoin(ctx, cluster, []string{l.Dir}, l.Token)
	}
	if refusal := l.checkFormerCluster(ctx); refusal != nil {
		return refusal
	}
	if kind := protocol.KindOf(err); kind == protocol.Unauthorized || kind == protocol.WrongCluster {
		return l.enroll(ctx, err)
	}
	// The handshake fails here before a metaserver can refuse, so it looks like an outage. No waiting ends this one.
	if trust.IsRefusedForCA(err) {
		return l.enroll(ctx, protocol.Errorf(protocol.Unauthorized, "the gateway's certificate is from another cluster, or the cluster has replaced its CA"))
	}
	saved, unusable := l.load()
	if unusable != nil {
		return err
	}
	// err is that of the last address. If that metaserver is gone, only the token can show that the CA was replaced.
	// A token from before a replacement differs too, and is refused.
	if token, invalid := join.ParseToken(l.Token); invalid == nil && token.Pin != saved.Authority {
		refusal := l.enroll(ctx, err)
		if refusal == nil {
			return nil
		}
		l.Logger.Debug("cannot join with the token of another CA", "error", refusal)
	}
	// A renewal needs a leader, and a cluster without one may still serve reads.
	if saved.IsValid(time.Now()) {
		l.Logger.Debug("goes on with the stored certificate", "error", err)
		return nil
	}
	return err
}

// checkFormerCluster refuses the token of another cluster than the one that the gateway has served with its folder. The
// same endpoint would otherwise serve other objects. A certificate does not show this, because a restore can replace the CA.
func (l *GatewayLogin) checkFormerCluster(ctx context.Context) error {
	if l.Token == "" || !disks.Exists(l.Path()) || l.Process.FormerCluster().IsZero() {
		return nil
	}
	// The record belongs to the gateway's address, at which another folder may have served last.
	token, invalid := join.ParseToken(l.Token)
	saved, damaged := join.Load(l.Path())
	if invalid == nil && damaged == nil && saved.Authority == token.Pin {
		return nil
	}
	return l.Process.CheckJoin(ctx, l.Process.FormerCluster(), []string{l.Dir}, l.Token)
}

// load returns Unauthorized if the folder has no certificate for the gateway's hosts.
func (l *GatewayLogin) load() (saved join.Saved, err error) {
	pair, err := tls.LoadX509KeyPair(l.Path(), l.Path())
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return saved, protocol.Errorf(protocol.Unauthorized, "%s has no certificate", l.Dir)
	case errors.As(err, new(*fs.PathError)):
		return saved, protocol.Errorf(protocol.Disk, "%w", err)
	case err != nil:
		return saved, protocol.Errorf(protocol.Unauthorized, "%s is damaged: %w", l.Path(), err)
	}
	for _, host := range l.Hosts {
		if !gateway.Covers(pair.Leaf, host) {
			return saved, protocol.Errorf(protocol.Unauthorized, "the gateway has not joined for the host %s", host)
		}
	}
	return join.Load(l.Path())
}

// renew replaces the stored certificate, even if it has expired. It also learns where the metaservers are now, and
// returns their cluster.
func (l *GatewayLogin) renew(ctx context.Context) (cluster protocol.ID, err error) {
	saved, err := l.load()
	if err != nil {
		return cluster, err
	}
	source, err := trust.OpenExpired(join.Names(l.Path()), l.Logger)
	if err != nil {
		return cluster, err
	}
	renewed, err := join.Revive(ctx, slices.Concat(l.Addresses, saved.Servers.Admin), source)
	if err != nil {
		return cluster, err
	}
	return renewed.Cluster, renewed.Save(l.Path())
}

// enroll uses the token. why says what is wrong with the stored certificate.
func (l *GatewayLogin) enroll(ctx context.Context, why error) error {
	if l.Token == "" {
		return AdviseToRejoin(why)
	}
	token, err := join.ParseToken(l.Token)
	if err != nil {
		return err
	}
	if err := l.Process.CheckJoin(ctx, protocol.ID{}, nil, l.Token); err != nil {
		return err
	}
	if err := joining.CheckFolder(l.Dir); err != nil {
		return err
	}
	file, err := join.Enroll(ctx, l.Addresses, token, l.key, join.Request{Role: admin.GatewayRole, Hosts: l.Hosts})
	if protocol.KindOf(err) == protocol.Unauthorized {
		return AdviseToRejoin(protocol.Errorf(protocol.Unauthorized, "%s, and %s", protocol.AsError(why).Detail, protocol.AsError(err).Detail))
	}
	if err != nil {
		return err
	}
	l.Logger.Info("has joined the cluster", "cluster", file.Cluster, "hosts", l.Hosts)
	return file.Save(l.Path())
}

// AdviseToRejoin adds the next step to a refusal of the certificate.
func AdviseToRejoin(why error) error {
	return joining.NeedToken(protocol.Errorf(protocol.KindOf(why), "%s; %s", protocol.AsError(why).Detail, rejoinAdvice))
}

// OpenGateway opens the ports of a gateway, whether it joins or not. configFile is as for Prepare.
func (l *GatewayLogin) OpenGateway(address, configFile string, cfg GatewayConfig) (*Gateway, error) {
	if !l.IsWanted() {
		return OpenGateway(address, cfg)
	}
	if err := l.Prepare(configFile); err != nil {
		return nil, err
	}
	g, err := OpenJoiningGateway(address, l.Dir, cfg)
	if err == nil {
		l.Hosts, l.Logger = g.IssuedHosts(), cfg.S3.Logger
	}
	return g, err
}

// OpenClient connects to the cluster. A gateway that joins gets its certificate first.
func (l *GatewayLogin) OpenClient(ctx context.Context, a *app.App) (*client.Client, error) {
	if !l.IsWanted() {
		return a.OpenClient(ctx)
	}
	if err := l.Obtain(ctx); err != nil {
		return nil, err
	}
	if err := a.UseLoginFile(l.Path()); err != nil {
		return nil, err
	}
	c, err := a.OpenClient(ctx)
	if protocol.KindOf(err) == protocol.Unauthorized {
		err = AdviseToRejoin(err)
	}
	return c, err
}
