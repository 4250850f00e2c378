package replicate

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// The owner, and settings that only protect data, are replicated at once. All others wait in the target bucket's
// pb.Standby until the promotion, though the metaservers enforce the Deny statements and the public access block that
// it holds. A setting that the target's operator has made is kept, so the standby also records which ones are shared:
// the source has had the same value.

const kindStandby = pb.SettingKind_SETTING_KIND_STANDBY

var errSettingsChanged = errors.New("the bucket has changed at one of the sites")

// side is a bucket at one site, with its settings.
type side struct {
	client.Bucket
	info *pb.BucketInfo
	// standby holds the replicated settings that stay inactive until a failover. It is nil if the bucket has none.
	standby *pb.Standby
	// unknown has the settings that the key may not read.
	unknown []pb.SettingKind
}

// followed returns the properties that reach the target, at once or at the promotion.
func followed() []*carry.BucketProperty {
	return carry.Replicate.Bucket.With(carry.Carried, carry.Conditional)
}

func readSide(ctx context.Context, c *client.Client, bucket string) (s side, err error) {
	kinds := []pb.SettingKind{kindStandby}
	for _, p := range followed() {
		if kind := carry.KindOf(p); kind != pb.SettingKind_SETTING_KIND_UNKNOWN {
			kinds = append(kinds, kind)
		}
	}
	if s.info, err = askBucket(ctx, c, bucket, kinds...); errors.Is(err, client.ErrUnauthorized) {
		s.info, s.unknown, err = askEachSetting(ctx, c, bucket, kinds)
	}
	if err != nil {
		return s, err
	}
	s.Bucket = client.BucketFromWire(s.info)
	s.info.Settings = slices.DeleteFunc(s.info.Settings, func(one *pb.BucketSetting) bool { return one.GetKind() == kindStandby })
	if stored, found := s.Setting(kindStandby); found {
		s.standby = &pb.Standby{}
		err = s.standby.UnmarshalVT(stored.Value)
	}
	return s, err
}

func askBucket(ctx context.Context, c *client.Client, bucket string, kinds ...pb.SettingKind) (*pb.BucketInfo, error) {
	var ans pb.BucketGetAnswer
	err := c.Ask(ctx, protocol.PathBucketGet, &pb.BucketGetRequest{Bucket: bucket, Settings: kinds}, &ans)
	return cmp.Or(ans.GetBucket(), &pb.BucketInfo{}), err
}

func askEachSetting(ctx context.Context, c *client.Client, bucket string, kinds []pb.SettingKind) (info *pb.BucketInfo, unknown []pb.SettingKind, err error) {
	if info, err = askBucket(ctx, c, bucket); err != nil {
		return nil, nil, err
	}
	for _, kind := range kinds {
		one, err := askBucket(ctx, c, bucket, kind)
		switch {
		case err == nil:
			info.Settings = append(info.Settings, one.GetSettings()...)
		case !errors.Is(err, client.ErrUnauthorized):
			return nil, nil, err
		case kind != kindStandby:
			unknown = append(unknown, kind)
		}
	}
	return info, unknown, nil
}

// isShared reports whether standby records that both sites have had b's current value of the setting p.
func isShared(standby *pb.Standby, p *carry.BucketProperty, b client.Bucket) bool {
	return slices.ContainsFunc(standby.GetShared(), func(hash []byte) bool { return bytes.Equal(hash, p.Fingerprint(b)) })
}

// refreshSettings replicates the source's settings if they have changed. It runs between reading a page of the change
// feed and applying it, so the target's settings are at least as recent as the events that depend on them.
func (b *bucket) refreshSettings(ctx context.Context) error {
	var source pb.BucketGetAnswer
	if err := b.Source.Ask(ctx, protocol.PathBucketGet, &pb.BucketGetRequest{Bucket: b.name}, &source); err != nil {
		return atSource(err)
	}
	isSame := pbversion.From(source.GetBucket().GetVersion()) == b.settingsVersion && source.GetBucket().GetSlashRule() == b.slashRule
	if err := b.noteEncryption(ctx, source.GetEncryptionRequired()); err != nil || isSame {
		return err
	}
	return b.followSettings(ctx)
}

// followSettings stores the source's bucket settings at the target, inactive until a failover. Settings that only
// protect data are applied at once.
func (b *bucket) followSettings(ctx context.Context) error {
	source, err := readSide(ctx, b.Source, b.name)
	if err != nil {
		return atSource(err)
	}
	if !b.DryRun && source.Created != pbversion.From(b.head.GetSourceBucket()) {
		return errSettingsChanged
	}
	target, err := readSide(ctx, b.Target, b.name)
	if err != nil {
		return err
	}
	next := &pb.Standby{Source: source.info, Unknown: source.unknown}
	for _, p := range followed() {
		wasOurs := b.succeeds || source.standby.GetPromoted() && b.head.GetRejoined() != nil && isShared(source.standby, p, target.Bucket)
		if p.Has(target.Bucket) && (p.Same(source.Bucket, target.Bucket) || isShared(target.standby, p, target.Bucket) || wasOurs) {
			next.Shared = append(next.Shared, p.Fingerprint(target.Bucket))
		}
	}
	change := carry.Change(source.Bucket, b.chooseAtOnce(source, target.Bucket, next)...)
	if change.Owner != nil && !b.DryRun {
		b.log.Info("the bucket gets the owner that it has at the source", "owner", cmp.Or(source.Owner, protocol.DefaultOwner))
	}
	b.endOutdated(&change, source, target.Bucket, next)
	servesDraft := wouldServeDraft(source.Bucket, target.Bucket)
	if servesDraft && carry.Website.Has(target.Bucket) && isShared(next, carry.Website, target.Bucket) { // since an earlier failover
		b.log.Info("the source serves its website from a snapshot, so the website ends here")
		addRemoval(&change, carry.Website)
	}
	fitStandby(next)
	if !b.DryRun {
		if err := b.storeSettings(ctx, target, change, next); err != nil {
			return err
		}
	}
	b.succeeds, b.slashRule = false, source.info.GetSlashRule()
	b.versioned, b.sourceIsThorough = source.Versioning != client.VersioningOff, source.standby.GetThorough()
	if b.settingsVersion = source.Version; len(source.unknown) > 0 {
		b.settingsVersion = client.Version{} // The key may get the right at any time.
	}
	return b.noteSettings(ctx, next, servesDraft)
}

// endOutdated removes the target's settings from an earlier promotion that the source has changed since. They could
// delete objects that the source keeps, or allow what it no longer does.
func (b *bucket) endOutdated(change *client.BucketChange, source side, target client.Bucket, next *pb.Standby) {
	for _, p := range []*carry.BucketProperty{carry.Lifecycle, carry.Policy, carry.BucketACL} {
		isOutdated := p.Has(target) && isShared(next, p, target) && !p.Same(source.Bucket, target)
		if !isOutdated || slices.Contains(source.unknown, carry.KindOf(p)) {
			continue
		}
		b.log.Info("the source has changed a setting, so its earlier value ends here", "setting", p.Name)
		addRemoval(change, p)
	}
}

// chooseAtOnce returns the settings to apply to the target now rather than at a failover, and records in next that both
// sites share their values.
func (b *bucket) chooseAtOnce(source side, target client.Bucket, next *pb.Standby) (chosen []*carry.BucketProperty) {
	if source.ObjectLock && !target.ObjectLock {
		chosen = append(chosen, carry.ObjectLock)
	}
	differing := carry.Replicate.Bucket.Differing(source.Bucket, target, carry.Carried)
	if target.Code != 0 && source.Code != 0 && !carry.CodeWrites.Same(source.Bucket, target) { // The first copy needs it most.
		differing = append(differing, carry.CodeWrites)
	}
	if !carry.Compression.Same(source.Bucket, target) { // The target compresses the blocks that it pulls.
		differing = append(differing, carry.Compression)
	}
	for _, p := range differing {
		takes := !p.Has(target) || isShared(next, p, target)
		switch p {
		case carry.ObjectLock:
			takes = false
		case carry.Versioning:
			takes = source.Versioning == client.VersioningEnabled || takes && source.Versioning == client.VersioningSuspended && !target.ObjectLock
		}
		if takes {
			chosen, next.Shared = append(chosen, p), append(next.Shared, p.Fingerprint(source.Bucket))
		}
	}
	return chosen
}

// fitStandby leaves out the largest settings, until the others fit into a log entry.
func fitStandby(s *pb.Standby) {
	for settings := &s.Source.Settings; s.SizeVT() > protocol.MaxStandbySize && len(*settings) > 0; {
		largest := slices.MaxFunc(*settings, func(x, y *pb.BucketSetting) int { return len(x.GetValue()) - len(y.GetValue()) })
		s.Unknown = append(s.Unknown, largest.GetKind())
		*settings = slices.DeleteFunc(*settings, func(one *pb.BucketSetting) bool { return one == largest })
	}
}

// storeSettings changes the target unless it has changed since it was read.
func (b *bucket) storeSettings(ctx context.Context, target side, change client.BucketChange, next *pb.Standby) error {
	if !proto.Equal(next, target.standby) {
		if err := addStandby(&change, next); err != nil {
			return err
		}
	}
	if change == (client.BucketChange{}) {
		return nil
	}
	// A concurrent promotion changes the head cursor first, and then the bucket's settings. So either this check or the
	// precondition of SetBucket detects it.
	if c, err := readCursors(ctx, b.Target, b.name); err != nil || c.head.GetPromoted() && c.headVersion != b.storedHeadVersion() {
		return cmp.Or(err, errSettingsChanged)
	}
	_, err := b.Target.SetBucket(ctx, b.name, change, client.IfVersion(target.Version))
	if errors.Is(err, client.ErrChanged) {
		return errSettingsChanged
	}
	return err
}

func addRemoval(change *client.BucketChange, p *carry.BucketProperty) {
	change.Settings = cmp.Or(change.Settings, &client.Settings{})
	*change.Settings = append(*change.Settings, client.Setting{Kind: carry.KindOf(p), Remove: true})
}

func addStandby(change *client.BucketChange, s *pb.Standby) error {
	value, err := s.MarshalVT()
	change.Settings = cmp.Or(change.Settings, &client.Settings{})
	*change.Settings = append(*change.Settings, client.Setting{Kind: kindStandby, Value: value})
	return err
}

// noteSettings reports the source bucket's settings that are missing from s, the target's standby copy of them.
func (b *bucket) noteSettings(ctx context.Context, s *pb.Standby, servesDraft bool) error {
	var lack, note string
	if unknown := nameKinds(s.GetUnknown()); len(unknown) > 0 {
		lack = fmt.Sprintf("hidden from the key, or too large: %s; give the key the grant replicate", strings.Join(unknown, ", "))
	}
	switch past, err := b.Source.Past(ctx, b.name); {
	case errors.Is(err, client.ErrUnauthorized):
		note = "snapshots are not copied, if it has any"
	case err != nil:
		return atSource(err)
	case len(past.Snapshots) > 0 || s.GetSource().GetSnapshotSchedule() != nil:
		note = "its snapshots are not copied; take some here with `ashlar snapshot`"
	}
	if servesDraft {
		note = "its snapshots are not copied, so its website stays off after a failover until you run `ashlar website publish` here"
	}
	b.changeRemarks(func(r *remarks) { r.settings, r.snapshots = lack, note })
	return nil
}

func nameKinds(kinds []pb.SettingKind) (names []string) {
	for _, p := range followed() {
		if slices.Contains(kinds, carry.KindOf(p)) {
			names = append(names, p.Name)
		}
	}
	return names
}
