package notify

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/internal/disk/hung"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/internal/text/argv"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// PathTest is the command of package control that calls [Notifier.Test].
	PathTest = "/notify-test"

	defaultEvery = 30 * time.Second
	// sendTimeout bounds one attempt.
	sendTimeout = 20 * time.Second
	maxURLs     = 8
)

// Config describes the receivers of one server.
type Config struct {
	URLs    []string
	Command string
	// Dir keeps the ledgers, unless it is "". Server tells apart the servers that share it.
	Dir, Server string
	// Every is the polling interval, and the unit of the short delays. Only tests set it.
	Every  time.Duration
	Logger *slog.Logger
}

// Notifier sends the messages of one server. Without receivers, it does nothing.
type Notifier struct {
	cfg       Config
	receivers []*receiver
	created   time.Time
}

type receiver struct {
	// name has no secret.
	name, file string
	send       func(context.Context, message) error
	// failure is nil unless the last attempt has failed.
	failure atomic.Pointer[string]

	// The rest belongs to the receiver's goroutine.
	ledger    ledger
	loading   sync.Once
	wasLoaded bool
	disk      hung.Guard
}

// New returns InvalidArgument for a malformed setting. It contacts nobody.
func New(cfg Config) (*Notifier, error) {
	cfg.Every = cmp.Or(cfg.Every, defaultEvery)
	n := &Notifier{cfg: cfg, created: time.Now()}
	urls := rejoinURLs(cfg.URLs)
	if len(urls) > maxURLs {
		return nil, protocol.Errorf(protocol.InvalidArgument, "--notify takes at most %d URLs, not %d", maxURLs, len(urls))
	}
	for i, setting := range urls {
		w, err := parseWebhook(setting)
		if err != nil {
			return nil, err
		}
		if slices.Index(urls, setting) == i {
			n.add(fmt.Sprintf("URL %d (%s)", i+1, w.url.Host), setting, w.send)
		}
	}
	if cfg.Command == "" {
		return n, nil
	}
	words, err := argv.Split("--notify-command", cfg.Command)
	if err != nil {
		return nil, err
	}
	r := n.add("the command "+words[0], cfg.Command, command(words).send)
	// A mail program that was uninstalled must not keep the store from starting.
	_, err = exec.LookPath(words[0])
	n.recordResult(r, err)
	return n, nil
}

func (n *Notifier) add(name, setting string, send func(context.Context, message) error) *receiver {
	r := &receiver{name: name, send: send, ledger: ledger{Entries: map[string]*entry{}, every: n.cfg.Every}}
	if n.cfg.Dir != "" {
		id := sha256.Sum256([]byte(n.cfg.Server + " " + setting))
		r.file = filepath.Join(n.cfg.Dir, "notified", fmt.Sprintf("%x.json", id[:4]))
	}
	n.receivers = append(n.receivers, r)
	return r
}

// Run polls observe and sends messages, until ctx is done.
func (n *Notifier) Run(ctx context.Context, observe func(context.Context) Observation) {
	var sending sync.WaitGroup
	defer sending.Wait()
	var inboxes []chan Observation
	for _, r := range n.receivers {
		inbox := make(chan Observation, 1)
		inboxes = append(inboxes, inbox)
		sending.Go(func() { n.serve(ctx, r, inbox) })
	}
	// Machines whose turn comes later poll less often, which spares the leader of a large cluster.
	for rank := 0; len(inboxes) > 0 && sleep.For(ctx, n.cfg.Every*time.Duration(1+rank)); {
		o := observe(ctx)
		if rank < Senders && o.Rank >= Senders {
			n.cfg.Logger.Info("this machine notifies only of its own problems; set --notify on all machines, because others report for the cluster")
		}
		rank = min(o.Rank, Senders)
		for _, inbox := range inboxes {
			select {
			case <-inbox: // A slow receiver gets only the latest.
			default:
			}
			inbox <- o
		}
	}
}

func (n *Notifier) serve(ctx context.Context, r *receiver, inbox <-chan Observation) {
	r.loading.Do(r.load)
	if err := r.save(); err != nil {
		n.cfg.Logger.Warn("a restart will repeat notifications; make the home folder of this user writable", "error", err)
	}
	for {
		select {
		case <-ctx.Done():
			return
		case o := <-inbox:
			if n.isStable() {
				r.forgetCrashes()
			}
			o.Findings = append(r.ledger.findCrashLoop(), o.Findings...)
			n.update(ctx, r, o)
		}
	}
}

func (n *Notifier) update(ctx context.Context, r *receiver, o Observation) {
	if ctx.Err() != nil { // The observation was cut short.
		return
	}
	l, now := &r.ledger, time.Now()
	l.observe(o, now)
	if !l.isDue(now) {
		return
	}
	// The attempt is saved first, so that a crash loop backs off too. The message matters more than its record.
	l.markAttempt(now)
	_ = r.save()
	if n.deliver(ctx, r, newMessage(o.Machine, l.list())) == nil {
		l.markDelivered(now)
		_ = r.save()
	}
}

func (n *Notifier) deliver(ctx context.Context, r *receiver, m message) error {
	attempt, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	err := r.send(attempt, m)
	switch {
	case err == nil:
		n.cfg.Logger.Info("a notification was sent", "receiver", r.name, "title", m.Title)
	case ctx.Err() != nil:
		return err
	case attempt.Err() != nil:
		err = fmt.Errorf("no response within %s", sendTimeout)
	}
	n.recordResult(r, err)
	return err
}

func (n *Notifier) recordResult(r *receiver, err error) {
	if err == nil {
		r.failure.Store(nil)
		return
	}
	r.failure.Store(new(clip(r.name+": "+err.Error(), maxLine)))
	n.cfg.Logger.Warn("notifications cannot be delivered, and are retried; check the receiver and its setting", "receiver", r.name, "error", err)
}

// Failures describes the receivers whose last attempt has failed.
func (n *Notifier) Failures() (lines []string) {
	for _, r := range n.receivers {
		if line := r.failure.Load(); line != nil {
			lines = append(lines, *line)
		}
	}
	return lines
}

// ReportExit tells the receivers why the server ends, unless they know. Run must have returned. disks are working
// folders of the server, in which it may leave a file.
func (n *Notifier) ReportExit(ctx context.Context, machine string, found []*pb.Finding, disks []string) {
	var stamp string
	claim := sync.OnceValue(func() (isClaimed bool) {
		if time.Since(n.created) > failureEvery {
			return true
		}
		stamp, isClaimed = claimFailureReport(ctx, disks)
		return isClaimed
	})
	var sending sync.WaitGroup
	for _, r := range n.receivers {
		sending.Go(func() {
			r.loading.Do(r.load)
			err := r.save()
			if err == nil && r.wasLoaded || claim() {
				n.update(ctx, r, Observation{Machine: machine, Findings: found, isLast: true})
			}
		})
	}
	sending.Wait()
	// The receivers share the stamp, so a broken one must not cause a flood for the others.
	works := func(r *receiver) bool { return r.ledger.Attempts == 0 }
	if stamp != "" && !slices.ContainsFunc(n.receivers, works) {
		removeStamp(stamp)
	}
}

// Result is the outcome of a test for one receiver.
type Result struct {
	Receiver string `json:"receiver"`
	// Error is empty if the receiver has accepted the message.
	Error string `json:"error,omitempty"`
	// Output is the start of a failed command's error output.
	Output string `json:"output,omitempty"`
}

// Test sends a test message to each receiver, regardless of the rate limit.
func (n *Notifier) Test(ctx context.Context, machine string) []Result {
	results := make([]Result, len(n.receivers))
	var sending sync.WaitGroup
	for i, r := range n.receivers {
		sending.Go(func() {
			results[i].Receiver = r.name
			if err := n.deliver(ctx, r, newMessage(machine, nil)); err != nil {
				failed, _ := errors.AsType[commandError](err)
				results[i].Error, results[i].Output = err.Error(), failed.output
			}
		})
	}
	sending.Wait()
	return results
}
