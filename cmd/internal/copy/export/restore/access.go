package restore

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/internal/copy/export"
	"github.com/ashlar/ashlar/internal/backup/importrecord"
	"github.com/ashlar/ashlar/internal/pacing/outage"
	"github.com/ashlar/ashlar/internal/s3/slashes"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Until a bucket has all its versions and settings, its clients could write past its quota or its default retention, or get in the
// import's way. Under another name, the policies of keys may not protect it at all.
// Three settings close a bucket, and one log entry replaces all three:
//
//   - A policy denies everything to anonymous clients and to all keys but those of operators.
//   - A special owner locks out clients that have only a certificate, which a policy cannot tell from operators.
//   - The standby setting turns off the objects' ACLs and owners.
//
// The policy's Id names the import, so the state survives a crash at any point.

const kindStandby = pb.SettingKind_SETTING_KIND_STANDBY

var accessSettings = []*carry.BucketProperty{carry.BucketOwner, carry.PublicAccessBlock, carry.Ownership, carry.Policy, carry.BucketACL}

// prepare closes the bucket if the import may have it to itself, and otherwise checks that it fits the export.
func (b *bucket) prepare(ctx context.Context) error {
	if err := b.readBucket(ctx); err != nil {
		return err
	}
	if b.here.State == client.BucketAbsent {
		b.wasEmpty = true
		return b.close(ctx)
	}
	if err := b.checkWritable(ctx); err != nil {
		return err
	}
	usage, err := b.Client.Usage(ctx, b.name)
	if err != nil {
		return err
	}
	b.wasEmpty = !usage.Counting && usage.Current.Objects+usage.Noncurrent.Objects+usage.DeleteMarkers == 0
	if other, found := closedBy(b.here); found {
		if other != b.describeImport() && !b.wasEmpty && !b.AcceptWiderAccess {
			return protocol.Errorf(protocol.Conflict, "the bucket is closed for another import (%s), whose objects it still lacks; "+
				"finish that one with --at, delete the bucket, or import with --accept-wider-access", other)
		}
		return b.close(ctx)
	}
	// An existing bucket keeps its settings. So it is closed only if the end of the import brings it no other ones.
	differing := differingAccess(b.source, b.here)
	lacksSetting := slices.ContainsFunc(lastSettings(), func(p *carry.BucketProperty) bool { return p.Has(b.source) && !p.Has(b.here) })
	isComplete := b.exported.Versions == 0 && len(carry.Export.Bucket.Missing(b.source, b.here)) == 0
	if b.wasEmpty && !isComplete && len(differing) == 0 && !lacksSetting && !b.isRenamed() {
		return b.close(ctx)
	}
	return b.checkBucketInUse(ctx, differing)
}

func (b *bucket) readBucket(ctx context.Context) (err error) {
	kinds := []pb.SettingKind{kindStandby}
	for _, p := range carry.BucketProperties {
		if kind := carry.KindOf(p); kind != pb.SettingKind_SETTING_KIND_UNKNOWN {
			kinds = append(kinds, kind)
		}
	}
	b.here, err = b.Client.Bucket(ctx, b.name, client.WithSettings(kinds...))
	return err
}

func (b *bucket) checkWritable(ctx context.Context) error {
	cursors, err := b.Client.Cursors(ctx, b.name)
	switch {
	case err != nil:
		return err
	case carry.Published.Has(b.here) || b.here.UnfinishedFork.Source != "":
		return protocol.Errorf(protocol.Conflict, "the bucket is a published snapshot or an unfinished fork here; import --into another bucket")
	case isStandby(b.here) && slices.ContainsFunc(cursors, func(c client.Cursor) bool { return c.Name == protocol.ReplicaCursor }) && !isClosed(b.here):
		return protocol.Errorf(protocol.Conflict, "the bucket is a replica of another site; promote it first, or import --into another bucket")
	case b.here.State == client.BucketCreated || b.DryRun:
		return nil
	}
	if err := s3.Adopt(ctx, b.Client, b.name); err != nil {
		return err
	}
	return b.readBucket(ctx)
}

// checkBucketInUse refuses a bucket that cannot hold the versions, or might give more access to them than the source.
func (b *bucket) checkBucketInUse(ctx context.Context, differing []*carry.BucketProperty) error {
	newBucket := "import --into a new bucket"
	if b.wasEmpty {
		newBucket = fmt.Sprintf("run `ashlar bucket rm %s` to get all settings of the export", b.name)
	}
	for _, p := range []*carry.BucketProperty{carry.Versioning, carry.ObjectLock} {
		if p.Has(b.source) && !p.Has(b.here) {
			return protocol.Errorf(protocol.Conflict, "the bucket exists, and lacks the %s that the export needs; "+
				"turn that on with `ashlar bucket set`, or %s", p.Name, newBucket)
		}
	}
	exported, err := b.exported.Info()
	if err != nil {
		return err
	}
	var here pb.BucketGetAnswer
	if err := b.Client.Ask(ctx, protocol.PathBucketGet, &pb.BucketGetRequest{Bucket: b.name}, &here); err != nil {
		return err
	}
	var names, narrower []string
	countsAgain := func(owner string) bool { return !slices.Contains(here.GetBucket().GetPreviousOwners(), owner) }
	if carry.BucketOwner.Same(b.source, b.here) && slices.ContainsFunc(exported.GetPreviousOwners(), countsAgain) {
		names = append(names, "previous owners")
	}
	for _, p := range differing {
		if b.isNarrowerHere(p) {
			narrower = append(narrower, p.Name)
		} else {
			names = append(names, p.Name)
		}
	}
	if b.isRenamed() {
		names = append(names, "name")
	}
	if isStandby(b.source) && !isStandby(b.here) {
		names = append(names, "role as a replica")
	}
	if len(names) > 0 && !b.AcceptWiderAccess {
		return protocol.Errorf(protocol.Conflict, "the bucket exists, and differs from the export in its %s, so other clients might get access; "+
			"%s, or import with --accept-wider-access", strings.Join(names, ", "), newBucket)
	}
	if len(narrower) > 0 {
		b.warn(export.Entry{}, "the bucket keeps its own %s, and so allows less than the exported one", strings.Join(narrower, ", "))
	}
	if slashes.Rule(exported.GetSlashRule()).Drops(false) && !slashes.Rule(here.GetBucket().GetSlashRule()).Drops(false) {
		b.warn(export.Entry{}, "the exported bucket had MinIO's rule for names with a leading slash, and this one keeps its own; if clients use such names, %s", newBucket)
	}
	if carry.Lifecycle.Has(b.here) {
		b.warn(export.Entry{}, "the bucket is in use, so its lifecycle rules apply to the restored versions too; their days count from now")
	}
	return nil
}

// isNarrowerHere reports whether an access setting that differs from the export's certainly allows no more.
func (b *bucket) isNarrowerHere(p *carry.BucketProperty) bool {
	switch p {
	case carry.PublicAccessBlock:
		return !p.Has(b.source)
	case carry.BucketACL:
		return !p.Has(b.here)
	case carry.Policy:
		policy, err := access.ParseBucketPolicy(b.policyOfSource().Value, b.name)
		return !p.Has(b.here) && err == nil && !policy.HasDeny()
	}
	return false
}

func namesOf[T any](properties []*carry.Property[T]) (names []string) {
	for _, p := range properties {
		names = append(names, p.Name)
	}
	return names
}

// isStandby reports whether b is a replica that has not been promoted, or is closed.
func isStandby(b client.Bucket) bool {
	var standby pb.Standby
	s, found := b.Setting(kindStandby)
	return found && (standby.UnmarshalVT(s.Value) != nil || !standby.GetPromoted())
}

func isClosed(b client.Bucket) bool {
	_, found := closedBy(b)
	return found
}

func closedBy(b client.Bucket) (description string, found bool) {
	s, _ := b.Setting(carry.KindOf(carry.Policy))
	return importrecord.ClosedBy(s.Value)
}

// describeImport identifies the versions that the import restores.
func (b *bucket) describeImport() string {
	description := fmt.Sprintf("run %d of bucket %s in export %.8s", b.exported.Run, b.exported.Name, b.Export.ID())
	if b.prefixes[0] != "" {
		description += fmt.Sprintf(", prefixes %.200s with the hash %.8s", fmt.Sprintf("%+q", b.prefixes), b.hashPrefixes())
	}
	return description
}

func (b *bucket) hashPrefixes() string {
	return protocol.HashOf(fmt.Appendf(nil, "%q", b.prefixes)).String()
}

// close creates or changes the bucket so that only operators have access, and no setting gets in the import's way.
func (b *bucket) close(ctx context.Context) error {
	if carry.Lifecycle.Has(b.here) && !carry.Lifecycle.Same(b.source, b.here) {
		b.warn(export.Entry{}, "the bucket has lifecycle rules of its own, which apply to the restored versions too; their days count from now")
	}
	if b.isClosed = true; b.DryRun {
		return nil
	}
	policy, err := b.denyAllButOperators(ctx)
	if err != nil {
		return err
	}
	if b.here.State == client.BucketAbsent {
		if err := b.create(ctx, policy); err != nil {
			return err
		}
	}
	info, err := b.exported.Info()
	if err != nil {
		return err
	}
	standby := &pb.Standby{Source: &pb.BucketInfo{SlashRule: info.GetSlashRule(), PreviousOwners: info.GetPreviousOwners()}}
	// The cluster accepts a policy that fails the checks for new policies only if the standby setting has it.
	if s := b.policyOfSource(); !s.Remove {
		standby.Source.Settings = []*pb.BucketSetting{{Kind: s.Kind, Value: s.Value}}
	}
	value, err := standby.MarshalVT()
	if err != nil {
		return err
	}
	change := carry.Change(client.Bucket{}, append(b.suspendedSettings(), carry.BucketACL)...)
	*change.Settings = append(*change.Settings, policy, client.Setting{Kind: kindStandby, Value: value})
	if change.Owner = new(protocol.ImportOwner); !b.here.ObjectLock {
		change.Versioning, change.ObjectLock = b.source.Versioning, b.source.ObjectLock
	}
	if _, err := b.Client.SetBucket(ctx, b.name, change, client.IfVersion(b.here.Version)); err != nil {
		return err
	}
	return b.applyStorageSettings(ctx)
}

// create gives the bucket its exported owner, for whom the trash of a deleted bucket reserves the name.
func (b *bucket) create(ctx context.Context, policy client.Setting) error {
	change := client.BucketChange{Owner: &b.source.Owner, Settings: &client.Settings{policy}}
	if err := b.firstCopy().Begin(ctx, b.Client, &change); err != nil {
		return err
	}
	created, err := b.Client.CreateBucket(ctx, b.name, change)
	b.here.Created, b.here.Version = created.Created, created.Version
	return err
}

func (b *bucket) denyAllButOperators(ctx context.Context) (client.Setting, error) {
	var operators []string
	for key, err := range admin.New(b.Client).Keys(ctx) {
		if err != nil {
			return client.Setting{}, err
		}
		if slices.ContainsFunc(key.GetGrants(), func(g *pb.Grant) bool { return access.Verbs(g.GetVerbs()) == access.Admin }) {
			operators = append(operators, key.GetId())
		}
	}
	type object = map[string]any
	condition := object{"Null": object{"aws:userid": "false"}}
	if len(operators) > 0 {
		condition["StringNotEquals"] = object{"aws:userid": operators}
	}
	document, err := json.Marshal(object{"Version": "2012-10-17", "Id": importrecord.ClosedPolicy + b.describeImport(), "Statement": []object{{
		"Sid": "ClosedUntilTheImportEnds", "Effect": "Deny", "Principal": "*", "Action": "s3:*",
		"Resource": []string{arnOf(b.name), arnOf(b.name) + "/*"}, "Condition": condition,
	}}})
	return client.PolicySetting(string(document)), err
}

func arnOf(bucket string) string { return "arn:aws:s3:::" + bucket }

// policyOfSource returns the exported policy, for the bucket's name in this cluster.
func (b *bucket) policyOfSource() client.Setting {
	kind, from, to := carry.KindOf(carry.Policy), arnOf(b.exported.Name), arnOf(b.name)
	s, found := b.source.Setting(kind)
	document := strings.NewReplacer(from+`"`, to+`"`, from+"/", to+"/", from+`\/`, to+`\/`, from+"*", to+"*").Replace(string(s.Value))
	return client.Setting{Kind: kind, Value: []byte(document), Remove: !found}
}

// open gives the bucket all access settings of the export atomically. If the cluster refuses one, it stays closed.
func (b *bucket) open(ctx context.Context) error {
	standby := client.Setting{Kind: kindStandby, Remove: true}
	if s, _ := b.source.Setting(kindStandby); isStandby(b.source) {
		standby.Value, standby.Remove = s.Value, false
	}
	if isClosed(b.source) {
		b.warn(export.Entry{}, "only operators have access, because an import had closed the exported bucket too")
	} else if isStandby(b.source) {
		b.warn(export.Entry{}, "the exported bucket was a replica; `ashlar replicate promote %s` activates its owner, policy and ACLs", b.name)
	}
	change := carry.Change(b.source, slices.DeleteFunc(slices.Clone(accessSettings), func(p *carry.BucketProperty) bool { return p == carry.Policy })...)
	*change.Settings = append(*change.Settings, b.policyOfSource(), standby)
	_, err := outage.Idempotent(ctx, b.Client, func() (client.Bucket, error) {
		return b.Client.SetBucket(ctx, b.name, change)
	})
	if err != nil {
		return fmt.Errorf("only operators have access, because the bucket has not got its owner, policy and ACL: %w", err)
	}
	return nil
}
