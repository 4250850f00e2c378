package s3

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/ashlar/ashlar/protocol/rpc"
)

// waitingClient sends a body, and records what it can see of the gateway.
type waitingClient struct {
	http.ResponseWriter
	body      io.Reader
	sent      int
	continues int
}

func (c *waitingClient) Read(p []byte) (int, error) {
	n, err := c.body.Read(p)
	c.sent += n
	return n, err
}

func (c *waitingClient) WriteHeader(status int) {
	if status == http.StatusContinue {
		c.continues++
	}
}

func TestAWaitingUploadKeepsItsConnectionMoving(t *testing.T) {
	const cli, boto, expect = "aws-cli/2.27.0 md/awscrt#0.26", "Boto3/1.34.0 Python/3.11 Botocore/1.34.0", "100-continue"
	const minute = 6*maxSilence + time.Second
	for _, c := range []struct {
		name, agent, expect string
		size, memory        int
		waits               time.Duration
		sent, continues     int
		// flag is what the one warning recommends, if there is one.
		flag string
	}{
		{"a short wait", cli, expect, 8 << 20, 1 << 30, 2*maxSilence - time.Second, 1, 0, ""},
		{"a client that still sends", cli, expect, 8 << 20, 1 << 30, minute, 1 + 3*readAheadStep, 3, ""},
		{"a client that has sent all", boto, expect, 1, 1 << 30, minute, 1, 3, ""},
		{"behind nginx", cli, "", 3 << 20, 1 << 30, minute, 3 << 20, 0, "--cli-read-timeout"},
		{"little memory", cli, expect, 8 << 20, readAheadStep, minute, 1 + readAheadStep, 3, ""},
		{"the limits", cli, expect, 2 * maxReadAhead, 1 << 30, time.Hour + time.Second, 1 + maxReadAhead, maxContinues, "--cli-read-timeout"},
		{"behind Caddy", cli, expect, 1, 1 << 30, 5 * minute, 1, 4, "--cli-read-timeout"},
		{"a client in Go", "rclone/v1.60.1", expect, 8 << 20, 1 << 30, minute, 1, 0, ""},
		{"a long wait of a client in Go", "rclone/v1.60.1", expect, 8 << 20, 1 << 30, 4 * minute, 1, 0, "rclone --timeout"},
	} {
		for _, readsOn := range []bool{true, false} {
			synctest.Test(t, func(t *testing.T) {
				content, refusal := bytes.Repeat([]byte("0123456"), c.size/7+1)[:c.size], errors.New("the checksum is wrong")
				sender := &waitingClient{body: io.MultiReader(bytes.NewReader(content), iotest.ErrReader(refusal))}
				a := newAdmission(Config{MaxMemory: MinMemory})
				a.transfers, a.growth.measure = rpc.NewShareWith("KiB", int64(c.memory>>10), fairness), func() (int64, int64) { return 0, 0 }
				var log strings.Builder
				g := &Gateway{admission: a, cfg: Config{Logger: slog.New(slog.NewTextHandler(&log, nil))}}
				q := &request{gateway: g, http: httptest.NewRequest("PUT", "/bucket/name", sender), response: &responseWriter{ResponseWriter: sender}}
				q.http.Header = http.Header{"User-Agent": {c.agent}, "Expect": {c.expect}}
				if strings.HasPrefix(c.name, "behind") {
					q.http.Header.Set("X-Forwarded-Host", "example.com")
				}
				kept, stop := q.keepUploading(sender)
				first := make([]byte, 1)
				if _, err := kept.Read(first); err != nil {
					t.Fatal(err)
				}
				time.Sleep(c.waits)
				synctest.Wait()
				if sender.sent != c.sent || sender.continues != c.continues {
					t.Errorf("%s: %d bytes were read and %d interim responses sent, want %d and %d", c.name, sender.sent, sender.continues, c.sent, c.continues)
				}
				if readsOn {
					if rest, err := io.ReadAll(kept); !bytes.Equal(append(first, rest...), content) || !errors.Is(err, refusal) {
						t.Errorf("%s: read %d more bytes, then %v", c.name, len(rest), err)
					}
				}
				stop()
				if got := log.String(); strings.Count(got, "\n") != min(len(c.flag), 1) || !strings.Contains(got, c.flag) {
					t.Errorf("%s: the log has %q, want the flag %q", c.name, got, c.flag)
				}
				if used := a.transfers.Used(); used != 0 {
					t.Errorf("%s: %d KiB are still charged", c.name, used)
				}
			})
		}
	}
}
