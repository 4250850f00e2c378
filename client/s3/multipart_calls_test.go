package s3_test

import (
	"bytes"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// countedCall matches the requests to metaservers that a client does not send in the background, and those for blocks.
var countedCall = regexp.MustCompile(`^(?:POST|PUT|GET) /v1/(bucket/get|lookup|list|prepare|commit|delete|upload/[a-z]+|batch|blocks|status)[ /]`)

// callLog has the routes that a client has asked for, in order.
type callLog struct {
	mu     sync.Mutex
	routes []string
}

func (l *callLog) take() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	routes := strings.Join(l.routes, " ")
	l.routes = nil
	return routes
}

type loggedConn struct {
	net.Conn
	log *callLog
}

func (c loggedConn) Write(p []byte) (int, error) {
	if found := countedCall.FindSubmatch(p); found != nil && !isStaleStatus(p) {
		c.log.mu.Lock()
		c.log.routes = append(c.log.routes, string(found[1]))
		c.log.mu.Unlock()
	}
	return c.Conn.Write(p)
}

// isStaleStatus reports whether a request asks for the status without a proof of leadership.
func isStaleStatus(request []byte) bool {
	head, body, _ := bytes.Cut(request, []byte("\r\n\r\n"))
	var q pb.ClusterStatusRequest
	return bytes.Contains(head, []byte(protocol.PathClusterStatus)) && q.UnmarshalVT(body) == nil && q.GetLevel() == pb.Level_LEVEL_STALE
}

// TestCallsOfWrites holds the round trips between distant sites. All reads before a request's first write cost one
// together. Each later call costs one or two (docs/internals/waits.md).
func TestCallsOfWrites(t *testing.T) {
	w, log := newWorld(t), &callLog{}
	w.c = w.cluster.Open(wrapConns(client.Config{}, func(c net.Conn) net.Conn { return loggedConn{c, log} }))
	w.server = w.serve(s3.Config{})
	w.must(200, "PUT", "/calls", "")
	w.must(200, "PUT", "/calls/first", text(100<<10))
	var id, etag string
	for _, c := range []struct {
		name string
		run  func()
		// fromFirstWrite are the calls that follow the first reads, and lookups the most lookups among all.
		fromFirstWrite string
		lookups        int
	}{
		{"a PUT of 64 KiB", func() { w.must(200, "PUT", "/calls/small", "small"+text(64<<10)) }, "blocks commit", 0},
		{"a copy", func() { w.must(200, "PUT", "/calls/copy", "", "X-Amz-Copy-Source", "calls/small") }, "commit lookup", 3},
		{"the start of an upload", func() { id = w.beginUpload("/calls/parts") }, "commit", 0},
		{"a part", func() { etag = w.putPart("/calls/parts", id, 1, "part"+text(64<<10)) }, "blocks commit", 1},
		{"a completion", func() { w.must(200, "POST", "/calls/parts?uploadId="+id, completion(etag)) }, "commit delete", 2},
	} {
		log.take()
		c.run()
		all := log.take()
		routes := strings.Fields(all)
		at := slices.IndexFunc(routes, func(route string) bool {
			return !slices.Contains([]string{"bucket/get", "lookup", "list", "prepare"}, route)
		})
		if at < 0 || strings.Join(routes[at:], " ") != c.fromFirstWrite || strings.Count(all, "lookup") > c.lookups {
			t.Errorf("%s calls %q; want %q after its first reads, and at most %d lookups", c.name, all, c.fromFirstWrite, c.lookups)
		}
		t.Logf("%s: %s", c.name, all)
	}
}
