package machine

import (
	"context"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/apply"
	"github.com/ashlar/ashlar/internal/setupkey"
	"github.com/ashlar/ashlar/metaserver"
	metaadmin "github.com/ashlar/ashlar/metaserver/api/admin"
	"github.com/ashlar/ashlar/metaserver/replica/sealed"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust"
)

// InvitedMachines is how many machines can use the join token printed at first startup: enough for a cluster of three.
const InvitedMachines = 2

// Wishes selects the secrets that the welcome message at startup may include.
type Wishes struct{ Key, RecoveryKey, Invitation bool }

// Welcome is the information shown to the operator at startup. Its secrets are shown only once, and are stored nowhere.
type Welcome struct {
	Cluster protocol.ID
	// Disks are the folders in use, and Endpoints the client addresses of the metaservers.
	Disks, Endpoints []string
	// MetadataDirs are the folders in use that have only metadata.
	MetadataDirs []string
	// First is set at the first start of a cluster.
	First                             bool
	AccessKey, SecretKey, RecoveryKey string
	// RootKey is the name of the root key, if a disk is encrypted. HasNewEncryptedDisk means that the operator should
	// be told how to keep that key safe.
	RootKey             string
	HasNewEncryptedDisk bool
	// Join and Token are the address and join token for adding another machine. They are set when this machine first
	// becomes reachable by others.
	Join, Token string
	// JoinNeedsRootKey is Machine.IsClusterEncrypted, if Token is set.
	JoinNeedsRootKey bool
}

// Welcome makes the secrets that the operator has not been shown yet, and calls show. If the
// process ends before show has succeeded, the next start makes new ones. Call it after AwaitClient.
func (m *Machine) Welcome(ctx context.Context, wishes Wishes, show func(Welcome) error) error {
	defer m.steady.Store(true)
	r := m.snapshot()
	w := Welcome{Cluster: r.Cluster, Endpoints: m.addresses().Client, First: r.OwesKey}
	for _, d := range m.disks.all() {
		switch {
		case d.isReplaced.Load():
		case d.metadataOnly:
			w.MetadataDirs = append(w.MetadataDirs, d.path)
		default:
			w.Disks = append(w.Disks, d.path)
		}
		if d.folder != nil {
			w.RootKey, w.HasNewEncryptedDisk = m.cfg.Keys.Root.Name(), w.HasNewEncryptedDisk || d.isNew || w.First
		}
	}
	err := m.retry(ctx, "the first keys", func(ctx context.Context) (err error) {
		if w.First && wishes.Key && w.AccessKey == "" {
			w.AccessKey, w.SecretKey, err = m.createKey(ctx)
		}
		if err == nil && w.First && wishes.RecoveryKey && w.RecoveryKey == "" {
			w.RecoveryKey, err = m.createRecoveryKey(ctx)
		}
		if err == nil && r.OwesInvitation && wishes.Invitation {
			w.Join, w.Token, err = m.Invite(ctx, access.Key{}, InvitedMachines, metaserver.InvitationTime)
			w.JoinNeedsRootKey = m.IsClusterEncrypted(ctx)
		}
		return err
	})
	if err != nil {
		return err
	}
	if w.RecoveryKey == "" && m.lacksRecoveryKey() {
		m.log.Warn("no recovery key opens the disks, so their data is lost with the root key; run `ashlar cluster recovery-key` now")
	}
	if err := show(w); err != nil {
		m.log.Warn("the addresses and keys could not be printed; the next start prints them", "error", err)
		return nil
	}
	return m.update(func(r *record) { r.OwesKey, r.OwesInvitation = false, false })
}

func (m *Machine) createKey(ctx context.Context) (id, secret string, err error) {
	made, err := admin.New(m.client).CreateKey(ctx, &pb.KeyCreateRequest{Name: setupkey.FirstName, Grants: apply.FirstKeyGrants()})
	return made.GetKey().GetId(), made.GetSecret(), err
}

func (m *Machine) createRecoveryKey(ctx context.Context) (string, error) {
	key, err := sealed.NewKey()
	if err != nil {
		return "", err
	}
	login, _ := m.findLogin()
	if err := m.askLeader(ctx, login, func(c *metaadmin.Client, address string) error { return c.PutRecoveryKey(ctx, address, key.Public()) }); err != nil {
		return "", err
	}
	return key.Text(), nil
}

// Invite returns the values of Config.Join and Config.Token with which the given number of machines can join. Unless
// key is zero, the token also expires when that access key does. Call it after AwaitClient.
func (m *Machine) Invite(ctx context.Context, key access.Key, machines uint32, valid time.Duration) (address, token string, err error) {
	login, _ := m.findLogin()
	token, address, err = m.createTokenFor(ctx, login, key, trust.Admin, machines, valid)
	return ShortAddress(address), token, err
}

// IsClusterEncrypted reports whether a machine that joins should have a root key. Call it after AwaitClient.
func (m *Machine) IsClusterEncrypted(ctx context.Context) bool {
	if slices.ContainsFunc(m.disks.all(), func(d *disk) bool { return d.folder != nil }) {
		return true
	}
	status, err := m.client.Status(ctx)
	return err == nil && status.GetEncryptionRequired()
}

// ShortAddress returns an admin address without its port, if that is one that a machine tries anyway.
func ShortAddress(address string) string {
	host, port, _ := net.SplitHostPort(address)
	if n, _ := strconv.Atoi(port); n >= DefaultBasePort+adminPorts && n < DefaultBasePort+adminPorts+maxMetaservers {
		return host
	}
	return address
}
