//go:build scenarios

package outages_test

import (
	"bytes"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"regexp"
	"sync"
	"testing"
	"time"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// fault is what a link does from the chosen request on, until it is repaired.
type fault string

const (
	away fault = "away"
	busy fault = "status 503"
	// nodesAway spares the metaservers.
	nodesAway fault = "blockservers away"
	// These forward the chosen request, and are then away.
	brokenBody   fault = "broken body"
	lostResponse fault = "lost response"
	// lostSession also ends the client's sessions, as a long outage does. The cluster then cannot repeat its response.
	lostSession fault = "lost response and session"
	// badObject fails only the chosen requests, for ever.
	badObject fault = "status 500"
)

// link stands between a command and all servers of one side.
type link struct {
	t            *testing.T
	closeSession func(id []byte)

	mu sync.Mutex
	// proxies maps the address of each server to that of its proxy.
	proxies           map[string]string
	fault             fault
	at                *regexp.Regexp
	hasFailed, isDown bool
	sessions          [][]byte
	requests          []string
}

type role int

const (
	metaserver role = iota
	blockserver
	gateway
)

func (l *link) add(address string, is role) string {
	transport := &http.Transport{DisableCompression: true, IdleConnTimeout: time.Second}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		f := l.chooseFault(r, body, is)
		switch {
		case err != nil, f == away:
			panic(http.ErrAbortHandler)
		case f == busy:
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		case f == badObject:
			w.WriteHeader(http.StatusInternalServerError)
			return
		}
		out := r.Clone(r.Context())
		out.URL.Scheme, out.URL.Host, out.Body = "http", address, http.NoBody
		if len(body) > 0 {
			out.Body = io.NopCloser(bytes.NewReader(body))
		}
		response, err := transport.RoundTrip(out)
		if err != nil {
			panic(http.ErrAbortHandler)
		}
		defer response.Body.Close()
		l.respond(w, response, f, is)
	}))
	l.t.Cleanup(transport.CloseIdleConnections)
	l.t.Cleanup(server.Close)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.proxies[address] = server.Listener.Addr().String()
	if len(l.proxies[address]) != len(address) {
		l.t.Fatalf("%s cannot replace %s in a message, because it has another length", l.proxies[address], address)
	}
	return l.proxies[address]
}

func (l *link) respond(w http.ResponseWriter, response *http.Response, f fault, is role) {
	body, err := io.ReadAll(response.Body)
	if f == lostSession {
		l.closeSessions()
	}
	if err != nil || f == lostResponse || f == lostSession {
		panic(http.ErrAbortHandler)
	}
	if is == metaserver { // The client must not learn a way around the link.
		l.mu.Lock()
		for server, proxy := range l.proxies {
			body = bytes.ReplaceAll(body, []byte(server), []byte(proxy))
		}
		l.mu.Unlock()
	}
	maps.Copy(w.Header(), response.Header)
	w.WriteHeader(response.StatusCode)
	if f == brokenBody {
		_, _ = w.Write(body[:len(body)/2])
		_ = http.NewResponseController(w).Flush()
		panic(http.ErrAbortHandler)
	}
	_, _ = w.Write(body)
}

func (l *link) chooseFault(r *http.Request, body []byte, is role) fault {
	l.mu.Lock()
	defer l.mu.Unlock()
	request := r.Method + " " + r.RequestURI
	var open pb.SessionOpenRequest
	var batch pb.BatchRequest
	switch {
	case r.URL.Path == protocol.PathSessionOpen && open.UnmarshalVT(body) == nil:
		l.sessions = append(l.sessions, open.GetSession())
	case r.URL.Path == protocol.PathBatch && batch.UnmarshalVT(body) == nil:
		request = r.Method + " " + batch.GetPath()
	}
	l.requests = append(l.requests, request)
	// A side that has never responded is not waited for.
	isChosen := l.at != nil && len(l.requests) > 1 && l.at.MatchString(request)
	isFirst := isChosen && !l.hasFailed
	if isFirst {
		l.hasFailed, l.isDown = true, l.fault != badObject
	}
	switch {
	case isChosen && l.fault == badObject:
		return badObject
	case !l.isDown, l.fault == nodesAway && is != blockserver:
		return ""
	case l.fault == busy, isFirst && l.fault != nodesAway:
		return l.fault
	}
	return away
}

func (l *link) closeSessions() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, id := range l.sessions {
		l.closeSession(id)
	}
}

// failAt chooses the first request whose method and URI match a pattern.
func (l *link) failAt(f fault, pattern string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.fault, l.at, l.requests = f, regexp.MustCompile(pattern), nil
}

// repair ends the outage, and reports whether there has been one.
func (l *link) repair() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.isDown = false
	return l.hasFailed
}

// takeRequests returns the requests since the last call.
func (l *link) takeRequests() (requests []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	requests, l.requests = l.requests, nil
	return requests
}
