package api

import (
	"context"
	"slices"
	"time"

	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/internal/minio/movemark"
	"github.com/ashlar/ashlar/metaserver/api/findings"
	"github.com/ashlar/ashlar/metaserver/dispatch/notify"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// maxFeedWaiters bounds the requests that wait for an event.
const maxFeedWaiters = 1024

// feedRead returns the next events of a bucket. Only the leader responds, because only it can distinguish a very recent
// cursor from an invalid one.
func (a *API) feedRead(ctx context.Context, q *pb.FeedRequest) (*pb.FeedAnswer, error) {
	if err := checkList(&pb.ListRequest{Prefix: q.GetPrefix(), Limit: q.GetLimit()}); err != nil {
		return nil, err
	}
	ans, err := read(ctx, a, pb.Level_LEVEL_LINEARIZABLE, nil, q, state.ReadFeed)
	if err != nil {
		return nil, err
	}
	if deciderOf(ctx).caller.mark == movemark.Gateway {
		ans.Events = slices.DeleteFunc(ans.Events, movemark.IsImport)
	}
	if !deciderOf(ctx).caller.IsOperator() {
		for _, e := range ans.GetEvents() {
			e.Key, e.From = "", nil
		}
	}
	if len(ans.GetEvents()) == 0 && !ans.GetMore() && q.GetWaitMs() > 0 {
		ans.More, err = a.awaitEvent(ctx, q, pbversion.From(ans.GetCursor()))
	}
	return ans, err
}

// awaitEvent reports whether the feed got an event after the cursor, or has ended, within the time that q allows. It
// returns no events, so that each is read and authorized on one view. The wait is short, because clients treat a slow
// response as a dead leader.
func (a *API) awaitEvent(ctx context.Context, q *pb.FeedRequest, cursor protocol.Version) (bool, error) {
	defer a.feedWaiters.Add(-1)
	if a.feedWaiters.Add(1) > maxFeedWaiters {
		return false, protocol.Errorf(protocol.Busy, "%d requests wait for events already; try again later", maxFeedWaiters)
	}
	waiting, cancel := context.WithTimeout(ctx, time.Duration(min(q.GetWaitMs(), protocol.MaxFeedWaitMs))*time.Millisecond)
	defer cancel()
	defer context.AfterFunc(a.waits, cancel)()
	seen := cursor
	readHead := func(r state.Reader, bucket string) (*record.Feed, error) {
		cluster, err := state.ClusterRow(r)
		if err != nil {
			return nil, err
		}
		seen = state.PresentVersion(cluster)
		return state.FeedHead(r, bucket)
	}
	for notify.AwaitCommit(waiting, a.cfg.Log, seen, int(a.feedWaiters.Load())) {
		feed, err := read(ctx, a, pb.Level_LEVEL_STALE, nil, q.GetBucket(), readHead)
		if err != nil || feed == nil || cursor.Less(pbversion.From(feed.GetLast())) {
			return true, err
		}
	}
	if a.waits.Err() != nil {
		return false, protocol.Errorf(protocol.Unavailable, "this metaserver is shutting down; ask another one")
	}
	return false, nil
}

// EndWaits ends the requests that wait for an event, including later ones. A server calls it when it shuts down.
func (a *API) EndWaits() { a.endWaits() }

// feedGet describes a bucket's change feed. Only operators see the access key ids of its registered readers.
func (a *API) feedGet(ctx context.Context, q *pb.FeedGetRequest) (*pb.FeedInfo, error) {
	info, err := read(ctx, a, pb.Level_LEVEL_LINEARIZABLE, nil, q, state.DescribeFeed)
	if caller := &deciderOf(ctx).caller; !caller.IsOperator() {
		for _, r := range info.GetReaders() {
			if r.GetKey() != caller.Key {
				r.Key = ""
			}
		}
	}
	return info, err
}

func (a *API) feedReader(ctx context.Context, q *pb.FeedReaderRequest) (*pb.FeedReaderAnswer, error) {
	res, err := a.propose(ctx, &record.Command{Body: &record.Command_SetFeedReader{SetFeedReader: q}})
	if err != nil {
		return nil, err
	}
	return &pb.FeedReaderAnswer{Version: res.GetVersion()}, nil
}

// needsOfFeedReader lets a change feed's registered reader advance its own cursor with only read permission on the
// feed, so that a replica site needs no write access to the source. The state machine checks that the access key is the
// reader's.
func needsOfFeedReader(d *decider, action access.Action, q *pb.FeedReaderRequest) error {
	refusal := onBucket(d, action, q)
	if !isRefusal(refusal) || q.GetStep() != pb.FeedReaderRequest_ADVANCE || d.caller.Key == "" {
		return refusal
	}
	q.Key = d.caller.Key
	return onBucket(d, access.ListenBucketNotification, q)
}

func addFeedFacts(r state.Reader, facts *findings.Facts) (*findings.Facts, error) {
	cluster, err := state.ClusterRow(r)
	if facts.FeedBytes = cluster.GetFeedBytes(); err == nil {
		facts.HeldFeeds, err = state.DescribeHeldFeeds(r)
	}
	return facts, err
}
