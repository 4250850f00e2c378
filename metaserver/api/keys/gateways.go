package keys

import (
	"context"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

func makeGatewayGrants() []*pb.Grant { return []*pb.Grant{{Verbs: uint32(access.Gateway)}} }

// CreateOfGateway adds the key of a gateway that joins or returns. It has only the grant gateway.
func (v *Verbs) CreateOfGateway(ctx context.Context, id, name string) error {
	q := &pb.KeyCreateRequest{Id: id, Name: name, Grants: makeGatewayGrants()}
	_, err := v.create(ctx, q, &record.PutKey{OfGateway: true})
	return err
}

// RemoveOfGateway removes such a key until its gateway returns. It fails with NotFound for any other key, and for one
// whose row is too old to say that it is a gateway's.
func (v *Verbs) RemoveOfGateway(ctx context.Context, id string) error {
	_, err := v.cfg.Propose(ctx, &record.Command{Body: &record.Command_RemoveKey{RemoveKey: &record.RemoveKey{Id: id, MayReturn: true}}})
	return err
}

// FindGone describes the key of a gateway that is gone and can still get it back. It returns nil for any other id. It reads
// this server's own state.
func (v *Verbs) FindGone(ctx context.Context, id string) (info *pb.KeyInfo, err error) {
	err = v.read(ctx, pb.Level_LEVEL_STALE, func(r state.Reader, _ *record.Cluster, now state.KeyTimes) error {
		info, err = describeGone(r, id, now)
		return err
	})
	return info, err
}

func describeGone(r state.Reader, id string, now state.KeyTimes) (*pb.KeyInfo, error) {
	gone, err := state.FindGoneKey(r, id)
	if gone == nil || now.UnixMs >= gone.EndsUnixMs {
		return nil, err
	}
	gone.Grants, gone.Inactive = makeGatewayGrants(), true
	return gone, err
}
