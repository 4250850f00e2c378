package rpc

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
)

// TestExpect: a client that waits with its body is told to continue only after the header
// checks; otherwise it gets the error at once (RFC 9110, 10.1.1).
func TestExpect(t *testing.T) {
	h := startHostile(t, ServerConfig{MaxBody: 1000})
	const json = "Content-Type: application/json\r\n"
	for name, c := range map[string]struct {
		start, headers string
		body           string
		status         int
		kind           protocol.Kind
	}{
		"taken":              {"POST /v1/prepare HTTP/1.1", json + "Expect: 100-continue\r\n", "{}", 200, 0},
		"in another case":    {"POST /v1/prepare HTTP/1.1", json + "expect: 100-Continue\r\n", "{}", 200, 0},
		"among others":       {"POST /v1/prepare HTTP/1.1", json + "Expect: x=y\r\nExpect: ,100-continue\r\n", "{}", 200, 0},
		"raw":                {"PUT /v1/judged HTTP/1.1", "Expect: 100-continue\r\n", "ab", 200, 0},
		"refused by a judge": {"PUT /v1/judged HTTP/1.1", "X-Refuse: 1\r\nExpect: 100-continue\r\n", "ab", 507, protocol.Full},
		"a judge that broke": {"PUT /v1/judged HTTP/1.1", "X-Panic: 1\r\nExpect: 100-continue\r\n", "ab", 500, protocol.Internal},
		"no path":            {"PUT /v1/nowhere HTTP/1.1", "Expect: 100-continue\r\n", "ab", 404, protocol.NotFound},
		"no verb":            {"PUT /v1/prepare HTTP/1.1", "Expect: 100-continue\r\n", "ab", 405, protocol.MethodNotAllowed},
		"no type":            {"POST /v1/prepare HTTP/1.1", "Expect: 100-continue\r\n", "{}", 415, protocol.Unsupported},
		"a coding":           {"POST /v1/prepare HTTP/1.1", json + "Content-Encoding: gzip\r\nExpect: 100-continue\r\n", "{}", 415, protocol.Unsupported},
		"another cluster":    {"POST /v1/prepare HTTP/1.1", json + "Ashlar-Cluster: " + otherCluster.String() + "\r\nExpect: 100-continue\r\n", "{}", 409, protocol.WrongCluster},
		"too large":          {"PUT /v1/judged HTTP/1.1", "Expect: 100-continue\r\n", strings.Repeat("a", 1001), 413, protocol.TooLarge},
	} {
		conn := dial(t, h.addr)
		br := bufio.NewReader(conn)
		fmt.Fprintf(conn, "%s\r\nHost: a\r\nContent-Length: %d\r\n%s\r\n", c.start, len(c.body), c.headers)
		first, err := http.ReadResponse(br, nil)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		if c.kind != 0 {
			body, _ := io.ReadAll(first.Body)
			if first.StatusCode != c.status || checkProblem(t, c.status, string(body)).Kind != c.kind.String() || !first.Close {
				t.Errorf("%s: answered %s, %s", name, first.Status, body)
			}
			continue
		}
		if first.StatusCode != 100 {
			t.Errorf("%s: answered %s before the body", name, first.Status)
			continue
		}
		_, _ = io.WriteString(conn, c.body)
		if last, err := http.ReadResponse(br, nil); err != nil || last.StatusCode != c.status {
			t.Errorf("%s: answered %v, %v", name, last, err)
		}
	}
}

// TestExpectNothing: a client that cannot wait, or has no body, is not told to continue.
func TestExpectNothing(t *testing.T) {
	h := startHostile(t, ServerConfig{})
	for name, text := range map[string]string{
		"HTTP/1.0": "POST /v1/prepare HTTP/1.0\r\nHost: a\r\nContent-Type: application/json\r\nContent-Length: 2\r\nExpect: 100-continue\r\n\r\n{}",
		"no body":  "GET /v1/raw/x HTTP/1.1\r\nHost: a\r\nExpect: 100-continue\r\nConnection: close\r\n\r\n",
		"another":  "POST /v1/prepare HTTP/1.1\r\nHost: a\r\nContent-Type: application/json\r\nContent-Length: 2\r\nExpect: 200-ok\r\nConnection: close\r\n\r\n{}",
	} {
		if statuses, bodies := sendRaw(t, h.addr, text); len(statuses) != 1 || statuses[0] != 200 {
			t.Errorf("%s: answered %v, %q", name, statuses, bodies)
		}
	}
}

func TestAConnectionThatWasIdleGetsEveryResponse(t *testing.T) {
	for status, request := range map[int]string{
		100: "PUT /v1/judged HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\nExpect: 100-continue\r\n\r\n",
		400: "PUT /v1/judged HTTP/1.1\r\nHost: a\r\nContent-Length: two\r\n\r\n",
	} {
		wait.WithGrowingLimit(t, func(limit time.Duration) error {
			conn := dial(t, startHostile(t, ServerConfig{WriteTimeout: limit}).addr)
			defer conn.Close()
			responses := bufio.NewReader(conn)
			fmt.Fprint(conn, "GET /v1/raw/x HTTP/1.1\r\nHost: a\r\n\r\n")
			first, err := http.ReadResponse(responses, nil)
			if err != nil {
				return err
			}
			_ = first.Body.Close()
			answered := time.Now()
			wait.Until(t, "the deadline of the first response passes", func() bool { return time.Since(answered) > 2*limit })
			fmt.Fprint(conn, request)
			second, err := http.ReadResponse(responses, nil)
			if err == nil && second.StatusCode != status {
				t.Errorf("the response is %s, want %d", second.Status, status)
			}
			return err
		})
	}
}

// refuseByHeader refuses requests that ask for it in a header.
func refuseByHeader(ctx *fasthttp.RequestCtx) error {
	switch h := &ctx.Request.Header; {
	case len(h.Peek("X-Panic")) > 0:
		panic("a judge broke")
	case len(h.Peek("X-Refuse")) > 0:
		return protocol.Errorf(protocol.Full, "no space")
	}
	return nil
}
