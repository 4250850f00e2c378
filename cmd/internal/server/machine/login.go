package machine

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"errors"
	"io/fs"
	"net"
	"os"
	"slices"
	"sync"
	"time"
	"weak"

	"github.com/ashlar/ashlar/client"
	operator "github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/server/diagnosis"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/internal/block/inprocess"
	"github.com/ashlar/ashlar/internal/network/hostport"
	"github.com/ashlar/ashlar/internal/network/resolve"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/metaserver/api/admin"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// The machine's login is a client certificate with the role admin, copied to each disk. It is bound to one of the
// machine's blockservers. While that blockserver is a cluster member, the certificate can be renewed even after it
// expires, so a machine that was off for months needs no new join token.

// ownTokenTime is the lifetime of a join token that the machine creates for its own servers. tokenSharedFor is how long
// one token is reused for further blockservers.
const ownTokenTime, tokenSharedFor = 10 * time.Minute, 10 * time.Second

// probeTimeout bounds a TLS handshake that only looks at a metaserver's certificate.
const probeTimeout = time.Second

// loadServers reads the metaserver addresses saved with the client certificate, except those on this machine's former
// host address.
func (m *Machine) loadServers() {
	_, saved := m.disks.FindLogin()
	hasMoved := func(address string) bool {
		return hostport.Host(address) == m.disks.FormerHost() && m.disks.FormerHost() != m.cfg.Advertise
	}
	m.setServers(join.Servers{Client: slices.DeleteFunc(saved.Servers.Client, hasMoved), Admin: slices.DeleteFunc(saved.Servers.Admin, hasMoved)})
}

func (m *Machine) setServers(servers join.Servers) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.servers = servers
}

// checkJoin refuses --join and --token if they cannot work.
func (m *Machine) checkJoin() error {
	if m.cfg.Token != "" {
		if _, err := join.ParseToken(m.cfg.Token); err != nil {
			return refuse("--token: %s", protocol.AsError(err).Detail)
		}
	}
	login, _ := m.disks.FindLogin()
	switch isFar := func(address string) bool { return !hostport.IsLoopback(address) }; {
	case !m.IsNew():
	case (len(m.cfg.Join) > 0) != (m.cfg.Token != ""):
		return refuse("a new machine needs both --join and --token; `ashlar token create --machine` prints the whole line on a machine of the cluster")
	case login != "" && len(m.cfg.Join)+len(m.cfg.Peers) == 0:
		return refuse("this machine has begun to join a cluster, so it does not create a second one; add --join and --token again. For a new cluster, empty its folders")
	case hostport.IsLoopback(m.cfg.Advertise) && slices.ContainsFunc(m.cfg.Join, isFar):
		return refuse("--join needs --listen, the name or address at which the other machines reach this one")
	}
	return nil
}

// checkJoinTargets refuses a --join that does not fit the cluster of the disks.
func (m *Machine) checkJoinTargets(ctx context.Context) error {
	if len(m.cfg.Join) == 0 {
		return nil
	}
	j := diagnosis.Joining{Cluster: m.disks.Record().Cluster, Join: m.cfg.joinAddresses(), Token: m.cfg.Token, Place: m.cfg.Place}
	for _, d := range m.disks.All() {
		j.Folders = append(j.Folders, d.Path)
	}
	for _, remembered := range disks.Recall(m.cfg.Memory) {
		if remembered.Machine == m.disks.Record().Machine {
			j.Memory = remembered.File
		}
	}
	return j.Check(ctx, m.cfg.Logger)
}

// UndoFirstStart makes the folders empty again if this start has made them disks, and has neither founded a cluster nor
// used a join token. Otherwise they would keep the root key of a refused command line, or its lack of one.
func (m *Machine) UndoFirstStart() {
	login, _ := m.disks.FindLogin()
	if login == "" && !slices.ContainsFunc(m.disks.All(), func(d *disks.Disk) bool { return !d.IsNew }) {
		disks.AwaitAtMost(disks.Timeout, func() { m.disks.Unmark() })
	}
}

// joinCluster obtains the machine's first client certificate, using the operator's join token.
func (m *Machine) joinCluster(ctx context.Context) error {
	key, err := m.disks.LoadJoinKey()
	if err != nil {
		return err
	}
	var f *join.File
	err = m.retry(ctx, "a machine that accepts the join token", func(ctx context.Context) (err error) {
		f, err = m.enroll(ctx, m.cfg.Token, key, "")
		return err
	})
	if k := protocol.KindOf(err); k == protocol.Unauthorized || k == protocol.WrongCluster {
		return refuse("--token: %s. For a machine, run `ashlar token create --machine` in the cluster", protocol.AsError(err).Detail)
	}
	// A machine that knows its cluster does not tell the leader of unencrypted disks. The credentials must not get there.
	isRequired := protocol.KindOf(err) == protocol.PreconditionFailed || err == nil && f.EncryptionRequired
	if isRequired && slices.ContainsFunc(m.disks.All(), m.disks.IsPlain) {
		return m.refusePlainDisks()
	}
	if err == nil {
		err = m.disks.SaveLogin(f)
	}
	if err != nil {
		return err
	}
	m.setServers(f.Servers)
	err = m.refuseDoubtfulReplacement(ctx)
	if err != nil {
		return err
	}
	var name, zone string
	err = m.retry(ctx, "the cluster", func(ctx context.Context) (err error) {
		name, zone, err = m.chooseNames(ctx)
		return err
	})
	if err == nil {
		err = m.disks.Update(func(r *disks.Record) {
			r.Cluster, r.OwesInvitation = f.Cluster, false
			r.SetNames(name, zone)
		})
	}
	if err != nil {
		return err
	}
	return m.disks.WriteEach(func(d *disks.Disk) error {
		return errors.Join(os.RemoveAll(d.File(disks.JoinKeyFile)), os.RemoveAll(d.File(disks.CalledFile)))
	})
}

// enroll exchanges a join token for a client certificate for key. node is the identity of the blockserver to bind the
// certificate to, or "".
func (m *Machine) enroll(ctx context.Context, token string, key *ecdsa.PrivateKey, node string) (*join.File, error) {
	t, err := join.ParseToken(token)
	if err != nil {
		return nil, err
	}
	self := join.Candidate{Cluster: m.disks.Record().Cluster}
	if self.Cluster.IsZero() {
		self.Plain, self.FeatureLevel = slices.ContainsFunc(m.disks.All(), m.disks.IsPlain), state.FeatureLevel
	}
	return join.Enroll(ctx, m.adminAddresses(), t, key, join.Request{Role: trust.Admin.String(), ID: node, Server: self})
}

// logInWith replaces the machine's client certificate with one for a new private key. The certificate is bound to d's
// blockserver, unless d is nil.
func (m *Machine) logInWith(ctx context.Context, token string, d *disks.Disk, node string) error {
	key, err := join.NewKey()
	if err != nil {
		return err
	}
	f, err := m.enroll(ctx, token, key, node)
	if err != nil {
		return err
	}
	if cluster := m.disks.Record().Cluster; f.Cluster != cluster {
		return refuse("--token is for cluster %s, and the disks belong to cluster %s; use a token of that cluster, or empty folders", f.Cluster, cluster)
	}
	return m.disks.ReplaceLogin(d, func() error { return m.saveLogin(f) })
}

// saveLogin saves a login, and makes the machine's clients use it at once. A client would otherwise watch only its
// first file, whose disk may have failed or left.
func (m *Machine) saveLogin(f *join.File) error {
	if err := m.disks.SaveLogin(f); err != nil {
		return err
	}
	path, _ := m.disks.FindLogin()
	m.mu.Lock()
	sources := []*trust.Source{m.Trust()}
	for _, source := range m.keyClients {
		sources = append(sources, source.Value())
	}
	m.mu.Unlock()
	for _, source := range sources {
		if source != nil && path != "" {
			source.ReadFrom(m.disks.LoginFiles(path))
		}
	}
	return nil
}

// revokeFormerLogins ends the logins on the disks that have left, and the oldest of too many. It runs a round after
// keepLogin has replaced the login, so that commands on this machine have read the new one.
func (m *Machine) revokeFormerLogins(ctx context.Context) error {
	return m.disks.RevokeFormerLogins(func(id protocol.ID) error {
		err := operator.New(m.client).RevokeCertificate(ctx, id)
		if err == nil {
			m.log.Info("a former login of this machine is revoked, because a disk may still hold it", "certificate", id)
		}
		return err
	})
}

// Trust returns the login that the machine's client uses. It is set when AwaitClient returns.
func (m *Machine) Trust() *trust.Source { return m.local.ClientTrust() }

// OpenClientWithKey opens a client that connects with the machine's certificate, but has only the permissions of the
// access key.
func (m *Machine) OpenClientWithKey(ctx context.Context, key access.Key) (*client.Client, error) {
	var own inprocess.Table
	c, err := m.openClientAs(ctx, client.Config{Key: key, Direct: &own})
	if err != nil {
		return nil, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.keyClients = slices.DeleteFunc(m.keyClients, func(source weak.Pointer[trust.Source]) bool { return source.Value() == nil })
	m.keyClients = append(m.keyClients, weak.Make(own.ClientTrust()))
	return c, nil
}

func (m *Machine) openClient(ctx context.Context) (*client.Client, error) {
	cfg := m.cfg.Client
	cfg.Direct = &m.local
	return m.openClientAs(ctx, cfg)
}

func (m *Machine) openClientAs(ctx context.Context, cfg client.Config) (*client.Client, error) {
	path, saved := m.disks.FindLogin()
	if !saved.IsValid(time.Now()) {
		return nil, protocol.RefusedExpired.Errorf("this machine has no valid login")
	}
	cfg.Endpoints, cfg.Cluster, cfg.TLS, cfg.Zone = m.addresses().Client, m.disks.Record().Cluster, m.disks.LoginFiles(path), m.disks.Record().Zone()
	if len(cfg.Endpoints) == 0 {
		return nil, refuse("this machine has no metaserver, and knows no other; name a machine of the cluster with --join")
	}
	return client.Open(ctx, cfg)
}

// connect opens the machine's client.
func (m *Machine) connect(ctx context.Context) error {
	err := m.retry(ctx, "the metaservers", func(ctx context.Context) error {
		c, err := m.openClient(ctx)
		if m.needsLogin(ctx, err) {
			if err = m.replaceLogin(ctx); err == nil {
				c, err = m.openClientWithNewLogin(ctx)
			}
		}
		if isPassing(err) && len(m.cfg.Join)+len(m.guessMovedPeers()) > 0 {
			_ = m.renewLogin(ctx) // the response has the addresses of the metaservers, which may all have moved
		}
		m.client = c
		return err
	})
	if err != nil {
		return err
	}
	close(m.connected)
	return m.disks.SpreadLogin(m.addresses())
}

// openClientWithNewLogin returns Unavailable if even a new login is not valid at this time. A clock that is some days
// behind still accepts the older certificates of the servers.
func (m *Machine) openClientWithNewLogin(ctx context.Context) (*client.Client, error) {
	c, err := m.openClient(ctx)
	if !errors.Is(err, protocol.RefusedExpired) {
		return c, err
	}
	sleep.For(ctx, askTimeout) // each attempt makes the cluster issue a certificate
	return nil, protocol.Errorf(protocol.Unavailable,
		"the new login of this machine is not valid, and its clock says %s; set the clock that is wrong, and this server continues",
		text.Time(time.Now().UTC()))
}

// needsLogin reports whether a request failed with err because the machine needs a new client certificate.
func (m *Machine) needsLogin(ctx context.Context, err error) bool {
	if err == nil {
		return false
	}
	// The certificate may have expired while the machine was suspended or disconnected.
	_, saved := m.disks.FindLogin()
	return protocol.KindOf(err) == protocol.Unauthorized || !saved.IsValid(time.Now()) || m.distrustsServers(ctx)
}

// distrustsServers reports whether the metaservers' certificates fail verification against the machine's saved CA, as
// after a CA rotation. To a client, this looks as if the metaservers were down.
func (m *Machine) distrustsServers(ctx context.Context) bool {
	// A new login does not help against a wrong clock.
	return slices.ContainsFunc(m.listRefusals(ctx), func(err error) bool { return !trust.IsRefusedForDates(err) })
}

// listRefusals returns why this machine refuses the certificates of metaservers. It is empty if it accepts any.
func (m *Machine) listRefusals(ctx context.Context) (refusals []error) {
	path, _ := m.disks.FindLogin()
	source, err := trust.OpenExpired(m.disks.LoginFiles(path), nil)
	if err != nil {
		return nil
	}
	for _, address := range m.adminAddresses() {
		dialing, cancel := context.WithTimeout(ctx, probeTimeout)
		conn, err := source.Dial(dialing, address, trust.Meta, func(ctx context.Context) (net.Conn, error) {
			return resolve.Dial(ctx, address)
		})
		cancel()
		if err == nil {
			_ = conn.Close()
			return nil
		}
		if trust.WhyRefused(err) != "" {
			refusals = append(refusals, err)
		}
	}
	return refusals
}

// replaceLogin obtains a new client certificate when the machine has none, or the cluster rejects the current one.
func (m *Machine) replaceLogin(ctx context.Context) error {
	err := m.renewLogin(ctx)
	if err == nil || isPassing(err) && !m.distrustsServers(ctx) {
		return err
	}
	d := m.disks.FindMetaFolder()
	if d != nil {
		err = m.logInWithCA(ctx, d)
	}
	// The folder of a metaserver that was left behind may have a former CA.
	if err != nil && len(m.cfg.Peers) > 0 && m.cfg.Token == "" {
		if byPeer := m.logInByPeer(ctx); byPeer == nil || d == nil && isPassing(byPeer) {
			return byPeer
		}
	}
	if d != nil {
		return err
	}
	if m.cfg.Token != "" {
		if err = m.logInWith(ctx, m.cfg.Token, nil, ""); protocol.KindOf(err) != protocol.Unauthorized {
			return err
		}
	}
	return refuse("the cluster does not accept this machine any more: %s. Start it once with --join and a new --token, from `ashlar token create --machine`",
		protocol.AsError(err).Detail)
}

// renewLogin renews the machine's client certificate, even an expired one, keeping its private key.
func (m *Machine) renewLogin(ctx context.Context) error {
	path, _ := m.disks.FindLogin()
	if path == "" {
		return fs.ErrNotExist
	}
	source, err := trust.OpenExpired(m.disks.LoginFiles(path), nil)
	if err != nil {
		return err
	}
	f, err := join.Revive(ctx, m.adminAddresses(), source)
	if err != nil {
		return err
	}
	m.setServers(f.Servers)
	return m.saveLogin(f)
}

// logInWithCA uses the CA in a local metaserver's folder to create a join token, and exchanges the token for a client
// certificate. This way the certificate appears in the audit log like any other.
func (m *Machine) logInWithCA(ctx context.Context, d *disks.Disk) error {
	f, err := m.disks.MetaFolderOf(d).IssueAdmin()
	if err != nil {
		return protocol.Errorf(protocol.Unavailable, "%w", err)
	}
	path := d.File(disks.LoginFile + ".first")
	if err := f.SaveSealed(path, d.Key()); err != nil {
		return err
	}
	defer os.Remove(path)
	token, _, err := m.createToken(ctx, path, trust.Admin, 1, ownTokenTime)
	if err != nil {
		return err
	}
	return m.logInWith(ctx, token, nil, "")
}

// askLeader calls ask with the admin address of the leader, and a client with the certificate in a file.
func (m *Machine) askLeader(ctx context.Context, certificate string, ask func(c *admin.Client, address string) error) error {
	source, err := trust.OpenFiles(m.disks.LoginFiles(certificate), nil)
	if err != nil {
		return protocol.Errorf(protocol.Unavailable, "the login of this machine: %w", err)
	}
	c := admin.NewTLSClient(m.disks.Record().Cluster, source)
	defer c.Close()
	var failed error
	for _, address := range m.adminAddresses() {
		h, err := c.Hello(ctx, address)
		if err == nil && h.LeaderAdmin != "" {
			return ask(c, h.LeaderAdmin)
		}
		failed = cmp.Or(failed, err, errors.New("no leader is known"))
	}
	return protocol.Errorf(protocol.Unavailable, "no metaserver names a leader: %w", failed)
}

// createToken returns a join token, and the admin address of the leader.
func (m *Machine) createToken(ctx context.Context, certificate string, role trust.Roles, uses uint32, valid time.Duration) (token, leader string, err error) {
	return m.createTokenFor(ctx, certificate, access.Key{}, role, uses, valid)
}

// createTokenFor is like createToken, but the join token also expires when the admin access key does, unless key is
// zero.
func (m *Machine) createTokenFor(
	ctx context.Context, certificate string, key access.Key, role trust.Roles, uses uint32, valid time.Duration,
) (token, leader string, err error) {
	err = m.askLeader(ctx, certificate, func(c *admin.Client, address string) error {
		c.UseKey(key)
		t, err := c.CreateToken(ctx, address, admin.NewToken{Role: role.String(), Uses: uses, KeepMs: uint64(valid.Milliseconds()), EndsWithKey: key.ID != ""})
		token, leader = t.Token, address
		return err
	})
	if protocol.KindOf(err) == protocol.LimitExceeded { // many machines start at once; tokens end by themselves
		err = protocol.Errorf(protocol.Busy, "%w", err)
	}
	return token, leader, err
}

// awaitToken makes a join token for one role of this machine.
func (m *Machine) awaitToken(ctx context.Context, role trust.Roles) (token string, err error) {
	select {
	case <-m.connected:
	case <-ctx.Done():
		return "", ctx.Err()
	}
	t, uses := &sharedToken{}, uint32(1)
	if role == trust.Block {
		t, uses = &m.blockToken, uint32(len(m.disks.DataDisks()))
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.left == 0 || time.Since(t.made) > tokenSharedFor {
		if err := m.retry(ctx, "a join token", func(ctx context.Context) (err error) {
			path, _ := m.disks.FindLogin()
			token, _, err = m.createToken(ctx, path, role, uses, ownTokenTime)
			return err
		}); err != nil {
			return "", err
		}
		t.text, t.made, t.left = token, time.Now(), uses
	}
	t.left--
	return t.text, nil
}

// sharedToken is one join token shared by the blockservers that start together. With one token per disk, even two
// machines could exceed the cluster's limit on tokens.
type sharedToken struct {
	mu   sync.Mutex
	text string
	made time.Time
	left uint32
}

// keepLogin renews the machine's client certificate, and keeps it bound to a working blockserver.
func (m *Machine) keepLogin(ctx context.Context) error {
	path, saved := m.disks.FindLogin()
	// Metaservers accept the old login for a moment after its CA was dropped, also after a restart. To wait for their
	// refusal would pass it on to S3 clients.
	if m.hasAnotherCA(saved) {
		return m.replaceLogin(ctx)
	}
	named := m.disks.Record().LoginDisk
	var other *disks.Disk
	var node protocol.ID
	for _, d := range m.disks.All() {
		m.mu.Lock()
		s := m.blocks[d]
		m.mu.Unlock()
		switch {
		case s == nil || s.Node() == 0 || d.Hangs():
		case d.ID == named && saved.ShouldRenew(time.Now()):
			return m.renewLogin(ctx)
		case d.ID == named:
			return nil
		case other == nil:
			other, node = d, s.Identity()
		}
	}
	if other == nil {
		return nil
	}
	token, _, err := m.createToken(ctx, path, trust.Admin, 1, ownTokenTime)
	if err != nil {
		return err
	}
	return m.logInWith(ctx, token, other, node.String())
}

// hasAnotherCA reports whether this machine runs metaservers, and none of them uses the CA that has issued the login.
func (m *Machine) hasAnotherCA(login join.Saved) bool {
	var sources []*trust.Source
	m.mu.Lock()
	for _, s := range m.metas {
		if s != nil && s.Trust() != nil {
			sources = append(sources, s.Trust())
		}
	}
	m.mu.Unlock()
	usesIssuer := func(s *trust.Source) bool { return trust.PinOf(s.Authorities()[0]) == login.Authority }
	return len(sources) > 0 && !slices.ContainsFunc(sources, usesIssuer)
}

// refusePlainDisks returns the error for a new machine that has an unencrypted disk although its cluster requires
// encryption. It removes the disks' marker files, because a disk initialized as unencrypted would stay that way.
func (m *Machine) refusePlainDisks() error {
	next := "start"
	if !m.disks.Unmark() {
		next = "empty the folders, and start"
	}
	return refuse("this cluster requires encryption: %s with --root-key-file or --root-key-command; `ashlar root-key new FILE` makes a key. "+
		"If the system encrypts the disks, add --disks-are-encrypted instead", next)
}
