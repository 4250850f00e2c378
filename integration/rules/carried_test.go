package rules

import (
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/pb"
)

// fieldsOfProperties says which fields make up each property of a bucket or a version.
var fieldsOfProperties = map[any]string{
	carry.BucketOwner:      "record.Bucket.owner pb.BucketChange.owner client.Bucket.Owner client.BucketChange.Owner",
	carry.Versioning:       "record.Bucket.versioning pb.BucketChange.versioning client.Bucket.Versioning client.BucketChange.Versioning",
	carry.ObjectLock:       "record.Bucket.object_lock pb.BucketChange.object_lock client.Bucket.ObjectLock client.BucketChange.ObjectLock",
	carry.DefaultRetention: "record.Bucket.default_retention pb.BucketChange.default_retention client.Bucket.DefaultRetention client.BucketChange.DefaultRetention",
	carry.Quota: "record.Bucket.quota_bytes record.Bucket.quota_objects pb.BucketChange.quota_bytes pb.BucketChange.quota_objects " +
		"client.Bucket.Quota client.BucketChange.QuotaBytes client.BucketChange.QuotaObjects",
	carry.Trash:            "record.Bucket.trash_keep_ms client.Bucket.TrashKeep client.BucketChange.TrashKeep",
	carry.SnapshotSchedule: "record.Bucket.snapshot_schedule pb.BucketChange.snapshot_schedule client.Bucket.SnapshotSchedule client.BucketChange.SnapshotSchedule",
	carry.Feed:             "record.Bucket.feed_keep_ms pb.BucketChange.feed_keep_ms client.Bucket.FeedKeep client.BucketChange.FeedKeep",
	carry.BucketRedundancy: "record.Bucket.redundancy record.Bucket.code client.Bucket.Redundancy client.Bucket.Code " +
		"client.BucketChange.Redundancy client.BucketChange.Code client.BucketChange.AutoCode",
	carry.CodeWrites:  "record.Bucket.code_writes client.Bucket.CodeWrites client.BucketChange.CodeWrites",
	carry.BlockSize:   "record.Bucket.block_size pb.BucketChange.block_size client.Bucket.BlockSize client.BucketChange.BlockSize",
	carry.Cut:         "record.Bucket.cut_by_content pb.BucketChange.cut_by_content client.Bucket.CutByContent client.BucketChange.CutByContent",
	carry.Compression: "record.Bucket.compression pb.BucketChange.compression client.Bucket.Compression client.BucketChange.Compression",
	carry.WebsiteSnapshot: "record.Bucket.website_snapshot record.Bucket.website_history pb.BucketChange.website_switch client.Bucket.WebsiteSnapshot " +
		"client.Bucket.WebsiteAt client.BucketChange.WebsiteSnapshot",
	carry.Published: "record.Bucket.shows pb.BucketChange.shows client.Bucket.Shows client.BucketChange.Shows",

	carry.Content: "record.Object.size record.Object.digest record.Object.inline record.Object.inline_key record.Object.blocks record.Object.upload record.Object.block_count " +
		"record.Object.delete_marker client.Object.Size client.Object.Digest client.Object.Inline client.Object.Blocks",
	carry.ContentType: "record.Object.content_type client.Object.ContentType",
	carry.Metadata:    "record.Object.user_metadata client.Object.UserMetadata", // with Checksums and Parts, it covers every key
	carry.Tags:        "pb.Attributes.tags record.Object.labels client.Object.Tags client.Object.MayHaveTags client.Object.TagsHidden client.Object.Labels",
	carry.ACL:         "pb.Attributes.acl client.Object.ACL client.Object.ACLHidden",
	carry.Owner:       "pb.Attributes.owner client.Object.Owner",
	carry.Retention:   "record.Trashed.lock record.Lock.mode record.Lock.due_unix_ms record.Lock.due_elapsed_ms client.Lock.Mode client.Lock.Until client.Object.LockHidden",
	carry.LegalHold:   "record.Lock.legal_hold client.Lock.LegalHold",
	carry.VersionID:   "record.Object.versioned record.Imported.id client.Object.VersionID",
	carry.Date:        "record.Object.modified_unix_ms client.Object.Modified",
	carry.Redundancy:  "record.Object.redundancy client.Object.Redundancy client.Object.Code",
}

// notProperties are the fields that no copy can lose, by the reason.
var notProperties = map[string]string{
	"its parts are listed themselves": "record.Bucket.setting_kinds record.Setting.value pb.BucketChange.settings client.Bucket.Settings client.BucketChange.Settings " +
		"record.Object.attributes record.Object.lock record.Object.imported record.Trashed.object client.Object.Lock",
	"it says where something is":   "client.Bucket.Name client.Object.Bucket client.Object.Name",
	"it describes the cluster":     "client.Bucket.EncryptionRequired client.Bucket.DefaultBlockSize",
	"it is an option of a request": "client.BucketChange.AcceptZoneLoss client.BucketChange.AcceptLessRedundancy client.BucketChange.AcceptWiderAccess",
	"it says when something happened to a bucket in this cluster": "record.Bucket.version record.Bucket.adopted record.Bucket.created record.Bucket.created_unix_ms " +
		"record.Bucket.lifecycle record.Bucket.source_clock record.Bucket.access_changed record.Bucket.rights_kept_since record.Bucket.scheduled_since_ms record.Setting.version " +
		"client.Bucket.Version client.Bucket.Created client.Bucket.CreatedAt client.Bucket.Lifecycle",
	"it says when something happened to a version in this cluster": "record.Object.version record.Object.attributes_changed record.Object.stored_elapsed_ms " +
		"record.Object.first record.Object.replaced record.Object.born client.Object.Version client.Object.First client.Object.Origin client.Object.Imported",
	"it says who has changed a version in this cluster, for an undo": "record.Object.by record.Object.ended_by record.Object.follows_object " +
		"record.Object.as_of record.Object.ended_as_of record.Object.source_unix_ms record.Object.returned record.Object.retagged " +
		"record.Object.moved_from record.Imported.unix_ms client.Object.By client.Object.EndedBy",
	// An imported or replicated version counts from its own date, and any other copy from when it is stored (state/version_gaps.go).
	"each copy gets its own":                   "record.Object.dated_unix_ms record.Imported.age_ms client.Object.AgesFrom",
	"it says where a bucket has its code from": "record.Bucket.code_by_default record.Bucket.redundancy_inherited",
	"it belongs to the owner":                  "client.Bucket.OwnerHasQuota",
	"it belongs to the job of a fork":          "record.Bucket.unfinished_fork client.Bucket.UnfinishedFork",
	"it says who had the bucket here":          "record.Bucket.previous_owners record.Bucket.settings_left_by",
	"it belongs to an adoption":                "record.Bucket.frozen record.Bucket.adoption_cursor client.Bucket.State client.Bucket.AdoptionCursor",
	"it belongs to a delete": "record.Bucket.former_owner record.Bucket.former_trashed record.Bucket.returned record.Trashed.cause record.Trashed.ended record.Trashed.deleted_unix_ms " +
		"record.Trashed.due_unix_ms record.Trashed.due_elapsed_ms",
}

const howToDescribe = `If users would miss it after a copy, make it a property in client/carry (bucket.go or version.go), give that a verdict in
replicate.go, import.go and within.go, and add the field to "fieldsOfProperties" in integration/rules/carried_test.go. Otherwise add it to "notProperties" there.`

// fieldsOfBucketsAndVersions lists the fields of the stored rows and of the SDK's types.
func fieldsOfBucketsAndVersions() (names []string) {
	for _, x := range []any{
		&record.Bucket{}, &record.Setting{}, &pb.BucketChange{}, &client.Bucket{}, &client.BucketChange{},
		&record.Object{}, &record.Lock{}, &record.Imported{}, &record.Trashed{}, &pb.Attributes{}, &client.Object{}, &client.Lock{},
	} {
		typ := reflect.TypeOf(x).Elem()
		if m, isMessage := x.(proto.Message); isMessage {
			for fields, i := m.ProtoReflect().Descriptor().Fields(), 0; i < fields.Len(); i++ {
				names = append(names, typ.String()+"."+string(fields.Get(i).Name()))
			}
			continue
		}
		for _, f := range reflect.VisibleFields(typ) {
			names = append(names, typ.String()+"."+f.Name)
		}
	}
	return names
}

// TestCopiesKnowEveryField: a new field of a bucket or a version cannot get lost in a copy unnoticed.
func TestCopiesKnowEveryField(t *testing.T) {
	listed := strings.Fields(strings.Join(slices.Concat(slices.Collect(maps.Values(fieldsOfProperties)), slices.Collect(maps.Values(notProperties))), " "))
	fields := fieldsOfBucketsAndVersions()
	for _, name := range fields {
		if !slices.Contains(listed, name) {
			t.Errorf("No property describes the field %s.\n%s", name, howToDescribe)
		}
	}
	for _, name := range listed {
		if !slices.Contains(fields, name) {
			t.Errorf("The field %s is gone; remove it from integration/rules/carried_test.go.", name)
		}
	}
	for key := range fieldsOfProperties {
		b, _ := key.(*carry.BucketProperty)
		if v, _ := key.(*carry.VersionProperty); !slices.Contains(carry.BucketProperties, b) && !slices.Contains(carry.VersionProperties, v) {
			t.Errorf("The property with the fields %s is missing in carry.BucketProperties or carry.VersionProperties.", fieldsOfProperties[key])
		}
	}
	for number, name := range pb.SettingKind_name {
		// The standby setting holds other properties until a promotion, and each copy has its own first-copy setting.
		isOfCopy := pb.SettingKind(number) == pb.SettingKind_SETTING_KIND_STANDBY || pb.SettingKind(number) == pb.SettingKind_SETTING_KIND_FIRST_COPY
		if number != 0 && !isOfCopy && !slices.ContainsFunc(carry.BucketProperties, func(p *carry.BucketProperty) bool { return carry.KindOf(p) == pb.SettingKind(number) }) {
			t.Errorf("No property describes %s. Add one to client/carry/bucket.go, with verdicts in replicate.go and import.go.", name)
		}
	}
}
