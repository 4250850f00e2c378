package s3

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/internal/minio/miniopolicy"
	"github.com/ashlar/ashlar/internal/pacing/outage"
	"github.com/ashlar/ashlar/internal/s3/remote"
	"github.com/ashlar/ashlar/internal/s3/s3event"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/lifecycle"
	"github.com/ashlar/ashlar/protocol/pb"
)

// settingReaders has the S3 subresource of each setting that carry.Import copies, and the function that converts the
// source's document into the setting's value.
var settingReaders = map[*carry.BucketProperty]struct {
	subresource string
	convert     func(*bucketImport, []byte) ([]byte, error)
}{
	carry.PublicAccessBlock: {"publicAccessBlock", bucketBlock.convert},
	carry.Ownership:         {"ownershipControls", bucketOwnership.convert},
	carry.Policy:            {"policy", (*bucketImport).convertPolicy},
	carry.CORS:              {"cors", bucketCORS.convert},
	carry.Website:           {"website", bucketWebsite.convert},
	carry.BucketTags:        {"tagging", bucketTags.convert},
	carry.Lifecycle:         {"lifecycle", (*bucketImport).convertLifecycle},
	carry.Notifications:     {"notification", (*bucketImport).convertNotifications},
}

// followsObjects reports whether a setting is imported after the objects. Lifecycle rules must not run on a partial
// version history, and the source has sent the events for these objects already. The source may exceed its quota, so a
// quota is imported first only if it raises the limit.
func (s importedSetting) followsObjects(here client.Bucket) bool {
	if s.BucketProperty == carry.Quota {
		return here.Quota.Bytes == 0 || s.quota != 0 && s.quota < here.Quota.Bytes
	}
	return s.BucketProperty == carry.Lifecycle || s.BucketProperty == carry.Notifications
}

// leftBehind lists the settings that are not imported. The source uses one if its document has an element whose name
// ends in child.
var leftBehind = []struct {
	subresource, child, what string
	isWarning                bool
}{
	{"replication", "Rule", "its replication rules are not imported; `ashlar replicate` keeps a second site", false},
	{"logging", "LoggingEnabled", "its access logging is not imported", false},
	{"uploads", "Upload", "it has unfinished multipart uploads, which are not imported", true},
}

// importedSetting is a setting as the source has it.
type importedSetting struct {
	*carry.BucketProperty
	// value is empty if the source has none.
	value     []byte
	retention client.DefaultRetention
	quota     int64
}

// readSettings reads the source bucket's settings. It reports and skips an unreadable setting, but fails on an outage,
// or if importing the objects depends on the setting, as with versioning.
func (b *bucketImport) readSettings(ctx context.Context) (settings []importedSetting, err error) {
	whole := remote.Version{Bucket: b.place.Bucket}
	var versioning versioningConfiguration
	var lock lockConfiguration
	dropped, err := b.readKnown(ctx, whole, "versioning", &versioning)
	if err != nil {
		return nil, fmt.Errorf("reading its versioning: %w", err)
	}
	for state, status := range versioningStatuses {
		if status == versioning.Status {
			b.versioning = state
		}
	}
	if versioning.MfaDelete == "Enabled" {
		b.fail(remote.Version{}, "its MFA delete is not imported; object lock protects versions here")
	}
	isException := func(e droppedElement) bool { return strings.HasPrefix(e.name, "Exclude") }
	if slices.ContainsFunc(dropped, isException) {
		b.fail(remote.Version{}, "its exceptions from versioning are not imported, so every name gets versions here; a lifecycle rule can expire them")
	}
	b.reportDropped(whole, slices.DeleteFunc(dropped, isException))
	if b.versioning == client.VersioningEnabled {
		if err := b.readAndReport(ctx, whole, "object-lock", &lock); err != nil {
			return nil, fmt.Errorf("reading its object lock: %w", err)
		}
	}
	b.locks = lock.ObjectLockEnabled == "Enabled"
	if settings, err = b.readEncryption(ctx); err != nil {
		return nil, err
	}
	if b.BarePrefixes && b.place.Prefix != "" {
		b.hasACLs = !b.store.IsMinIO()
		return nil, nil
	}
	b.hasACLs = true
	for _, p := range carry.Import.Bucket.With(carry.Carried, carry.Conditional) {
		s, told, err := b.readSetting(ctx, p, lock)
		switch {
		case isInterrupted(ctx, err):
			return nil, err
		case err != nil:
			b.fail(remote.Version{}, "its %s: not imported: %s", p.Name, explainImport(err))
			b.lacksBlock = b.lacksBlock || p == carry.PublicAccessBlock
			b.lacksPolicy = b.lacksPolicy || p == carry.Policy
		case told:
			b.hasACLs = b.hasACLs && (p != carry.Ownership || string(s.value) != protocol.BucketOwnerEnforced)
			settings = append(settings, s)
		}
	}
	b.hasACLs = b.hasACLs && !b.store.IsMinIO() // MinIO only pretends to have them.
	return settings, b.reportLeftBehind(ctx, whole)
}

// readSetting reads a setting from the source. told is false if the property is not a setting to compare.
func (b *bucketImport) readSetting(ctx context.Context, p *carry.BucketProperty, lock lockConfiguration) (s importedSetting, told bool, err error) {
	switch s.BucketProperty = p; p {
	case carry.Versioning, carry.ObjectLock: // prepare brings these.
		return s, false, nil
	case carry.Encryption: // readEncryption has it.
		return s, false, nil
	case carry.DefaultRetention:
		if b.locks {
			s.retention, err = lock.Rule.toDefault()
		}
		s.value = retentionValue(s.retention)
		return s, b.locks, asInvalid(err)
	case carry.Quota:
		s.quota, told, err = b.store.Quota(ctx, b.place.Bucket)
		// Only warn if the quota cannot be read. It comes from MinIO's admin API, which the access key often may not
		// use and a proxy may not forward.
		if err != nil && ctx.Err() == nil {
			b.leave("whether the bucket has a quota is not known: %v; import with a key that has admin:GetBucketQuota, or %s",
				err, carry.Import.Bucket[p].Advice)
			err = nil
		}
		s.value = quotaValue(s.quota)
		return s, told, err
	}
	reader, known := settingReaders[p]
	if !known {
		return s, false, errors.New("this release cannot read it")
	}
	s.value, err = b.store.Document(ctx, remote.Version{Bucket: b.place.Bucket}, reader.subresource)
	if p == carry.Policy {
		b.isPolicyUnknown = err != nil && !b.store.IsMinIO()
	}
	if err == nil && s.value != nil {
		s.value, err = reader.convert(b, s.value)
	}
	return s, true, err
}

// readDocument fetches an S3 subresource from the source and decodes its XML into out. It leaves out unchanged if the
// source has no such subresource.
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

// readKnown is readDocument for a document that is imported. It returns the elements that out cannot hold.
func (b *bucketImport) readKnown(ctx context.Context, v remote.Version, subresource string, out any) ([]droppedElement, error) {
	text, err := b.store.Document(ctx, v, subresource)
	if text == nil {
		return nil, err
	}
	dropped, err := decodeImported(text, out)
	if err != nil {
		return nil, fmt.Errorf("the source's response to ?%s cannot be read: %s", subresource, explainImport(err))
	}
	return dropped, nil
}

func (b *bucketImport) readAndReport(ctx context.Context, v remote.Version, subresource string, out any) error {
	dropped, err := b.readKnown(ctx, v, subresource, out)
	b.reportDropped(v, dropped)
	return err
}

func decodeImported(text []byte, out any) ([]droppedElement, error) {
	check, err := decodeKnownXML(bytes.NewReader(text), out, maxXML, maxXMLElements, false)
	if err != nil {
		return nil, asInvalid(err)
	}
	return check.dropped, nil
}

func (b *bucketImport) reportDropped(v remote.Version, dropped []droppedElement) {
	for _, e := range dropped {
		advice := cmp.Or(missingFeatures[e.parent+"/"+e.name], "check at the source what it does")
		b.fail(v, "the element %s of its %s is not imported; %s", protocol.Quote(e.name), protocol.Quote(e.parent), advice)
	}
}

func (b *bucketImport) reportLeftBehind(ctx context.Context, whole remote.Version) error {
	for _, l := range leftBehind {
		var root element
		switch err := b.readDocument(ctx, whole, l.subresource, &root); {
		case isInterrupted(ctx, err):
			return err
		case err != nil:
			b.leave("whether the bucket has a setting ?%s is not known: %s", l.subresource, explainImport(err))
		case !slices.ContainsFunc(root.Children, func(e element) bool { return strings.HasSuffix(e.name(), l.child) }):
		case l.subresource == "uploads" && b.online != nil && b.online.ListsOnlyForeignUploads(ctx, b.place.Bucket):
		case l.isWarning:
			b.leave("%s", l.what)
		default:
			b.fail(remote.Version{}, "%s", l.what)
		}
	}
	return b.reportACL(ctx, whole)
}

// reportACL reports an ACL with grants to other accounts, whose ids are meaningless in this cluster.
func (b *bucketImport) reportACL(ctx context.Context, v remote.Version) error {
	if !b.hasACLs {
		return nil
	}
	var acl xmlACL
	err := b.readDocument(ctx, v, "acl", &acl)
	if remote.StatusOf(err) == http.StatusForbidden {
		b.leave("the source's key may not read access control lists; everything is private here")
		return nil
	}
	if slices.ContainsFunc(acl.Grants, func(g xmlGrant) bool { return g.Grantee.URI != "" || g.Grantee.ID != acl.Owner.ID }) {
		b.fail(v, "its access control list is not imported, so it is private here; %s", carry.Import.Version[carry.ACL].Advice)
	}
	return err
}

func (s bucketSetting[T]) convert(b *bucketImport, text []byte) ([]byte, error) {
	var v T
	dropped, err := decodeImported(text, &v)
	if err != nil {
		return nil, err
	}
	b.reportDropped(remote.Version{}, dropped)
	value, err := s.encode(v)
	return value, asInvalid(err)
}

func (b *bucketImport) convertPolicy(text []byte) (_ []byte, err error) {
	// The text may not parse. MinIO applies a Deny only to anonymous requests, which a bucket without a policy refuses too.
	b.hasDeny = bytes.Contains(text, []byte(`"Deny"`)) && !b.store.IsMinIO()
	if b.store.IsMinIO() {
		var limitsDeny bool
		if text, limitsDeny, err = miniopolicy.ImportBucketPolicy(text); err != nil {
			return nil, err
		}
		if limitsDeny {
			b.warn(remote.Version{}, "its policy denies only anonymous requests, as in MinIO; to deny signed ones too, remove the condition on aws:PrincipalType")
		}
	}
	policy, err := access.ParseBucketPolicy(text, b.place.Into)
	if err == nil && policy.IsPublic() {
		if b.lacksBlock {
			return nil, errors.New("the policy is public, so the public access block must be imported first")
		}
		if b.advice.allowPublic {
			b.warn(remote.Version{}, "its policy is public; that works only through a gateway with --allow-public")
		}
	}
	return text, err
}

// checkDeny refuses to copy objects that a Deny may protect at the source into a bucket that has no policy.
func (b *bucketImport) checkDeny(ctx context.Context) error {
	mayHaveDeny := b.hasDeny || b.isPolicyUnknown
	if !mayHaveDeny || !b.lacksPolicy || b.AcceptWiderAccess || b.Verify {
		return nil
	}
	if own, err := b.readOwnSetting(ctx, carry.Policy); err != nil || len(own) > 0 {
		return err
	}
	if b.isPolicyUnknown {
		return protocol.Errorf(protocol.Conflict, "its policy cannot be read and may have a Deny, so the objects might be more open here; "+
			"import with a source key that has s3:GetBucketPolicy, or with --accept-wider-access")
	}
	return protocol.Errorf(protocol.Conflict, "its policy has a Deny and is not imported, so the objects would be more open here; "+
		"run `ashlar bucket set %s --policy FILE` and import again, or import with --accept-wider-access", b.place.Into)
}

// convertLifecycle converts the source's lifecycle rules, dropping transitions and rules that it cannot parse. So fewer
// objects may expire than at the source, but never more.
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
			b.fail(remote.Version{}, "the transitions of lifecycle rule %s are not imported: there are no storage classes here", protocol.Quote(r.ID))
		case err != nil:
			b.fail(remote.Version{}, "lifecycle rule %s is not imported: %s", protocol.Quote(r.ID), explainImport(err))
			continue
		}
		kept.Rules = append(kept.Rules, r.Rule)
	}
	if len(kept.Rules) == 0 {
		return nil, nil
	}
	return lifecycle.Encode(kept, time.Time{})
}

// convertNotifications keeps the rules whose webhook an operator has registered here. The source does not report
// webhook addresses.
func (b *bucketImport) convertNotifications(text []byte) ([]byte, error) {
	var document notificationDocument
	dropped, err := decodeImported(text, &document)
	if err != nil {
		return nil, err
	}
	for _, e := range dropped {
		if e.parent != notificationRoot { // Without a part of its filter, a rule would send more events.
			return nil, asInvalid(e.refusal())
		}
		b.fail(remote.Version{}, "its notification rule of the kind %s is not imported: only webhooks get events here", protocol.Quote(e.name))
	}
	var kept []client.NotificationRule
	for _, queue := range document.Queues {
		r, err := queue.toRule()
		if err == nil && strings.HasPrefix(r.ARN, "arn:minio:") && !strings.HasSuffix(r.ARN, ":webhook") {
			err = protocol.Errorf(protocol.Unsupported, "only webhooks get events here")
		}
		if err != nil {
			b.fail(remote.Version{}, "its notification rule for %s is not imported: %s", protocol.Quote(queue.Queue), explainImport(asInvalid(err)))
			continue
		}
		r.Events = slices.DeleteFunc(r.Events, func(event string) bool {
			never := !s3event.IsKnown(event)
			if never && strings.HasPrefix(event, "s3:ObjectAccessed:") {
				b.leave("its webhook %s gets no events %s here: reads send none", r.Webhook, protocol.Quote(event))
			} else if never {
				b.fail(remote.Version{}, "its webhook %s gets no events %s here", r.Webhook, protocol.Quote(event))
			}
			return never
		})
		switch {
		case len(r.Events) == 0:
		case b.webhooks[r.Webhook]:
			kept = append(kept, r)
		default:
			format := ""
			if strings.HasPrefix(r.ARN, "arn:minio:") {
				format = " --format minio"
			}
			b.fail(remote.Version{}, "its notification rule is not imported yet; run `ashlar webhook set %s URL%s` before the last import", r.Webhook, format)
		}
	}
	return client.NotificationSetting(kept).Value, nil
}

// redate returns stored lifecycle rules with their submission time set to sent.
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

func quotaValue(bytes int64) []byte {
	if bytes == 0 {
		return nil
	}
	return strconv.AppendInt(nil, bytes, 10)
}

// hash returns a fingerprint of a setting's value. It ignores the order of lists in a policy, because MinIO returns
// them in a different order each time.
func (s importedSetting) hash(value []byte) string {
	if len(value) == 0 {
		return ""
	}
	var policy map[string]any
	if s.BucketProperty == carry.Policy && json.Unmarshal(value, &policy) == nil {
		if policy["Id"] == miniopolicy.Imported { // An earlier release has imported the same policy without it.
			delete(policy, "Id")
		}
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

// bringSettings imports the bucket settings that are applied after the objects are copied if afterObjects is set, and
// otherwise those applied before.
func (b *bucketImport) bringSettings(ctx context.Context, settings []importedSetting, afterObjects bool) error {
	for _, s := range settings {
		isHeld := b.HoldLifecycle && (s.BucketProperty == carry.Lifecycle || s.BucketProperty == carry.Quota) ||
			b.HoldNotifications && s.BucketProperty == carry.Notifications
		if s.followsObjects(b.before) != afterObjects || isHeld {
			continue
		}
		if err := b.bringSetting(ctx, s); isInterrupted(ctx, err) || protocol.KindOf(err) == protocol.Full {
			return err
		} else if err != nil {
			b.fail(remote.Version{}, "its %s: not imported: %s", s.Name, explainImport(err))
			b.lacksPolicy = b.lacksPolicy || s.BucketProperty == carry.Policy
		}
	}
	if !b.writes() {
		return nil
	}
	return b.remember(ctx)
}

// bringSetting compares source and target with the value that the last run imported, so that a later run keeps local
// changes.
func (b *bucketImport) bringSetting(ctx context.Context, s importedSetting) error {
	value, err := b.readOwnSetting(ctx, s.BucketProperty)
	if err != nil {
		return err
	}
	if s.BucketProperty == carry.CORS && len(s.value) == 0 && len(value) == 0 && b.store.IsMinIO() && !b.Verify && b.advice.corsOrigins {
		b.advice.corsOrigins = false
		b.warn(remote.Version{},
			"MinIO allows browser requests from all origins by default, without CORS rules; if web pages use this or another bucket, start Ashlar with --cors-origins '*', or set rules with PutBucketCors")
	}
	there, here, last := s.hash(s.value), s.hash(value), b.memory.Brought[s.Name]
	if s.BucketProperty == carry.PublicAccessBlock && there == "" && b.store.IsMinIO() {
		// MinIO has no such setting, but behaves as with this one. It is set once, and only if it affects nothing else.
		if here != "" || last != "" || b.memory.Shared || !b.writes() {
			return nil
		}
		s.value, _ = (&pb.PublicAccessBlock{IgnorePublicAcls: true}).MarshalVT() // It cannot fail.
		there = s.hash(s.value)
	}
	switch {
	case there == here:
	case there == "" && last == "": // It was added here.
		return nil
	case there == last && !b.Overwrite:
		b.warn(remote.Version{}, "its %s: changed here since the last import, and kept", s.Name)
		return nil
	case b.Verify:
		b.fail(remote.Version{}, "its %s: differs from the source", s.Name)
		return nil
	case !b.Overwrite && here != last:
		return protocol.Errorf(protocol.Conflict, "the bucket has its own value here; change it by hand, or import with --overwrite")
	case !b.Overwrite && b.memory.Shared && last == "":
		return protocol.Errorf(protocol.Conflict,
			"the bucket has other objects, to which the setting would apply too; set it by hand, or import with --overwrite")
	case b.DryRun:
		if err := b.previewSetting(ctx, s); err != nil {
			return err
		}
	default:
		if err := b.storeSetting(ctx, s); err != nil {
			return err
		}
	}
	if b.memory.Brought == nil {
		b.memory.Brought = map[string]string{}
	}
	b.memory.Brought[s.Name] = there
	return nil
}

func (b *bucketImport) readOwnSetting(ctx context.Context, p *carry.BucketProperty) ([]byte, error) {
	row, err := b.Client.Bucket(ctx, b.place.Into, carry.AllSettings())
	switch s, found := row.Setting(carry.KindOf(p)); {
	case p == carry.DefaultRetention:
		return retentionValue(row.DefaultRetention), err
	case p == carry.Quota:
		return quotaValue(row.Quota.Bytes), err
	case p == carry.Lifecycle && found:
		return redate(s.Value, time.Time{})
	default:
		return s.Value, err
	}
}

func (b *bucketImport) storeSetting(ctx context.Context, s importedSetting) (err error) {
	if s.BucketProperty == carry.Lifecycle && len(s.value) > 0 {
		if s.value, err = redate(s.value, b.dateOfRules()); err != nil {
			return err
		}
	}
	change := withSettings(client.Setting{Kind: carry.KindOf(s.BucketProperty), Value: s.value, Remove: len(s.value) == 0})
	switch s.BucketProperty {
	case carry.DefaultRetention:
		change = client.BucketChange{DefaultRetention: &s.retention}
	case carry.Quota:
		change = client.BucketChange{QuotaBytes: &s.quota}
	}
	_, err = outage.Idempotent(ctx, b.Client, func() (client.Bucket, error) {
		return b.Client.SetBucket(ctx, b.place.Into, change)
	})
	return err
}
