package minioimport

import (
	"context"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/cmd/internal/setup/apply"
)

func (r *run) recall(ctx context.Context) (err error) {
	source := apply.Source{Overwrites: r.Overwrite}
	if r.Source != "" {
		source.Name = "import of " + r.Source + " for " + r.result.Owner
	}
	r.memory, err = apply.Recall(ctx, r.Client, source)
	return err
}

func (r *run) entryOf(x *item) apply.Entry {
	return apply.Entry{Kind: x.kind(), Owner: r.result.Owner, Name: strings.ToLower(x.want.Name)}
}

// endRemoved disables the users, groups and keys that the source has had in an earlier run, and no longer has.
func (r *run) endRemoved(ctx context.Context) error {
	// A run without the name of root leaves out its user and its service accounts, which MinIO still has.
	isImported := map[apply.Entry]bool{{Kind: "user", Owner: r.result.Owner, Name: rootName}: false}
	for id := range r.plan.archive.serviceAccounts {
		isImported[apply.Entry{Kind: "key", Name: id}] = false
	}
	for _, x := range slices.Concat(r.plan.policies, r.plan.groups, r.plan.users) {
		isImported[r.entryOf(x)] = !x.failed
		for _, k := range x.keys {
			isImported[apply.Entry{Kind: "key", Name: k.id}] = !x.failed && !k.failed
		}
	}
	changes, err := r.memory.EndRemoved(ctx, r.Client, isImported, r.DryRun)
	if err != nil {
		return err
	}
	reported := map[apply.Entry]bool{}
	for _, c := range changes {
		reported[apply.Entry{Kind: c.Kind, Name: c.Name}] = true
		if c.Refused != "" {
			r.plan.leaveOut(c.Kind, c.Name, "is no longer in MinIO, and stays valid: "+c.Refused)
		} else {
			r.plan.warn(c.Kind, c.Name, "is no longer in MinIO, so the import disables it")
		}
	}
	r.warnOfLeftovers(reported)
	return nil
}
