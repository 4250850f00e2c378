package cluster

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/ashlar/ashlar/internal/atrest"
	"github.com/ashlar/ashlar/internal/sleep"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

func (c *Cluster) loginFile() string { return filepath.Join(c.cfg.Secrets, "login.pem") }

// login returns the certificate of the cluster's clients; none for a plain cluster.
func (c *Cluster) login() trust.Files {
	if c.cfg.Secrets == "" {
		return trust.Files{}
	}
	return join.Names(c.loginFile())
}

// foundEncrypted starts the first metaserver with a root key, which makes it create a CA. The other servers get that
// root key and a join token.
func (c *Cluster) foundEncrypted(ctx context.Context) error {
	keyFile := filepath.Join(c.cfg.Secrets, "root.key")
	if _, err := atrest.CreateRootKey(keyFile); err != nil {
		return err
	}
	// Servers refuse a key file on the file system of their data.
	keyFlag := "--root-key-command=cat '" + keyFile + "'"
	for _, m := range c.Members() {
		m.args = append(m.args, keyFlag)
	}
	first := c.Meta[0]
	if err := first.Start(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, StartTimeout)
	defer cancel()
	if _, err := c.retry(ctx, "login", first.Admin, "--dir", first.Data, keyFlag, "--save", c.loginFile(), "--tls-cert=", "--tls-key=", "--tls-ca="); err != nil {
		return err
	}
	for role, members := range map[string][]*Member{"meta": c.Meta[1:], "block": c.Block} {
		token, err := c.retry(ctx, "token", "create", "--role", role, "--uses", strconv.Itoa(len(members)+1))
		if err != nil {
			return err
		}
		for _, m := range members {
			m.begin = []string{"--join", first.Admin, "--token", token}
		}
	}
	return nil
}

// retry runs a command until it succeeds, and returns its output.
func (c *Cluster) retry(ctx context.Context, args ...string) (string, error) {
	for said := ""; ; {
		var complaints strings.Builder
		cmd := c.Command(ctx, args...)
		cmd.Stderr = &complaints
		out, err := cmd.Output()
		if err == nil {
			return strings.TrimSpace(string(out)), nil
		}
		said = cmp.Or(complaints.String(), said) // the last try may be killed before it says why
		if !sleep.For(ctx, 10*pollInterval) {
			return "", fmt.Errorf("ashlar %s: %w: %s%s", args[0], err, said, c.logTails())
		}
	}
}
