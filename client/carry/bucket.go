package carry

import (
	"cmp"
	"fmt"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/lifecycle"
	"github.com/ashlar/ashlar/protocol/pb"
)

type (
	// BucketProperty is a bucket setting that a copy may preserve or lose. The bucket must have been read with
	// AllSettings.
	BucketProperty = Property[client.Bucket]
	// BucketVerdicts says, for each of BucketProperties, whether a copying command preserves it.
	BucketVerdicts = Verdicts[client.Bucket]
)

// BucketProperties describes a bucket. Settings that limit access come before those that give it.
var BucketProperties = []*BucketProperty{
	BucketOwner, Versioning, ObjectLock, DefaultRetention, PublicAccessBlock, Ownership, Policy, BucketACL, CORS, Website, WebsiteSnapshot, BucketTags,
	Lifecycle, Notifications, Encryption, Quota, Trash, SnapshotSchedule, Feed, BucketRedundancy, CodeWrites, BlockSize, Cut,
	Compression, Published,
}

// The properties of a bucket.
var (
	BucketOwner = plainField("owner", ownerOfBucket, func(c *client.BucketChange, owner string) { c.Owner = &owner })
	Versioning  = plainField("versioning", func(b client.Bucket) client.Versioning { return b.Versioning },
		func(c *client.BucketChange, v client.Versioning) { c.Versioning = v })
	ObjectLock = plainField("object lock", func(b client.Bucket) bool { return b.ObjectLock },
		func(c *client.BucketChange, on bool) { c.ObjectLock = on })
	DefaultRetention = plainField("default retention", func(b client.Bucket) client.DefaultRetention { return b.DefaultRetention },
		func(c *client.BucketChange, d client.DefaultRetention) { c.DefaultRetention = &d })
	Quota = plainField("quota", func(b client.Bucket) client.Amount { return b.Quota },
		func(c *client.BucketChange, q client.Amount) { c.QuotaBytes, c.QuotaObjects = &q.Bytes, &q.Objects })
	Trash = plainField("trash period", func(b client.Bucket) time.Duration { return b.TrashKeep },
		func(c *client.BucketChange, keep time.Duration) { c.TrashKeep = &keep })
	SnapshotSchedule = plainField("snapshot schedule", func(b client.Bucket) client.SnapshotSchedule { return b.SnapshotSchedule },
		func(c *client.BucketChange, s client.SnapshotSchedule) { c.SnapshotSchedule = &s })
	Feed = plainField("change feed", func(b client.Bucket) time.Duration { return b.FeedKeep },
		func(c *client.BucketChange, keep time.Duration) { c.FeedKeep = &keep })
	BucketRedundancy = plainField("replication factor or erasure code", func(b client.Bucket) redundancy { return redundancy{b.Redundancy, b.Code} },
		func(c *client.BucketChange, r redundancy) {
			if r.code != 0 {
				c.Code = &r.code
			} else {
				c.Redundancy = &r.copies
			}
		})
	CodeWrites = plainField("erasure coding of writes", func(b client.Bucket) bool { return b.CodeWrites },
		func(c *client.BucketChange, on bool) { c.CodeWrites = &on })
	BlockSize = plainField("block size", func(b client.Bucket) int { return b.BlockSize },
		func(c *client.BucketChange, size int) { c.BlockSize = &size })
	Cut = plainField("cutting by content", func(b client.Bucket) bool { return b.CutByContent },
		func(c *client.BucketChange, on bool) { c.CutByContent = &on })
	Compression = plainField("compression", func(b client.Bucket) client.Compression { return b.Compression },
		func(c *client.BucketChange, v client.Compression) { c.Compression = &v })
	Published = plainField("published snapshot", func(b client.Bucket) client.SnapshotRef { return b.Shows },
		func(c *client.BucketChange, ref client.SnapshotRef) { c.Shows = ref })
	WebsiteSnapshot = plainField("snapshot of the website", func(b client.Bucket) string { return b.WebsiteSnapshot },
		func(c *client.BucketChange, name string) { c.WebsiteSnapshot = &name })

	PublicAccessBlock = setting("public access block", pb.SettingKind_SETTING_KIND_PUBLIC_ACCESS_BLOCK)
	Ownership         = setting("object ownership", pb.SettingKind_SETTING_KIND_OWNERSHIP)
	Policy            = setting("policy", pb.SettingKind_SETTING_KIND_POLICY)
	BucketACL         = setting("ACL", pb.SettingKind_SETTING_KIND_ACL)
	CORS              = setting("CORS rules", pb.SettingKind_SETTING_KIND_CORS)
	Website           = setting("website", pb.SettingKind_SETTING_KIND_WEBSITE)
	BucketTags        = setting("tags", pb.SettingKind_SETTING_KIND_TAGS)
	Lifecycle         = setting("lifecycle rules", pb.SettingKind_SETTING_KIND_LIFECYCLE)
	Notifications     = setting("notification rules", pb.SettingKind_SETTING_KIND_NOTIFICATIONS)
	Encryption        = setting("default encryption", pb.SettingKind_SETTING_KIND_ENCRYPTION)
)

func ownerOfBucket(b client.Bucket) string {
	if b.Owner == protocol.DefaultOwner {
		return ""
	}
	return b.Owner
}

type redundancy struct {
	copies int
	code   client.Code
}

// AllSettings makes Client.Bucket return every setting that BucketProperties need.
func AllSettings() client.Option {
	var kinds []pb.SettingKind
	for _, p := range BucketProperties {
		if kind := KindOf(p); kind != pb.SettingKind_SETTING_KIND_UNKNOWN {
			kinds = append(kinds, kind)
		}
	}
	return client.WithSettings(kinds...)
}

// KindOf returns the kind of setting that holds a property. It is zero for a field of the bucket.
func KindOf(p *BucketProperty) pb.SettingKind { return p.kind }

// Change returns the change that gives a bucket these properties as source has them, and removes those that source
// lacks. Versioning and object lock cannot be turned off. Lifecycle rules count their days from the change.
func Change(source client.Bucket, properties ...*BucketProperty) (change client.BucketChange) {
	for _, p := range properties {
		p.set(&change, source)
	}
	return change
}

// plainField describes a field whose zero value means that the bucket does not have it.
func plainField[V comparable](name string, get func(client.Bucket) V, set func(*client.BucketChange, V)) *BucketProperty {
	p := &BucketProperty{Name: name, value: func(b client.Bucket) string { return textOf(get(b)) }}
	p.set = func(c *client.BucketChange, b client.Bucket) { set(c, get(b)) }
	return p
}

func textOf[V comparable](v V) string {
	if v == *new(V) {
		return ""
	}
	return fmt.Sprintf("%#v", v)
}

func setting(name string, kind pb.SettingKind) *BucketProperty {
	p := &BucketProperty{Name: name, kind: kind, value: func(b client.Bucket) string {
		if s, found := b.Setting(kind); found {
			return "=" + string(meaningOf(s))
		}
		return ""
	}}
	p.set = func(c *client.BucketChange, b client.Bucket) {
		s, found := b.Setting(kind)
		c.Settings = cmp.Or(c.Settings, &client.Settings{})
		*c.Settings = append(*c.Settings, client.Setting{Kind: kind, Value: rewriteRules(s, time.Now(), func(*lifecycle.Config) {}), Remove: !found})
	}
	return p
}

// meaningOf returns the normalized value of a setting, for comparison.
func meaningOf(s client.Setting) []byte {
	return rewriteRules(s, time.Time{}, func(c *lifecycle.Config) {
		c.TransitionMinimum = ""
		for i := range c.Rules {
			c.Rules[i].Spelling = 0
		}
	})
}

// rewriteRules returns the value of a setting. For lifecycle rules, it applies change and sets their submission time to
// sent.
func rewriteRules(s client.Setting, sent time.Time, change func(*lifecycle.Config)) []byte {
	if s.Kind != pb.SettingKind_SETTING_KIND_LIFECYCLE {
		return s.Value
	}
	rules, _, err := lifecycle.Decode(s.Value)
	if err != nil {
		return s.Value // The cluster refuses it, and says why.
	}
	change(&rules)
	value, err := lifecycle.Encode(rules, sent)
	if err != nil {
		return s.Value
	}
	return value
}
