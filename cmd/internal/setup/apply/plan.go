package apply

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/minio/movemark"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// maxTries is how many times a run may plan and apply its changes when concurrent changes interfere.
	maxTries   = 20
	retryPause = 50 * time.Millisecond
)

// Change is one difference between the cluster and the file.
type Change struct {
	// Kind is cluster, webhook, bucket, key, owner, or a kind of identity. Name is empty for the cluster, and ID is that of a key.
	Kind string `json:"kind"`
	Name string `json:"name,omitempty"`
	ID   string `json:"id,omitempty"`
	// Setting names the changed setting. It is empty if the change creates the bucket, key or other resource.
	Setting string `json:"setting,omitempty"`
	Old     string `json:"old,omitempty"`
	New     string `json:"new,omitempty"`
	// Refused says why the change is not made, and how to make it on purpose.
	Refused string `json:"refused,omitempty"`
}

// String describes the change in one line.
func (c Change) String() string {
	line := strings.TrimSpace(c.Kind + " " + text.SafeName(c.Name))
	switch {
	case c.Setting != "":
		line += fmt.Sprintf(": %s: %s -> %s", c.Setting, text.SafeName(c.Old), text.SafeName(c.New))
	case c.ID != "":
		line += ": create with the id " + c.ID
	default:
		line += ": create"
	}
	if c.Refused != "" {
		line += ": refused: " + c.Refused
	}
	return line
}

// Secret is an access key with its newly generated secret, which cannot be retrieved later.
type Secret struct {
	Name   string `json:"name"`
	ID     string `json:"id"`
	Secret string `json:"secret"`
}

// Result records what a run has done, even if it ended with an error.
type Result struct {
	Changes  []Change
	Warnings []string
	Secrets  []Secret
	// Skipped are the changes that Ensure has not made, because they were refused.
	Skipped []Change
}

// Plan is what must change so that the cluster is as a Setup says.
type Plan struct {
	Warnings []string
	steps    []step
	// skipsRefused makes Run warn of an entry that the metaservers refuse (see maySkip), and skip its remaining steps.
	skipsRefused bool
	// withholds is set if an old line is not applied. The cluster may then refuse a new line that depends on it.
	withholds bool

	// old has the lines of declared that are not new, each with the reason.
	memory   *Memory
	declared declaration
	old      map[line]string
	// isMistaken is set if removals are refused because the source seems to be the wrong one.
	isMistaken bool
}

// step is one action of a plan, with the changes that the action makes.
type step struct {
	run     func(context.Context, *Result) error
	changes []Change
	// bucket is set if run only adds to the draft of this bucket.
	bucket *bucket
	// ends is the line whose removal this step carries out, if any.
	ends line
}

func (p *Plan) add(run func(context.Context, *Result) error, changes ...Change) {
	p.steps = append(p.steps, step{run: run, changes: changes})
}

// refuse marks the matching changes as refused, for the given reason.
func (p *Plan) refuse(matches func(Change) bool, reason string) {
	for _, s := range p.steps {
		for i, c := range s.changes {
			if matches(c) {
				s.changes[i].Refused = reason
			}
		}
	}
}

// refusesCreation reports whether the creation of the identity with this kind and name is refused.
func (p *Plan) refusesCreation(kind, name string) bool {
	isCreation := func(c Change) bool {
		return isRefused(c) && c.Kind == kind && c.Setting == "" && strings.EqualFold(c.Name, name)
	}
	return name != "" && slices.ContainsFunc(p.steps, func(s step) bool { return slices.ContainsFunc(s.changes, isCreation) })
}

func isRefused(c Change) bool { return c.Refused != "" }

// Changes returns all changes in their order, also the refused ones.
func (p *Plan) Changes() (changes []Change) {
	for _, s := range p.steps {
		changes = append(changes, s.changes...)
	}
	return changes
}

// Check returns PreconditionFailed if a change is refused.
func (p *Plan) Check() error {
	changes := p.Changes()
	if at := slices.IndexFunc(changes, isRefused); at >= 0 {
		return protocol.Errorf(protocol.PreconditionFailed, "%s", changes[at])
	}
	return nil
}

// compare adds a step to p for each difference between the cluster and s.
func (s *Setup) compare(ctx context.Context, p *Plan, c *client.Client) error {
	if err := planCluster(ctx, p, c, s.cluster); err != nil {
		return err
	}
	if err := planWebhooks(ctx, p, c, s.webhooks); err != nil {
		return err
	}
	lowering, err := s.planLimits(ctx, p, c)
	if err != nil {
		return err
	}
	if err := planBuckets(ctx, p, c, s.buckets); err != nil {
		return err
	}
	p.steps = append(p.steps, lowering...)
	for _, w := range s.identities {
		if err := w.plan(ctx, p, s, c); err != nil {
			return err
		}
	}
	// Revocations come last, because the run itself may use such a key.
	for _, isRevoked := range []bool{false, true} {
		for _, k := range s.keys {
			if k.isRevoked != isRevoked {
				continue
			}
			if !k.isRevoked && p.refusesCreation("user", k.user) {
				p.add(nil, Change{Kind: "key", Name: k.name, Refused: "its user cannot be created"})
			} else if err := k.plan(ctx, p, s, c); err != nil {
				return err
			}
		}
	}
	return nil
}

// Run makes the changes that are not refused, and adds them to r. It returns Changed if the plan is out of date.
func (p *Plan) Run(ctx context.Context, r *Result) error {
	for _, s := range p.listRunnable() {
		if slices.ContainsFunc(s.changes, isRefused) { // An earlier step of its entry has failed.
			continue
		}
		switch err := s.run(ctx, r); {
		case p.skipsRefused && p.maySkip(s, err):
			isOfEntry := func(c Change) bool {
				return c.Kind == s.changes[0].Kind && c.Name == s.changes[0].Name && !isRefused(c)
			}
			p.refuse(isOfEntry, protocol.AsError(err).Detail)
			s.changes[0].Refused = protocol.AsError(err).Detail
			r.Warnings = append(r.Warnings, s.changes[0].String())
		case err != nil && s.bucket != nil && len(s.changes) > 1:
			return fmt.Errorf("bucket %s: %w", s.bucket.name, err)
		case err != nil:
			return fmt.Errorf("%s: %w", s.changes[0], err)
		default:
			r.Changes = append(r.Changes, s.changes...)
		}
	}
	return nil
}

// maySkip reports whether a server starts although a step has failed with err.
func (p *Plan) maySkip(s step, err error) bool {
	if err == nil {
		return false
	}
	if s.bucket != nil && protocol.KindOf(err) == protocol.PreconditionFailed {
		return true
	}
	refusals := []protocol.Kind{protocol.InvalidArgument, protocol.PreconditionFailed, protocol.Unauthorized, protocol.NotFound, protocol.Conflict}
	dependsOnPast := p.withholds || s.ends != line{}
	return protocol.KindOf(err) == protocol.QuotaExceeded || movemark.IsRefusal(err) || dependsOnPast && slices.Contains(refusals, protocol.KindOf(err))
}

// Apply brings the cluster to the desired state s. If any change is refused, it makes none, and returns the error of
// Plan.Check.
func (s *Setup) Apply(ctx context.Context, c *client.Client) (Result, error) {
	return s.converge(ctx, c, (*Plan).Check)
}

// Ensure is the variant of Apply for server startup. The server must start even after an operator has revoked a key or
// changed a setting, or a tenant has filled its quota, so a refused change is a warning. The server passes it on to [Record].
func (s *Setup) Ensure(ctx context.Context, c *client.Client) (Result, error) {
	return s.converge(ctx, c, func(p *Plan) error {
		p.skipsRefused = true
		for _, change := range p.Changes() {
			if isRefused(change) {
				p.Warnings = append(p.Warnings, change.String())
			}
		}
		return nil
	})
}

// converge repeats planning and running until no concurrent change interferes. admit checks each plan before it runs.
func (s *Setup) converge(ctx context.Context, c *client.Client, admit func(*Plan) error) (r Result, err error) {
	for try := 1; ; try++ {
		var p *Plan
		if p, err = s.Plan(ctx, c); err == nil {
			err = admit(p)
		}
		if err == nil {
			for _, warning := range p.Warnings {
				if !slices.Contains(r.Warnings, warning) {
					r.Warnings = append(r.Warnings, warning)
				}
			}
			err = p.runAndRemember(ctx, c, &r)
			r.Skipped = slices.DeleteFunc(p.Changes(), func(c Change) bool { return !isRefused(c) })
		}
		if protocol.KindOf(err) != protocol.Changed || try == maxTries {
			return r, err
		}
		if !sleep.For(ctx, time.Duration(try)*retryPause) {
			return r, ctx.Err()
		}
	}
}
