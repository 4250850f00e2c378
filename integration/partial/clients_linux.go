package partial

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
)

// Operation is a kind of S3 request.
type Operation string

// The operations.
const (
	Read   Operation = "GET"
	Write  Operation = "PUT"
	Delete Operation = "DELETE"
)

const (
	// A gateway serves if its last steadyRequests requests of a kind have succeeded, and all in the last steadyTime.
	steadyRequests, steadyTime = 4, 6 * time.Second
	// healthDelay is how long a gateway that serves no read may still say that it is ready.
	healthDelay = 15 * time.Second
	// sitePause is the time between two reads, or two writes, of all clients together.
	sitePause = 250 * time.Millisecond
	// mostExpendable bounds the objects that wait for their deletion.
	mostExpendable = 64
	// The sizes of objects: stored in the metadata, in one block, and large enough to be coded as it is written.
	inlineSize, blockSize, largeSize = 100, 50_000, 1_200_000
	// largeInlineSize makes a log entry that does not fit into a packet.
	largeInlineSize = 2_000
)

// outcomes has the requests to one gateway.
type outcomes struct {
	mu sync.Mutex
	of map[Operation][]outcome
}

func (o *outcomes) add(op Operation, one outcome) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.of[op] = append(o.of[op], one)
}

func (o *outcomes) since(op Operation, start time.Time) []outcome {
	o.mu.Lock()
	defer o.mu.Unlock()
	at, _ := slices.BinarySearchFunc(o.of[op], start, func(o outcome, t time.Time) int { return o.began.Compare(t) })
	return slices.Clone(o.of[op][at:])
}

var errSkipped = errors.New("no request was sent")

// startClients starts a reader, a writer and a deleter at the gateway of h.
func (s *Site) startClients(h *Host) {
	pause := sitePause * time.Duration(len(s.Gateways()))
	repeat := func(op Operation, pause time.Duration, request func(n int) error) {
		s.clients.Go(func() {
			for n := 0; sleep.For(s.ctx, pause); n++ {
				began := time.Now()
				if err := request(n); err != errSkipped {
					h.outcomes.add(op, outcome{began, time.Now(), err})
				}
			}
		})
	}
	repeat(Read, pause, func(n int) error {
		// A stale gateway shows at the newest write.
		at := s.Ledger.Count() - 1
		if n%2 == 0 {
			at = rand.N(at + 1)
		}
		return s.Ledger.Get(s.ctx, h.S3, s.Ledger.Name(at))
	})
	repeat(Write, pause, func(n int) error {
		size := []int{inlineSize, blockSize}[n%2]
		if size == inlineSize && s.hasLargeEntries.Load() {
			size = largeInlineSize
		}
		if n%32 == 31 {
			size = largeSize
		}
		switch {
		case s.writersRest.Load():
			return errSkipped
		case n%3 == 0:
			return s.Ledger.Put(s.ctx, h.S3, s.newName(), size)
		case n%3 == 1 && len(s.expendable) < mostExpendable:
			return s.putExpendable(h, size)
		}
		return s.Ledger.Put(s.ctx, h.S3, h.Name, size)
	})
	var name string
	repeat(Delete, 2*time.Second, func(int) error {
		if name == "" {
			select {
			case name = <-s.expendable:
			default:
				return errSkipped
			}
		}
		err := s.Ledger.Delete(s.ctx, h.S3, name)
		if err == nil {
			name = ""
		}
		return err
	})
}

// keepWriting creates an object at each gateway now and then, until stop is called.
func (s *Site) keepWriting() (stop func()) {
	ctx, cancel := context.WithCancel(s.ctx)
	gateways := s.Gateways()
	for _, h := range gateways {
		s.clients.Go(func() {
			for sleep.For(ctx, checkPause*time.Duration(len(gateways))) {
				if !s.writersRest.Load() {
					_ = s.Ledger.Put(ctx, h.S3, s.newName(), blockSize)
				}
			}
		})
	}
	return cancel
}

func (s *Site) newName() string { return fmt.Sprint("object", s.objects.Add(1)) }

func (s *Site) putExpendable(h *Host, size int) error {
	name := s.newName()
	err := s.Ledger.Put(s.ctx, h.S3, name, size)
	if err == nil {
		select {
		case s.expendable <- name:
		default:
		}
	}
	return err
}

// WriteObjects stores so many objects of one block each. Clients delete some of them later.
func (s *Site) WriteObjects(objects int) error {
	return s.Await("writes", func() error {
		for ; objects > 0; objects-- {
			if err := s.putExpendable(s.Gateways()[0], blockSize); err != nil {
				return err
			}
		}
		return nil
	})
}

// Service says which operations must work at which gateways.
type Service struct {
	Hosts      []*Host
	Operations []Operation
	// Steadiness is how long no request may have failed, if that is more than steadyTime.
	Steadiness time.Duration
}

// FullService returns the service of a site without a fault.
func (s *Site) FullService() Service {
	return Service{Hosts: s.Gateways(), Operations: []Operation{Read, Write, Delete}}
}

// AwaitService watches the requests that began after start, for at least the time watch, until the service is steady and
// the health checks say so. It returns the time from start to the first success after the last failure.
func (s *Site) AwaitService(want Service, start time.Time, watch time.Duration) (took time.Duration, err error) {
	err = s.Await("service", func() error {
		took = 0
		for _, h := range want.Hosts {
			for _, op := range want.Operations {
				first, err := findSteady(h.outcomes.since(op, start), start.Add(watch))
				if err != nil {
					return fmt.Errorf("%s at %s: %w", op, h.Name, err)
				}
				if time.Since(first) < want.Steadiness {
					return fmt.Errorf("%s at %s has worked only since %s", op, h.Name, first.Format(time.TimeOnly))
				}
				took = max(took, first.Sub(start))
			}
		}
		if time.Since(start) < watch {
			return errors.New("the watch is not over")
		}
		for _, h := range want.Hosts {
			if !h.IsReady(s.ctx) {
				return fmt.Errorf("%s serves, but fails its readiness check", h.Name)
			}
		}
		return nil
	})
	return took, err
}

// findSteady returns when the successes at the end of the list began. They must go on beyond until.
func findSteady(all []outcome, until time.Time) (time.Time, error) {
	at := len(all)
	for at > 0 && all[at-1].err == nil {
		at--
	}
	good := all[at:]
	if n := len(good); n >= steadyRequests && good[n-1].ended.Sub(good[0].ended) >= steadyTime && good[n-1].began.After(until) {
		return good[0].ended, nil
	}
	if at == 0 {
		return time.Time{}, fmt.Errorf("only %d requests have ended", len(all))
	}
	return time.Time{}, fmt.Errorf("request %d of %d: %w", at, len(all), all[at-1].err)
}

// AwaitHonestHealth waits until each gateway either serves reads or fails its readiness check.
func (s *Site) AwaitHonestHealth(start time.Time) error {
	return s.Await("honest health checks", func() error {
		for _, h := range s.Gateways() {
			reads := h.outcomes.since(Read, start)
			if _, err := findSteady(reads, time.Now().Add(-healthDelay)); err != nil && h.IsReady(s.ctx) {
				return fmt.Errorf("%s passes its readiness check, but does not serve reads: %w", h.Name, err)
			}
		}
		return nil
	})
}

// IsReady asks the gateway as a load balancer does.
func (h *Host) IsReady(ctx context.Context) bool {
	q, err := http.NewRequestWithContext(ctx, http.MethodGet, h.S3.Endpoint+"/minio/health/ready", nil)
	if err != nil {
		return false
	}
	response, err := h.S3.HTTP.Do(q)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	return response.StatusCode == http.StatusOK
}

// Verify reads, through h, all that was written since Ledger.Count returned count. It also reports earlier wrong reads.
func (s *Site) Verify(h *Host, count int) error {
	for _, name := range s.Ledger.NamesSince(count) {
		if err := s.Await("an acknowledged write", func() error { return s.Ledger.Get(s.ctx, h.S3, name) }); err != nil {
			return cmp.Or(s.Ledger.Violations(), err)
		}
	}
	return s.Ledger.Violations()
}
