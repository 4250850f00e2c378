package partial

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/ashlar/ashlar/client/s3/s3test"
)

// Bucket has the objects of a Ledger.
const Bucket = "ledger"

// mostViolations bounds the wrong reads that a Ledger remembers.
const mostViolations = 20

// digest stands for the content of an object. The zero value means that there is none.
type digest [sha256.Size]byte

// write is a PUT or a DELETE. One that is not acknowledged may take effect at any later time.
type write struct {
	content        digest
	isAcknowledged bool
}

// Ledger sends S3 requests without retries, and checks each read against all writes. It is safe for concurrent use,
// except that the writes to one name must follow each other.
type Ledger struct {
	// Checker is told of each request, unless it is nil.
	Checker *Checker

	seed uint64

	mu     sync.Mutex
	writes map[string][]write
	// sizes has the size of each object after its last acknowledged write.
	sizes map[string]int
	// acknowledged has the name of each acknowledged write, the oldest first.
	acknowledged []string
	violations   []error
}

// NewLedger returns the ledger of an empty bucket. The contents of its objects follow from seed.
func NewLedger(seed uint64) *Ledger {
	return &Ledger{seed: seed, writes: map[string][]write{}, sizes: map[string]int{}}
}

// Put stores new content of this size.
func (l *Ledger) Put(ctx context.Context, c *s3test.Client, name string, size int) error {
	l.mu.Lock()
	seed := sha256.Sum256(fmt.Appendln(nil, l.seed, name, len(l.writes[name])))
	l.mu.Unlock()
	content := make([]byte, size)
	_, _ = rand.NewChaCha8(seed).Read(content)
	return l.record(name, sha256.Sum256(content), func() error {
		return l.change(ctx, c, http.MethodPut, name, content)
	})
}

// Delete deletes an object.
func (l *Ledger) Delete(ctx context.Context, c *s3test.Client, name string) error {
	return l.record(name, digest{}, func() error {
		return l.change(ctx, c, http.MethodDelete, name, nil)
	})
}

func (l *Ledger) change(ctx context.Context, c *s3test.Client, method, name string, content []byte) error {
	began := time.Now()
	_, err := send(ctx, c, method, name, content)
	l.report(c, Classify(method, len(content)), began, err)
	if err == nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.sizes[name] = len(content)
	}
	return err
}

func (l *Ledger) report(c *s3test.Client, kind RequestKind, began time.Time, err error) {
	if l.Checker != nil {
		l.Checker.Record(c.Endpoint, kind, began, err)
	}
}

func (l *Ledger) record(name string, content digest, request func() error) error {
	l.mu.Lock()
	at := len(l.writes[name])
	l.writes[name] = append(l.writes[name], write{content: content})
	l.mu.Unlock()
	if err := request(); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.writes[name][at].isAcknowledged = true
	l.acknowledged = append(l.acknowledged, name)
	return nil
}

// Get reads an object. The error says that the request has failed; a wrong result goes to Violations.
func (l *Ledger) Get(ctx context.Context, c *s3test.Client, name string) error {
	l.mu.Lock()
	kind := Classify(http.MethodGet, l.sizes[name])
	l.mu.Unlock()
	began := time.Now()
	err := l.check(name, c.Endpoint, func() (digest, error) {
		a, err := send(ctx, c, http.MethodGet, name, nil)
		switch {
		case a != nil && a.Status == http.StatusNotFound:
			return digest{}, nil
		case err != nil:
			return digest{}, err
		}
		return sha256.Sum256(a.Body), nil
	})
	l.report(c, kind, began, err)
	return err
}

func (l *Ledger) check(name, where string, read func() (digest, error)) error {
	l.mu.Lock()
	newest := len(l.writes[name]) - 1
	for newest >= 0 && !l.writes[name][newest].isAcknowledged {
		newest--
	}
	l.mu.Unlock()
	got, err := read()
	if err != nil || newest < 0 && got == (digest{}) {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	problem := "has bytes that nobody wrote"
	if got == (digest{}) {
		problem = "is missing"
	}
	for i, w := range l.writes[name] {
		if w.content != got {
			continue
		}
		if i >= newest || !w.isAcknowledged {
			return nil
		}
		problem = fmt.Sprint("is as after write ", i)
	}
	if len(l.violations) < mostViolations {
		l.violations = append(l.violations, fmt.Errorf("wrong read at %s: %s %s, although write %d was acknowledged", where, name, problem, newest))
	}
	return nil
}

// Count returns the number of acknowledged writes.
func (l *Ledger) Count() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.acknowledged)
}

// Name returns the name of an acknowledged write; i is less than Count.
func (l *Ledger) Name(i int) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.acknowledged[i]
}

// NamesSince returns the names that were written since Count returned count.
func (l *Ledger) NamesSince(count int) []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Compact(slices.Sorted(slices.Values(l.acknowledged[count:])))
}

// GiveUpSince accepts the loss of the objects that were created since Count returned count.
func (l *Ledger) GiveUpSince(count int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.acknowledged = l.acknowledged[:count]
}

// Violations returns the reads that have shown a lost write or stale content, or nil.
func (l *Ledger) Violations() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return errors.Join(l.violations...)
}

func send(ctx context.Context, c *s3test.Client, method, name string, body []byte) (*s3test.Answer, error) {
	a, err := c.Do(ctx, s3test.Request{Method: method, Path: "/" + Bucket + "/" + name, Body: body})
	if err == nil && a.Status != http.StatusOK && a.Status != http.StatusNoContent {
		err = fmt.Errorf("%s %s: %d %.500q", method, name, a.Status, a.Body)
	}
	return a, err
}
