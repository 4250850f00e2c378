package findings

import (
	"fmt"
	"time"

	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// readerLate is how far a registered feed reader may lag before it is reported.
	readerLate = 24 * time.Hour
	// feedsNearlyFull is the fraction of protocol.MaxFeedBytes at which the size of the feeds is reported.
	feedsNearlyFull = 0.9
)

// noteFeeds reports change feed problems as notes, not warnings, because the cluster itself is healthy.
func (j *judge) noteFeeds() {
	var late []string
	first := ""
	for _, feed := range j.HeldFeeds {
		for _, r := range feed.GetReaders() {
			lag := r.GetLag()
			since := time.UnixMilli(lag.GetSinceUnixMs())
			switch {
			case lag.GetExpired():
				late = append(late, fmt.Sprintf("%s of bucket %s (its cursor has expired)", r.GetName(), feed.GetBucket()))
			case lag.GetEvents() > 0 && j.Now.Sub(since) >= readerLate:
				late = append(late, fmt.Sprintf("%s of bucket %s (since %s)", r.GetName(), feed.GetBucket(), text.Time(since.UTC())))
			}
			if len(late) > 0 && first == "" {
				first = feed.GetBucket()
			}
		}
	}
	if len(late) > 0 {
		next := steps{
			advice.Show("see what the reader lacks", "feed", "show", first),
			advice.Read("start it again, or remove it with `ashlar feed release`"),
		}
		j.add(advice.FeedReaderBehind, "", next,
			"lifecycle rules keep object versions for readers that are behind: %s", nameSome(late, maxNamed))
	}
	if float64(j.FeedBytes) >= feedsNearlyFull*protocol.MaxFeedBytes {
		next := steps{advice.Read("give busy buckets a shorter time with `ashlar bucket set --feed`; `ashlar feed show` has the size of a bucket's feed")}
		j.add(advice.FeedsFull, "", next,
			"the change feeds use %d%% of their limit; at the limit, the largest one loses events before their retention ends",
			100*j.FeedBytes/protocol.MaxFeedBytes)
	}
}
