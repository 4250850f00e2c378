package admin

import (
	"context"
	"crypto"
	"crypto/sha256"
	"strings"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// GatewayRole is the role of a join token for an S3 gateway. No certificate has it: the gateway gets one of the role
// client, which names a new access key with only the grant gateway, and the hosts for which it may get HTTPS certificates.
const GatewayRole = "gateway"

// maxGatewayHosts bounds the hosts of a gateway.
const maxGatewayHosts = 32

// parseTokenRole returns the role in the certificates that a join token gives.
func parseTokenRole(name string) (trust.Roles, error) {
	if name == GatewayRole {
		return trust.Client, nil
	}
	role, err := trust.ParseRole(name)
	if err != nil {
		return 0, protocol.Errorf(protocol.InvalidArgument,
			"there is no role %s; the roles are meta, block, gateway, admin, client and metrics", protocol.Quote(name))
	}
	return role, nil
}

// checkGatewayRequest validates the request of a gateway, and returns its public key.
func checkGatewayRequest(q join.Request) (crypto.PublicKey, error) {
	if q.ID != "" {
		return nil, protocol.Errorf(protocol.InvalidArgument, "the cluster chooses the id in a gateway's certificate")
	}
	if len(q.Hosts) == 0 || len(q.Hosts) > maxGatewayHosts {
		return nil, protocol.Errorf(protocol.InvalidArgument, "a gateway must have 1 to %d hosts, not %d", maxGatewayHosts, len(q.Hosts))
	}
	for _, host := range q.Hosts {
		if !join.IsHost(strings.TrimPrefix(host, "*.")) {
			return nil, protocol.Errorf(protocol.InvalidArgument, "%s is neither an IP address nor the name of a host", protocol.Quote(host))
		}
	}
	return join.ParseKey(q.Key)
}

// createGatewayKey makes the access key of a gateway that joins, and returns its id. The id follows from the public
// key, so that a retry makes no second access key.
func (s *server) createGatewayKey(ctx context.Context, q join.Request) (id string, err error) {
	fingerprint := sha256.Sum256(q.Key)
	id = access.MakeID([10]byte(fingerprint[:10]))
	name := GatewayRole + " " + q.Hosts[0]
	return id, s.cfg.CreateGatewayKey(ctx, id, name[:min(len(name), protocol.MaxKeyNameLength)])
}
