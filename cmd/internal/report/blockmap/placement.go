package blockmap

import (
	"maps"
	"slices"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/report"
)

// Placement is one block in the JSON of `ashlar explain BUCKET/KEY`.
type Placement struct {
	Offset     uint64 `json:"offset"`
	Hash       string `json:"hash"`
	PlainSize  uint32 `json:"plain_size"`
	StoredSize uint32 `json:"stored_size"`
	// Condition is "ok", "waiting", "degraded" or "unreadable".
	Condition string   `json:"condition"`
	WaitsFor  string   `json:"waits_for,omitempty"`
	Copies    []Place  `json:"copies"`
	Stripes   []Stripe `json:"stripes,omitempty"`
}

// Stripe is a stripe that a block is in, at the index Position of its shards.
type Stripe struct {
	ID       string      `json:"id"`
	Code     client.Code `json:"code"`
	State    string      `json:"state"`
	Position int         `json:"position"`
	Shards   []Place     `json:"shards"`
}

// Place says where a copy or a shard is. Node is 0 for a missing shard.
type Place struct {
	Node    uint32 `json:"node"`
	Address string `json:"address,omitempty"`
	// State is the Class of a Mark.
	State string `json:"state"`
	// Hash and Use are set for a shard, as in client.Piece.
	Hash client.Hash `json:"hash,omitzero"`
	Use  string      `json:"use,omitempty"`
}

// Nodes adds the addresses of nodes to blocks, and remembers which nodes it has named.
type Nodes struct{ all, named map[uint32]report.Node }

// NewNodes takes the nodes of the cluster.
func NewNodes(all []report.Node) *Nodes {
	n := &Nodes{all: map[uint32]report.Node{}, named: map[uint32]report.Node{}}
	for _, node := range all {
		n.all[node.Node] = node
	}
	return n
}

// Place describes where the copies and the shards of b are.
func (n *Nodes) Place(b Block) Placement {
	p := Placement{
		Offset: b.Offset, Hash: b.Hash, PlainSize: b.PlainSize, StoredSize: b.StoredSize,
		Condition: conditions[b.Tone()], WaitsFor: b.Waits(), Copies: []Place{},
	}
	for _, c := range b.Copies {
		p.Copies = append(p.Copies, n.placeOn(c.Node, b.markOf(c)))
	}
	for _, s := range b.Stripes {
		stripe := Stripe{ID: s.ID, Code: s.Code, State: s.State, Position: s.Position}
		for _, piece := range s.Pieces {
			shard := n.placeOn(uint32(piece.Copy.Node), b.MarkOfPiece(piece))
			shard.Hash, shard.Use = piece.Hash, piece.Use
			stripe.Shards = append(stripe.Shards, shard)
		}
		p.Stripes = append(p.Stripes, stripe)
	}
	return p
}

func (n *Nodes) placeOn(number uint32, mark Mark) Place {
	node, isKnown := n.all[number]
	if isKnown {
		n.named[number] = node
	}
	return Place{Node: number, Address: node.Address, State: mark.Class}
}

// Named returns the nodes of all places so far, by their numbers.
func (n *Nodes) Named() (nodes []report.Node) {
	for _, number := range slices.Sorted(maps.Keys(n.named)) {
		nodes = append(nodes, n.named[number])
	}
	return nodes
}
