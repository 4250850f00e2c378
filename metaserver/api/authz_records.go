package api

import (
	"strings"

	"github.com/ashlar/ashlar/internal/health/gatewayrecord"
	"github.com/ashlar/ashlar/internal/health/setuprecord"
	"github.com/ashlar/ashlar/internal/minio/movemark"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
)

// A grant can name protocol.GatewayBucket, so that a gateway can run under such a key. The cluster also keeps
// records there, which decide what `ashlar doctor` reports and what a move from MinIO serves. Only their authors may change
// them. The records of exports and of leading slashes are not listed, because such keys write those.
var recordKinds = []struct {
	prefix string
	// isOfGateways admits gateways as well as operators.
	isOfGateways bool
	// isPrivate also bars others from reading.
	isPrivate bool
}{
	{prefix: gatewayrecord.Prefix, isOfGateways: true},
	{prefix: movemark.RecordPrefix},
	{prefix: protocol.MissingReplicaPrefix},
	{prefix: setuprecord.Prefix, isPrivate: true}, // These name the keys of all owners.
}

// guardRecords refuses a request that covers one of the cluster's records, unless the caller may use it.
func (d *decider) guardRecords(q access.Request) error {
	if q.Bucket != protocol.GatewayBucket || !q.Action.IsOnObject() {
		return nil
	}
	sender, reads := d.caller.sender(), q.Action.Verbs()&access.Read != 0
	for _, kind := range recordKinds {
		isInside, encloses := strings.HasPrefix(q.Name, kind.prefix), q.IsPrefix && strings.HasPrefix(kind.prefix, q.Name)
		isPrivateAndRelayed := kind.isPrivate && d.caller.via != nil
		switch {
		case !isInside && !encloses:
		case reads && !kind.isPrivate:
		case kind.isOfGateways && sender.IsGateway():
		case sender.IsOperator() && !isPrivateAndRelayed:
		default:
			return protocol.RefusedGrant.Errorf("%s/%s has records of the cluster, so this request needs an operator", q.Bucket, kind.prefix)
		}
	}
	return nil
}
