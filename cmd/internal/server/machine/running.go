package machine

import (
	"context"
	"net"
	"slices"
	"strconv"

	"github.com/ashlar/ashlar/cmd/internal/server/ports"
	"github.com/ashlar/ashlar/internal/cluster/livecluster"
	"github.com/ashlar/ashlar/internal/text/namelist"
)

// refuseRestoreOfRunning refuses to restore a running cluster. It asks the metaservers that this machine knows, before
// a disk is changed. The new metaserver asks the servers in the backup too.
func (m *Machine) refuseRestoreOfRunning() error {
	wanted := m.cfg.Restore
	hasBegun := m.disks.Record().Restored != 0 && m.disks.Record().Restored == wanted.Generation && m.disks.FindMetaFolder() != nil
	if wanted.From == "" || hasBegun || m.cfg.ReplaceRunningCluster || m.disks.Record().Cluster.IsZero() {
		return nil
	}
	_, saved := m.disks.FindLogin()
	return livecluster.Check(context.Background(), m.disks.Record().Cluster, namelist.Merge(saved.Servers.Admin, m.formerAdminAddresses(), slices.Concat(m.cfg.joinAddresses()...)))
}

// formerAdminAddresses returns the admin addresses that this machine's metaservers had on its previous host. It is
// empty if the host has not changed.
func (m *Machine) formerAdminAddresses() (all []string) {
	for _, e := range m.disks.Record().Disks {
		if e.Meta.Number > 0 && m.disks.FormerHost() != "" && m.disks.FormerHost() != m.cfg.Advertise {
			all = append(all, net.JoinHostPort(m.disks.FormerHost(), strconv.Itoa(m.cfg.BasePort+ports.Admin+e.Meta.Number-1)))
		}
	}
	return all
}
