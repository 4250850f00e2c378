package cluster

import (
	"fmt"

	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/cmd/internal/recovery/giveup"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// The console never accepts data loss. It shows the cost, and leaves the rest to the command.

func replaceDisk(r *web.Request) error {
	id, err := report.ParseNode(r.PathValue("node"))
	if err != nil {
		return err
	}
	result, err := giveup.Node(r.Context(), r.Direct, id, false)
	if err != nil {
		return explainRefusal(result, err)
	}
	return r.Done(nodeURL(id), fmt.Sprint("Removed node ", id))
}

func replaceMachine(r *web.Request) error {
	id, err := report.ParseNode(r.PathValue("node"))
	if err != nil {
		return err
	}
	n, err := report.FindNode(r.Context(), r.Admin, id)
	if err != nil {
		return err
	}
	result, err := giveup.Machines(r.Context(), r.Direct, []string{n.MachineName()}, false)
	if err != nil {
		return explainRefusal(result, err)
	}
	return r.Done("/cluster/add", "Removed the lost machine. Add its replacement.")
}

// explainRefusal leaves out the table of buckets, which an error page cannot show.
func explainRefusal(result giveup.Result, err error) error {
	if result.DamagedObjects+result.UnreachableObjects == 0 {
		return err
	}
	return protocol.Errorf(protocol.PreconditionFailed,
		"nothing was done, because %s cannot be read from the nodes that respond. Bring back every disk and machine that you can. "+
			"`ashlar scrub damaged` lists the objects, and `ashlar doctor` shows the next step",
		text.Count(result.DamagedObjects+result.UnreachableObjects, "object"))
}
