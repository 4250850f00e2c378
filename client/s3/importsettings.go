package s3

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"encoding/xml"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3/internal/remote"
	"github.com/ashlar/ashlar/internal/s3event"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/lifecycle"
	"github.com/ashlar/ashlar/protocol/pb"
)

// importedKinds are the settings that an import brings. What limits access comes before what gives it.
var importedKinds = []struct {
	name, subresource string
	kind              pb.SettingKind
	// convert turns the source's document into the setting's value.
	convert func(*bucketImport, []byte) ([]byte, error)
}{
	{"public access block", "publicAccessBlock", bucketBlock.kind, bucketBlock.convert},
	{"object ownership", "ownershipControls", bucketOwnership.kind, bucketOwnership.convert},
	{"policy", "policy", policySetting, (*bucketImport).convertPolicy},
	{"CORS rules", "cors", bucketCORS.kind, bucketCORS.convert},
	{"tags", "tagging", bucketTags.kind, bucketTags.convert},
	{"lifecycle rules", "lifecycle", kindLifecycle, (*bucketImport).convertLifecycle},
	{"notification rules", "notification", kindNotifications, (*bucketImport).convertNotifications},
}

const kindNotifications = pb.SettingKind_SETTING_KIND_NOTIFICATIONS

// followsObjects reports whether a setting is brought after the objects. Lifecycle rules must not meet half a history,
// and the source has sent the events for these objects already.
func followsObjects(kind pb.SettingKind) bool {
	return kind == kindLifecycle || kind == kindNotifications
}

// leftBehind is what an import does not bring. The source has it if its document has an element whose name ends in child.
var leftBehind = []struct {
	subresource, child, what string
	isWarning                bool
}{
	{"replication", "Rule", "its replication rules are not brought; `ashlar replicate` keeps a second site", false},
	{"website", "", "its website configuration is not brought", false},
	{"logging", "LoggingEnabled", "its access logging is not brought", false},
	{"encryption", "Rule", encryptedWarning, true},
	{"uploads", "Upload", "it has unfinished multipart uploads, which are not brought", true},
}

const encryptedWarning = "the source encrypts objects at rest, and this cluster does not; encrypt its disks"

// importedSetting is a setting as the source has it.
type importedSetting struct {
	name string
	// kind is zero for the default retention.
	kind pb.SettingKind
	// value is empty if the source has none.
	value     []byte
	retention client.DefaultRetention
}

// readSettings fails only if it cannot find out how to read the objects. A setting that it cannot read is left out.
func (b *bucketImport) readSettings(ctx context.Context) (settings []importedSetting, err error) {
	whole := remote.Version{Bucket: b.place.Bucket}
	var versioning versioningConfiguration
	var lock lockConfiguration
	if err := b.readDocument(ctx, whole, "versioning", &versioning); err != nil {
		return nil, fmt.Errorf("reading its versioning: %w", err)
	}
	for state, status := range versioningStatuses {
		if status == versioning.Status {
			b.versioning = state
		}
	}
	if versioning.MfaDelete == "Enabled" {
		b.fail(remote.Version{}, "its MFA delete is not brought; object lock protects versions here")
	}
	if versioning.Other != nil {
		b.fail(remote.Version{}, "its exceptions from versioning are not brought, so every name gets versions here; a lifecycle rule can expire them")
	}
	if b.versioning == client.VersioningEnabled {
		if err := b.readDocument(ctx, whole, "object-lock", &lock); err != nil {
			return nil, fmt.Errorf("reading its object lock: %w", err)
		}
	}
	if b.locks = lock.ObjectLockEnabled == "Enabled"; b.locks {
		if d, err := lock.Rule.toDefault(); err != nil {
			b.fail(remote.Version{}, "its default retention is not brought: %s", asS3(err).Message)
		} else {
			settings = append(settings, importedSetting{name: "default retention", value: retentionValue(d), retention: d})
		}
	}
	b.hasACLs = !b.store.IsMinIO() // MinIO only pretends to have them.
	for _, k := range importedKinds {
		value, err := b.store.Document(ctx, whole, k.subresource)
		if err == nil && value != nil {
			value, err = k.convert(b, value)
		}
		if isImportOutage(ctx, err) {
			return nil, err
		} else if err != nil {
			b.fail(remote.Version{}, "its %s: not brought: %s", k.name, explainImport(err))
			continue
		}
		b.hasACLs = b.hasACLs && (k.kind != bucketOwnership.kind || string(value) != protocol.BucketOwnerEnforced)
		settings = append(settings, importedSetting{name: k.name, kind: k.kind, value: value})
	}
	return settings, b.reportLeftBehind(ctx, whole)
}

// readDocument leaves out as it is if the source has no such document.
func (b *bucketImport) readDocument(ctx context.Context, v remote.Version, subresource string, out any) error {
	text, err := b.store.Document(ctx, v, subresource)
	if text == nil {
		return err
	}
	if err := xml.Unmarshal(text, out); err != nil {
		return fmt.Errorf("the source's response to ?%s cannot be read: %v", subresource, err)
	}
	return nil
}

func (b *bucketImport) reportLeftBehind(ctx context.Context, whole remote.Version) error {
	for _, l := range leftBehind {
		var root element
		switch err := b.readDocument(ctx, whole, l.subresource, &root); {
		case isImportOutage(ctx, err):
			return err
		case err != nil:
			b.warn(remote.Version{}, "whether it has a setting ?%s is not known: %s", l.subresource, explainImport(err))
		case slices.ContainsFunc(root.Children, func(e element) bool { return strings.HasSuffix(e.name(), l.child) }):
			b.report(ImportProblem{What: l.what, Warning: l.isWarning})
		}
	}
	return b.reportACL(ctx, whole)
}

// reportACL reports an access control list that allows something to others. Their ids mean nothing here.
func (b *bucketImport) reportACL(ctx context.Context, v remote.Version) error {
	if !b.hasACLs {
		return nil
	}
	var acl xmlACL
	err := b.readDocument(ctx, v, "acl", &acl)
	if remote.StatusOf(err) == http.StatusForbidden {
		b.warn(remote.Version{}, "the source's key may not read access control lists; everything is private here")
		return nil
	}
	if slices.ContainsFunc(acl.Grants, func(g xmlGrant) bool { return g.Grantee.URI != "" || g.Grantee.ID != acl.Owner.ID }) {
		b.fail(v, "its access control list is not brought, so it is private here; allow the same with a bucket policy")
	}
	return err
}

func (s bucketSetting[T]) convert(_ *bucketImport, text []byte) ([]byte, error) {
	var v T
	if err := decodeXML(bytes.NewReader(text), &v); err != nil {
		return nil, asInvalid(err)
	}
	value, err := s.encode(v)
	return value, asInvalid(err)
}

func (b *bucketImport) convertPolicy(text []byte) ([]byte, error) {
	policy, err := access.ParseBucketPolicy(text, b.place.Into)
	if err == nil && policy.IsPublic() {
		b.warn(remote.Version{}, "its policy is public; that works only through a gateway with --allow-public")
	}
	return text, err
}

// convertLifecycle leaves out transitions, and the rules that it cannot read. So less expires than at the source,
// never more.
func (b *bucketImport) convertLifecycle(text []byte) ([]byte, error) {
	var root element
	if err := decodeXML(bytes.NewReader(text), &root); err != nil {
		return nil, asInvalid(err)
	}
	var kept lifecycle.Config
	for i, rule := range slices.DeleteFunc(root.Children, func(e element) bool { return e.name() != "Rule" }) {
		fields := len(rule.Children)
		rule.Children = slices.DeleteFunc(rule.Children, func(e element) bool { return strings.HasSuffix(e.name(), "Transition") })
		r := &ruleReader{index: i}
		r.readRule(rule)
		err := asInvalid(r.err)
		if err == nil {
			err = lifecycle.Config{Rules: []lifecycle.Rule{r.Rule}}.Check()
		}
		switch {
		case len(rule.Children) < fields && err == nil:
			b.fail(remote.Version{}, "the transitions of lifecycle rule %s are not brought: there are no storage classes here", protocol.Quote(r.ID))
		case err != nil:
			b.fail(remote.Version{}, "lifecycle rule %s is not brought: %s", protocol.Quote(r.ID), explainImport(err))
			continue
		}
		kept.Rules = append(kept.Rules, r.Rule)
	}
	if len(kept.Rules) == 0 {
		return nil, nil
	}
	return lifecycle.Encode(kept, time.Time{})
}

// convertNotifications keeps the rules whose webhook an operator has registered here. The source does not tell addresses.
func (b *bucketImport) convertNotifications(text []byte) ([]byte, error) {
	var document notificationDocument
	if err := decodeXML(bytes.NewReader(text), &document); err != nil {
		return nil, asInvalid(err)
	}
	for _, e := range document.Other {
		b.fail(remote.Version{}, "its notification rule of the kind %s is not brought: only webhooks get events here", protocol.Quote(e.name()))
	}
	var kept []client.NotificationRule
	for _, queue := range document.Queues {
		r, err := queue.toRule()
		if err == nil && strings.HasPrefix(r.ARN, "arn:minio:") && !strings.HasSuffix(r.ARN, ":webhook") {
			err = protocol.Errorf(protocol.Unsupported, "only webhooks get events here")
		}
		if err != nil {
			b.fail(remote.Version{}, "its notification rule for %s is not brought: %s", protocol.Quote(queue.Queue), explainImport(asInvalid(err)))
			continue
		}
		r.Events = slices.DeleteFunc(r.Events, func(event string) bool {
			never := !s3event.IsKnown(event)
			if never {
				b.fail(remote.Version{}, "its webhook %s gets no events %s here", r.Webhook, protocol.Quote(event))
			}
			return never
		})
		switch {
		case len(r.Events) == 0:
		case b.webhooks[r.Webhook]:
			kept = append(kept, r)
		default:
			b.fail(remote.Version{}, "its notification rule is not brought yet; run `ashlar webhook set %s URL` before the last import", r.Webhook)
		}
	}
	return client.NotificationSetting(kept).Value, nil
}

// redate returns stored lifecycle rules with another time of sending.
func redate(value []byte, sent time.Time) ([]byte, error) {
	rules, _, err := lifecycle.Decode(value)
	if err != nil {
		return nil, err
	}
	return lifecycle.Encode(rules, sent)
}

func retentionValue(d client.DefaultRetention) []byte {
	if d.Mode == client.NoRetention {
		return nil
	}
	return []byte(d.String())
}

// hash ignores the order within a policy, because MinIO sends its lists in another order each time.
func (s importedSetting) hash(value []byte) string {
	if len(value) == 0 {
		return ""
	}
	var policy any
	if s.kind == policySetting && json.Unmarshal(value, &policy) == nil {
		sortLists(policy)
		value, _ = json.Marshal(policy) // It was JSON.
	}
	sum := sha256.Sum256(value)
	return hex.EncodeToString(sum[:16])
}

// sortLists sorts every list in decoded JSON.
func sortLists(value any) {
	switch v := value.(type) {
	case map[string]any:
		for _, field := range v {
			sortLists(field)
		}
	case []any:
		for _, item := range v {
			sortLists(item)
		}
		slices.SortFunc(v, func(x, y any) int { return strings.Compare(fmt.Sprint(x), fmt.Sprint(y)) })
	}
}

// bringSettings brings either the settings that follow the objects or all others.
func (b *bucketImport) bringSettings(ctx context.Context, settings []importedSetting, afterObjects bool) error {
	for _, s := range settings {
		if followsObjects(s.kind) != afterObjects {
			continue
		}
		if err := b.bringSetting(ctx, s); isImportOutage(ctx, err) {
			return err
		} else if err != nil {
			b.fail(remote.Version{}, "its %s: not brought: %s", s.name, explainImport(err))
		}
	}
	if !b.writes() {
		return nil
	}
	return b.remember(ctx)
}

// bringSetting compares both sides with what the last run has brought, so a catch-up spares what was changed here.
func (b *bucketImport) bringSetting(ctx context.Context, s importedSetting) error {
	value, err := b.readOwnSetting(ctx, s.kind)
	if err != nil {
		return err
	}
	there, here, last := s.hash(s.value), s.hash(value), b.memory.Brought[s.name]
	switch {
	case there == here:
	case there == "" && last == "": // It was added here.
		return nil
	case there == last && !b.Overwrite:
		b.warn(remote.Version{}, "its %s: changed here since the last import, and kept", s.name)
		return nil
	case b.Verify:
		b.fail(remote.Version{}, "its %s: not as at the source", s.name)
		return nil
	case !b.Overwrite && here != last:
		return protocol.Errorf(protocol.Conflict, "the bucket has its own here; change it by hand, or import with --overwrite")
	case !b.Overwrite && b.memory.Shared && last == "":
		return protocol.Errorf(protocol.Conflict, "the bucket has other objects, for which it would hold too; set it by hand, or import with --overwrite")
	case b.writes():
		if err := b.storeSetting(ctx, s); err != nil {
			return err
		}
	}
	if b.memory.Brought == nil {
		b.memory.Brought = map[string]string{}
	}
	b.memory.Brought[s.name] = there
	return nil
}

func (b *bucketImport) readOwnSetting(ctx context.Context, kind pb.SettingKind) ([]byte, error) {
	if kind == pb.SettingKind_SETTING_KIND_UNKNOWN {
		row, err := b.Client.Bucket(ctx, b.place.Into)
		return retentionValue(row.DefaultRetention), err
	}
	row, err := b.Client.Bucket(ctx, b.place.Into, client.WithSettings(kind))
	s, found := row.Setting(kind)
	if found && kind == kindLifecycle {
		return redate(s.Value, time.Time{})
	}
	return s.Value, err
}

func (b *bucketImport) storeSetting(ctx context.Context, s importedSetting) (err error) {
	if s.kind == kindLifecycle && len(s.value) > 0 {
		if s.value, err = redate(s.value, time.Now()); err != nil {
			return err
		}
	}
	change := withSettings(client.Setting{Kind: s.kind, Value: s.value, Remove: len(s.value) == 0})
	if s.kind == pb.SettingKind_SETTING_KIND_UNKNOWN {
		change = client.BucketChange{DefaultRetention: &s.retention}
	}
	_, err = b.Client.SetBucket(ctx, b.place.Into, change)
	return err
}
