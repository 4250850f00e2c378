package protocol

import (
	"slices"
	"unicode/utf8"
)

// DefaultOwner owns every bucket and key that names no owner.
const DefaultOwner = "ashlar"

// ImportOwner owns a bucket while the import of an export has closed it.
const ImportOwner = "ashlar-import"

// Groups that an entry of an access control list (ACL) can name in place of an owner.
const (
	// Everybody includes requests without a key.
	Everybody = "http://acs.amazonaws.com/groups/global/AllUsers"
	// AnyKey stands for every authenticated client, of any tenant.
	AnyKey = "http://acs.amazonaws.com/groups/global/AuthenticatedUsers"
)

// What an entry of an ACL allows. On a bucket, read means to list it, and write to change and delete objects.
const (
	PermissionRead     = "READ"
	PermissionWrite    = "WRITE"
	PermissionReadACL  = "READ_ACP"
	PermissionWriteACL = "WRITE_ACP"
	PermissionAll      = "FULL_CONTROL"
)

// The values of a bucket's object ownership, as S3 has them.
const (
	// ObjectWriter is the default: an object belongs to who has stored it.
	ObjectWriter = "ObjectWriter"
	// BucketOwnerPreferred gives the bucket's owner the objects that are stored with bucket-owner-full-control.
	BucketOwnerPreferred = "BucketOwnerPreferred"
	// BucketOwnerEnforced gives the bucket's owner all objects, and turns ACLs off.
	BucketOwnerEnforced = "BucketOwnerEnforced"
)

// CheckOwner accepts the name of an owner, or the empty string. Otherwise it returns InvalidArgument.
func CheckOwner(owner string) error {
	if len(owner) > MaxOwnerLength {
		return Errorf(InvalidArgument, "an owner name must be at most %d bytes long, not %d", MaxOwnerLength, len(owner))
	}
	return CheckPlainText("the name of an owner", owner)
}

// CheckTags accepts up to limit tags with different keys. Otherwise it returns InvalidArgument.
func CheckTags[Pair interface {
	GetKey() string
	GetValue() string
}](tags []Pair, limit int) error {
	if len(tags) > limit {
		return Errorf(InvalidArgument, "at most %d tags are allowed, not %d", limit, len(tags))
	}
	for i, t := range tags {
		key, value := t.GetKey(), t.GetValue()
		switch {
		case key == "" || utf8.RuneCountInString(key) > MaxTagKey:
			return Errorf(InvalidArgument, "tag key %s must be 1 to %d characters long", quoteShort(key), MaxTagKey)
		case utf8.RuneCountInString(value) > MaxTagValue:
			return Errorf(InvalidArgument, "the value of tag %s must be at most %d characters long", quoteShort(key), MaxTagValue)
		case !utf8.ValidString(key) || !utf8.ValidString(value):
			return Errorf(InvalidArgument, "a tag must be valid UTF-8; %s is not", quoteShort(key))
		case slices.ContainsFunc(tags[:i], func(other Pair) bool { return other.GetKey() == key }):
			return Errorf(InvalidArgument, "two tags have the key %s", quoteShort(key))
		}
	}
	return nil
}

// CheckACL accepts the entries of an access control list. Otherwise it returns InvalidArgument.
func CheckACL[Entry interface {
	GetGrantee() string
	GetPermission() string
}](entries []Entry) error {
	if len(entries) > MaxACLEntries {
		return Errorf(InvalidArgument, "an ACL must have at most %d entries, not %d", MaxACLEntries, len(entries))
	}
	for _, e := range entries {
		switch e.GetPermission() {
		case PermissionRead, PermissionWrite, PermissionReadACL, PermissionWriteACL, PermissionAll:
		default:
			return Errorf(InvalidArgument, "an ACL permission must be READ, WRITE, READ_ACP, WRITE_ACP or FULL_CONTROL, not %s", quoteShort(e.GetPermission()))
		}
		if e.GetGrantee() == "" {
			return Errorf(InvalidArgument, "an ACL entry must name an owner or a group")
		}
		if err := CheckOwner(e.GetGrantee()); err != nil {
			return err
		}
	}
	return nil
}
