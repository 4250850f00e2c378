//go:build scenarios

package distance

import (
	"context"
	"crypto/md5"
	"encoding/xml"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/history"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// keysOfPrefix is small, so that requests meet.
	keysOfPrefix = 3
	// requestEvery is the least time between two requests of a client.
	requestEvery = 150 * time.Millisecond
	// A reader soon tries again, because only a new request can return something stale. A writer waits longer, because
	// each write with an unknown outcome doubles the search.
	readTimeout, writeTimeout = 3 * time.Second, 10 * time.Second
	// maxUnknownWrites bounds those writes below one prefix, however long the cluster is down.
	maxUnknownWrites = 6
	// blockContent is too large to be stored in the metadata.
	blockContent = 2 * protocol.MaxInlineSizeLevel2
)

// workload has a writer and two readers at each site, and records their history.
type workload struct {
	recorder *history.Recorder
	// prefix numbers the prefix in use. Each fault gets its own, which keeps the searches short.
	prefix        atomic.Int64
	unknownWrites atomic.Int64
	// puts has each put by the ETag of its content, which no other put has.
	puts sync.Map
	// surprise reports a response that no fault explains.
	surprise func(format string, args ...any)
	stop     func()
}

// client sends one request at a time to the gateway of its site.
type client struct {
	*workload
	id      int
	s3      *s3test.Client
	chance  *rand.Rand
	written int
	// lastSeen has the ETag that it has last read of each key.
	lastSeen map[string]string
}

const clientsOfSite = 3

func (b *bed) startWorkload() *workload {
	ctx, cancel := context.WithCancel(b.t.Context())
	var running sync.WaitGroup
	w := &workload{recorder: history.NewRecorder(), surprise: b.t.Errorf}
	w.stop = func() {
		cancel()
		running.Wait()
	}
	b.t.Cleanup(w.stop)
	for id := range clientsOfSite * len(b.sites) {
		c := &client{workload: w, id: id, s3: b.sites[id/clientsOfSite].s3, chance: rand.New(rand.NewPCG(b.seed, uint64(id))), lastSeen: map[string]string{}}
		running.Go(func() { c.run(ctx) })
	}
	return w
}

func (c *client) run(ctx context.Context) {
	ticker := time.NewTicker(requestEvery)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			c.sendNext(ctx)
		case <-ctx.Done():
			return
		}
	}
}

func (c *client) sendNext(ctx context.Context) {
	prefix := fmt.Sprintf("fault%d/", c.prefix.Load())
	key := fmt.Sprint(prefix, c.chance.IntN(keysOfPrefix))
	reads := []func(){
		func() { c.read(ctx, history.Get, http.MethodGet, key) },
		func() { c.read(ctx, history.Stat, http.MethodHead, key) },
		func() { c.list(ctx, prefix) },
	}
	writes := []func(){
		func() { c.put(ctx, key, history.Always) },
		func() { c.put(ctx, key, history.Always) },
		func() { c.put(ctx, key, history.IfAbsent) },
		func() { c.replace(ctx, key) },
		func() { c.delete(ctx, key) },
	}
	choices := reads
	if isWriter := c.id%clientsOfSite == 0; isWriter {
		choices = writes
	}
	choices[c.chance.IntN(len(choices))]()
}

// replace reads an object, and overwrites it unless it has changed.
func (c *client) replace(ctx context.Context, key string) {
	c.read(ctx, history.Stat, http.MethodHead, key)
	if c.lastSeen[key] != "" {
		c.put(ctx, key, history.IfTag)
	}
}

func (c *client) put(ctx context.Context, key string, condition history.Condition) {
	c.written++
	o := history.Operation{Verb: history.Put, Key: key, Condition: condition, Tag: fmt.Sprintf("c%d-%d", c.id, c.written)}
	content := []byte(o.Tag)
	if c.chance.IntN(4) == 0 {
		for len(content) < blockContent {
			content = append(content, byte(c.chance.Uint32()))
		}
	}
	o.Size, o.Digest = int64(len(content)), protocol.HashOf(content)
	written := history.Seen{Tag: o.Tag, Size: o.Size, Digest: o.Digest}
	c.puts.Store(fmt.Sprintf(`"%x"`, md5.Sum(content)), written)
	header := http.Header{}
	switch condition {
	case history.IfAbsent:
		header.Set("If-None-Match", "*")
	case history.IfTag:
		header.Set("If-Match", c.lastSeen[key])
		o.IfTag = c.identify(c.lastSeen[key]).Tag
	}
	c.send(ctx, &o, s3test.Request{Method: http.MethodPut, Path: objectPath(key), Header: header, Body: content})
	if o.Outcome == history.Done {
		o.Seen = &written
	}
	c.recorder.End(o)
}

func (c *client) delete(ctx context.Context, key string) {
	o := history.Operation{Verb: history.Delete, Key: key}
	c.send(ctx, &o, s3test.Request{Method: http.MethodDelete, Path: objectPath(key)})
	if o.Outcome == history.Done {
		o.Outcome = history.Gone
	}
	c.recorder.End(o)
}

func (c *client) read(ctx context.Context, verb history.Verb, method, key string) {
	o := history.Operation{Verb: verb, Key: key}
	answer := c.send(ctx, &o, s3test.Request{Method: method, Path: objectPath(key)})
	if o.Outcome == history.Done {
		c.lastSeen[key] = answer.Header.Get("Etag")
		seen := c.identify(c.lastSeen[key])
		seen.Size, _ = strconv.ParseInt(answer.Header.Get("Content-Length"), 10, 64)
		if verb == history.Get {
			seen.Digest = protocol.HashOf(answer.Body)
		}
		o.Seen = &seen
	}
	c.recorder.End(o)
}

func (c *client) list(ctx context.Context, prefix string) {
	o := history.Operation{Verb: history.List, Key: prefix}
	answer := c.send(ctx, &o, s3test.Request{Method: http.MethodGet, Path: "/" + bucket, Query: url.Values{"list-type": {"2"}, "prefix": {prefix}}})
	var page struct {
		Contents []struct {
			Key, ETag string
			Size      int64
		}
	}
	if o.Outcome == history.Done {
		if err := xml.Unmarshal(answer.Body, &page); err != nil {
			c.surprise("%s: %v", &o, err)
		}
	}
	for _, entry := range page.Contents {
		seen := c.identify(entry.ETag)
		seen.Key, seen.Size = entry.Key, entry.Size
		o.Listed = append(o.Listed, seen)
	}
	c.recorder.End(o)
}

// identify returns the content with this ETag. The check of the history refuses the tag of an unknown one.
func (w *workload) identify(etag string) history.Seen {
	if seen, isKnown := w.puts.Load(etag); isKnown {
		return seen.(history.Seen)
	}
	return history.Seen{Tag: "the ETag " + etag}
}

// boundSearch moves on to a new prefix after too many writes with an unknown outcome.
func (w *workload) boundSearch(o *history.Operation) {
	if o.Outcome == history.Unknown && w.unknownWrites.Add(1)%maxUnknownWrites == 0 {
		w.prefix.Add(1)
	}
}

// send begins an operation, and sets its outcome. An error of 4xx promises that nothing has changed, and one of 5xx nothing.
func (c *client) send(ctx context.Context, o *history.Operation, q s3test.Request) *s3test.Answer {
	o.Client, o.Level = c.id, history.Linearizable
	timeout, unanswered := writeTimeout, history.Unknown
	if o.IsRead() {
		timeout, unanswered = readTimeout, history.Nothing
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	*o = c.recorder.Begin(*o)
	defer c.boundSearch(o)
	answer, err := c.s3.Do(ctx, q)
	if err != nil {
		o.Outcome, o.Error = unanswered, err.Error()
		if failed, ok := errors.AsType[*net.OpError](err); ok && failed.Op == "dial" {
			o.Outcome = history.Nothing
		}
		return nil
	}
	isMissing := answer.Status == http.StatusNotFound && (o.Verb == history.Stat || answer.Code() == "NoSuchKey")
	// The gateway may respond to the end of the connection before this client has stopped reading.
	hasGivenUp := ctx.Err() != nil && answer.Code() == "RequestTimeout"
	isConditional := o.Condition != history.Always
	switch {
	case answer.Status < http.StatusMultipleChoices:
		o.Outcome = history.Done
	case isMissing && o.IsRead():
		o.Outcome = history.Absent
	case isMissing && o.Condition == history.IfTag, answer.Status == http.StatusPreconditionFailed && isConditional:
		o.Outcome = history.Refused
	case answer.Code() == "ConditionalRequestConflict" && isConditional:
		o.Outcome = history.Nothing
	case answer.Status >= http.StatusInternalServerError, hasGivenUp:
		o.Outcome, o.Error = unanswered, string(answer.Body)
	default:
		o.Outcome = history.Nothing
		c.surprise("%s: %d %s", o, answer.Status, answer.Body)
	}
	return answer
}
