package giveup

import "github.com/ashlar/ashlar/protocol/pb"

// PathSwap is the path of a Swap on a server's control socket. The response is a pb.LayoutApplyAnswer.
const PathSwap = "/swap"

// Swap asks a server to apply a plan, or else to remove a node, with the certificate of its metaserver. With object
// lock, only that lets an old disk leave after a new one has raised the replication factor.
type Swap struct {
	Plan   *pb.LayoutPlanAnswer `json:"plan"`
	Reason string               `json:"reason"`
	Node   uint32               `json:"node,omitempty"`
	// EndsLogins is that of pb.NodeRemoveRequest.
	EndsLogins *bool `json:"ends_logins,omitempty"`
}
