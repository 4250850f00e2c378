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

// planRedundancy joins the steps for a bucket's copies and code, so that its objects are converted once, and asks the
// cluster for the plan of that change.
func (w wantedBucket) planRedundancy(ctx context.Context, b bucket, p *Plan) error {
	isRedundancy := func(s step) bool { return s.changes[0].Setting == "copies" || s.changes[0].Setting == "code" }
	at := slices.IndexFunc(p.steps, isRedundancy)
	if at < 0 {
		return nil
	}
	var change client.BucketChange
	var joined step
	for _, s := range slices.DeleteFunc(slices.Clone(p.steps), func(s step) bool { return !isRedundancy(s) }) {
		c := s.changes[0]
		setting, _ := bucketsetting.Find(c.Setting)
		if err := setting.ParseFlag(c.New, &change); err != nil {
			return err
		}
		joined.changes = append(joined.changes, c)
	}
	accepted := change
	accepted.AcceptLessRedundancy = true
	judge := func(ctx context.Context, p *Plan) (refusal string, err error) {
		if used, err := b.client.Usage(ctx, w.name); err == nil && used.Total.Bytes == 0 {
			return "", nil // A leader that is not upgraded yet has no plans, and an empty bucket needs none.
		}
		plan, err := b.client.PlanRedundancy(ctx, w.name, accepted)
		return p.judgeRedundancy(plan, err, "ashlar bucket set "+w.name+flagsOf(joined.changes))
	}
	joined.run = func(ctx context.Context, _ *Result) error {
		err := b.Change(ctx, change)
		if err == nil {
			return nil
		}
		// Objects may have arrived since the plan, or an earlier step has raised the cluster's factor. The next plan
		// then has the refusal, and a server starts with a warning.
		if refusal, _ := judge(ctx, &Plan{}); refusal != "" {
			return protocol.Errorf(protocol.Changed, "%s", refusal)
		}
		return err
	}
	p.steps = slices.Insert(slices.DeleteFunc(p.steps, isRedundancy), at, joined)
	if slices.ContainsFunc(joined.changes, isRefused) {
		return nil
	}
	refusal, err := judge(ctx, p)
	joined.changes[len(joined.changes)-1].Refused = refusal
	return err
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
	switch protocol.KindOf(err) {
	case protocol.NotFound:
		return "the leader cannot plan this change; upgrade all metaservers first", nil
	case protocol.Full, protocol.Unsupported:
		return protocol.AsError(err).Detail, nil
	}
	switch {
	case err != nil:
		return "", err
	case plan.GetSurvivesAfter() < plan.GetSurvivesBefore():
		return fmt.Sprintf("%s; to do that on purpose, run `%s --accept-less-redundancy`", plan.GetText(), command), nil
	case plan.GetText() != "":
		p.Warnings = append(p.Warnings, plan.GetText())
	}
	return "", nil
}
