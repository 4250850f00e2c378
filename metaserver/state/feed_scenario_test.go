package state_test

import (
	"fmt"
	"strings"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/pb"
)

// feedVerbs are `feed keep=MS`, `feed-reader add|advance|remove NAME cursor= key=`, `feed-trim max=BYTES`, and the
// questions `events after= prefix= limit=` and `feed-lag after=`.
func (s *scenario) feedVerbs() map[string]func(*arguments) string {
	return map[string]func(*arguments) string{
		"feed": func(a *arguments) string { return s.runCommand(feedCommand(parseBucket(a), a.number("keep", 0))) },
		"feed-reader": func(a *arguments) string {
			step := pb.FeedReaderRequest_Step(pb.FeedReaderRequest_Step_value[strings.ToUpper(a.word(0))])
			q := &pb.FeedReaderRequest{Bucket: parseBucket(a), Step: step, Name: a.word(1), Key: a.text("key")}
			if step == pb.FeedReaderRequest_ADVANCE {
				q.Cursor = s.versionArgument(a, "cursor")
			}
			return s.runCommand(feedReaderCommand(q))
		},
		"feed-trim": func(a *arguments) string { return s.runCommand(trimFeedCommand(parseBucket(a), a.number("max", 0))) },
		"events":    s.printEvents,
		"feed-lag": func(a *arguments) string {
			info, err := state.DescribeFeed(s.m.table, &pb.FeedGetRequest{Bucket: parseBucket(a), LagOf: s.versionArgument(a, "after")})
			if err != nil {
				return printError(err)
			}
			return fmt.Sprintf("events=%d bytes=%d expired=%t\n", info.Lag.Events, info.Lag.Bytes, info.Lag.Expired)
		},
	}
}

func (s *scenario) printEvents(a *arguments) string {
	page, err := state.ReadFeed(s.m.table, &pb.FeedRequest{Bucket: parseBucket(a), After: s.versionArgument(a, "after"), Prefix: a.text("prefix"), Limit: uint32(a.number("limit", 0))})
	if err != nil {
		return printError(err)
	}
	out := ""
	for _, e := range page.Events {
		out += fmt.Sprintf("%s:%s:%s ", versionText(e.Version), strings.ToLower(strings.TrimPrefix(e.Kind.String(), "FEED_KIND_")), e.Name)
	}
	return fmt.Sprintf("%scursor=%s more=%t\n", out, versionText(page.Cursor), page.More)
}

func feedCommand(bucket string, keepMs uint64) *record.Command {
	return updateBucketCommand(bucket, &pb.BucketChange{FeedKeepMs: &keepMs})
}

func feedReaderCommand(q *pb.FeedReaderRequest) *record.Command {
	return &record.Command{Body: &record.Command_SetFeedReader{SetFeedReader: q}}
}

func trimFeedCommand(bucket string, maxBytes uint64) *record.Command {
	return &record.Command{Body: &record.Command_TrimFeed{TrimFeed: &record.TrimFeed{Bucket: bucket, MaxBytes: maxBytes}}}
}
