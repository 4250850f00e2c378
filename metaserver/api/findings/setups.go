package findings

import (
	"maps"
	"slices"

	"github.com/ashlar/ashlar/internal/cluster/topology"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/health/setuprecord"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol/pb"
)

// judgeSetups reports each setting once, because the machines of a cluster usually share their setup. It ignores the
// record of a machine that was removed, which nobody would delete.
func (j *judge) judgeSetups() {
	var first []setuprecord.Difference
	machines := map[string][]string{}
	for _, machine := range slices.Sorted(maps.Keys(j.Setups)) {
		if !slices.ContainsFunc(j.nodes, func(n *pb.NodeInfo) bool { return topology.MachineOf(n.GetNode()) == machine }) {
			continue
		}
		for _, d := range j.Setups[machine] {
			if machines[d.Subject] == nil {
				first = append(first, d)
			}
			machines[d.Subject] = append(machines[d.Subject], machine)
		}
	}
	for _, d := range first {
		var next steps
		if d.Reason != "" {
			next = steps{advice.Read(text.SafeName(d.Reason))}
		}
		host := machines[d.Subject][0]
		next = append(next,
			advice.RestartServer("unless this finding has ended by then, restart the server on "+host+", which applies its setup again").On(host),
			advice.Read("if the cluster is right as it is, correct the setup, and restart the server").Else())
		j.add(advice.SetupDiffers, text.SafeName(d.Subject), next, "the setup of %s is not in force: %s",
			nameSome(machines[d.Subject], maxNamed), text.SafeName(d.What))
	}
}
