package replicate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// maxPromoteRounds bounds the retries of a promotion after concurrent changes by a replicator.
const maxPromoteRounds = 100

// stoppedPrefix marks the stored error of a bucket whose replication had failed before it was promoted. The marker is
// needed because promotion overwrites the "failed" phase.
const stoppedPrefix = "its replication had stopped: "

// Promoter performs a failover: it ends replication into buckets, and activates the settings and access keys copied
// from their source. It does not contact the source.
type Promoter struct {
	Target *client.Client
	// Overwrite also replaces the settings and keys that were made at the target.
	Overwrite bool
	// AcceptWiderAccess also activates the keys and identities that get access to the target's own buckets.
	AcceptWiderAccess bool
	// DryRun reports what would be done, without changing anything.
	DryRun bool
}

// Promotion is the result of promoting one bucket. It lists the source's settings by name.
type Promotion struct {
	Bucket string `json:"bucket"`
	// Activated lists the settings that were set or removed to match the source, and Kept those that keep the target's
	// value.
	Activated []string  `json:"activated,omitempty"`
	Kept      []string  `json:"kept,omitempty"`
	Failed    []LeftOut `json:"failed,omitempty"`
	// Unknown means that no replicator has stored the source's settings.
	Unknown bool `json:"unknown,omitempty"`
	// Incomplete describes what the replica lacks. Repeating the promotion reports it again.
	Incomplete string `json:"incomplete,omitempty"`
	// Note says how the website or the block size differs from the source's.
	Note string `json:"note,omitempty"`
}

// Promote promotes the replica buckets, and then activates the access keys of each source from which no bucket is still
// replicated. Repeating it retries whatever is not active yet. On error it also returns the partial results.
func (p Promoter) Promote(ctx context.Context, buckets ...string) (done []Promotion, keys []KeyPromotion, err error) {
	before, err := ReadStatus(ctx, p.Target)
	if err != nil {
		return nil, nil, err
	}
	gaps, hasHead := map[string]string{}, map[string]bool{}
	for _, s := range before {
		gaps[s.Bucket], hasHead[s.Bucket] = cmp.Or(s.describeGap(), gaps[s.Bucket]), hasHead[s.Bucket] || !s.Missing
	}
	for _, bucket := range buckets {
		one, err := repeatIfChanged(func() (Promotion, error) { return p.promoteBucket(ctx, bucket) })
		if isMissing := gaps[bucket] != "" && !hasHead[bucket]; err != nil && (!isMissing || !errors.Is(err, client.ErrNotFound)) {
			return done, nil, err
		}
		one.Bucket, one.Incomplete = bucket, gaps[bucket]
		done = append(done, one)
	}
	keys, err = p.promoteKeys(ctx, buckets)
	return done, keys, err
}

// describeGap says what a failover loses beyond the lag, or returns "".
func (s Status) describeGap() string {
	switch {
	case s.Missing:
		return "it has not been replicated, so only the source has its objects"
	case s.hasStopped():
		return stoppedPrefix + s.Error
	case strings.HasPrefix(s.Error, stoppedPrefix):
		return s.Error
	case s.Current.IsZero():
		return "its initial sync is not finished, so only the source has the other objects"
	case s.Conflicts+s.Failures > 0:
		return fmt.Sprintf("it lacks %s of the source", text.Count(s.Conflicts+s.Failures, "change"))
	}
	return strings.Join(dropWarningOfGains(s.Lacks), "; ")
}

// hasStopped reports whether a failure blocks the replication of changes. A bucket that the source has deleted has no
// further changes.
func (s Status) hasStopped() bool {
	return s.Phase == protocol.PhaseFailed && s.Error != reasonOf(refuseDeleted(s.Bucket))
}

func repeatIfChanged[T any](try func() (T, error)) (result T, err error) {
	for range maxPromoteRounds {
		if result, err = try(); !errors.Is(err, client.ErrChanged) {
			break
		}
	}
	return result, err
}

func (p Promoter) promoteBucket(ctx context.Context, bucket string) (Promotion, error) {
	head, err := p.endReplication(ctx, bucket)
	if err != nil {
		return Promotion{}, err
	}
	if !p.DryRun { // Promotion.Incomplete reports a first copy that ends here.
		if _, err := carry.AnyReplication.End(ctx, p.Target, bucket); err != nil {
			return Promotion{}, err
		}
	}
	target, err := readSide(ctx, p.Target, bucket)
	switch {
	case err != nil:
		return Promotion{}, err
	case target.standby == nil && head == nil: // A bucket that has come back from the trash has no cursors.
		return Promotion{}, protocol.Errorf(protocol.NotFound, "bucket %s is not replicated; `ashlar replicate status` lists those that are", bucket)
	case target.standby == nil:
		return Promotion{Bucket: bucket, Unknown: true}, nil
	}
	a := planActivation(target, p.Overwrite)
	if !target.standby.GetPromoted() {
		a.next.Thorough = head.GetThorough() && !head.GetComparing()
	}
	a.dryRun = p.DryRun
	err = a.run(ctx, p.Target)
	return a.Promotion, err
}

// endReplication marks the bucket as promoted, and returns its replication state, or nil if it has none. Afterwards no
// replicator, even a running one, can commit to the bucket without a new Config.Rejoin or StartOver.
func (p Promoter) endReplication(ctx context.Context, bucket string) (*pb.Replica, error) {
	for {
		c, err := readCursors(ctx, p.Target, bucket)
		switch {
		case err != nil:
			return nil, err
		case c.head == nil || p.DryRun:
			return c.head, nil
		case c.head.GetPromoted():
			return c.head, c.removeLanes(ctx, p.Target)
		}
		if err := clearMissing(ctx, p.Target, bucket, c.describe().Source); err != nil {
			return nil, err
		}
		// The lane cursors are read again after the head cursor is updated. A replicator that creates a lane cursor
		// later than that fails its conditional write of the head before it can use the lane.
		last := c.head.GetReport()
		if c.describe().hasStopped() {
			last.Error = shorten(stoppedPrefix+last.Error, maxReason)
		}
		c.head.Promoted, c.head.Report = true, &pb.ReplicaReport{
			Phase: protocol.PhasePromoted, Error: last.GetError(), CurrentUnixMs: last.GetCurrentUnixMs(),
			Lacks: dropWarningOfGains(last.GetLacks()), Notes: last.GetNotes(),
		}
		c.head.Report.Conflicts, c.head.Report.Failures = c.countLeftOut()
		if err := c.storeHead(ctx, p.Target); err != nil {
			return nil, err
		}
	}
}

func (c *cursors) removeLanes(ctx context.Context, target *client.Client) error {
	var changed error
	for _, l := range c.lanes {
		if l.version.IsZero() {
			continue
		}
		_, err := target.MoveCursor(ctx, c.bucket, client.CursorMove{Name: l.name, From: l.version, Remove: true})
		if errors.Is(err, client.ErrChanged) {
			changed = err // One lane that is gone stops the replicator, so go on.
		} else if err != nil {
			return err
		}
	}
	return changed
}

// activation applies a bucket's standby settings: those of the source, which stay inactive until the promotion.
type activation struct {
	Promotion
	source client.Bucket
	// version is that of the bucket's settings.
	version client.Version
	chosen  []*carry.BucketProperty
	// next is the record of standby settings to store afterwards. It lists the chosen settings as pending until they
	// are active.
	next *pb.Standby
	// endsWebsite removes the bucket's website with the first change, before a policy can make its objects public.
	endsWebsite, dryRun bool
}

func planActivation(target side, overwrite bool) *activation {
	standby := target.standby
	a := &activation{
		Promotion: Promotion{Bucket: target.Name}, source: client.BucketFromWire(standby.GetSource()), version: target.Version,
		next: &pb.Standby{Source: standby.GetSource(), Promoted: true, Thorough: standby.GetThorough()},
	}
	if standby.GetPromoted() {
		a.next.Shared = standby.GetShared()
	}
	for _, p := range followed() {
		switch {
		case standby.GetPromoted() && !slices.Contains(standby.GetPending(), p.Name):
		case p == carry.Website && wouldServeDraft(a.source, target.Bucket) && (!standby.GetPromoted() || !p.Same(a.source, target.Bucket)):
			a.withholdWebsite(target, overwrite)
		case slices.Contains(standby.GetUnknown(), carry.KindOf(p)):
			a.Failed = append(a.Failed, LeftOut{p.Name, "the replicator could not read or store it; set it by hand if the source had it"})
		case p.Same(a.source, target.Bucket):
			a.next.Shared = append(a.next.Shared, p.Fingerprint(a.source))
		case staysProtected(p, a.source, target.Bucket):
		case p == carry.CodeWrites: // It has followed at once, as far as this site's erasure code allows.
		case overwrite || p == carry.Trash || !p.Has(target.Bucket) || !standby.GetPromoted() && isShared(standby, p, target.Bucket):
			a.chosen, a.next.Pending = append(a.chosen, p), append(a.next.Pending, p.Name)
		default:
			a.Kept, a.next.Pending = append(a.Kept, p.Name), append(a.next.Pending, p.Name)
		}
	}
	if !standby.GetPromoted() && carry.Website.Has(a.source) && target.WebsiteSnapshot != "" {
		a.Note = fmt.Sprintf("the website shows this cluster's snapshot %s, and not what the source served; `ashlar website publish %s` replaces it",
			target.WebsiteSnapshot, target.Name)
	}
	if !standby.GetPromoted() {
		a.noteBlockSize(target.Bucket)
	}
	return a
}

// noteBlockSize warns if the bucket follows its cluster's block size, and the two clusters differ in that.
func (a *activation) noteBlockSize(target client.Bucket) {
	theirs, ours := cmp.Or(a.source.DefaultBlockSize, protocol.DefaultBlockSize), cmp.Or(target.DefaultBlockSize, protocol.DefaultBlockSize)
	keepsOwn := target.BlockSize != 0 && !slices.Contains(a.chosen, carry.BlockSize)
	if theirs == ours || a.source.BlockSize != 0 || a.source.CutByContent || keepsOwn {
		return
	}
	if a.Note != "" {
		a.Note += "; "
	}
	a.Note += fmt.Sprintf("new objects get blocks of %s here, so they are not deduplicated against the source's blocks of %s; "+
		"`ashlar bucket set %s --block-size %d` keeps the source's size", text.Size(uint64(ours)), text.Size(uint64(theirs)), target.Name, theirs)
}

// withholdWebsite leaves the source's website configuration inactive. It also removes the target's configuration,
// unless the target's operator set it.
func (a *activation) withholdWebsite(target side, overwrite bool) {
	p, state := carry.Website, "it is off, because"
	switch {
	case !p.Has(target.Bucket):
	case overwrite || p.Same(a.source, target.Bucket) || isShared(target.standby, p, target.Bucket):
		a.endsWebsite, a.Note = true, "the website configuration of this cluster was removed"
	default:
		state = "the website that was set here stays on unless you give --overwrite, but"
	}
	a.next.Pending = append(a.next.Pending, p.Name)
	a.Failed = append(a.Failed, LeftOut{p.Name, fmt.Sprintf("%s the source served its snapshot %s, and the objects here may be an unpublished draft; "+
		"check or upload them, run `ashlar website publish %s`, and promote again", state, a.source.WebsiteSnapshot, target.Name)})
}

// wouldServeDraft reports whether a website at the target would show objects that the source has not published.
func wouldServeDraft(source, target client.Bucket) bool {
	return carry.Website.Has(source) && source.WebsiteSnapshot != "" && target.WebsiteSnapshot == ""
}

// staysProtected reports whether a data protection setting is stronger at the target than at the source. The target
// then always keeps it.
func staysProtected(p *carry.BucketProperty, source, target client.Bucket) bool {
	switch p {
	case carry.Trash:
		return source.TrashKeep < target.TrashKeep
	case carry.Versioning:
		return source.Versioning == client.VersioningOff || target.ObjectLock
	}
	return p == carry.ObjectLock && target.ObjectLock
}

// run activates all access control settings atomically, in one log entry. If the cluster refuses that entry, it
// activates them one by one, restrictions before permissions.
func (a *activation) run(ctx context.Context, target *client.Client) error {
	// Notifications need webhooks that may be missing here, and the trash is set by a separate request.
	isApart := func(p *carry.BucketProperty) bool { return p == carry.Notifications || p == carry.Trash }
	single := a.chosen
	switch err := a.store(ctx, target, true, slices.DeleteFunc(slices.Clone(a.chosen), isApart)...); {
	case err == nil:
		single = slices.DeleteFunc(slices.Clone(a.chosen), func(p *carry.BucketProperty) bool { return !isApart(p) })
	case !isRefused(err):
		return err
	}
	if len(single) == 0 {
		return nil
	}
	for _, p := range single {
		if err := a.store(ctx, target, false, p); isRefused(err) {
			a.Failed = append(a.Failed, LeftOut{p.Name, err.Error()})
		} else if err != nil {
			return err
		}
	}
	return a.store(ctx, target, true)
}

// isRefused reports whether an error is about the value of a setting, and not about the cluster's state.
func isRefused(err error) bool {
	switch protocol.KindOf(err) {
	case protocol.NotFound, protocol.PreconditionFailed, protocol.MalformedPolicy,
		protocol.ACLsDisabled, protocol.NeedsVersioning, protocol.NoObjectLock, protocol.LimitExceeded:
		return true
	}
	return err != nil && isLasting(err)
}

// store applies the source's values of properties to the target bucket. With withStandby, it also records which
// settings remain pending.
func (a *activation) store(ctx context.Context, target *client.Client, withStandby bool, properties ...*carry.BucketProperty) error {
	after := *a
	after.next = proto.CloneOf(a.next)
	after.noteActivated(properties...)
	change := carry.Change(a.source, properties...)
	if after.endsWebsite = false; a.endsWebsite {
		addRemoval(&change, carry.Website)
	}
	if withStandby {
		if err := addStandby(&change, keepPending(after.next)); err != nil {
			return err
		}
	}
	var b client.Bucket
	var err error
	if a.dryRun {
		err = previewActivation(ctx, target, a.Bucket, change)
	} else {
		b, err = target.SetBucket(ctx, a.Bucket, change, client.IfVersion(a.version))
	}
	if err == nil {
		after.version = b.Version
		*a = after
	}
	return err
}

func (a *activation) noteActivated(properties ...*carry.BucketProperty) {
	for _, p := range properties {
		name := p.Name
		if !p.Has(a.source) {
			name = "no " + name
		}
		a.Activated, a.next.Shared = append(a.Activated, name), append(a.next.Shared, p.Fingerprint(a.source))
		a.next.Pending = slices.DeleteFunc(a.next.Pending, func(name string) bool { return name == p.Name })
	}
}

// keepPending returns a copy of s with only the settings that are not active yet. A Raft log entry is too small to hold
// the others both as active and as standby settings.
func keepPending(s *pb.Standby) *pb.Standby {
	s = proto.CloneOf(s)
	if len(s.GetPending()) == 0 {
		s.Source = nil
		return s
	}
	s.Source.Settings = slices.DeleteFunc(s.Source.Settings, func(one *pb.BucketSetting) bool {
		return !slices.ContainsFunc(nameKinds([]pb.SettingKind{one.GetKind()}), func(name string) bool { return slices.Contains(s.GetPending(), name) })
	})
	return s
}
