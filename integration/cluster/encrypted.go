package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

func (c *Cluster) loginFile() string { return filepath.Join(c.cfg.Secrets, "login.pem") }

func (c *Cluster) rootKeyFile() string { return filepath.Join(c.cfg.Secrets, "root.key") }

// rootKeyFlag names a command, because servers refuse a key file on the file system of their data.
func (c *Cluster) rootKeyFlag() string { return "--root-key-command=cat '" + c.rootKeyFile() + "'" }

// login returns the certificate of the cluster's clients; none for a cluster without TLS.
func (c *Cluster) login() trust.Files {
	if c.cfg.Secrets == "" {
		return trust.Files{}
	}
	return join.Names(c.loginFile())
}

// foundEncrypted starts the first metaserver with a root key, which makes it create a CA. The other servers get that
// root key and a join token.
func (c *Cluster) foundEncrypted(ctx context.Context) error {
	if _, err := atrest.CreateRootKey(c.rootKeyFile()); err != nil {
		return err
	}
	keyFlag := c.rootKeyFlag()
	for i, m := range c.Members() {
		if c.cfg.Mixed && i%2 == 1 {
			m.args = append(m.args, "--disks-are-encrypted") // the cluster admits no other plain folder
		} else {
			m.args = append(m.args, keyFlag)
		}
	}
	first := c.Meta[0]
	if err := first.Start(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, StartTimeout)
	defer cancel()
	if _, err := c.retry(ctx, "login", first.Admin, "--dir", first.Data, keyFlag,
		"--save", c.loginFile(), "--tls-cert=", "--tls-key=", "--tls-ca="); err != nil {
		return err
	}
	if err := errors.Join(c.makeToken(ctx, "meta", c.Meta), c.makeToken(ctx, "block", c.Block)); err != nil {
		return err
	}
	for _, m := range c.Members()[1:] {
		m.begin = m.joinFlags(first.Admin)
	}
	var err error
	c.trust, err = trust.OpenFiles(c.login(), nil)
	return err
}

// makeRecoveryKey must wait for all blockservers. The key starts a backup, and a node that arrives after the first block
// joins the layout only by an operator's command.
func (c *Cluster) makeRecoveryKey(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, StartTimeout)
	defer cancel()
	key, err := c.retry(ctx, "cluster", "recovery-key")
	if err != nil {
		return err
	}
	return os.WriteFile(c.recoveryFile(), []byte(key), 0o600)
}

// spareJoins is how many servers of a role can be replaced or added.
const spareJoins = 10

// makeToken gives members a join token for their next start on an empty folder.
func (c *Cluster) makeToken(ctx context.Context, role string, members []*Member) error {
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(c.cfg.StartTimeout, StartTimeout))
	defer cancel()
	token, err := c.retry(ctx, "token", "create", "--role", role, "--uses", strconv.Itoa(len(members)+spareJoins))
	for _, m := range members {
		m.token = token
	}
	return err
}

func (c *Cluster) recoveryFile() string { return filepath.Join(c.cfg.Secrets, "recovery.key") }

// RecoveryFlags returns what a restore needs to open a backup.
func (c *Cluster) RecoveryFlags() []string {
	if c.cfg.Secrets == "" {
		return nil
	}
	return []string{"--recovery-key-file", c.recoveryFile()}
}

// Trust returns the operator's login; nil for a cluster without TLS.
func (c *Cluster) Trust() *trust.Source { return c.trust }

// Do sends a request for http://ADDRESS to a server, over TLS if the cluster has that.
func (c *Cluster) Do(r *http.Request) (*http.Response, error) {
	if c.trust == nil {
		return http.DefaultClient.Do(r)
	}
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		return c.trust.Dial(ctx, address, trust.Meta|trust.Block, func(ctx context.Context) (net.Conn, error) {
			return (&net.Dialer{}).DialContext(ctx, network, address)
		})
	}
	return (&http.Transport{DialContext: dial, DisableKeepAlives: true}).RoundTrip(r)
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
