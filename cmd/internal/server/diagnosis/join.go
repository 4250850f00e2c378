package diagnosis

import (
	"context"
	"crypto/x509"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/disk/mount"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// Joining has the settings of a start that say which cluster the server is meant to be in.
type Joining struct {
	// Cluster is the one that Folders belong to. It is zero for a new server.
	Cluster protocol.ID
	Folders []string
	// Memory is the file outside the folders that would refuse them once they are empty, or "".
	Memory string
	// Join has the addresses that each value of --join stands for.
	Join  [][]string
	Token string
	// NeedsNoToken is set for a metaserver of a cluster without a CA. Peers are the admin addresses that its folder lists.
	NeedsNoToken bool
	Peers        []string
	Place        advice.Place
}

// joinTarget is the server at a value of --join. It is zero if none has responded.
type joinTarget struct {
	address                   string
	cluster                   protocol.ID
	isOtherPort, hasMadeToken bool
}

// Check refuses a start whose --join leads to another cluster than its folders belong to, or to no admin port. Silence
// proves nothing, because a server must start while the others are down. So it waits for two seconds at most.
func (j Joining) Check(ctx context.Context, log *slog.Logger) error {
	others := j.findOthers(ctx)
	// An old address may have gone to another cluster, and the server must still start. A token of that cluster is no
	// such accident.
	at := slices.IndexFunc(others, func(t joinTarget) bool { return t.hasMadeToken })
	wasPeer := slices.ContainsFunc(others, func(t joinTarget) bool { return slices.Contains(j.Peers, t.address) })
	doAddressesDecide := j.Cluster.IsZero() || j.NeedsNoToken && !wasPeer
	isCertain := len(others) > 0 && (at >= 0 || doAddressesDecide && len(others) == len(j.Join))
	if !isCertain {
		if err := j.refuseAddresses(others); err != nil {
			log.Warn("the server stays in the cluster of its folders", "why", protocol.AsError(err).Detail)
		}
		return nil
	}
	t := others[max(at, 0)]
	if j.Cluster.IsZero() {
		return protocol.Errorf(protocol.InvalidArgument,
			"--join must name the admin port of a metaserver, which is usually 7430, but %s is another port of the cluster", t.address)
	}
	return j.refuseOtherCluster(t)
}

// CheckAddresses fails if every value of --join leads to another cluster. It is for a --join that was just typed.
func (j Joining) CheckAddresses(ctx context.Context) error {
	return j.refuseAddresses(j.findOthers(ctx))
}

func (j Joining) refuseAddresses(others []joinTarget) error {
	if len(others) == 0 || len(others) < len(j.Join) {
		return nil
	}
	return protocol.Errorf(protocol.WrongCluster,
		"this server belongs to cluster %s, but --join leads to cluster %s at %s; correct --join, or add a --token of that cluster to see how the server joins it",
		j.Cluster, others[0].cluster, others[0].address)
}

// findOthers returns the targets that have responded, unless one of them fits.
func (j Joining) findOthers(ctx context.Context) (others []joinTarget) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	results := make(chan joinTarget, len(j.Join))
	for _, addresses := range j.Join {
		go func() { results <- j.askAny(ctx, addresses) }()
	}
	for range j.Join {
		t := <-results
		switch {
		case t.cluster.IsZero():
		case t.cluster == j.Cluster, j.Cluster.IsZero() && !t.isOtherPort:
			return nil
		default:
			others = append(others, t)
		}
	}
	return others
}

func (j Joining) askAny(ctx context.Context, addresses []string) joinTarget {
	token, _ := join.ParseToken(j.Token) // the role reports a malformed one
	for _, address := range addresses {
		response := askReadiness(ctx, "https", address)
		if response == nil {
			response = askReadiness(ctx, "http", address)
		}
		if response == nil {
			continue
		}
		// Only the ports for clients number their requests.
		t := joinTarget{address: address, isOtherPort: response.Header.Get(protocol.HeaderRequest) != ""}
		t.cluster, _ = protocol.ParseID(response.Header.Get(protocol.HeaderCluster))
		isPinned := func(c *x509.Certificate) bool { return trust.PinOf(c) == token.Pin }
		t.hasMadeToken = response.TLS != nil && slices.ContainsFunc(response.TLS.PeerCertificates, isPinned)
		return t
	}
	return joinTarget{}
}

func (j Joining) refuseOtherCluster(t joinTarget) error {
	var commands []string
	if stop := j.Place.CompleteSteps(advice.StopServer(""))[0].Command; stop != "" && j.Place.Unit != nil {
		commands = append(commands, "`"+stop+"`")
	}
	for _, dir := range j.Folders {
		commands = append(commands, "`"+setAside(dir, ".other-"+j.Cluster.String()[:8])+"`")
	}
	if j.Memory != "" {
		commands = append(commands, "`"+advice.Join("rm", j.Memory)+"`")
	}
	return protocol.Errorf(protocol.WrongCluster,
		"the data in %s belongs to cluster %s, but --join leads to cluster %s at %s. To stay in its cluster, correct --join, and leave out --token. "+
			"To join the other one, set the server's data aside, which its cluster then lacks, and repeat this line: %s",
		strings.Join(j.Folders, ", "), j.Cluster, t.cluster, t.address, strings.Join(commands, ", then "))
}

// setAside returns the command that empties a server's folder, and keeps its files. A mount point cannot be renamed, so
// its files go into a hidden folder, which does not count as content.
func setAside(dir, suffix string) string {
	if isPoint, _ := mount.IsPoint(dir); !isPoint {
		return advice.Join("mv", dir, dir+suffix)
	}
	aside := advice.Join(filepath.Join(dir, suffix))
	return "mkdir " + aside + " && mv " + advice.Join(dir) + "/* " + aside
}
