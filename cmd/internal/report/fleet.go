package report

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Node describes a node; `ashlar node list` and `ashlar node show` print it.
type Node struct {
	Node    uint32 `json:"node"`
	Address string `json:"address"`
	Zone    string `json:"zone"`
	// Machine is absent if the node has registered none, or if its machine is named after its zone.
	Machine string `json:"machine,omitempty"`
	// State is "joining", "up", "down", "maintenance", "draining", "drained" or "removed". Away: the node is down for
	// so long that its blocks are re-replicated on other nodes.
	State            string `json:"state"`
	StateSinceUnixMs int64  `json:"state_since_unix_ms"`
	Away             bool   `json:"away"`
	Suspect          bool   `json:"suspect"`
	Incarnation      uint64 `json:"incarnation"`
	// Encryption is as in Blockserver.
	Encryption string `json:"encryption,omitempty"`
	// Weight is the weight that the operator has set for placement; 0 means that the node's capacity is used instead.
	// Places counts the partition replicas that the layout assigns to this node.
	Weight        uint64 `json:"weight"`
	Places        uint32 `json:"places"`
	CapacityBytes uint64 `json:"capacity_bytes"`
	// Copies and CommittedBytes are the copies on the node that the metadata records.
	Copies         uint64 `json:"copies"`
	CommittedBytes uint64 `json:"committed_bytes"`
	OwedDeletes    uint64 `json:"owed_deletes"`
	CriticalBlocks uint64 `json:"critical_blocks"`
	// The leader observes Answers, UsedBytes, FreeBytes, Full and BadDisks.
	// SilentSinceUnixMs is when the node stopped responding; 0 if it responds.
	Answers           bool   `json:"answers"`
	SilentSinceUnixMs int64  `json:"silent_since_unix_ms"`
	BadDisks          uint32 `json:"bad_disks"`
	UsedBytes         uint64 `json:"used_bytes"`
	FreeBytes         uint64 `json:"free_bytes"`
	Full              bool   `json:"full"`
	// LeftBlocks and LeftBytes are what still has to be moved off the node.
	LeftBlocks uint64 `json:"left_blocks"`
	LeftBytes  uint64 `json:"left_bytes"`
	WaitsFor   string `json:"waits_for,omitempty"`
}

// StateText returns the state, with "away", "full" and the like where they apply.
func (n Node) StateText() string {
	switch {
	case n.Away:
		return n.State + " (away)"
	case n.Full:
		return n.State + " (full)"
	case n.Suspect:
		return n.State + " (suspect)"
	}
	return n.State
}

// ParseNode reads the number of a node.
func ParseNode(text string) (uint32, error) {
	n, err := strconv.ParseUint(text, 10, 32)
	if err != nil || n == 0 {
		return 0, protocol.Errorf(protocol.InvalidArgument, "%s is not the number of a node; `ashlar node list` shows the numbers", protocol.Quote(text))
	}
	return uint32(n), nil
}

// FindNode asks the leader for one node, which may have been removed.
func FindNode(ctx context.Context, c *admin.Client, node uint32) (Node, error) {
	list, err := c.Nodes(ctx, false, true)
	if err != nil {
		return Node{}, err
	}
	for _, n := range NodesOf(list) {
		if n.Node == node {
			return n, nil
		}
	}
	return Node{}, NoSuchNode(node)
}

// NoSuchNode is the error for a number that no node has.
func NoSuchNode(node uint32) error {
	return protocol.Errorf(protocol.NotFound, "there is no node %d; `ashlar node list` shows all nodes", node)
}

// NodesOf converts nodes from the wire format.
func NodesOf(list []*pb.NodeInfo) []Node {
	out := make([]Node, 0, len(list))
	for _, i := range list {
		n := i.GetNode()
		out = append(out, Node{
			Node: n.GetNode(), Address: n.GetAddress(), Zone: n.GetZone(), Machine: machineBesideZone(n),
			State: stateText(n.GetState()), StateSinceUnixMs: i.GetStateSinceUnixMs(),
			Away: i.GetAway(), Suspect: n.GetSuspect(), Incarnation: n.GetIncarnation(), Weight: i.GetWeight(), Places: i.GetPlaces(),
			CapacityBytes: n.GetCapacityBytes(), Copies: i.GetCopies(), CommittedBytes: i.GetCopiesStoredBytes(), OwedDeletes: i.GetOwedDeletes(),
			CriticalBlocks: i.GetCriticalBlocks(), Answers: n.GetReachable(), UsedBytes: i.GetObservedUsedBytes(), FreeBytes: i.GetObservedFreeBytes(),
			SilentSinceUnixMs: n.GetSilentSinceUnixMs(), BadDisks: n.GetBadDisks(), Encryption: encryptionText(n.GetEncryption()),
			Full: i.GetFull() || n.GetFull(), LeftBlocks: i.GetLeftBlocks(), LeftBytes: i.GetLeftBytes(), WaitsFor: i.GetWaitsFor(),
		})
	}
	return out
}

// Stop is what `ashlar node may-stop` prints.
type Stop struct {
	Node           uint32   `json:"node"`
	MayStop        bool     `json:"may_stop"`
	Why            string   `json:"why,omitempty"`
	CriticalBlocks uint64   `json:"critical_blocks"`
	Critical       []string `json:"critical"`
	// AlwaysNeeded means that waiting does not change a no.
	AlwaysNeeded bool `json:"always_needed,omitempty"`
}

// StopOf converts a response about node from the wire format.
func StopOf(node uint32, a *pb.NodeStopAnswer) Stop {
	s := Stop{
		Node: node, MayStop: a.GetMayStop(), Why: a.GetWhy(), AlwaysNeeded: a.GetAlwaysNeeded(),
		CriticalBlocks: a.GetCriticalBlocks(), Critical: []string{},
	}
	for packed := a.GetCritical(); len(packed) >= protocol.HashSize; packed = packed[protocol.HashSize:] {
		s.Critical = append(s.Critical, hex.EncodeToString(packed[:protocol.HashSize]))
	}
	return s
}

// Change is one part of a change of layout. Kind is "add", "drain", "cancel-drain",
// "weight" or "zone".
type Change struct {
	Node   uint32 `json:"node"`
	Kind   string `json:"kind"`
	Weight uint64 `json:"weight,omitempty"`
	Zone   string `json:"zone,omitempty"`
}

var changeKinds = map[pb.NodeChange_Kind]string{
	pb.NodeChange_ADD: "add", pb.NodeChange_DRAIN: "drain",
	pb.NodeChange_CANCEL_DRAIN: "cancel-drain", pb.NodeChange_WEIGHT: "weight",
	pb.NodeChange_ZONE: "zone",
}

// Text returns the change as a flag of `ashlar layout plan`, without the dashes.
func (c Change) Text() string {
	switch c.Kind {
	case "weight":
		return fmt.Sprintf("weight %d=%d", c.Node, c.Weight)
	case "zone":
		return fmt.Sprintf("zone %d=%s", c.Node, c.Zone)
	}
	return fmt.Sprintf("%s %d", c.Kind, c.Node)
}

// ChangesOf converts changes of the layout from the wire format.
func ChangesOf(list []*pb.NodeChange) []Change {
	out := make([]Change, 0, len(list))
	for _, c := range list {
		out = append(out, Change{Node: c.GetNode(), Kind: changeKinds[c.GetKind()], Weight: c.GetWeight(), Zone: c.GetZone()})
	}
	return out
}

// LayoutPlan is what `ashlar layout plan` prints.
type LayoutPlan struct {
	LayoutVersion uint64   `json:"layout_version"`
	TableDigest   string   `json:"table_digest"`
	Changes       []Change `json:"changes"`
	Shares        []Share  `json:"shares"`
	MovedPlaces   uint32   `json:"moved_places"`
	LeastPlaces   uint32   `json:"least_places"`
	MovedBlocks   uint64   `json:"moved_blocks"`
	MovedBytes    uint64   `json:"moved_bytes"`
	Redundancy    uint32   `json:"redundancy"`
	Zones         uint32   `json:"zones"`
	Risks         []string `json:"risks"`
}

// Share is one node before and after a change of layout.
type Share struct {
	Node          uint32 `json:"node"`
	Zone          string `json:"zone"`
	CapacityBytes uint64 `json:"capacity_bytes"`
	PlacesBefore  uint32 `json:"places_before"`
	PlacesAfter   uint32 `json:"places_after"`
	BytesBefore   uint64 `json:"bytes_before"`
	BytesAfter    uint64 `json:"bytes_after"`
}

// LayoutPlanOf converts a plan from the wire format.
func LayoutPlanOf(a *pb.LayoutPlanAnswer) LayoutPlan {
	p := LayoutPlan{
		LayoutVersion: a.GetLayoutVersion(), TableDigest: hex.EncodeToString(a.GetTableDigest()),
		Changes: ChangesOf(a.GetChanges()), Shares: []Share{},
		MovedPlaces: a.GetMovedPlaces(), LeastPlaces: a.GetLeastPlaces(), MovedBlocks: a.GetMovedBlocks(), MovedBytes: a.GetMovedBytes(),
		Redundancy: a.GetRedundancy(), Zones: a.GetZones(), Risks: append([]string{}, a.GetRisks()...),
	}
	for _, s := range a.GetShares() {
		p.Shares = append(p.Shares, Share{
			Node: s.GetNode(), Zone: s.GetZone(), CapacityBytes: s.GetCapacityBytes(),
			PlacesBefore: s.GetPlacesBefore(), PlacesAfter: s.GetPlacesAfter(),
			BytesBefore: s.GetBytesBefore(), BytesAfter: s.GetBytesAfter(),
		})
	}
	return p
}

// Layout is one row of `ashlar layout history`. State is "current", "moving" or
// "retired".
type Layout struct {
	LayoutVersion uint64   `json:"layout_version"`
	State         string   `json:"state"`
	Reason        string   `json:"reason"`
	Changes       []Change `json:"changes"`
	AppliedUnixMs int64    `json:"applied_unix_ms"`
	Applied       string   `json:"applied"`
	Retired       string   `json:"retired,omitempty"`
}

// LayoutsOf converts layouts from the wire format.
func LayoutsOf(list []*pb.LayoutEvent) []Layout {
	out := make([]Layout, 0, len(list))
	for _, e := range list {
		l := Layout{
			LayoutVersion: e.GetLayoutVersion(), State: e.GetState(), Reason: e.GetReason(), Changes: ChangesOf(e.GetChanges()),
			AppliedUnixMs: e.GetAppliedUnixMs(), Applied: versionText(e.GetApplied()),
		}
		if e.GetRetired() != nil {
			l.Retired = versionText(e.GetRetired())
		}
		out = append(out, l)
	}
	return out
}

// MachineName returns the name by which commands know the node's machine.
func (n Node) MachineName() string { return cmp.Or(n.Machine, n.Zone) }

func machineBesideZone(n *pb.BlockNode) string {
	if n.GetMachine() == n.GetZone() {
		return ""
	}
	return n.GetMachine()
}

// MetaserversOf converts members to the form that `ashlar status` prints.
func MetaserversOf(members []*pb.MetaMember) []Metaserver {
	return append([]Metaserver{}, StatusOf(&pb.ClusterStatus{Members: members}).Metaservers...)
}

// FindMember returns the member with this name, which is its id, the beginning of its id,
// one of its addresses, or its machine.
func FindMember(ctx context.Context, c *admin.Client, name string) (Metaserver, error) {
	members, err := c.Members(ctx, false)
	if err != nil {
		return Metaserver{}, err
	}
	var found []Metaserver
	for _, m := range MetaserversOf(members.GetMembers()) {
		switch {
		case m.ID == name:
			return m, nil
		case strings.HasPrefix(m.ID, name), name == m.ClientAddress, name == m.RaftAddress, name == m.AdminAddress, name == m.Machine:
			found = append(found, m)
		}
	}
	switch len(found) {
	case 1:
		return found[0], nil
	case 0:
		return Metaserver{}, protocol.Errorf(protocol.NotFound, "there is no metaserver %s; `ashlar member list` shows all", protocol.Quote(name))
	}
	return Metaserver{}, protocol.Errorf(protocol.InvalidArgument, "%s matches %d metaservers; give the id, or more of its digits",
		protocol.Quote(name), len(found))
}
