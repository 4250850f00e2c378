package machine

import (
	"context"
	"encoding/hex"

	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/internal/server/peers"
	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/internal/security/securerandom"
	"github.com/ashlar/ashlar/internal/text/namelist"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// A machine with Config.Peers joins whenever it starts, as it would with empty disks. So a disk whose node was removed
// while it was off gets a new node. A node that is removed while it runs stays out until the next start, because its
// machine is about to be switched off.

// mayRenewNode reports whether the removed node of d has not run in this process. It is true only once. A
// machine whose cluster is not among its peers may be a restored copy, which must not join the original.
func (m *Machine) mayRenewNode(d *disks.Disk) bool {
	return len(m.cfg.Peers) > 0 && len(m.guessMovedPeers()) == 0 && !m.rolesOf(d).hadNode.Swap(true)
}

// renewNode makes d a disk without a node. It keeps the old blocks: the node may have been removed with a last copy.
func (m *Machine) renewNode(d *disks.Disk) error {
	m.changing.Lock()
	defer m.changing.Unlock()
	return d.Use(func() error {
		// The record comes first. After a crash, the old folder is refused again.
		err := m.disks.Update(func(r *disks.Record) {
			if r.LoginDisk == d.ID {
				r.LoginDisk = ""
			}
			r.Entry(d.ID).Node, r.IsFilling = 0, true
		})
		if err != nil {
			return err
		}
		aside := d.File(disks.BlocksFolder + ".removed-" + hex.EncodeToString(securerandom.Bytes(disks.IDSize)))
		if err := durablefile.Rename(d.File(disks.BlocksFolder), aside); err != nil {
			return protocol.Errorf(protocol.Disk, "set the blocks of a removed node aside: %w", err)
		}
		m.log.Warn("the node of this disk was removed, so the disk joins as a new one. Unless that node was drained, its old folder takes space. "+
			disks.HealAdvice(aside)+"; then delete it", "disk", d.ID, "folder", aside)
		return nil
	})
}

// logInByPeer gets a new client certificate with the cluster secret.
func (m *Machine) logInByPeer(ctx context.Context) error {
	cfg, err := m.cfg.peerConfig()
	if err != nil {
		return err
	}
	invitation, err := peers.RequestInvitation(ctx, cfg)
	if err != nil {
		return err
	}
	known := m.addresses()
	m.setServers(join.Servers{Client: known.Client, Admin: namelist.Merge(invitation.Admin, known.Admin)})
	return m.logInWith(ctx, invitation.Token, nil, "")
}
