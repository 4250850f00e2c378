package carry

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
)

type (
	// VersionProperty is an attribute of an object version that a copy may preserve or lose. The object must come from
	// Stat, because listings lack the tags, the ACL and the lock.
	VersionProperty = Property[client.Object]
	// VersionVerdicts says, for each of VersionProperties, whether a copying command preserves it.
	VersionVerdicts = Verdicts[client.Object]
)

// VersionProperties describes an object version.
var VersionProperties = []*VersionProperty{
	Content, ContentType, Metadata, Checksums, Parts, Tags, ACL, Owner, Retention, LegalHold, VersionID, Date, Redundancy,
}

// The properties of an object version.
var (
	// Content is compared by size and digest. A multipart object has checksums instead of a digest. SSE-C content is
	// ciphertext, which cannot be decrypted without its mark in the metadata.
	Content = &VersionProperty{
		Name: "content", value: func(o client.Object) string { return fmt.Sprint(o.Size, " ", o.UserMetadata[protocol.EncryptedKey]) },
		agree: func(x, y client.Object) bool { return x.Digest == y.Digest || x.Digest.IsZero() || y.Digest.IsZero() },
	}
	ContentType = versionField("content type", func(o client.Object) string { return o.ContentType })
	// Metadata includes headers such as Cache-Control, and the modes and times of files.
	Metadata  = metadataKeys("metadata", func(key string) bool { return !protocol.IsContentKey(key) })
	Checksums = metadataKeys("ETag and checksums", func(key string) bool { return protocol.IsContentKey(key) && !isPartsKey(key) && key != keyUpload })
	// Parts is a multipart object's table of parts. A long table is stored as a separate object whose id depends on the
	// multipart upload, so it is not compared.
	Parts = versionField("table of parts", func(o client.Object) string {
		table := o.UserMetadata[protocol.PartTableKey]
		if strings.HasPrefix(table, protocol.StoredPartTable) {
			table = protocol.StoredPartTable
		}
		return o.UserMetadata[keyParts] + table
	})
	Tags = versionField("tags", func(o client.Object) string {
		if o.TagsHidden {
			return "hidden"
		}
		return pairsOf(o.Tags)
	})
	ACL = versionField("ACL", func(o client.Object) string {
		if o.ACL == nil {
			return ""
		}
		return fmt.Sprintf("%q", o.ACL)
	})
	Owner     = versionField("owner", func(o client.Object) string { return o.Owner })
	Retention = versionField("retention", func(o client.Object) string {
		if o.Lock.Mode == client.NoRetention {
			return ""
		}
		return fmt.Sprint(o.Lock.Mode, o.Lock.Until.UnixMilli())
	})
	LegalHold = versionField("legal hold", func(o client.Object) string { return textOf(o.Lock.LegalHold) })
	VersionID = versionField("version id", func(o client.Object) string {
		if o.VersionID == protocol.NullVersionID {
			return ""
		}
		return o.VersionID
	})
	Date       = versionField("date", func(o client.Object) string { return fmt.Sprint(o.Modified.UnixMilli()) })
	Redundancy = versionField("replication factor or erasure code", func(o client.Object) string { return textOf(redundancy{o.Redundancy, o.Code}) })
)

// Options returns the options that give a new version these properties of source, as far as they are attributes or
// locks. The content, its type and the metadata come with Copy and Pull, and the id and the date with Importing.
func Options(source client.Object, properties ...*VersionProperty) (opts []client.Option) {
	wanted := func(p *VersionProperty) bool { return p.Has(source) && slices.Contains(properties, p) }
	if wanted(Tags) {
		opts = append(opts, client.WithTags(source.Tags))
	}
	if wanted(ACL) {
		opts = append(opts, client.WithACL(source.ACL))
	}
	if wanted(Owner) {
		opts = append(opts, client.WithOwner(source.Owner))
	}
	lock := client.Lock{LegalHold: wanted(LegalHold)}
	if wanted(Retention) {
		lock.Mode, lock.Until = source.Lock.Mode, source.Lock.Until
	}
	return append(opts, client.WithLock(lock.ToChange()))
}

func versionField(name string, value func(client.Object) string) *VersionProperty {
	return &VersionProperty{Name: name, value: value}
}

func metadataKeys(name string, belongs func(key string) bool) *VersionProperty {
	return versionField(name, func(o client.Object) string {
		pairs := maps.Clone(o.UserMetadata)
		maps.DeleteFunc(pairs, func(key, _ string) bool { return !belongs(key) })
		return pairsOf(pairs)
	})
}

// Under these metadata keys, the S3 gateway stores the part sizes of a multipart upload, and its id, which identifies a
// retried completion.
const keyParts, keyUpload = protocol.S3KeyPrefix + "parts", protocol.S3KeyPrefix + "upload"

func isPartsKey(key string) bool { return key == keyParts || key == protocol.PartTableKey }

func pairsOf(pairs map[string]string) string {
	if len(pairs) == 0 {
		return ""
	}
	return fmt.Sprintf("%q", pairs) // sorted by key
}
