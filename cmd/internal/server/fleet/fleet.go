// Package fleet has an operator's procedures for nodes and disks: it finds them by name, drains them, removes them and
// gives them up. It asks the leader, the blockservers, and the servers of this machine, which can act without a quorum.
//
// Progress and warnings go to standard error. The caller prints the results.
package fleet

import (
	"context"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
	"github.com/ashlar/ashlar/protocol/trust"
)

// Client also queries blockservers directly, because only they know their disks.
type Client struct {
	Cluster      *client.Client
	Blockservers *rpc.Client
	app          *app.App
}

// WithClient opens a Client, runs fn with it and closes it.
func WithClient(ctx context.Context, a *app.App, fn func(context.Context, Client) error) error {
	return a.WithClient(ctx, func(c *client.Client) error {
		certificate, err := a.Trust()
		if err != nil {
			return err
		}
		if certificate != nil { // the metaservers know which blockserver certificates to reject
			var layout pb.Layout
			if err := c.Ask(ctx, protocol.PathLayout, &pb.LayoutRequest{RevokedMark: new(uint64)}, &layout); err != nil {
				return err
			}
			certificate.RevokeList(layout.GetRevoked())
		}
		nodes := rpc.NewClient(rpc.ClientConfig{Cluster: c.Cluster(), Timeout: app.BlockserverTimeout, Trust: certificate, Servers: trust.Block})
		defer nodes.Close()
		return fn(ctx, Client{Cluster: c, Blockservers: nodes, app: a})
	})
}

// ListNodes lists all nodes that have not been removed.
func (c Client) ListNodes(ctx context.Context) (nodes []*pb.BlockNode, err error) {
	infos, err := admin.New(c.Cluster).Nodes(ctx, false, false)
	for _, info := range infos {
		nodes = append(nodes, info.GetNode())
	}
	return nodes, err
}

// ListFolders asks a node for its data folders.
func (c Client) ListFolders(ctx context.Context, n *pb.BlockNode) ([]string, error) {
	found, err := report.ReadDisks(ctx, c.Blockservers, n)
	return report.FoldersOf(found), err
}

// ChangeScrub sends a request to every blockserver, and returns their number. It names those that failed.
func (c Client) ChangeScrub(ctx context.Context, q *pb.ScrubRequest) (told int, err error) {
	nodes, err := c.ListNodes(ctx)
	if err != nil {
		return 0, err
	}
	var failed error
	for _, n := range nodes {
		if err := c.Blockservers.Call(ctx, n.GetAddress(), protocol.PathScrub, q, &pb.ScrubAnswer{}); err != nil {
			if kind := protocol.KindOf(err); told == 0 && (kind == protocol.InvalidArgument || kind == protocol.Unauthorized) {
				return 0, err // the other nodes would return the same error
			}
			c.app.Screen.Notef("the request to node %d (%s) failed: %v", n.GetNode(), n.GetAddress(), err)
			failed = err
			continue
		}
		told++
	}
	if failed != nil {
		return told, protocol.Errorf(protocol.KindOf(failed), "only %d of %d blockservers made the change; repeat the command when the others respond",
			told, len(nodes))
	}
	return told, nil
}
