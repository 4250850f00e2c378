package findings

import (
	"fmt"
	"slices"

	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// WhyCodeDoesNotFit says why new buckets are replicated although an erasure code is configured for them. It returns ""
// if they get the configured redundancy.
func WhyCodeDoesNotFit(asked *pb.NewBuckets, status *pb.ClusterStatus) string {
	code := protocol.Code(asked.GetCode())
	if asked.GetAutoCode() {
		if findAutoCode(status) == 0 {
			return "no erasure code on these blockservers tolerates as many failures as replication in less space"
		}
		return ""
	}
	if code == 0 {
		return ""
	}
	switch fit := FitOf(code, status.GetNodes()); {
	case fit.Nodes < code.Pieces():
		return fmt.Sprintf("the erasure code %s needs %d blockservers, and the layout has %d", code, code.Pieces(), fit.Nodes)
	case fit.LosesZone():
		return fmt.Sprintf("the erasure code %s would not survive the loss of one of the %d zones", code, fit.Zones)
	}
	return ""
}

// findAutoCode returns the erasure code that the setting "auto" selects for the cluster's nodes, or 0 if none fits.
func findAutoCode(status *pb.ClusterStatus) protocol.Code {
	var placing state.Placing
	for _, n := range status.GetNodes() {
		placing.Nodes = append(placing.Nodes, &record.Node{State: n.GetState(), Zone: n.GetZone()})
	}
	code, _ := placing.CheapestWriteCode(status.GetRedundancy())
	return code
}

// judgeNewBuckets reports a default erasure code that is not in effect. With auto this is only a note, because the
// operator has asked for the best code that the nodes allow.
func (j *judge) judgeNewBuckets() {
	asked := j.Status.GetNewBuckets()
	severity, code, next := pb.Finding_WARNING, protocol.Code(asked.GetCode()), "add disks or machines, or choose another --code for `ashlar cluster set` and `ashlar server`"
	if asked.GetAutoCode() {
		severity, code, next = pb.Finding_NOTE, findAutoCode(j.Status), "add disks or machines"
	}
	why := WhyCodeDoesNotFit(asked, j.Status)
	isUsed := slices.ContainsFunc(j.Codes, func(use *pb.CodeUse) bool { return use.GetCode() == uint32(code) })
	if why == "" && code != 0 && !isUsed && len(j.Codes) >= protocol.MaxCodes {
		why, next = fmt.Sprintf("%d other erasure codes than %s are in use, which is the limit",
			len(j.Codes), code), "choose one of them with `ashlar cluster set --code`"
	}
	if why != "" {
		later := advice.Read("buckets that are created meanwhile keep their copies until you give them --code and `--code-writes on` with `ashlar bucket set`")
		f := j.add(advice.CodeNotInForce, "", steps{advice.Read(next), later}, "new buckets get copies, because %s", why)
		f.Severity = severity
	}
}
