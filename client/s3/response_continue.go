package s3

import (
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"time"
)

// Over a thin uplink, the blocks of an upload can wait for minutes behind those of others. The AWS CLI and boto3 give up
// when their connection is silent for a minute, and each retry makes the queue longer. The status of an upload cannot
// be sent early, because it says that the content is stored. So the gateway keeps the connection moving in two other
// ways: it reads ahead for a client that still sends, and repeats 100 Continue for one that waits for the response.
//
// Other clients get neither. rclone and restic limit the time from their last write to the final response, whatever
// arrives meanwhile. Reading more slowly does not shorten it either, because a part of rclone fits into the socket
// buffers. For them, the gateway logs which timeout to raise.
const (
	// readAheadStep is enough to wake a sender. Linux does that when a third of its socket buffer is free, which has up to 4 MiB.
	readAheadStep = 2 << 20
	// maxReadAhead bounds the bytes of one upload that were read ahead.
	maxReadAhead = 16 << 20
	// maxContinues bounds the interim responses to one request. They last for half an hour.
	maxContinues = 90
	// maxProxiedContinues applies behind Caddy, Traefik and Apache, which name the host. With the first one, these are
	// the five that programs built with Go before 1.24 accept, such as Debian 12's Caddy. HAProxy has no limit.
	maxProxiedContinues = 4
	// longWait is the time without a read after which the gateway warns. It is less than half of the five minutes of rclone
	// and restic, because the last two blocks of a body may each wait after the client has written them.
	longWait = 2 * time.Minute
	// longWaitOfBotocore applies if the client cannot get 100 Continue.
	longWaitOfBotocore = 40 * time.Second
	// smallUpload is the size below which the upload of another client is not watched. Small blocks pass the large ones that wait.
	smallUpload = 64 << 10
)

// keptUpload reads the content of an upload, and keeps its client from timing out while nobody reads.
type keptUpload struct {
	q          *request
	isBotocore bool
	done       chan struct{}

	mu     sync.Mutex
	source io.Reader
	// ahead has what was read ahead, and end the error that followed it. Each element is charged as readAheadStep bytes.
	ahead [][]byte
	end   error
	// moved means that the connection has carried something since the last check.
	moved bool
	// continuesLeft is how many more times 100 Continue may be sent.
	continuesLeft int
	// waited is the time since the last Read, in whole checks.
	waited    time.Duration
	hasWarned bool
}

// keepUploading returns the reader to use instead of content. The caller must not touch the response until it has
// called stop.
func (q *request) keepUploading(content io.Reader) (kept io.Reader, stop func()) {
	agent := q.http.UserAgent()
	isBotocore := strings.Contains(agent, "aws-cli/") || strings.Contains(agent, "Botocore/")
	isSmall := 0 <= q.http.ContentLength && q.http.ContentLength < smallUpload
	if isSmall && !isBotocore {
		return content, func() {}
	}
	u := &keptUpload{q: q, isBotocore: isBotocore, source: content, continuesLeft: countContinues(q.http), done: make(chan struct{})}
	var watching sync.WaitGroup
	watching.Add(1)
	// Most uploads end before the first check, and so need no goroutine.
	first := time.AfterFunc(maxSilence, func() {
		defer watching.Done()
		u.watch()
	})
	return u, func() {
		close(u.done)
		if !first.Stop() {
			watching.Wait()
		}
		for range u.ahead {
			q.gateway.admission.giveBack(u.stepCharge())
		}
	}
}

func (u *keptUpload) Read(p []byte) (int, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.waited, u.hasWarned = 0, false
	if len(u.ahead) == 0 {
		return u.readSource(p)
	}
	n := copy(p, u.ahead[0])
	u.ahead[0] = u.ahead[0][n:]
	if len(u.ahead[0]) == 0 {
		u.ahead[0] = nil
		u.ahead = u.ahead[1:]
		u.q.gateway.admission.giveBack(u.stepCharge())
	}
	return n, nil
}

func (u *keptUpload) readSource(p []byte) (n int, err error) {
	if u.end == nil {
		n, u.end = u.source.Read(p)
		u.moved = true
	}
	return n, u.end
}

// watch ends a silence after once or twice maxSilence.
func (u *keptUpload) watch() {
	next := time.NewTicker(maxSilence)
	defer next.Stop()
	for {
		u.check()
		select {
		case <-u.done:
			return
		case <-next.C:
		}
	}
}

func (u *keptUpload) check() {
	if !u.mu.TryLock() { // It is the gateway that waits for the client.
		return
	}
	defer u.mu.Unlock()
	isSilent := !u.moved
	if isSilent && u.isBotocore {
		u.sendContinue()
		u.readAhead()
	}
	u.waited += maxSilence
	u.warnOfTimeout()
	u.moved = isSilent
}

// warnOfTimeout logs once for each long wait of a client that the gateway cannot keep waiting.
func (u *keptUpload) warnOfTimeout() {
	q, limit, flags := u.q, longWait, "rclone --timeout 1h, or restic --stuck-request-timeout 1h"
	if u.isBotocore {
		if u.continuesLeft > 0 {
			return
		}
		limit, flags = longWaitOfBotocore, "aws --cli-read-timeout 0"
	}
	if u.waited < limit || u.hasWarned {
		return
	}
	u.hasWarned = true
	q.gateway.repeats.Log(q.gateway.cfg.Logger, incident{q.operation.name, flags}, slog.LevelWarn,
		"an upload waits so long to be stored that its client may time out; if the link between the servers is thin, raise the client's timeout",
		"request", q.id, "path", clip(q.http.URL.Path), "remote", q.http.RemoteAddr, "waited", u.waited, "example", flags)
}

// countContinues returns how often 100 Continue may be repeated. A proxy that would not pass it on, such as nginx, removes
// the header that asks for it.
func countContinues(r *http.Request) int {
	switch h := r.Header; {
	case !r.ProtoAtLeast(1, 1) || !expectsContinue(r):
		return 0
	case h["X-Forwarded-Host"] != nil:
		return maxProxiedContinues
	}
	return maxContinues
}

func (u *keptUpload) sendContinue() {
	if u.continuesLeft > 0 {
		u.continuesLeft--
		u.q.response.ResponseWriter.WriteHeader(http.StatusContinue)
	}
}

// readAhead reads one step, unless the gateway lacks the memory for it.
func (u *keptUpload) readAhead() {
	c := u.stepCharge()
	if u.end != nil || len(u.ahead)*readAheadStep >= maxReadAhead || c.share.Take(c.sender, c.amount) != nil {
		return
	}
	u.q.gateway.admission.noteChange(c)
	step, filled := make([]byte, readAheadStep), 0
	for filled < len(step) && u.end == nil && !u.isStopped() {
		n, _ := u.readSource(step[filled:]) // Read returns the error after these bytes.
		filled += n
	}
	if filled == 0 {
		u.q.gateway.admission.giveBack(c)
		return
	}
	u.ahead = append(u.ahead, step[:filled])
}

func (u *keptUpload) stepCharge() charge {
	return charge{u.q.gateway.admission.transfers, readAheadStep >> 10, u.q.charges[memoryCharge].sender}
}

func (u *keptUpload) isStopped() bool {
	select {
	case <-u.done:
		return true
	default:
		return false
	}
}

func expectsContinue(r *http.Request) bool {
	return strings.EqualFold(first(r.Header, "Expect"), "100-continue")
}
