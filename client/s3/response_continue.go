package s3

import (
	"io"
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
// Other clients get neither. Those written in Go, such as rclone and restic, do not restart their timeout at an interim
// response, and older ones fail at the sixth.
const (
	// readAheadStep is enough to wake a sender. Linux does that when a third of its socket buffer is free, which has up to 4 MiB.
	readAheadStep = 2 << 20
	// maxReadAhead bounds the bytes of one upload that were read ahead.
	maxReadAhead = 16 << 20
	// maxContinues bounds the interim responses to one request. They last for half an hour.
	maxContinues = 90
)

// keptUpload reads the content of an upload, and keeps its client from timing out while nobody reads.
type keptUpload struct {
	q    *request
	done chan struct{}

	mu     sync.Mutex
	source io.Reader
	// ahead has what was read ahead, and end the error that followed it. Each element is charged as readAheadStep bytes.
	ahead [][]byte
	end   error
	// moved means that the connection has carried something since the last check.
	moved     bool
	continues int
}

// keepUploading returns the reader to use instead of content. The caller must not touch the response until it has
// called stop.
func (q *request) keepUploading(content io.Reader) (kept io.Reader, stop func()) {
	agent := q.http.UserAgent()
	if !strings.Contains(agent, "aws-cli/") && !strings.Contains(agent, "Botocore/") {
		return content, func() {}
	}
	u := &keptUpload{q: q, source: content, done: make(chan struct{})}
	var watching sync.WaitGroup
	watching.Go(u.watch)
	return u, func() {
		close(u.done)
		watching.Wait()
		for range u.ahead {
			q.gateway.admission.giveBack(u.stepCharge())
		}
	}
}

func (u *keptUpload) Read(p []byte) (int, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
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
	check := time.NewTicker(maxSilence)
	defer check.Stop()
	for {
		select {
		case <-u.done:
			return
		case <-check.C:
		}
		if !u.mu.TryLock() { // It is the gateway that waits for the client.
			continue
		}
		isSilent := !u.moved
		if isSilent {
			u.sendContinue()
			u.readAhead()
		}
		u.moved = isSilent
		u.mu.Unlock()
	}
}

// sendContinue responds only to a client that has asked for 100 Continue. A proxy that would not pass it on, such as
// nginx, removes that header.
func (u *keptUpload) sendContinue() {
	r := u.q.http
	if u.continues < maxContinues && r.ProtoAtLeast(1, 1) && expectsContinue(r) {
		u.continues++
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
