package diagnosis

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/network/hostport"
	"github.com/ashlar/ashlar/internal/network/mtuprobe"
	"github.com/ashlar/ashlar/internal/network/pathcheck"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// The leader's view may differ from that of the clients on this machine. The checks in this file compare the two.

const (
	// transferTimeout bounds the transfers to the blockservers, which all run at once.
	transferTimeout = 4 * time.Second
	// maxProbedNodes bounds those transfers. In a larger cluster, they are spread evenly.
	maxProbedNodes = 64
	// maxNamed bounds the addresses in one sentence.
	maxNamed = 5
)

// ProbeNodes sets Transfers and Paths. It wakes no disk. Only for a client does it probe the blockservers that the leader reaches.
func (r *Reading[T]) ProbeNodes(ctx context.Context, c *client.Client, isClient bool) {
	if !(Facts{Status: r.Status, IsCurrent: r.IsCurrent}).IsFromLeader() {
		return
	}
	nodes := filter(r.Status.GetNodes(), func(n *pb.BlockNode) bool {
		return n.GetState() == pb.NodeState_NODE_STATE_UP || n.GetState() == pb.NodeState_NODE_STATE_DRAINING
	})
	// Silence on a single host may come from a disk that hangs, which a probe does not notice.
	silent := filter(nodes, func(n *pb.BlockNode) bool { return !n.GetReachable() })
	doubtsLeader := slices.ContainsFunc(silent, func(n *pb.BlockNode) bool {
		return hostport.Host(n.GetAddress()) != hostport.Host(silent[0].GetAddress())
	})
	nodes = filter(nodes, func(n *pb.BlockNode) bool {
		if n.GetReachable() {
			return isClient
		}
		return doubtsLeader
	})
	r.Transfers, r.Paths = map[uint32]string{}, map[string]pathcheck.Path{}
	var mu sync.Mutex
	var probing sync.WaitGroup
	for chunk := range slices.Chunk(nodes, 1+len(nodes)/maxProbedNodes) {
		probing.Go(func() {
			n := chunk[0]
			failure := tryTransfer(ctx, c, n)
			var path pathcheck.Path
			if failure != "" && n.GetReachable() {
				path = pathcheck.Check(ctx, n.GetAddress())
			}
			mu.Lock()
			defer mu.Unlock()
			r.Transfers[n.GetNode()], r.Paths[n.GetAddress()] = failure, path
		})
	}
	probing.Wait()
}

// tryTransfer returns the text of an error, or "".
func tryTransfer(ctx context.Context, c *client.Client, n *pb.BlockNode) string {
	ctx, cancel := pathcheck.WithTimeout(ctx, transferTimeout, pathcheck.RoundTripsOfRequest, n.GetAddress())
	defer cancel()
	_, err := c.ProbeNode(mtuprobe.ForReadiness(ctx), n.GetAddress())
	// These responses show that the link works.
	isStarting := protocol.KindOf(err) == protocol.NotRegistered && n.GetReachable()
	if err == nil || isStarting || protocol.KindOf(err) == protocol.Busy {
		return ""
	}
	return protocol.AsError(err).Error()
}

// listProbed returns the probed blockservers that the leader reaches, or those that it does not.
func (f Facts) listProbed(isReachable bool) []*pb.BlockNode {
	return filter(f.nodes(), func(n *pb.BlockNode) bool {
		_, isProbed := f.Transfers[n.GetNode()]
		return isProbed && n.GetReachable() == isReachable
	})
}

func (f Facts) hasFailedTransfer(n *pb.BlockNode) bool { return f.Transfers[n.GetNode()] != "" }

// isLeaderCutOff reports whether all the blockservers that the leader cannot call serve this machine.
func (f Facts) isLeaderCutOff() bool {
	silent := f.listProbed(false)
	return len(silent) > 0 && !slices.ContainsFunc(silent, func(n *pb.BlockNode) bool {
		reason := advice.SilenceOf(n)
		blamesLink := advice.IsUnanswered(reason) || reason == pb.Link_LATE
		return f.hasFailedTransfer(n) || !blamesLink
	})
}

func (f Facts) findLeader() *pb.MetaMember {
	return first(f.Status.GetMembers(), (*pb.MetaMember).GetLeader)
}

func (j *judge) judgeService() {
	leader := j.findLeader()
	host := cmp.Or(leader.GetMachine(), hostport.Host(leader.GetClientAddress()))
	failed := filter(j.listProbed(true), j.hasFailedTransfer)
	switch {
	case j.isLeaderCutOff():
		silent := j.listProbed(false)
		for _, n := range filter(j.nodes(), func(n *pb.BlockNode) bool { return !n.GetReachable() }) {
			j.explain(machineSubject(host), Disk{Node: n.GetNode()})
		}
		what := "the leader on " + host + " cannot use the blockservers at " + nameAddresses(silent) + ", although they serve this machine"
		step := mendSilence(advice.SilenceOf(silent[0]), silent[0].GetAddress()).On(host)
		if advice.SilenceOf(silent[0]) == pb.Link_LATE {
			step.Text = "check the load on the CPU of " + host + ", and the latency and the bandwidth of its links"
		}
		j.add(advice.LinkBlocked.New(machineSubject(host), what+"; it cannot repair or delete blocks", step))
		j.doubtsOutage = true
	case len(j.Causes) > 0:
	case leader != nil && !j.IsCurrent:
		what := "the leader on " + host + " does not answer this machine, so the cluster could not be checked, and clients here may not be served"
		steps, evidence := j.explainPath(leader.GetClientAddress(), host)
		j.add(advice.LeaderUnreachable.New(j.subject(), what, steps...), evidence)
	case j.Status == nil && j.isClient() && len(j.Links) > 0:
		what := "the metaservers accept connections from this machine, but none answers, so the cluster could not be checked"
		steps, evidence := j.explainPath(j.Links[0].Address, j.Links[0].Machine)
		j.add(advice.LeaderUnreachable.New(j.subject(), what, steps...), evidence)
	case len(failed) > 0:
		steps, evidence := j.explainPath(failed[0].GetAddress(), hostport.Host(failed[0].GetAddress()))
		f := advice.LinkBlocked.New(j.subject(), "this machine cannot exchange data with "+nameAddresses(failed)+", although the leader can", steps...)
		if j.IsSelfReported && len(j.listProbed(true))-len(failed) < int(j.Status.GetQuorum()) {
			f.Severity = pb.Finding_CRITICAL
		}
		j.add(f, j.Transfers[failed[0].GetNode()], evidence)
	}
}

func nameAddresses(nodes []*pb.BlockNode) string {
	var addresses []string
	for _, n := range nodes {
		addresses = append(addresses, n.GetAddress())
	}
	if len(addresses) > maxNamed {
		return strings.Join(addresses[:maxNamed], ", ") + " and others"
	}
	return strings.Join(addresses, ", ")
}
