package app

import (
	"context"

	"github.com/spf13/pflag"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// Remote says how to reach a second cluster, which a command reads from.
type Remote struct {
	endpoints  []string
	login, key string
	tls        trust.Files
}

// BindFlags adds --from and the flags that begin with it.
func (r *Remote) BindFlags(f *pflag.FlagSet) {
	f.StringSliceVar(&r.endpoints, "from", nil, "client `addresses` of the source's metaservers (default: those in --from-login)")
	f.StringVar(&r.login, "from-login", "", "`file` with a login for the source, as `ashlar login --save` writes it")
	f.StringVar(&r.key, "from-key", "", "`file` with a key of the source that may list and read")
	f.StringVar(&r.tls.Cert, "from-tls-cert", "", "`file` with a certificate for a source that has your own CA")
	f.StringVar(&r.tls.Key, "from-tls-key", "", "`file` with that certificate's private key")
	f.StringVar(&r.tls.CA, "from-tls-ca", "", "`file` with the certificates of the source's CAs")
}

// IsSet reports whether any flag of r was given.
func (r Remote) IsSet() bool {
	return len(r.endpoints) > 0 || r.login != "" || r.key != "" || r.tls.IsSet()
}

// RemoteConfig checks the flags of r, and reads their files.
func (a *App) RemoteConfig(r Remote) (cfg client.Config, err error) {
	cfg = client.Config{Endpoints: r.endpoints, TLS: r.tls, Logger: a.ClientLogger}
	switch {
	case r.login != "" && r.tls.IsSet():
		return cfg, protocol.Errorf(protocol.InvalidArgument,
			"--from-login has a certificate already; leave out --from-tls-cert, --from-tls-key and --from-tls-ca")
	case r.login != "":
		saved, err := join.Load(r.login)
		if err != nil {
			return cfg, protocol.Errorf(protocol.InvalidArgument, "--from-login: %s", protocol.AsError(err).Detail)
		}
		if cfg.TLS = join.Names(r.login); len(cfg.Endpoints) == 0 {
			cfg.Endpoints = saved.Servers.Client
		}
		cfg.MetaserversChanged = func(addresses []string) { storeMetaservers(r.login, addresses) }
	case len(r.endpoints) == 0:
		return cfg, protocol.Errorf(protocol.InvalidArgument, "name the source with --from-login, or with --from if it has no TLS")
	}
	cfg.Key, err = readKeyOf("--from-key", r.key)
	return cfg, err
}

// OpenRemote connects to the cluster of RemoteConfig.
func (a *App) OpenRemote(ctx context.Context, cfg client.Config) (*client.Client, error) {
	opening, cancel := a.limitOpening(ctx, cfg.Endpoints)
	defer cancel()
	c, err := client.Open(opening, cfg)
	if err == nil {
		return c, nil
	}
	if kind := protocol.KindOf(err); opening.Err() == nil || ctx.Err() != nil {
		return nil, protocol.Errorf(kind, "the source: %w", err)
	}
	return nil, WithHint(protocol.Errorf(protocol.Unavailable, "the source: %s", protocol.AsError(err).Detail),
		"this machine must reach the client ports of the source's metaservers and blockservers; --connect-timeout waits longer")
}
