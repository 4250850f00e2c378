package client_test

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/client/embedded"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/trusttest"
)

func TestErrorsNameFieldsOfConfig(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	ca := trusttest.New(t)
	small := []ashlartest.Option{ashlartest.WithMetaservers(1), ashlartest.WithBlockservers(1)}
	plain := ashlartest.Start(t, small...)
	secure := ashlartest.Start(t, append(small, func(cfg *embedded.Config) {
		cfg.MetaTLS, cfg.BlockTLS, cfg.RequireKeys = ca.Issue(trust.Meta), ca.Issue(trust.Block), true
	})...).Endpoints()
	login, missing := ca.Issue(trust.Client), filepath.Join(t.TempDir(), "missing")
	unknownKey, err := access.NewKey("unknown-key", "an unknown secret")
	if err != nil {
		t.Fatal(err)
	}
	for name, tc := range map[string]struct {
		cfg  client.Config
		want string
	}{
		"no endpoint":     {client.Config{}, "Config.Endpoints: no endpoints"},
		"no port":         {client.Config{Endpoints: []string{"127.0.0.1"}}, "Config.Endpoints: address"},
		"a blockserver":   {client.Config{Endpoints: plain.BlockEndpoints()}, "Config.Endpoints: "},
		"another cluster": {client.Config{Endpoints: plain.Endpoints(), Cluster: protocol.ID{1}}, "Config.Cluster: "},
		"tiny blocks":     {client.Config{BlockSize: 1}, "Config.BlockSize: "},
		"one file":        {client.Config{TLS: trust.Files{Cert: login.Cert}}, "Config.TLS: Cert, Key and CA must all be set; missing: Key, CA"},
		"missing files":   {client.Config{TLS: trust.Files{Cert: missing, Key: missing, CA: missing}}, "Config.TLS: open "},
		"needless TLS":    {client.Config{Endpoints: plain.Endpoints(), TLS: login}, "leave Config.TLS empty"},
		"no TLS":          {client.Config{Endpoints: secure}, "set Config.TLS"},
		"no key":          {client.Config{Endpoints: secure, TLS: login}, "set Config.Key"},
		"an unknown key":  {client.Config{Endpoints: secure, TLS: login, Key: unknownKey}, "Config.Key"},
	} {
		t.Run(name, func(t *testing.T) {
			if name == "needless TLS" {
				tier.Need(t, tier.Full) // Open tries for ten seconds.
			}
			t.Parallel()
			got := fmt.Sprint(openAndStat(t.Context(), tc.cfg))
			if !strings.Contains(got, tc.want) || strings.Contains(got, "--") {
				t.Errorf("want %q and no flag", tc.want)
			}
			t.Log(got)
		})
	}
}

func openAndStat(ctx context.Context, cfg client.Config) error {
	c, err := client.Open(ctx, cfg)
	if err != nil {
		return err
	}
	defer c.Close()
	_, err = c.Stat(ctx, "bucket", "name")
	return err
}
