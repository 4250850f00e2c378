package notify

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/protocol/pb"
)

// Senders is how many machines report the findings of the whole cluster.
const Senders = 3

// Observation is what a server knows at one moment.
type Observation struct {
	// Machine names the sender; "" stands for the host name.
	Machine  string
	Findings []*pb.Finding
	// IsComplete means that a leader has responded, so an absent finding has ended.
	IsComplete bool
	// Rank is the result of [Rank].
	Rank int

	// isLast is set if the process is about to end, so nothing can wait.
	isLast bool
}

// Rank counts the responding machines with metaservers whose turn to report comes before that of self. self is a
// machine's name, or the id of a metaserver without one. The order is by name, so an election does not change it.
//
// No machine knows whether another one has a working receiver. So the second and third report too, but much later.
func Rank(members []*pb.MetaMember, self string) int {
	nameOf := func(m *pb.MetaMember) string { return cmp.Or(m.GetMachine(), m.GetId()) }
	isMember := slices.ContainsFunc(members, func(m *pb.MetaMember) bool { return nameOf(m) == self })
	earlier := map[string]bool{}
	for _, m := range members {
		if !m.GetSilent() && (!isMember || nameOf(m) < self) {
			earlier[nameOf(m)] = true
		}
	}
	return len(earlier)
}

// rankFor is 0 for a finding about the sender's own machine, which no other machine sees.
func (o Observation) rankFor(f *pb.Finding) int {
	if strings.HasPrefix(f.GetSubject()+" ", "machine "+o.Machine+" ") {
		return 0
	}
	return o.Rank
}
