package report

import (
	"context"
	"fmt"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/health/readonly"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/metaserver/api/findings"
	"github.com/ashlar/ashlar/protocol"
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
	}
	return s, nil
}

// ReadFindings asks for the problems of the cluster. The leader responds; with stale, any
// metaserver may respond.
func ReadFindings(ctx context.Context, c *client.Client, stale bool) (Doctor, error) {
	operator := admin.New(c)
	resp, err := operator.Findings(ctx, stale)
	if protocol.KindOf(err) != protocol.NotFound {
		if err == nil && resp.GetRelease() == "" {
			what := fmt.Sprintf("metaserver %s runs an earlier release than this program", ShortID(resp.GetAnsweredBy()))
			next := advice.Read("finish the upgrade; until then, it does not know all checks, and cannot list the releases of the other servers")
			resp.Findings = append(resp.Findings, advice.MixedReleases.New("", what, next))
		}
		return Doctor{
			Findings: FindingsOf(resp.GetFindings()), AnsweredBy: resp.GetAnsweredBy(),
			Survivals: SurvivalsOf(resp), freeSpace: freeSpaceOf(resp.GetFreeSpace()), exports: lastExportsOf(resp.GetExports()),
		}, err
	}
	// Older metaservers do not know the request for findings. For them, this command looks
	// for problems in the cluster's status.
	var opts []client.Option
	if stale {
		opts = append(opts, client.WithLevel(client.Stale))
	}
	status, err := c.Status(ctx, opts...)
	if err != nil {
		return Doctor{}, err
	}
	nodes, err := operator.Nodes(ctx, stale, false)
	if err != nil {
		return Doctor{}, err
	}
	list := findings.List(findings.Facts{Status: status, Nodes: nodes, Now: time.Now()})
	return Doctor{Findings: FindingsOf(list), AnsweredBy: status.GetAnsweredBy()}, nil
}
