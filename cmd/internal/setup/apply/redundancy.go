package apply

import (
	"context"
	"fmt"
	"slices"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/setup/bucketsetting"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// planRedundancy joins the steps for a bucket's copies and code, so that they are refused together, and asks the cluster
// for the plan of that change.
func (w wantedBucket) planRedundancy(ctx context.Context, b bucket, p *Plan) error {
	isRedundancy := func(s step) bool { return changesRedundancy(s.changes[0]) }
	at := slices.IndexFunc(p.steps, isRedundancy)
	if at < 0 {
		return nil
	}
	joined := joinSteps(slices.DeleteFunc(slices.Clone(p.steps), func(s step) bool { return !isRedundancy(s) }))
	p.steps = slices.Insert(slices.DeleteFunc(p.steps, isRedundancy), at, joined)
	if slices.ContainsFunc(joined.changes, isRefused) {
		return nil
	}
	refusal, err := b.judgeRedundancy(ctx, p, joinSteps(p.steps).changes)
	joined.changes[len(joined.changes)-1].Refused = refusal
	return err
}

func changesRedundancy(c Change) bool { return c.Setting == "copies" || c.Setting == "code" }

// judgeRedundancy is Plan.judgeRedundancy for those of changes that set the bucket's copies, code or coding of writes.
func (b bucket) judgeRedundancy(ctx context.Context, p *Plan, changes []Change) (refusal string, err error) {
	changes = slices.DeleteFunc(slices.Clone(changes), func(c Change) bool { return !changesRedundancy(c) && c.Setting != "code-writes" })
	accepted := client.BucketChange{AcceptLessRedundancy: true}
	for _, c := range changes {
		setting, _ := bucketsetting.Find(c.Setting)
		if err := setting.ParseFlag(c.New, &accepted); err != nil {
			return "", err
		}
	}
	plan, err := b.client.PlanRedundancy(ctx, b.name, accepted)
	return p.judgeRedundancy(plan, err, "ashlar bucket set "+b.name+flagsOf(changes))
}

// flagsOf returns the flags of the command that makes these changes, each after a space.
func flagsOf(changes []Change) (flags string) {
	for _, c := range changes {
		flags += fmt.Sprintf(" --%s %s", c.Setting, c.New)
	}
	return flags
}

// judgeRedundancy shows the plan of a change of redundancy, or returns why a setup file must not make the change.
func (p *Plan) judgeRedundancy(plan *pb.RedundancyPlan, err error, command string) (refusal string, _ error) {
	switch kind := protocol.KindOf(err); {
	case kind == protocol.Full, kind == protocol.Unsupported:
		return protocol.AsError(err).Detail, nil
	case err != nil:
		return "", err
	case plan.Weakens():
		return fmt.Sprintf("%s; to do that on purpose, run `%s --accept-less-redundancy`", plan.GetText(), command), nil
	case plan.GetText() != "":
		p.Warnings = append(p.Warnings, plan.GetText())
	}
	return "", nil
}
