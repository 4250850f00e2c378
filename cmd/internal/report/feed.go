package report

import (
	"context"
	"iter"
	"time"

	"github.com/ashlar/ashlar/client"
)

// Event is a line of `ashlar watch`.
type Event struct {
	// Cursor is the event's log version, which is its position in the change feed.
	Cursor string `json:"cursor,omitempty"`
	// Kind is put, delete, delete-version, restore or update.
	Kind         string    `json:"kind,omitempty"`
	At           time.Time `json:"at,omitzero"`
	Name         string    `json:"name"`
	VersionID    string    `json:"version_id,omitempty"`
	DeleteMarker bool      `json:"delete_marker,omitempty"`
	Noncurrent   bool      `json:"noncurrent,omitempty"`
	Size         int64     `json:"size"`
	ETag         string    `json:"etag,omitempty"`
	ContentType  string    `json:"content_type,omitempty"`
	// Copied says that a copy or a move has made the put.
	Copied bool `json:"copied,omitempty"`
	// Expired says that a lifecycle rule has made the delete.
	Expired bool `json:"expired,omitempty"`
	// Changed lists the attributes that an update changed: tags, acl, retention or legal-hold.
	Changed []string `json:"changed,omitempty"`
	// Promoted is the object that has become current.
	Promoted *Event `json:"promoted,omitempty"`
	Key      string `json:"key,omitempty"`
	From     string `json:"from,omitempty"`
}

// EventOf converts the SDK's type.
func EventOf(e client.Event) Event {
	out := Event{
		At: e.At, Name: e.Name, VersionID: e.VersionID, DeleteMarker: e.DeleteMarker, Noncurrent: e.Noncurrent,
		Size: e.Size, ETag: e.ETag, ContentType: e.ContentType, Copied: e.Copied, Expired: e.Expired, Key: e.Key,
	}
	if !e.Version.IsZero() {
		out.Cursor, out.Kind = e.Version.String(), e.Kind.String()
	}
	for i, changed := range []bool{e.Changed.Tags, e.Changed.ACL, e.Changed.Retention, e.Changed.LegalHold} {
		if changed {
			out.Changed = append(out.Changed, []string{"tags", "acl", "retention", "legal-hold"}[i])
		}
	}
	if e.Promoted != nil {
		out.Promoted = new(EventOf(*e.Promoted))
	}
	if e.From.IsValid() {
		out.From = e.From.Unmap().String()
	}
	return out
}

// Feed is the output of `ashlar feed show`.
type Feed struct {
	Bucket  string       `json:"bucket"`
	KeepMs  int64        `json:"keep_ms"`
	Cursor  string       `json:"cursor"`
	Oldest  string       `json:"oldest"`
	Events  int64        `json:"events"`
	Bytes   int64        `json:"bytes"`
	Readers []FeedReader `json:"readers"`
}

// FeedReader is a registered reader of a change feed, and its lag. A reader without a cursor has read nothing yet.
type FeedReader struct {
	Name         string    `json:"name"`
	Key          string    `json:"key,omitempty"`
	Cursor       string    `json:"cursor,omitempty"`
	BehindEvents int64     `json:"behind_events"`
	BehindBytes  int64     `json:"behind_bytes"`
	BehindSince  time.Time `json:"behind_since,omitzero"`
	Expired      bool      `json:"expired,omitempty"`
}

// FeedOf converts the SDK's type.
func FeedOf(bucket string, f client.Feed) Feed {
	out := Feed{
		Bucket: bucket, KeepMs: f.Keep.Milliseconds(), Cursor: f.Cursor.String(),
		Oldest: f.Oldest.String(), Events: f.Events, Bytes: f.Bytes, Readers: []FeedReader{},
	}
	for _, r := range f.Readers {
		reader := FeedReader{
			Name: r.Name, Key: r.Key, BehindEvents: r.Lag.Events, BehindBytes: r.Lag.Bytes,
			BehindSince: r.Lag.Since, Expired: r.Lag.Expired,
		}
		if !r.Cursor.IsZero() {
			reader.Cursor = r.Cursor.String()
		}
		out.Readers = append(out.Readers, reader)
	}
	return out
}

// ReadFeedToEnd iterates over the events that a feed has now.
func ReadFeedToEnd(ctx context.Context, c *client.Client, bucket string, q client.FeedQuery) iter.Seq2[client.Event, error] {
	return func(yield func(client.Event, error) bool) {
		for more := true; more; {
			page, err := c.ReadFeed(ctx, bucket, q)
			if err != nil {
				yield(client.Event{}, err)
				return
			}
			for _, e := range page.Events {
				if !yield(e, nil) {
					return
				}
			}
			q.After, more = page.Cursor, page.More
		}
	}
}
