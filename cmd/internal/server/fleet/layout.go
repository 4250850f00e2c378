package fleet

import (
	"context"
	"errors"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/recovery/giveup"
	"github.com/ashlar/ashlar/cmd/internal/server/control"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// ChangeLayout plans a change and applies it at once.
func ChangeLayout(ctx context.Context, a *app.App, c *admin.Client, list []*pb.NodeChange, reason string, show Printer) error {
	plan, err := c.Plan(ctx, list)
	if err != nil {
		return err
	}
	return ApplyLayout(ctx, a, c, plan, reason, false, show)
}

// ApplyLayout applies a plan, and warns of its risks.
func ApplyLayout(ctx context.Context, a *app.App, c *admin.Client, plan *pb.LayoutPlanAnswer, reason string, acceptZoneLoss bool, show Printer) error {
	noteRedundancy := WatchRedundancy(ctx, a, c)
	var resp *pb.LayoutApplyAnswer
	var err error
	if acceptZoneLoss {
		resp, err = c.ApplyAcceptingZoneLoss(ctx, plan, reason)
	} else {
		resp, err = ApplyOrSwap(ctx, a, c, plan, reason)
	}
	if err != nil {
		return err
	}
	defer noteRedundancy()
	for _, risk := range plan.GetSpaceRisks() {
		a.Screen.Notef("%s", risk)
	}
	return show.Applied(plan, resp)
}

// ApplyOrSwap applies a plan. If object lock forbids that, it asks the servers on this machine, which may swap a disk.
func ApplyOrSwap(ctx context.Context, a *app.App, c *admin.Client, plan *pb.LayoutPlanAnswer, reason string) (*pb.LayoutApplyAnswer, error) {
	resp, err := c.Apply(ctx, plan, reason)
	if protocol.KindOf(err) == protocol.Locked {
		return swapHere(ctx, a, giveup.Swap{Plan: plan, Reason: reason}, err)
	}
	return resp, err
}

// swapHere sends q to the servers on this machine. It returns refusal if object lock stops them too.
func swapHere(ctx context.Context, a *app.App, q giveup.Swap, refusal error) (resp *pb.LayoutApplyAnswer, _ error) {
	for _, login := range a.LocalServers() {
		err := control.Call(ctx, login, giveup.PathSwap, q, &resp)
		if err == nil {
			a.Screen.Notef("ashlar: object lock forbids lowering the replication factor or the write quorum. This change went past it, as the swap of a disk, " +
				"so locked versions are now kept as they were before the new disk came; the audit log has it")
		}
		if !errors.Is(err, control.ErrNoServer) && protocol.KindOf(err) != protocol.Locked {
			return resp, err
		}
	}
	return nil, refusal
}

// NoteLowerRedundancy warns that the replication factor or the write quorum has decreased.
func NoteLowerRedundancy(a *app.App, before, after *pb.RedundancySettings) {
	switch was, is := before.GetRedundancy(), after.GetRedundancy(); {
	case is == 1 && was > 1:
		a.Screen.Notef("the replication factor fell from %d to 1: each block is kept on one disk only, and is lost with that disk", was)
		return
	case is < was:
		a.Screen.Notef("the replication factor fell from %d to %d", was, is)
	}
	if after.GetQuorum() == 1 && before.GetQuorum() > 1 {
		a.Screen.Notef("the write quorum fell from %d to 1: a write is acknowledged as soon as one disk has it", before.GetQuorum())
	}
}

// WatchRedundancy returns a function that prints a warning if an automatic replication factor or quorum has decreased
// since this call. That function prints nothing if the settings cannot be read.
func WatchRedundancy(ctx context.Context, a *app.App, c *admin.Client) (note func()) {
	before, err := c.SetRedundancy(ctx, &pb.ClusterSetRequest{})
	return func() {
		if err != nil {
			return
		}
		if after, err := c.SetRedundancy(ctx, &pb.ClusterSetRequest{}); err == nil {
			NoteLowerRedundancy(a, before.GetAfter(), after.GetAfter())
		}
	}
}
