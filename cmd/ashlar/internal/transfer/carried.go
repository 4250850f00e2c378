package transfer

import (
	"context"
	"slices"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/carry"
)

// CopyObject copies one object, or moves it if path is carry.Move. It also returns what the source has and the new
// version lacks, as far as the client may read both.
func CopyObject(ctx context.Context, c *client.Client, path *carry.Path, from client.Source, bucket, name string, opts ...client.Option) (client.Object, []*carry.VersionProperty, error) {
	do := c.Copy
	if path == carry.Move {
		do = c.Move
	}
	// If this fails permanently, so does the copy, and with the better message.
	source, _ := c.Stat(ctx, from.Bucket, from.Name, client.WithVersionID(from.VersionID), client.At(from.At))
	if !from.At.IsZero() && source.VersionID != "" { // A read of the past shows no lock.
		current, _ := c.Stat(ctx, from.Bucket, from.Name, client.WithVersionID(source.VersionID))
		source.Lock, source.LockHidden = current.Lock, current.LockHidden
	}
	made, err := do(ctx, from, bucket, name, opts...)
	atRisk := slices.DeleteFunc(path.Version.With(carry.Conditional, carry.LeftOut), func(p *carry.VersionProperty) bool { return !p.Has(source) && !hides(source, p) })
	if err != nil || len(atRisk) == 0 {
		return made, nil, err
	}
	target, err := c.Stat(ctx, bucket, name, client.IfVersion(made.Version))
	return made, slices.DeleteFunc(atRisk, func(p *carry.VersionProperty) bool {
		if err != nil { // The key may not read the copy, or that was replaced. Only the verdict is known.
			return path.Version[p].Fate != carry.LeftOut
		}
		if hides(source, p) { // A copy never gets the lock of its source.
			return p == carry.ACL && (target.ACLHidden || p.Has(target))
		}
		return p.Same(source, target)
	}), nil
}

// hides reports whether o has a property that the key may not read. A hidden lock counts as a retention.
func hides(o client.Object, p *carry.VersionProperty) bool {
	return p == carry.ACL && o.ACLHidden || p == carry.Retention && o.LockHidden && o.Lock == client.Lock{}
}
