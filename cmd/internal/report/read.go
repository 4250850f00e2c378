package report

import (
	"context"
	"fmt"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/internal/health/readonly"
	"github.com/ashlar/ashlar/internal/text"
)

// AllIsWellText describes a cluster without problems.
func (s *Status) AllIsWellText() string {
	responding := uint64(0)
	for _, b := range s.Blockservers {
		if b.Reachable {
			responding++
		}
	}
	return fmt.Sprintf("%s and %s respond, and every block has its copies",
		text.Count(uint64(len(s.Metaservers)), "metaserver"), text.Count(responding, "blockserver"))
}

// ReadStatus asks for the status, the findings, the nodes and the jobs. With stale, any metaserver may respond.
func ReadStatus(ctx context.Context, c *client.Client, stale bool) (s Status, err error) {
	var opts []client.Option
	if stale {
		opts = append(opts, client.WithLevel(client.Stale))
	}
	status, err := c.Status(ctx, opts...)
	if err != nil {
		return s, err
	}
	s = StatusOf(status)
	found, err := ReadFindings(ctx, c, stale)
	if err != nil {
		return s, err
	}
	s.Found, s.Survivals, s.FreeSpace, s.Exports = found.Findings, found.Survivals, found.freeSpace, found.exports
	if critical, warnings := CountWrong(s.Found); !stale && status.GetAtRiskIsListed() && critical+warnings == 0 {
		// The leader has just seen these blocks get their last copies.
		s.AtRiskBlocks, s.Counters.UnderReplicatedBlocks, s.RepairETASeconds = 0, 0, 0
	}
	operator := admin.New(c)
	nodes, err := operator.Nodes(ctx, stale, false)
	if err != nil {
		return s, err
	}
	s.AddNodes(NodesOf(nodes))
	if !stale {
		jobs, err := operator.Jobs(ctx, false)
		if err != nil && !readonly.Is(err) {
			return s, err
		}
		s.Jobs = JobsOf(jobs)
		s.Gateways = ListGateways(ctx, c).Names()
	}
	return s, nil
}

// ReadFindings asks for the problems of the cluster. The leader responds; with stale, any
// metaserver may respond.
func ReadFindings(ctx context.Context, c *client.Client, stale bool) (Doctor, error) {
	resp, err := admin.New(c).Findings(ctx, stale)
	return Doctor{
		Findings: FindingsOf(resp.GetFindings()), AnsweredBy: resp.GetAnsweredBy(),
		Survivals: SurvivalsOf(resp), freeSpace: freeSpaceOf(resp.GetFreeSpace()), exports: lastExportsOf(resp.GetExports()),
	}, err
}
