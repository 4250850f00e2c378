package restore

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/internal/copy/export"
	"github.com/ashlar/ashlar/cmd/internal/copy/replicate"
	"github.com/ashlar/ashlar/protocol"
)

// An earlier run has the rights of its time. The later runs show which of them the source has taken away since.

// checkOldKeys names the keys and identities that a later run lacks or has changed, and refuses them unless they are accepted.
func (cfg Config) checkOldKeys(ctx context.Context, keys []byte) error {
	newest := cfg.Run
	for _, run := range cfg.Export.Runs() {
		if run.Identities != nil {
			newest = run
		}
	}
	var changes []string
	later, err := cfg.Export.Identities(ctx, newest)
	if isDamage(err) {
		changes, err = []string{fmt.Sprintf("cannot tell which keys were revoked: %v", err)}, nil
	} else if err == nil {
		changes, err = replicate.CompareIdentities(keys, later)
	}
	for _, change := range changes {
		cfg.Problem(s3.ImportProblem{What: fmt.Sprintf("between runs %d and %d: %s", cfg.Run.Number, newest.Number, change), Warning: true})
	}
	if len(changes) > 0 && !cfg.AcceptOldKeys {
		return protocol.Errorf(protocol.PreconditionFailed, "run %d may bring back keys or rights that were revoked before run %d, so nothing was imported; "+
			"leave out --keys, or add --accept-old-keys and repeat the listed changes before clients connect", cfg.Run.Number, newest.Number)
	}
	return err
}

// warnOfOldAccess names the access settings of the chosen buckets that the latest run has changed.
func (cfg Config) warnOfOldAccess(ctx context.Context, chosen []*bucket) {
	runs := cfg.Export.Runs()
	latest := runs[len(runs)-1]
	if latest.Number == cfg.Run.Number {
		return
	}
	buckets, _ := cfg.Export.Buckets(ctx, latest) // Damage to that run may be the reason to import an earlier one.
	for _, b := range chosen {
		i, found := slices.BinarySearchFunc(buckets, b.exported.Name, func(x export.Bucket, name string) int { return strings.Compare(x.Name, name) })
		if !found {
			continue
		}
		then, err := b.exported.Info()
		now, laterErr := buckets[i].Info()
		if err != nil || laterErr != nil {
			continue
		}
		if changed := differingAccess(client.BucketFromWire(then), client.BucketFromWire(now)); len(changed) > 0 {
			b.warn(export.Entry{}, "its %s changed between runs %d and %d; check who has access after the import",
				strings.Join(namesOf(changed), ", "), cfg.Run.Number, latest.Number)
		}
	}
}

func differingAccess(x, y client.Bucket) []*carry.BucketProperty {
	return slices.DeleteFunc(slices.Clone(accessSettings), func(p *carry.BucketProperty) bool { return p.Same(x, y) })
}
