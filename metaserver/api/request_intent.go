package api

import (
	"context"

	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// The checks of this file refuse requests that are well formed but cannot mean what their sender
// intends. They are not in state.Validate, because apply calls that function too, and it must accept
// every command that an existing log contains.

func checkCommitCondition(ctx context.Context, q *pb.CommitRequest) error {
	return checkCondition(ctx, q.GetPrecondition())
}

func checkDeleteConditions(ctx context.Context, q *pb.DeleteRequest) error {
	for _, item := range q.GetItems() {
		if err := checkCondition(ctx, item.GetPrecondition()); err != nil {
			return err
		}
	}
	return nil
}

// checkUndeleteCondition validates the precondition of an undelete. An empty precondition is valid here: it allows
// replacing a live object, which an absent precondition does not.
func checkUndeleteCondition(_ context.Context, q *pb.UndeleteRequest) error {
	return checkConditionVersion(q.GetPrecondition())
}

func checkGrace(_ context.Context, q *pb.WorkSetRequest) error {
	if q.GetGraceMs() > protocol.MaxGraceMs {
		return invalidArgument("the grace period must be at most %d ms, which is 292 years, not %d ms", uint64(protocol.MaxGraceMs), q.GetGraceMs())
	}
	return nil
}

func checkNodeListLevel(_ context.Context, q *pb.NodeListRequest) error {
	return checkLevel(q.GetLevel())
}

func checkAuditKinds(_ context.Context, q *pb.AuditRequest) error {
	for _, kind := range q.GetKinds() {
		if pb.AuditKind_name[int32(kind)] == "" {
			return invalidArgument("the audit log has no kind %d", kind)
		}
	}
	return nil
}

// checkCondition refuses a precondition without a kind, which would change the object
// unconditionally. JSON can state the kind NONE. In protobuf, NONE looks the same as no
// kind, so the whole precondition must be left out instead.
func checkCondition(ctx context.Context, p *pb.Precondition) error {
	if p != nil && p.GetKind() == pb.Precondition_NONE && !rpc.IsJSON(ctx) {
		return invalidArgument("the precondition has no kind; use IF_ABSENT or IF_VERSION, or leave the precondition out")
	}
	return checkConditionVersion(p)
}

// checkConditionVersion refuses a version that the precondition's kind ignores.
func checkConditionVersion(p *pb.Precondition) error {
	if p.GetKind() != pb.Precondition_IF_VERSION && !pbversion.From(p.GetVersion()).IsZero() {
		return invalidArgument("a precondition with a version must have the kind IF_VERSION, not %s", p.GetKind())
	}
	return nil
}
