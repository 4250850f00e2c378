package movein

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/internal/sleep"
	"github.com/ashlar/ashlar/internal/text"
)

const (
	reportEvery = 5 * time.Second

	reading = "the server is reading MinIO's folders"
)

// repeat calls report at intervals, until stop has returned.
func repeat(report func()) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		for sleep.For(ctx, reportEvery) {
			report()
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}

// progress adds up the buckets of one import.
type progress struct {
	total size

	mu sync.Mutex
	// last is the latest report on the current bucket.
	last s3.ImportProgress
	// present was copied by an earlier start, so it does not count for the speed.
	present, copied size
}

func (p *progress) add(now s3.ImportProgress) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if now.Bucket != p.last.Bucket {
		p.last = s3.ImportProgress{}
	}
	p.present.Versions += now.Present - p.last.Present
	p.present.Bytes += now.PresentBytes - p.last.PresentBytes
	p.copied.Versions += now.Copied - p.last.Copied
	p.copied.Bytes += now.ReadBytes - p.last.ReadBytes
	p.last = now
}

func (p *progress) countArrived() size {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.present.plus(p.copied)
}

// describe returns a summary that any client may see, and what has arrived.
func (p *progress) describe(elapsed time.Duration) (summary string, done size) {
	p.mu.Lock()
	defer p.mu.Unlock()
	done = size{min(p.present.Versions+p.copied.Versions, p.total.Versions), min(p.present.Bytes+p.copied.Bytes, p.total.Bytes)}
	percent, left := 0, p.total.seconds()-done.seconds()
	if done.seconds() > 0 {
		percent = int(done.seconds() / p.total.seconds() * 100)
	}
	if p.copied.seconds() > 0 {
		left *= elapsed.Seconds() / p.copied.seconds()
	}
	const year = 365 * 24 * 3600
	return fmt.Sprintf("moving in from MinIO: %d%% done, about %s left", percent, text.Age(time.Duration(min(left+1, year))*time.Second)), done
}
