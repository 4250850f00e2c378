package machine

import (
	"context"
	"slices"
	"time"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/internal/server/ports"
	"github.com/ashlar/ashlar/cmd/internal/setup/apply"
	"github.com/ashlar/ashlar/internal/security/setupkey"
	"github.com/ashlar/ashlar/metaserver"
	metaadmin "github.com/ashlar/ashlar/metaserver/api/admin"
	"github.com/ashlar/ashlar/metaserver/replica/sealed"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust"
)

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
	// IsNewlyReachable is set at that start, also if no token was made.
	IsNewlyReachable bool
	// JoinNeedsRootKey is Machine.IsClusterEncrypted, if Token is set.
	JoinNeedsRootKey bool
}

// Welcome makes the secrets that the operator has not been shown yet, and calls show. If the
// process ends before show has succeeded, the next start makes new ones. Call it after AwaitClient.
func (m *Machine) Welcome(ctx context.Context, wishes Wishes, show func(Welcome) error) error {
	defer m.steady.Store(true)
	r := m.disks.Record()
	w := Welcome{Cluster: r.Cluster, Endpoints: m.addresses().Client, First: r.OwesKey, IsNewlyReachable: r.OwesInvitation && len(m.cfg.Peers) == 0}
	for _, d := range m.disks.All() {
		switch {
		case d.IsReplaced():
		case d.MetadataOnly:
			w.MetadataDirs = append(w.MetadataDirs, d.Path)
		default:
			w.Disks = append(w.Disks, d.Path)
		}
		if d.IsEncrypted() {
			w.RootKey, w.HasNewEncryptedDisk = m.cfg.Keys.Root.Name(), w.HasNewEncryptedDisk || d.IsNew || w.First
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
			w.Join, w.Token, err = m.Invite(ctx, access.Key{}, metaserver.InvitationTime)
			w.JoinNeedsRootKey = m.IsClusterEncrypted(ctx)
		}
		return err
	})
	if err != nil {
		return err
	}
	if w.RecoveryKey == "" && m.disks.LacksRecoveryKey() {
		m.log.Warn("no recovery key opens the disks, so their data is lost with the root key; run `ashlar cluster recovery-key` now")
	}
	if err := show(w); err != nil {
		m.log.Warn("the addresses and keys could not be printed; the next start prints them", "error", err)
		return nil
	}
	return m.disks.Update(func(r *disks.Record) { r.OwesKey, r.OwesInvitation = false, false })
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
	login, _ := m.disks.FindLogin()
	if err := m.askLeader(ctx, login, func(c *metaadmin.Client, address string) error { return c.PutRecoveryKey(ctx, address, key.Public()) }); err != nil {
		return "", err
	}
	return key.Text(), nil
}

// Invite returns the values of Config.Join and Config.Token with which one machine can join: a spare use would make an
// operator. Unless key is zero, the token also expires when that access key does. Call it after AwaitClient.
func (m *Machine) Invite(ctx context.Context, key access.Key, valid time.Duration) (address, token string, err error) {
	login, _ := m.disks.FindLogin()
	token, address, err = m.createTokenFor(ctx, login, key, trust.Admin, 1, valid)
	return ports.Shorten(address), token, err
}

// IsClusterEncrypted reports whether a machine that joins should have a root key. Call it after AwaitClient.
func (m *Machine) IsClusterEncrypted(ctx context.Context) bool {
	if slices.ContainsFunc(m.disks.All(), func(d *disks.Disk) bool { return d.IsEncrypted() }) {
		return true
	}
	status, err := m.client.Status(ctx)
	return err == nil && status.GetEncryptionRequired()
}
