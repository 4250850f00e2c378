package torture

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/ashlar/ashlar/integration/history"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

const (
	// directTimeout is longer than a leader is stopped, so that it still answers the
	// requests that waited for it.
	directTimeout = 15 * time.Second
	// directFirst is the lowest client number of these readers in a history.
	directFirst = 100
	// directEach is the number of readers for each metaserver.
	directEach = 2
)

// directReader reads from one metaserver only and waits for its response. A frozen leader could serve stale data to
// such readers: when it resumes, it handles their requests before it can know that it was deposed.
type directReader struct {
	id      int
	address string
	rpc     *rpc.Client
	r       *rand.Rand
	keys    *sharedKeys
	record  *history.Recorder
	pause   time.Duration
}

// run reads until stop is closed. It records only answers, because most of these servers
// are not the leader most of the time and say so.
func (d *directReader) run(stop <-chan struct{}) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	tick := time.NewTicker(d.pause)
	defer tick.Stop()
	for {
		select {
		case <-stop:
			return
		case <-tick.C:
		}
		_, key := d.keys.peekKey(d.r)
		o := d.record.Begin(history.Operation{Client: d.id, Verb: history.Stat, Level: history.Linearizable, Key: key})
		if d.sendOperation(ctx, &o) {
			d.record.End(o)
		}
	}
}

func (d *directReader) sendOperation(ctx context.Context, o *history.Operation) (answered bool) {
	ctx, cancel := context.WithTimeout(ctx, directTimeout)
	defer cancel()
	ans := &pb.LookupAnswer{}
	err := d.rpc.Call(ctx, d.address, protocol.PathLookup, &pb.LookupRequest{Bucket: bucket, Name: o.Key, StatOnly: true}, ans)
	switch protocol.KindOf(err) {
	case 0:
	case protocol.NotFound:
		o.Outcome = history.Absent
		return true
	default:
		return false
	}
	var digest protocol.Hash
	if len(ans.GetObject().GetDigest()) > 0 { // An object that was made of several others has none.
		if digest, err = protocol.HashFromBytes(ans.GetObject().GetDigest()); err != nil {
			return false
		}
	}
	v := ans.GetObject().GetVersion()
	o.Outcome = history.Done
	o.Seen = &history.Seen{
		Version: pbversion.From(v),
		Tag:     ans.GetObject().GetContentType(), Size: int64(ans.GetObject().GetSize()), Digest: digest,
	}
	return true
}
