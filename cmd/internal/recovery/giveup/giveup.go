// Package giveup removes failed disks and machines from a cluster that has a leader. The command, the console and
// `ashlar server` share it.
//
// An ordinary removal waits until each block has a write quorum of copies elsewhere. A failed node adds nothing to
// them, and its replacement may be the only place for new ones. So this package asks only that every object can be read
// from the nodes that respond.
package giveup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/internal/cluster/topology"
	"github.com/ashlar/ashlar/internal/health/damage"
	"github.com/ashlar/ashlar/internal/health/verdict"
	"github.com/ashlar/ashlar/internal/network/hostport"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Path is the route of a Request to the server on the same machine (package control).
const Path = "/give-up"

// Request names what will not return.
type Request struct {
	// Disks are absolute folders or ids of the server's own disks. Machines are the names of other machines.
	Disks      []string `json:"disks,omitempty"`
	Machines   []string `json:"machines,omitempty"`
	AcceptLoss bool     `json:"accept_loss,omitempty"`
}

// Result says what has left the cluster.
type Result struct {
	Nodes []uint32 `json:"nodes"`
	// DamagedObjects is how many objects have lost a block, and UnreachableObjects how many others need a node that
	// does not respond. Cost lists them by bucket.
	DamagedObjects     uint64 `json:"damaged_objects"`
	UnreachableObjects uint64 `json:"unreachable_objects"`
	Cost               string `json:"cost"`
	// NewGroup means that the quorum was lost, and the metadata has begun a new Raft group.
	NewGroup bool `json:"new_group"`
	// Notes say what is left to do.
	Notes []string `json:"notes,omitempty"`
}

// NewResult describes the removal of nodes. what names them in a sentence.
func NewResult(what string, nodes []uint32, count damage.Count) Result {
	return Result{
		Nodes: append([]uint32{}, nodes...), Cost: count.Cost("Giving up " + what),
		DamagedObjects: count.Damaged.Total(), UnreachableObjects: count.Unreachable.Total(),
	}
}

// Refuse returns the error for a cost that the operator has not accepted.
func Refuse(cost string) error {
	return protocol.Errorf(protocol.PreconditionFailed, "nothing was done, because data could be lost.\n\n%s\n\n"+
		"Bring back every disk and machine that you can. If none will return, keep their disks for `ashlar heal`, and run the command with --accept-loss.", cost)
}

// check counts the objects that need the lost nodes, and refuses unless the verdict accepts that. It changes nothing.
func check(ctx context.Context, c damage.Asker, status *pb.ClusterStatus, l Loss, acceptLoss bool) (Result, error) {
	cost, err := Count(ctx, c, status, l.Nodes, nil)
	result := NewResult(l.What, l.Nodes, cost.Count)
	result.Notes = l.notes
	if err != nil {
		return result, err
	}
	facts := verdict.Facts{HasLeader: true, Cost: cost.ForVerdict()}
	switch v := verdict.Judge(facts, verdict.Request{Purpose: verdict.ToGiveUp, AcceptLoss: acceptLoss}); {
	case v.Action == verdict.Remove:
		return result, nil
	case v.Reason == verdict.Unconfirmed:
		return result, cost.RefuseUnconfirmed(l.What)
	}
	return result, Refuse(result.Cost)
}

func errUnprobed(n *pb.BlockNode) error {
	return protocol.Errorf(protocol.Unavailable, "the leader does not know yet whether node %d responds; try again in a moment", n.GetNode())
}

// Loss is a set of servers that do not respond.
type Loss struct {
	// What names them in a sentence.
	What    string
	Nodes   []uint32
	Members []string
	// KeepsLogins is set for disks, whose machine may go on with new ones although it has lost its last node.
	KeepsLogins bool
	notes       []string
}

func (l *Loss) addNode(n *pb.BlockNode) error {
	switch {
	case n.GetState() == pb.NodeState_NODE_STATE_REMOVED:
	case !n.GetReachable():
		l.Nodes = append(l.Nodes, n.GetNode())
	case !n.GetAnswered():
		return errUnprobed(n)
	default:
		return protocol.Errorf(protocol.PreconditionFailed, "nothing was done: node %d responds at %s; `ashlar node drain %d --wait` retires a node that works",
			n.GetNode(), n.GetAddress(), n.GetNode())
	}
	return nil
}

// FindMachines returns the servers of these machines. It refuses if one of them responds. Separate roles have no machine
// name, and are found by the host of their address.
func FindMachines(ctx context.Context, c *client.Client, status *pb.ClusterStatus, names []string) (Loss, error) {
	all, err := admin.New(c).Nodes(ctx, false, true)
	if err != nil {
		return Loss{}, err
	}
	return findMachines(status, all, names)
}

// findMachines needs all nodes, also the removed ones.
func findMachines(status *pb.ClusterStatus, all []*pb.NodeInfo, names []string) (Loss, error) {
	l := Loss{What: strings.Join(names, " and ")}
	machines, hosts, err := sortNames(status, all, names)
	if err != nil {
		return l, err
	}
	l.notes = DescribeRestOfZones(names, machines, status.GetNodes())
	for _, n := range status.GetNodes() {
		if !slices.Contains(machines, topology.MachineOf(n)) && !slices.Contains(hosts, hostport.Host(n.GetAddress())) {
			continue
		}
		if err := l.addNode(n); err != nil {
			return l, err
		}
	}
	for _, member := range status.GetMembers() {
		switch machine := MachineOf(member); {
		case !slices.Contains(machines, machine) && !slices.Contains(names, machine):
		case member.GetSilent():
			l.Members = append(l.Members, member.GetId())
		default:
			return l, protocol.Errorf(protocol.PreconditionFailed, "nothing was done: the metaserver of %s responds at %s; stop its server, and try again",
				machine, member.GetClientAddress())
		}
	}
	return l, nil
}

// CheckNames refuses a name that is not that of a known machine.
func CheckNames(names, known []string) error {
	for _, name := range names {
		if name == "" || !slices.Contains(known, name) {
			return protocol.Errorf(protocol.NotFound, "nothing was done: there is no machine %s; `ashlar node list --stale` has the names, under MACHINE or else ZONE",
				protocol.Quote(name))
		}
	}
	return nil
}

// Machines removes the nodes and metaservers of machines that do not respond.
func Machines(ctx context.Context, c *client.Client, names []string, acceptLoss bool) (Result, error) {
	return removeChecked(ctx, c, acceptLoss, func(status *pb.ClusterStatus) (Loss, error) { return FindMachines(ctx, c, status, names) })
}

// Node removes a node that does not respond. If it is a disk of `ashlar server`, that server does the rest.
func Node(ctx context.Context, c *client.Client, node uint32, acceptLoss bool) (Result, error) {
	return removeChecked(ctx, c, acceptLoss, func(status *pb.ClusterStatus) (Loss, error) {
		l := Loss{What: fmt.Sprint("node ", node), KeepsLogins: true}
		for _, n := range status.GetNodes() {
			if n.GetNode() == node {
				err := l.addNode(n)
				return l, err
			}
		}
		all, err := admin.New(c).Nodes(ctx, false, true)
		if err == nil && !slices.ContainsFunc(all, func(n *pb.NodeInfo) bool { return n.GetNode().GetNode() == node }) {
			err = report.NoSuchNode(node)
		}
		return l, err
	})
}

// ReplaceNode is Node. If a new node waits at the same address, it then gives that the place in the layout.
func ReplaceNode(ctx context.Context, c *client.Client, node uint32, acceptLoss bool) (Result, error) {
	result, err := Node(ctx, c, node, acceptLoss)
	if err != nil {
		return result, err
	}
	successor, err := placeSuccessor(ctx, admin.New(c), node)
	if err != nil {
		return result, protocol.Errorf(protocol.KindOf(err), "node %d was removed, but its successor has no place in the layout yet; run the command again: %w", node, err)
	}
	if successor != 0 {
		result.Notes = append(result.Notes, fmt.Sprintf("Node %d has the same address, and takes its place in the layout.", successor))
	}
	return result, nil
}

// placeSuccessor adds the node to the layout that waits for that at the address of a removed one. It returns 0 if there
// is none.
func placeSuccessor(ctx context.Context, c *admin.Client, removed uint32) (uint32, error) {
	nodes, err := c.Nodes(ctx, false, true)
	at := slices.IndexFunc(nodes, func(n *pb.NodeInfo) bool { return n.GetNode().GetNode() == removed })
	if err != nil || at < 0 {
		return 0, err
	}
	old := nodes[at].GetNode()
	for _, info := range nodes {
		n := info.GetNode()
		isWaiting := n.GetState() == pb.NodeState_NODE_STATE_JOINING && n.GetReachable()
		if !isWaiting || n.GetAddress() != old.GetAddress() || n.GetZone() != old.GetZone() {
			continue
		}
		settings, err := c.WorkSettings(ctx)
		if err != nil || settings.GetAutoLayout() {
			return 0, err
		}
		plan, err := c.Plan(ctx, []*pb.NodeChange{{Node: n.GetNode(), Kind: pb.NodeChange_ADD}})
		if err == nil {
			_, err = c.Apply(ctx, plan, fmt.Sprintf("node %d replaces node %d", n.GetNode(), removed))
		}
		return n.GetNode(), err
	}
	return 0, nil
}

// Finder looks up servers in the leader's status, and refuses if one responds.
type Finder func(*pb.ClusterStatus) (Loss, error)

// Plan returns what find has found, and its cost, if the verdict accepts that.
func Plan(ctx context.Context, c *client.Client, acceptLoss bool, find Finder) (Loss, Result, error) {
	status, err := c.Status(ctx)
	if err != nil {
		return Loss{}, Result{}, err
	}
	l, err := find(status)
	if err != nil {
		return l, Result{}, err
	}
	result, err := check(ctx, c, status, l, acceptLoss)
	if err != nil {
		return l, result, err
	}
	// The count may take long, and a node that has returned meanwhile may have new blocks.
	if status, err = c.Status(ctx); err == nil {
		_, err = find(status)
	}
	return l, result, err
}

func removeChecked(ctx context.Context, c *client.Client, acceptLoss bool, find Finder) (Result, error) {
	l, result, err := Plan(ctx, c, acceptLoss, find)
	if err != nil {
		return result, err
	}
	return result, l.Remove(ctx, c, func(ctx context.Context, node uint32, refused error) error {
		// Object lock allows an ordinary removal, which also waits until the previous node is cleared from the records.
		if admin.New(c).RemoveWith(ctx, l.newRemoval(node, false)) == nil {
			return nil
		}
		return refused
	})
}

// Remove takes the servers out of the cluster without a check. It calls ifLocked for a node that object lock protects.
func (l Loss) Remove(ctx context.Context, c *client.Client, ifLocked func(ctx context.Context, node uint32, refused error) error) (failed error) {
	operator := admin.New(c)
	// A lost metaserver holds up a migration, during which no node can be removed.
	for _, id := range l.Members {
		_, err := operator.RemoveMember(ctx, id, true)
		failed = errors.Join(failed, err)
	}
	for _, node := range l.Nodes {
		err := operator.RemoveWith(ctx, l.newRemoval(node, true))
		if protocol.KindOf(err) == protocol.Locked {
			err = ifLocked(ctx, node, err)
		}
		failed = errors.Join(failed, err)
	}
	return failed
}

func (l Loss) newRemoval(node uint32, acceptLoss bool) *pb.NodeRemoveRequest {
	q := &pb.NodeRemoveRequest{Node: node, AcceptLoss: acceptLoss}
	if l.KeepsLogins {
		q.EndsLogins = new(false)
	}
	return q
}

// UnerasedAdvice is for disks that have left the cluster, and that no server could erase.
const UnerasedAdvice = "An old disk keeps its data, and if it had a metaserver or was the only data disk, the key of the CA. Erase or destroy it. " +
	"If somebody else may have it unencrypted, run `ashlar certificate replace-authority --log-in-again`."
