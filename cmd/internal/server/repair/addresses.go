package repair

import (
	"cmp"

	"github.com/ashlar/ashlar/cmd/internal/server/ports"
	"github.com/ashlar/ashlar/internal/text/namelist"
)

// otherAdminAddresses returns the admin addresses of other machines' metaservers, as the login lists them.
func (rp *repairer) otherAdminAddresses() (others []string) {
	_, saved := rp.disks.FindLogin()
	base := rp.formerBasePort()
	for _, address := range saved.Servers.Admin {
		host, port := ports.SplitAddress(address)
		// base may be a few ports too high, so the distance can be negative.
		distance := port - (base + ports.Admin)
		isOwnPort := distance > -ports.MaxMetaNumber && distance < ports.MaxMetaNumber
		if host != rp.disks.FormerHost() || !isOwnPort {
			others = append(others, address)
		}
	}
	return others
}

// formerBasePort returns the base port of the last run, or one of the next few ports. It relies on the login, which
// lists this machine's metaservers first, because `ashlar rebuild` is not told the base port.
func (rp *repairer) formerBasePort() int {
	_, saved := rp.disks.FindLogin()
	if len(saved.Servers.Admin) == 0 {
		return cmp.Or(rp.basePort, ports.DefaultBase)
	}
	_, port := ports.SplitAddress(saved.Servers.Admin[0])
	return port - ports.Admin
}

// learnPeers adds to the login the other machines' metaservers that a damaged member's table names. The login lacks
// those that have joined in the last seconds of the previous run.
func (rp *repairer) learnPeers(x *examined) {
	for _, c := range x.metas {
		if c.Damage == nil || !x.facts.HasOtherMachines() {
			continue
		}
		_, login := rp.disks.FindLogin()
		known := login.Servers
		for _, row := range c.Metaservers {
			if row.GetMachine() != rp.disks.Record().Name {
				known.Client = namelist.Merge(known.Client, []string{row.GetClientAddress()})
				known.Admin = namelist.Merge(known.Admin, []string{row.GetAdminAddress()})
			}
		}
		for _, d := range rp.disks.All() {
			_ = d.SaveServers(known) // --join names them too
		}
	}
}
