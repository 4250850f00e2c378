package api

import (
	"strings"

	"github.com/ashlar/ashlar/internal/health/setuprecord"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// maxSetupRecords bounds the machines whose setups are reported at once.
const maxSetupRecords = 256

// readSetupRecords returns the differences between the cluster and the setups of its servers, by the name of the machine.
func readSetupRecords(r state.Reader, _ struct{}) (map[string][]setuprecord.Difference, error) {
	page, err := state.ListObjects(r, &pb.ListRequest{Bucket: protocol.GatewayBucket, Prefix: setuprecord.Prefix, Limit: maxSetupRecords})
	all := map[string][]setuprecord.Difference{}
	for _, o := range page.GetObjects() {
		for _, m := range o.GetUserMetadata() {
			if m.GetKey() == setuprecord.Key {
				all[strings.TrimPrefix(o.GetName(), setuprecord.Prefix)] = setuprecord.Decode(m.GetValue())
			}
		}
	}
	return all, err
}
