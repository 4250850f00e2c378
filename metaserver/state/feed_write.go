package state

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/lifecycle"
	"github.com/ashlar/ashlar/protocol/pb"
)

// The log entry that changes an object also writes the change feed event, so no crash can separate the two. Every such
// change gets its own log version, which identifies the event and serves as the readers' cursor. Events hold no block
// references.

// rowsOfEvents is the most change feed rows that one operation on an object touches: a move writes two events and two
// feed header rows.
const rowsOfEvents = 4

// maxEventETag bounds the length of the ETag in an event, because clients can supply their own ETags.
const maxEventETag = 128

func keyFeed(bucket string) []byte { return keyInTable(tableFeeds, []byte(bucket)) }

func keyEvents(bucket string) []byte { return keyOfName(tableEvents, bucket, "") }

func keyEvent(bucket string, v protocol.Version) []byte { return v.AppendBinary(keyEvents(bucket)) }

// feedField is the entry of bucketFields for the feed.
var feedField = bucketField{
	validate: func(_ string, c *pb.BucketChange) error {
		if c.GetFeedKeepMs() > protocol.MaxFeedKeepMs {
			return protocol.Errorf(protocol.InvalidArgument, "the retention of a change feed must be 0 to 365 days, not %d ms",
				c.GetFeedKeepMs())
		}
		return nil
	},
	describe: func(f *request, c *pb.BucketChange) {
		if c.FeedKeepMs != nil {
			f.addNumber(60).addNumber(*c.FeedKeepMs)
		}
	},
	change: changeFeed,
	reset:  func(row *record.Bucket) { row.FeedKeepMs = 0 },
	show:   func(row *record.Bucket, info *pb.BucketInfo) { info.FeedKeepMs = row.FeedKeepMs },
}

func changeFeed(a *applier, bucket string, row *record.Bucket, c *pb.BucketChange) ([]string, error) {
	if c.FeedKeepMs == nil || *c.FeedKeepMs == row.FeedKeepMs {
		return nil, nil
	}
	if row.FeedKeepMs = *c.FeedKeepMs; row.FeedKeepMs == 0 {
		return []string{"no feed"}, a.guardFeedEnd(bucket)
	}
	if row.FeedKeepMs%lifecycle.DayMs == 0 {
		return []string{fmt.Sprintf("feed %dd", row.FeedKeepMs/lifecycle.DayMs)}, nil
	}
	return []string{fmt.Sprintf("feed %d.%03ds", row.FeedKeepMs/1000, row.FeedKeepMs%1000)}, nil
}

// guardFeedEnd refuses to disable a change feed that still has consumers, such as a webhook.
func (a *applier) guardFeedEnd(bucket string) error {
	if deliveries := a.deliveriesOf(bucket); len(deliveries) > 0 {
		return protocol.Errorf(protocol.PreconditionFailed, "the feed of bucket %s serves the webhook %s; run `ashlar webhook unsubscribe %[2]s %[1]s` first",
			bucket, deliveries[0].Webhook)
	}
	if readers := a.findFeed(bucket).GetReaders(); len(readers) > 0 {
		return protocol.Errorf(protocol.PreconditionFailed, "the feed of bucket %s has the reader %s; run `ashlar feed release %s %s` first",
			bucket, readers[0].Name, bucket, readers[0].Name)
	}
	return nil
}

// followFeedSetting enables, updates or disables a bucket's change feed to match the bucket row being stored. The
// leader later deletes the events of a disabled feed.
func (a *applier) followFeedSetting(bucket string, row *record.Bucket) {
	feed := &record.Feed{}
	exists := a.cluster.Feeds > 0 && a.load(keyFeed(bucket), feed)
	if feed.KeepMs == row.FeedKeepMs {
		return
	}
	if !exists {
		a.cluster.Feeds++
	}
	if feed.KeepMs == 0 || row.FeedKeepMs == 0 {
		feed.Floor, feed.Readers = row.Version, nil
	}
	feed.KeepMs = row.FeedKeepMs
	a.storeFeed(bucket, feed)
}

func (a *applier) storeFeed(bucket string, feed *record.Feed) {
	if feed.KeepMs == 0 && feed.Events == 0 {
		a.cluster.Feeds--
		a.delete(keyFeed(bucket))
		return
	}
	a.store(keyFeed(bucket), feed)
}

// findFeed returns the header row of a bucket's change feed, or nil if the feed is not enabled.
func (a *applier) findFeed(bucket string) *record.Feed {
	if a.cluster.Feeds == 0 {
		return nil
	}
	feed, err := FeedHead(a, bucket)
	a.noteError(err)
	return feed
}

// eventDetails holds the fields that only some kinds of events have.
type eventDetails struct {
	cause   pb.TrashCause
	changed pb.FeedChange
	copied  bool
	// isHidden means that the same command puts a provisional delete marker on top.
	isHidden bool
	// promoted is the version that has become the newest of its object name.
	promoted *Stored
}

// publish appends an event to the bucket's change feed, if it has one, for the change that has just allocated the
// current log version. details may be nil.
func (a *applier) publish(kind pb.FeedKind, v *Stored, details *eventDetails) {
	feed := a.findFeed(v.Bucket)
	if feed == nil {
		return
	}
	version := a.version()
	if VersionFromPB(feed.Last) == version {
		a.noteError(brokenInvariant("feeds", "bucket %s has two events at version %s", v.Bucket, version))
	}
	e := a.describeInEvent(v)
	e.Kind, e.AtUnixMs, e.Key, e.From = kind, a.nowUnixMs, a.asked.key, a.addressOfClient()
	if a.asked.forKey != "" {
		e.Key = a.asked.forKey
	}
	if details != nil {
		e.Cause, e.Changed, e.Copied = details.cause, uint32(details.changed), details.copied && a.level() >= 4
		e.Noncurrent = e.Noncurrent || details.isHidden
		if next := details.promoted; next != nil && !next.DeleteMarker {
			e.Promoted = a.describeInEvent(next)
		}
	}
	if a.level() >= 4 && (storesObject(e) || kind == pb.FeedKind_FEED_KIND_UPDATE) && HasSetting(a.peekBucketRow(v.Bucket), kindNotifications) {
		e.UserMetadata = metadataOfEvent(v.UserMetadata)
	}
	key := keyEvent(v.Bucket, version)
	value, err := (&record.FeedRow{Event: e, ElapsedMs: a.cluster.ElapsedMs, Written: feed.Written, WrittenSize: feed.WrittenSize}).MarshalVT()
	a.noteError(err)
	a.put(key, value)
	size := uint64(len(key) + len(value))
	feed.Last, feed.Events, feed.Bytes, a.cluster.FeedBytes = VersionToPB(version), feed.Events+1, feed.Bytes+size, a.cluster.FeedBytes+size
	if feed.Written++; storesObject(e) {
		feed.WrittenSize += e.Size
	}
	a.storeFeed(v.Bucket, feed)
}

// addressOfClient returns the address of a gateway's or a console's client, or else of the sender. The unspecified address
// marks the imports of a move from MinIO (package movemark), so no client's address replaces or imitates it.
func (a *applier) addressOfClient() []byte {
	isUnspecified := func(address []byte) bool { return len(bytes.Trim(address, "\x00")) == 0 }
	if a.level() < 10 || isUnspecified(a.asked.from) || isUnspecified(a.asked.clientFrom) {
		return a.asked.from
	}
	return a.asked.clientFrom
}

func storesObject(e *pb.FeedEvent) bool {
	return e.Kind == pb.FeedKind_FEED_KIND_PUT || e.Kind == pb.FeedKind_FEED_KIND_RESTORE
}

func (a *applier) describeInEvent(v *Stored) *pb.FeedEvent {
	versioning := a.versioningOf(v.Bucket)
	if v.DeleteMarker && versioning == pb.Versioning_VERSIONING_OFF {
		return &pb.FeedEvent{Name: v.Name}
	}
	e := &pb.FeedEvent{
		Name: v.Name, VersionId: answeredID(v.Object, versioning), First: VersionToPB(FirstVersion(v.Object)),
		DeleteMarker: v.DeleteMarker, Noncurrent: v.Replaced != nil,
		Size: v.Size, Digest: v.Digest, ContentType: v.ContentType, ModifiedUnixMs: v.ModifiedUnixMs,
	}
	if at := slices.IndexFunc(v.UserMetadata, func(m *pb.Meta) bool { return m.Key == protocol.ETagKey }); at >= 0 {
		e.Etag = cutText(v.UserMetadata[at].Value, maxEventETag)
	}
	return e
}

// metadataOfEvent returns the metadata that S3 clients see. The event stores a copy, because the object may be deleted
// before delivery. The copy is stored for every webhook format, because the format can change while events are queued.
func metadataOfEvent(metadata []*pb.Meta) (shown []*pb.Meta) {
	for _, m := range metadata {
		own, isOwn := strings.CutPrefix(m.Key, protocol.S3KeyPrefix)
		isUsers := !isOwn && !strings.HasPrefix(m.Key, protocol.FileKeyPrefix)
		if isUsers || isOwn && (strings.HasPrefix(own, "meta:") || slices.Contains(headersOfEvents, own)) {
			shown = append(shown, m)
		}
	}
	return shown
}

// headersOfEvents lists the HTTP headers that events include, by the metadata keys under which the S3 gateway stores
// them, without protocol.S3KeyPrefix.
var headersOfEvents = []string{"cache-control", "content-disposition", "content-encoding", "content-language", "expires", "storage-class"}

func changesOfAttributes(c *pb.AttributeChange, after *pb.Attributes) (changed pb.FeedChange) {
	if changesTags(c) {
		if changed = pb.FeedChange_FEED_CHANGE_TAGS; len(after.GetTags().GetTags()) == 0 {
			changed |= pb.FeedChange_FEED_CHANGE_UNTAGGED
		}
	}
	if c.GetReplaceAcl() {
		changed |= pb.FeedChange_FEED_CHANGE_ACL
	}
	return changed
}

func changesOfLock(c *pb.LockChange) (changed pb.FeedChange) {
	if c.Retention != nil {
		changed = pb.FeedChange_FEED_CHANGE_RETENTION
	}
	if c.LegalHold != nil {
		changed |= pb.FeedChange_FEED_CHANGE_LEGAL_HOLD
	}
	return changed
}
