package movein

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/cmd/internal/report/movestatus"
	"github.com/ashlar/ashlar/protocol"
)

// order is work on its way to the goroutine of Copy, which does it between two attempts.
type order struct {
	work func(context.Context, *run) error
	done chan error
}

var errNoMove = protocol.Errorf(protocol.PreconditionFailed, "no move from MinIO is under way; `ashlar minio free` deletes MinIO's files after one")

func errNotOffered(choice string) error {
	return protocol.Errorf(protocol.PreconditionFailed, "the move does not offer %s now; `ashlar minio move` lists its choices", protocol.Quote(choice))
}

// Obey carries out what the operator asks while clients are served, and returns the status after it.
func (m *Mover) Obey(ctx context.Context, o movestatus.Order) (movestatus.Status, error) {
	if !m.isStarted.Load() {
		return movestatus.Status{}, protocol.Errorf(protocol.Unavailable, "the server is starting; try again when it serves clients")
	}
	if o.Choice != "" {
		if err := m.send(ctx, o); err != nil {
			return movestatus.Status{}, err
		}
	}
	if o.BorrowsReserve {
		m.shown.renewLoan()
	}
	status := m.shown.read()
	status.Downloads = m.Move().ListRead()
	return status, nil
}

func (m *Mover) send(ctx context.Context, o movestatus.Order) error {
	status := m.shown.read()
	if status.State == movestatus.Ended {
		return errNoMove
	}
	isOffered := slices.ContainsFunc(status.Steps, func(s movestatus.Step) bool { return s.Choice == o.Choice })
	// Freeing can also be stopped while the move tries again, and so offers nothing.
	mayStopFreeing := status.Freeing && strings.HasPrefix(o.Choice, "keep-")
	if !isOffered && !mayStopFreeing && o.Choice != movestatus.Pause && o.Choice != movestatus.Resume {
		return errNotOffered(o.Choice)
	}
	return m.interrupt(ctx, func(ctx context.Context, r *run) error { return r.obey(ctx, o) })
}

func (m *Mover) interrupt(ctx context.Context, work func(context.Context, *run) error) error {
	done := make(chan error, 1)
	select {
	case m.orders <- order{work, done}:
		return <-done
	case <-m.stopped:
		return errNoMove
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// obey runs between two attempts. Only skip takes effect in the next one, which must find the same losses.
func (r *run) obey(ctx context.Context, o movestatus.Order) error {
	if err := r.reload(ctx); err != nil {
		return err
	}
	if !r.record.isUnfinished() {
		return errNoMove
	}
	var err error
	switch {
	case o.Choice == movestatus.Pause, o.Choice == movestatus.Resume:
		err = r.setPause(ctx, o)
	case strings.HasPrefix(o.Choice, "free-"):
		err = r.chooseFreeing(ctx, o.Choice)
	case strings.HasPrefix(o.Choice, "keep-") && o.Choice != r.keepOriginalsChoice():
		err = errNotOffered(o.Choice)
	default:
		r.choice = o.Choice
		r.hasFilled = r.hasFilled && o.Choice != anyway
		err = r.applyChoice(ctx)
	}
	if err != nil {
		return err
	}
	r.log.Info("the operator has made a choice about the move from MinIO", "choice", o.Choice)
	r.logged = ""
	r.show(r.findState())
	return nil
}

// setPause records a move that is to pause after a name as paused, so that a restart does not go beyond it.
func (r *run) setPause(ctx context.Context, o movestatus.Order) error {
	var until *objectName
	if o.Choice == movestatus.Resume && o.Until != "" {
		bucket, name, _ := strings.Cut(o.Until, "/")
		until = &objectName{bucket, []byte(name)}
	}
	if isPaused := o.Choice == movestatus.Pause || until != nil; isPaused != r.record.IsPaused {
		r.record.IsPaused = isPaused
		if err := r.record.save(ctx, r.client); err != nil {
			return err
		}
	}
	r.until = until
	if o.Choice == movestatus.Resume {
		r.census = nil // The operator may have repaired files.
	}
	return nil
}

func (r *run) chooseFreeing(ctx context.Context, choice string) error {
	r.choice = choice
	err := r.checkSpace(ctx)
	r.choice = ""
	if err == nil && !r.record.FreesOnTheWay {
		err = errors.New("a new count of MinIO's objects has changed the offer")
	}
	if err != nil {
		return protocol.Errorf(protocol.PreconditionFailed, "freeing has not begun: %v; `ashlar minio move` lists the choices", err)
	}
	return nil
}

// applyChoice records the choices that need no look at MinIO's objects.
func (r *run) applyChoice(ctx context.Context) error {
	rec := r.record
	switch {
	case r.choice == anyway && !rec.IgnoresSpace:
		rec.IgnoresSpace = true
	case r.choice == r.keepOriginalsChoice() && rec.FreesOnTheWay:
		rec.stopFreeing()
		r.hasFilled = true
	default:
		return nil
	}
	return rec.save(ctx, r.client)
}

// findState returns what the next attempt does first.
func (r *run) findState() movestatus.State {
	switch rec := r.record; {
	case rec.Total == nil || rec.Seen.Fingerprint == "":
		return movestatus.Counting
	case rec.IsPaused && r.until == nil:
		return movestatus.Paused
	}
	return movestatus.Copying
}
