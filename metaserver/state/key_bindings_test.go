package state_test

import (
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/pb"
)

func sampleBindings() []*record.Command {
	bindings := &pb.Bindings{Buckets: []*pb.Binding{{Bucket: "backups", Owner: "shop"}}}
	return []*record.Command{{Body: &record.Command_BindKey{BindKey: &record.BindKey{Id: "app", Bindings: bindings}}}}
}
