// Package orderstest lets tests outside the blockserver run a worker that also makes the shards of stripes. The package
// that fetches shards is internal to the blockserver, so they cannot give the worker one themselves.
package orderstest

import (
	"context"

	"github.com/ashlar/ashlar/blockserver/internal/pieces"
	"github.com/ashlar/ashlar/blockserver/orders"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// WithShards returns cfg with a fetcher of shards for the node at address.
func WithShards(cfg orders.Config, address string) orders.Config {
	cfg.Pieces = pieces.New(pieces.Config{
		Store: cfg.Store, Client: cfg.Client, Self: address, Patience: rpc.DefaultTimeout, Memory: 64 << 20, Charge: cfg.Charge,
		Report: func(context.Context, protocol.Hash, protocol.NodeID) {},
	})
	return cfg
}
