package installation

import (
	"cmp"
	"slices"

	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/diagnosis"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/ports"
	"github.com/ashlar/ashlar/internal/union"
)

// Describe returns the facts that need no I/O.
func Describe(r disks.Record, s Start) diagnosis.Machine {
	facts := diagnosis.Machine{
		Name: r.Name, Cluster: r.Cluster, Host: cmp.Or(s.Advertise, r.Host), FormerHost: r.Host,
		BasePort: cmp.Or(s.BasePort, ports.DefaultBase), Place: s.Place, User: disks.Owner{UID: s.UID, GID: s.GID}.String(),
	}
	facts.S3Port = facts.BasePort + ports.S3
	facts.Place.Hosts = union.Of(s.Place.Hosts, []string{r.Name, facts.Host})
	for _, e := range r.Disks {
		facts.Disks = append(facts.Disks, diagnosis.Disk{
			ID: e.ID, Path: e.Path, Node: e.Node, Member: e.Meta.ID, MetadataOnly: e.MetadataOnly,
			HasSuccessor: e.HasSuccessor,
		})
	}
	return facts
}

// ListPeers returns the addresses that are not those of the machine at host. basePort is 0 if it is unknown.
func ListPeers(addresses []string, host string, basePort int) []string {
	return slices.DeleteFunc(slices.Clone(addresses), func(address string) bool {
		at, port := ports.SplitAddress(address)
		isOwnPort := port >= basePort+ports.Client && port < basePort+ports.Raft
		mayBeOwnPort := basePort == 0 || isOwnPort
		return at == host && mayBeOwnPort
	})
}
