package s3_test

import (
	"bytes"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/protocol"
)

func TestConditionAndLockAreCheckedBeforeBody(t *testing.T) {
	w := newWorld(t)
	alice, _ := w.share(s3.Config{})
	waiting := &http.Transport{ExpectContinueTimeout: time.Hour}
	defer waiting.CloseIdleConnections()
	for bucket, w := range map[string]*world{"/own-keys": w, "/cluster-keys": alice} {
		w.must(200, "PUT", bucket, "")
		w.must(200, "PUT", bucket+"/taken", "first")
		for _, tc := range []struct {
			header, value string
			status        int
		}{{"If-None-Match", "*", 412}, {"If-Match", `"other"`, 412}, {"X-Amz-Object-Lock-Legal-Hold", "ON", 400}} {
			r := w.request("PUT", bucket+"/taken", "", tc.header, tc.value)
			sign(r, w.key, time.Now(), "")
			r.Header.Set("Expect", "100-continue")
			r.Body, r.GetBody, r.ContentLength = io.NopCloser(unwantedBody{t}), nil, 1<<20
			ans, err := waiting.RoundTrip(r)
			if err != nil {
				t.Fatal(err)
			}
			text, err := io.ReadAll(ans.Body)
			_ = ans.Body.Close()
			endsByClosing := ans.ContentLength < 0 && ans.TransferEncoding == nil
			if err != nil || !endsByClosing || !bytes.HasSuffix(text, []byte("</Error>")) {
				t.Errorf("%s, %s: the refusal has the length %d and the body %q; %v", bucket, tc.header, ans.ContentLength, text, err)
			}
			if ans.StatusCode != tc.status {
				t.Errorf("%s, %s: status %d", bucket, tc.header, ans.StatusCode)
			}
		}
	}
}

type checkCountingConn struct {
	net.Conn
	checks *atomic.Int64
}

func (c checkCountingConn) Write(p []byte) (int, error) {
	c.checks.Add(int64(bytes.Count(p, []byte(protocol.PathQuotaCheck))))
	return c.Conn.Write(p)
}

func TestOnlyLargeConditionalPutsAskFirst(t *testing.T) {
	w, checks := newWorld(t), &atomic.Int64{}
	w.c = w.cluster.Open(wrapConns(client.Config{}, func(c net.Conn) net.Conn { return checkCountingConn{c, checks} }))
	w.server = w.serve(s3.Config{})
	w.must(200, "PUT", "/asks", "", "X-Amz-Bucket-Object-Lock-Enabled", "true")
	for _, tc := range []struct {
		name   string
		size   int
		header []string
		want   int64
	}{
		{"ordinary", 5 << 20, nil, 0},
		{"locked", 1 << 20, []string{"X-Amz-Object-Lock-Legal-Hold", "ON"}, 0},
		{"small", 1<<20 - 1, []string{"If-None-Match", "*"}, 0},
		{"large", 5 << 20, []string{"If-None-Match", "*"}, 1},
	} {
		w.must(200, "PUT", "/asks/"+tc.name, strings.Repeat("x", tc.size), tc.header...)
		if got := checks.Swap(0); got != tc.want {
			t.Errorf("%s: %d early checks, want %d", tc.name, got, tc.want)
		}
	}
}
