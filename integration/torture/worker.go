package torture

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/history"
	"github.com/ashlar/ashlar/protocol"
)

// patient is the timeout of most operations; it is longer than an election. hasty is the
// timeout of some operations, so that they are canceled at any point.
const (
	patient = 4 * time.Second
	hasty   = 20 * time.Millisecond
)

// pacer repeats the operations of a client at a limited rate.
type pacer struct {
	r *rand.Rand
	// pause is the time between two operations.
	pause time.Duration
	// careful clients always use the long timeout.
	careful bool
}

// repeat calls do until stop is closed.
func (p *pacer) repeat(stop <-chan struct{}, do func()) {
	for {
		select {
		case <-stop:
			return
		default:
		}
		do()
		timer := time.NewTimer(p.pause/2 + time.Duration(p.r.Int64N(int64(p.pause))))
		select {
		case <-timer.C:
		case <-stop:
			timer.Stop()
			return
		}
	}
}

// drawDeadline chooses how long the next operation may take.
func (p *pacer) drawDeadline() time.Duration {
	if p.careful || p.r.IntN(5) > 0 {
		return patient
	}
	return hasty << p.r.IntN(7)
}

// worker is one client of the SDK. It runs one operation at a time.
type worker struct {
	pacer
	id       int
	sdk      *client.Client
	keys     *sharedKeys
	contents *contents
	record   *history.Recorder
	// surprise is called for errors that a fault cannot explain.
	surprise func(error)
	made     int
}

// run works until stop is closed.
func (w *worker) run(stop <-chan struct{}) {
	w.repeat(stop, func() { w.doOperation(context.Background(), w.drawOperation()) })
}

// drawOperation chooses the next operation.
func (w *worker) drawOperation() history.Operation {
	prefix, key := w.keys.drawKey(w.r)
	o := history.Operation{Client: w.id, Key: key, Level: history.Linearizable}
	switch k := w.r.IntN(100); {
	case k < 32:
		o.Verb, o.Condition = history.Put, w.drawCondition(history.IfAbsent)
	case k < 45:
		o.Verb, o.Condition = history.Delete, w.drawCondition(history.Always)
	case k < 70:
		o.Verb = history.Get
	case k < 88:
		o.Verb = history.Stat
	default:
		o.Verb, o.Key = history.List, prefix
	}
	if o.IsRead() {
		switch k := w.r.IntN(10); {
		case k < 2:
			o.Level = history.Session
		case k < 3:
			o.Level = history.Stale
		}
	}
	if o.Condition == history.IfVersion {
		if o.If = w.keys.knownVersion(key); o.If.IsZero() {
			o.Condition = history.Always
		}
	}
	return o
}

// drawCondition chooses a precondition: none, other, or if-version.
func (w *worker) drawCondition(other history.Condition) history.Condition {
	switch w.r.IntN(4) {
	case 0:
		return other
	case 1:
		return history.IfVersion
	}
	return history.Always
}

// doOperation runs one operation and records it.
func (w *worker) doOperation(ctx context.Context, o history.Operation) history.Operation {
	ctx, cancel := context.WithTimeout(ctx, w.drawDeadline())
	defer cancel()
	var content []byte
	if o.Verb == history.Put {
		w.made++
		o.Tag = fmt.Sprintf("test/c%02d-%05d", w.id, w.made)
		content = w.contents.draw(w.r, o.Tag)
		o.Size, o.Digest = int64(len(content)), protocol.HashOf(content)
	}
	o = w.record.Begin(o)
	err := w.sendOperation(ctx, &o, content)
	w.recordError(&o, err)
	o = w.record.End(o)
	if o.Seen != nil {
		w.keys.setVersion(o.Key, o.Seen.Version)
	}
	return o
}

func (w *worker) sendOperation(ctx context.Context, o *history.Operation, content []byte) error {
	var opts []client.Option
	switch o.Condition {
	case history.IfAbsent:
		opts = append(opts, client.IfAbsent())
	case history.IfVersion:
		opts = append(opts, client.IfVersion(o.If))
	}
	if o.IsRead() {
		opts = append(opts, client.WithLevel(levels[o.Level]))
	}
	switch o.Verb {
	case history.Put:
		opts = append(opts, client.WithBlockSize(w.contents.blockSize), client.WithContentType(o.Tag))
		obj, err := w.sdk.Put(ctx, bucket, o.Key, bytes.NewReader(content), opts...)
		if err == nil {
			o.Seen = &history.Seen{Version: obj.Version, Tag: obj.ContentType, Size: obj.Size, Digest: o.Digest}
		}
		return err
	case history.Delete:
		return w.sdk.Delete(ctx, bucket, o.Key, opts...)
	case history.Stat:
		obj, err := w.sdk.Stat(ctx, bucket, o.Key, opts...)
		if err == nil {
			o.Seen = seenOf(obj)
		}
		return err
	case history.List:
		return w.list(ctx, o, opts)
	}
	return w.get(ctx, o, opts)
}

var levels = map[history.Level]client.Level{
	history.Linearizable: client.Linearizable, history.Session: client.Session, history.Stale: client.Stale,
}

func seenOf(obj client.Object) *history.Seen {
	return &history.Seen{Version: obj.Version, Tag: obj.ContentType, Size: obj.Size, Digest: obj.Digest}
}

func (w *worker) list(ctx context.Context, o *history.Operation, opts []client.Option) error {
	for e, err := range w.sdk.List(ctx, bucket, append(opts, client.WithPrefix(o.Key), client.AcceptIncomplete())...) {
		if err != nil {
			o.Listed = nil
			return err
		}
		s := seenOf(e.Object)
		s.Key = e.Name
		o.Listed = append(o.Listed, *s)
	}
	return nil
}

// errReading marks an error that occurred after the object had been found.
var errReading = errors.New("while reading")

// get records the digest of the bytes that were really received.
func (w *worker) get(ctx context.Context, o *history.Operation, opts []client.Option) error {
	r, err := w.sdk.Get(ctx, bucket, o.Key, opts...)
	if err != nil {
		return err
	}
	defer func() { _ = r.Close() }()
	content, err := io.ReadAll(r)
	if err != nil {
		return errors.Join(errReading, err)
	}
	o.Seen = seenOf(r.Object())
	o.Seen.Size, o.Seen.Digest = int64(len(content)), protocol.HashOf(content)
	return nil
}

// allowedErrors are the errors that a store may return during faults.
var allowedErrors = map[protocol.Kind]bool{
	protocol.Unavailable: true, protocol.Busy: true, protocol.Canceled: true, protocol.UnknownOutcome: true,
	protocol.Full: true, protocol.LayoutUnready: true, protocol.ClaimsRefused: true,
}

// recordError trusts the SDK: only UnknownOutcome is unknown, every other error promises
// that nothing was changed. The history checks that promise.
func (w *worker) recordError(o *history.Operation, err error) {
	kind := protocol.KindOf(err)
	if err != nil {
		o.Error = kind.String() + ": " + err.Error()
	}
	switch {
	case err == nil:
		o.Outcome = history.Done
	case errors.Is(err, errReading):
		o.Outcome = history.Nothing
		if kind != protocol.Changed && !allowedErrors[kind] {
			w.surprise(fmt.Errorf("%s: %w", o, err))
		}
	case kind == protocol.NotFound && o.Verb != history.Put:
		o.Outcome = history.Absent
	case kind == protocol.PreconditionFailed && !o.IsRead(), kind == protocol.Changed && o.IsRead() && o.Condition == history.IfVersion:
		o.Outcome = history.Refused
	case kind == protocol.UnknownOutcome && !o.IsRead():
		o.Outcome = history.Unknown
	default:
		o.Outcome = history.Nothing
		if !allowedErrors[kind] {
			w.surprise(fmt.Errorf("%s: %w", o, err))
		}
	}
}
