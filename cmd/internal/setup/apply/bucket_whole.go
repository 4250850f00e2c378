package apply

import (
	"context"
	"slices"

	"github.com/ashlar/ashlar/protocol"
)

// joinSteps returns one step that runs these in their order.
func joinSteps(steps []step) (joined step) {
	for _, s := range steps {
		joined.changes = append(joined.changes, s.changes...)
	}
	joined.run = func(ctx context.Context, r *Result) error {
		for _, s := range steps {
			if err := s.run(ctx, r); err != nil {
				return err
			}
		}
		return nil
	}
	return joined
}

// listRunnable returns the steps that are not refused. Those of one bucket become one step, which sends one request.
func (p *Plan) listRunnable() (steps []step) {
	rest := slices.DeleteFunc(slices.Clone(p.steps), func(s step) bool { return slices.ContainsFunc(s.changes, isRefused) })
	for len(rest) > 0 {
		s, count := rest[0], 1
		if b := s.bucket; b != nil {
			for count < len(rest) && rest[count].bucket == b {
				count++
			}
			s = b.sendAfter(joinSteps(rest[:count]))
		}
		steps = append(steps, s)
		rest = rest[count:]
	}
	return steps
}

// sendAfter returns a step that runs drafting, and then sends the bucket's draft.
func (b *bucket) sendAfter(drafting step) step {
	send := b.Change
	if isCreation := drafting.changes[0].Setting == ""; isCreation {
		send = b.CreateWith
	}
	return step{changes: drafting.changes, bucket: b, run: func(ctx context.Context, r *Result) error {
		if err := drafting.run(ctx, r); err != nil {
			return err
		}
		err := send(ctx, *b.draft)
		if err == nil {
			return nil
		}
		// Objects may have arrived since the plan, or an earlier step has raised the cluster's factor. The next plan
		// then has the refusal, and a server starts with a warning.
		if refusal, _ := b.judgeRedundancy(ctx, &Plan{}, drafting.changes); refusal != "" {
			return protocol.Errorf(protocol.Changed, "%s", refusal)
		}
		return err
	}}
}
