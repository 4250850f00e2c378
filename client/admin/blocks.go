package admin

import (
	"context"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Block returns what the metadata records about a block.
func (a *Client) Block(ctx context.Context, hash protocol.Hash) (*pb.BlockInfoAnswer, error) {
	return call[pb.BlockInfoAnswer](ctx, a, protocol.PathBlockInfo, &pb.BlockInfoRequest{Hash: hash[:]})
}

// Blocks returns a page of block records, in the order of their hashes.
func (a *Client) Blocks(ctx context.Context, q *pb.BlockListRequest) (*pb.BlockListAnswer, error) {
	return call[pb.BlockListAnswer](ctx, a, protocol.PathBlockList, q)
}

// Contents returns a page of objects with the hashes of their blocks.
func (a *Client) Contents(ctx context.Context, q *pb.ContentsRequest) (*pb.ContentsAnswer, error) {
	return call[pb.ContentsAnswer](ctx, a, protocol.PathContents, q)
}

// ExplainBlock says where a block is and why it is kept. scanLimit bounds the search for the objects that use it;
// 0 means the default.
func (a *Client) ExplainBlock(ctx context.Context, hash protocol.Hash, scanLimit uint32) (*pb.ExplainAnswer, error) {
	return call[pb.ExplainAnswer](ctx, a, protocol.PathExplain, &pb.ExplainRequest{Hash: hash[:], ScanLimit: scanLimit})
}

// ReportCopy tells the leader that a node's copy of a block could not be read, and why.
func (a *Client) ReportCopy(ctx context.Context, hash protocol.Hash, node protocol.NodeID, cause protocol.Kind) error {
	_, err := call[pb.ReportAnswer](ctx, a, protocol.PathReport, &pb.ReportRequest{Hash: hash[:], Node: uint32(node), Cause: uint32(cause)})
	return err
}
