package client

import (
	"context"
	"time"

	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Feed describes the change feed of a bucket.
type Feed struct {
	Keep time.Duration
	// Cursor is the current cursor, and Oldest the oldest that has not expired.
	Cursor, Oldest Version
	// Events is the number of events in the feed, and Bytes the metadata space that they use.
	Events, Bytes int64
	Readers       []FeedReader
}

// FeedReader is a registered reader of a feed; see AddFeedReader.
type FeedReader struct {
	Name string
	// Key is the access key that may advance this reader's cursor. The field is visible only to operators and to that
	// key.
	Key string
	// Cursor is zero until the reader has advanced.
	Cursor Version
	Lag    FeedLag
}

// FeedLag is the backlog of events after a cursor.
type FeedLag struct {
	// Bytes is the size of the objects that the events have stored.
	Events, Bytes int64
	// Since is the date of the first event; zero if there is none.
	Since time.Time
	// Expired says that the feed has already discarded events after the cursor, so the real backlog is larger than
	// reported.
	Expired bool
}

// Feed describes a bucket's feed, or fails with ErrNoFeed. It needs the right to list the whole bucket.
func (c *Client) Feed(ctx context.Context, bucket string) (Feed, error) {
	info, err := c.getFeed(ctx, &pb.FeedGetRequest{Bucket: bucket})
	feed := Feed{
		Keep: time.Duration(info.GetKeepMs()) * time.Millisecond, Cursor: pbversion.From(info.GetCursor()), Oldest: pbversion.From(info.GetOldest()),
		Events: int64(info.GetEvents()), Bytes: int64(info.GetBytes()),
	}
	for _, r := range info.GetReaders() {
		feed.Readers = append(feed.Readers, FeedReader{Name: r.GetName(), Key: r.GetKey(), Cursor: pbversion.From(r.GetCursor()), Lag: lagFromWire(r.GetLag())})
	}
	return feed, err
}

// FeedLag returns the backlog of events after a cursor in the whole bucket. It costs the same for any lag.
func (c *Client) FeedLag(ctx context.Context, bucket string, cursor Version) (FeedLag, error) {
	info, err := c.getFeed(ctx, &pb.FeedGetRequest{Bucket: bucket, LagOf: pbversion.To(cursor)})
	return lagFromWire(info.GetLag()), err
}

func (c *Client) getFeed(ctx context.Context, q *pb.FeedGetRequest) (*pb.FeedInfo, error) {
	if err := protocol.CheckBucket(q.GetBucket()); err != nil {
		return nil, err
	}
	info := &pb.FeedInfo{}
	return info, c.Ask(ctx, protocol.PathFeedGet, q, info)
}

func lagFromWire(l *pb.FeedLag) FeedLag {
	return FeedLag{Events: int64(l.GetEvents()), Bytes: int64(l.GetBytes()), Since: timeFromWire(l.GetSinceUnixMs()), Expired: l.GetExpired()}
}

// AddFeedReader registers a consumer of the bucket's change feed, such as a second site. Lifecycle rules then remove no
// object version that was put after the reader's cursor, and none at all until the reader has a cursor. Its unread
// events are kept beyond the feed's retention period, up to protocol.MaxFeedBytes. Deletes and overwrites by clients
// are not delayed.
//
// key, which may be empty, is an access key that can advance the reader's cursor if it is allowed to list the bucket.
// If the reader exists, only its key changes. Clients never wait for a reader, so a second site that is down cannot
// make their deletes fail.
func (c *Client) AddFeedReader(ctx context.Context, bucket, name, key string) error {
	return c.setFeedReader(ctx, &pb.FeedReaderRequest{Bucket: bucket, Name: name, Step: pb.FeedReaderRequest_ADD, Key: key})
}

// AdvanceFeedReader records that a reader has processed the bucket's changes up to cursor. An earlier cursor changes
// nothing. It fails with ErrNotFound if the reader is not registered.
func (c *Client) AdvanceFeedReader(ctx context.Context, bucket, name string, cursor Version) error {
	return c.setFeedReader(ctx, &pb.FeedReaderRequest{Bucket: bucket, Name: name, Step: pb.FeedReaderRequest_ADVANCE, Cursor: pbversion.To(cursor)})
}

// RemoveFeedReader unregisters a reader, so that it no longer retains events or delays lifecycle rules. It is no error
// if there is no such reader.
func (c *Client) RemoveFeedReader(ctx context.Context, bucket, name string) error {
	return c.setFeedReader(ctx, &pb.FeedReaderRequest{Bucket: bucket, Name: name, Step: pb.FeedReaderRequest_REMOVE})
}

func (c *Client) setFeedReader(ctx context.Context, q *pb.FeedReaderRequest) error {
	if err := protocol.CheckBucket(q.GetBucket()); err != nil {
		return err
	}
	return c.Ask(ctx, protocol.PathFeedReader, q, &pb.FeedReaderAnswer{})
}
