package s3

import (
	"context"
	"slices"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// gatewayAdvice says which flags of this cluster's gateways an import has reason to mention.
type gatewayAdvice struct{ allowPublic, corsOrigins bool }

func (m Import) findGatewayAdvice(ctx context.Context) *gatewayAdvice {
	var running pb.GatewaysAnswer
	_ = m.Client.Ask(ctx, protocol.PathGateways, &pb.GatewaysRequest{}, &running) // Without the list, all advice is given.
	if m.Source.MinIO != nil && len(running.Gateways) == 0 {
		return &gatewayAdvice{} // MinIO mode has both flags, and starts its gateway after the import.
	}
	return &gatewayAdvice{
		allowPublic: !slices.ContainsFunc(running.Gateways, (*pb.Gateway).GetAllowsPublic),
		corsOrigins: !slices.ContainsFunc(running.Gateways, (*pb.Gateway).GetHasCorsOrigins),
	}
}
