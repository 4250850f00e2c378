package s3

import (
	"context"
	"slices"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/protocol/lifecycle"
)

// A version keeps its age for lifecycle rules if MinIO would have deleted it on the same day: in a move, and in an import into a
// bucket that has or gets the source's rules. Any other import may be a restore, whose objects must not expire at once.

// decideOnAges sets b.keepsAges for an import that is no move.
func (b *bucketImport) decideOnAges(ctx context.Context, settings []importedSetting) error {
	at := slices.IndexFunc(settings, func(s importedSetting) bool { return s.BucketProperty == carry.Lifecycle })
	if at < 0 || len(settings[at].value) == 0 || !b.writes() || b.sourceTime().IsZero() {
		return nil
	}
	rules := settings[at]
	decoded, _, err := lifecycle.Decode(rules.value)
	if err != nil || b.versioning != client.VersioningOff && countsOwnMarkers(decoded) {
		return err
	}
	own, err := b.readOwnSetting(ctx, carry.Lifecycle)
	getsRules := len(own) == 0 && !b.memory.Shared && b.memory.Brought[rules.Name] == ""
	b.keepsAges = getsRules || rules.hash(own) == rules.hash(rules.value)
	return err
}

// countsOwnMarkers reports whether rules both hide objects by age and keep a number of versions. If they hid an object before an
// import has brought its last version or marker, their own marker would count too, and one version more would expire than in MinIO.
func countsOwnMarkers(c lifecycle.Config) bool {
	hides := func(r lifecycle.Rule) bool { return !r.Disabled && r.Days > 0 }
	counts := func(r lifecycle.Rule) bool { return !r.Disabled && r.NewerVersions > 0 }
	return slices.ContainsFunc(c.Rules, hides) && slices.ContainsFunc(c.Rules, counts)
}

// sourceTime returns a time that MinIO has reached, and zero for other sources.
func (b *bucketImport) sourceTime() time.Time {
	if !b.store.IsMinIO() {
		return time.Time{}
	}
	return b.store.Reached()
}

// reportedTime returns client.CursorMove.SourceTime. A move reports it only at its start, since the cluster counts on from there.
func (b *bucketImport) reportedTime() time.Time {
	beginsMove := b.Move != nil && b.OnlySettings
	if !beginsMove && !b.keepsAges {
		return time.Time{}
	}
	return b.sourceTime()
}

// dateOfRules returns when imported rules count as sent. A clock that is ahead of MinIO's must not make their dates pass early.
func (b *bucketImport) dateOfRules() time.Time {
	now := time.Now()
	if reached := b.sourceTime(); !reached.IsZero() && reached.Before(now) {
		return reached
	}
	return now
}
