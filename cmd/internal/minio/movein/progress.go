package movein

import (
	"context"
	"sync"
	"time"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
)

const (
	reportEvery = 5 * time.Second
	// maxSamples makes the time left follow the speed of about the last five minutes.
	maxSamples = 150
	// maxSecondsLeft is a year.
	maxSecondsLeft = 365 * 24 * 3600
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
	mu sync.Mutex
	// last is the latest report on the current bucket.
	last s3.ImportProgress
	// present was copied by an earlier start, so it does not count for the speed.
	present, copied size
	samples         []sample
}

// sample is what had been copied at some time.
type sample struct {
	at     time.Time
	copied size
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

func (p *progress) sample(now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.samples = append(p.samples[max(len(p.samples)+1-maxSamples, 0):], sample{now, p.copied})
}

// estimateSeconds returns how long the rest takes, or 0 if the samples show no speed.
func (p *progress) estimateSeconds(rest size) int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.samples) == 0 {
		return 0
	}
	first, last := p.samples[0], p.samples[len(p.samples)-1]
	done := last.copied.minus(first.copied).effort()
	if done <= 0 {
		return 0
	}
	return int64(min(rest.effort()/done*last.at.Sub(first.at).Seconds()+1, maxSecondsLeft))
}
