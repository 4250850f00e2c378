package notify

import (
	"maps"
	"slices"
	"time"

	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// These delays count polling intervals. An election is shorter than criticalAfter, and a reboot than warningAfter.
	criticalAfter, warningAfter, endAfter = 2, 10, 4
	// rankFactor multiplies the first two for each machine whose turn comes earlier.
	rankFactor = 12
	// maxEndDelay bounds the delay of a flapping finding's end. Its returns are counted until it is gone for forgetAfter.
	maxEndDelay, forgetAfter = 6 * time.Hour, 24 * time.Hour
	// A receiver gets a burst of messages, and then one per messageEvery intervals. New critical findings have a reserve.
	burst, criticalBurst = 6, 10
	messageEvery         = 120
	maxRetryPause        = 15 * time.Minute
	// maxEntries bounds a ledger. Warnings may fill half of it.
	maxEntries = 2000
)

var reminders = map[string]sleep.Backoff{
	critical: {First: 4 * time.Hour, Max: 24 * time.Hour},
	warning:  {First: 24 * time.Hour, Max: 7 * 24 * time.Hour},
}

// ledger decides what one receiver is told, and when. It does no I/O and reads no clock.
type ledger struct {
	Entries map[string]*entry `json:"entries"`
	// LastSent is the last delivery. Reminders counts the messages since the last one with a change.
	LastSent  time.Time `json:"last_sent"`
	Reminders int       `json:"reminders"`
	// RefilledAt is when the rate limit allows a whole burst again.
	RefilledAt time.Time `json:"refilled_at"`
	// Attempts counts those since the last delivery.
	Attempts    int       `json:"attempts"`
	LastAttempt time.Time `json:"last_attempt"`
	// IsRunning is set from a start until the run is stable or ends cleanly. Crashes counts the starts in a row that found it set.
	IsRunning bool `json:"running"`
	Crashes   int  `json:"crashes"`

	every time.Duration
}

type entry struct {
	Finding finding `json:"finding"`
	// Due is the latest severity that has lasted long enough, and Told the one that was delivered. Both are empty at
	// first, and again once the end was delivered.
	Due     string    `json:"due"`
	Told    string    `json:"told"`
	EndedAt time.Time `json:"ended_at"`
	// Ends counts the ends so far.
	Ends int `json:"ends"`

	// These start over with the process, which knows nothing of the time before it.
	seenSince, criticalSince, warningSince, absentSince time.Time
}

func startOnce(since *time.Time, now time.Time) time.Duration {
	if since.IsZero() {
		*since = now
	}
	return now.Sub(*since)
}

func (l *ledger) observe(o Observation, now time.Time) {
	present := map[*entry]bool{}
	for i, f := range o.Findings {
		key, limit := f.GetCode()+" "+f.GetSubject(), maxEntries/2
		if f.GetSeverity() == pb.Finding_CRITICAL {
			limit = maxEntries
		}
		isHarmless := f.GetSeverity() == pb.Finding_NOTE && !advice.MetadataRepaired.Is(f)
		lacksRoom := l.Entries[key] == nil && len(l.Entries) >= limit
		if isHarmless || present[l.Entries[key]] || lacksRoom {
			continue
		}
		if l.Entries[key] == nil {
			l.Entries[key] = &entry{}
		}
		present[l.Entries[key]] = true
		l.markPresent(l.Entries[key], f, o, now)
		l.Entries[key].Finding.position = i
	}
	causes := l.findCauses()
	for key, e := range l.Entries {
		cause := causes[e]
		awaitsCause := cause != nil && !present[cause] && cause.EndedAt.IsZero()
		switch {
		case present[e]:
		case !o.IsComplete:
			e.absentSince = time.Time{}
		case e.EndedAt.IsZero():
			if !awaitsCause {
				l.markAbsent(e, now)
			}
		case e.Due == "" && (e.Ends == 0 || now.Sub(e.EndedAt) > forgetAfter):
			delete(l.Entries, key)
		}
	}
	// A symptom and its cause begin in the same message, and end in the same one.
	for symptom, cause := range causes {
		if present[symptom] && present[cause] && symptom.Due != symptom.Told {
			cause.markDue()
		}
	}
	for symptom, cause := range causes {
		if present[symptom] && cause.Due != cause.Told {
			symptom.markDue()
		} else if !present[symptom] && symptom.EndedAt.IsZero() && !cause.EndedAt.IsZero() {
			symptom.markEnded(now)
		}
	}
}

// findCauses returns the cause of each symptom.
func (l *ledger) findCauses() map[*entry]*entry {
	causes := map[*entry]*entry{}
	for _, group := range advice.Group(slices.Collect(maps.Values(l.Entries)), func(e *entry) (string, string) { return e.Finding.identify() }) {
		for _, symptom := range group[1:] {
			causes[symptom] = group[0]
		}
	}
	return causes
}

func (l *ledger) markPresent(e *entry, f *pb.Finding, o Observation, now time.Time) {
	since := e.Finding.Since
	if e.Due == "" && e.seenSince.IsZero() {
		since = now
	}
	e.Finding = summarize(f, since)
	e.EndedAt, e.absentSince = time.Time{}, time.Time{}
	age, delay := startOnce(&e.seenSince, now), warningAfter*l.every
	if e.Finding.Severity == critical {
		age, delay = startOnce(&e.criticalSince, now), criticalAfter*l.every
		e.warningSince = time.Time{}
	} else {
		e.criticalSince = time.Time{}
		if startOnce(&e.warningSince, now) >= delay {
			e.lowerToWarning()
		}
	}
	rank := o.rankFor(f)
	hasLasted := rank < Senders && age >= delay*time.Duration(max(1, rank*rankFactor))
	if o.isLast || hasLasted {
		e.markDue()
	}
}

func (e *entry) markDue() {
	if e.Due != critical {
		e.Due = e.Finding.Severity
	}
}

// lowerToWarning causes no message, but makes a return to critical news.
func (e *entry) lowerToWarning() {
	if e.Due == critical {
		e.Due = warning
	}
	if e.Told == critical {
		e.Told = warning
	}
}

func (l *ledger) markAbsent(e *entry, now time.Time) {
	delay := endAfter * l.every
	if e.Due != "" {
		delay = sleep.Backoff{First: delay, Max: maxEndDelay}.Pause(2 * e.Ends)
	}
	if startOnce(&e.absentSince, now) >= delay {
		e.markEnded(now)
	}
}

func (e *entry) markEnded(now time.Time) {
	e.EndedAt = now
	e.seenSince, e.criticalSince, e.warningSince = time.Time{}, time.Time{}, time.Time{}
	if e.Due != "" {
		e.Ends++
	}
}

// list returns all that a message would say now.
func (l *ledger) list() (all []finding) {
	for _, e := range l.Entries {
		f := e.Finding
		switch {
		case e.Due == "":
			continue
		case !e.EndedAt.IsZero():
			f.Event, f.Evidence, f.Next = ended, nil, ""
		case e.Due != e.Told:
			f.Event = began
		default:
			f.Event = lasts
		}
		all = append(all, f)
	}
	return all
}

// isDue reports whether a message may and should be sent now.
func (l *ledger) isDue(now time.Time) bool {
	if now.Before(l.LastAttempt) { // A clock that was set back must not silence the receiver.
		back := now.Sub(l.LastAttempt)
		l.LastAttempt, l.LastSent, l.RefilledAt = now, l.LastSent.Add(back), l.RefilledAt.Add(back)
	}
	if l.mustPause(now) {
		return false
	}
	for _, f := range l.listNews() {
		allowed := time.Duration(burst)
		if f.Event == began && f.Severity == critical {
			allowed = criticalBurst
		}
		isNews := f.Event != lasts || now.Sub(l.LastSent) >= reminders[f.Severity].Pause(l.Reminders)
		if isNews && l.RefilledAt.Sub(now) <= (allowed-1)*messageEvery*l.every {
			return true
		}
	}
	return false
}

// listNews leaves out the symptoms that are only warnings. They wait for the next message about their cause.
func (l *ledger) listNews() (news []finding) {
	for _, group := range advice.Group(l.list(), finding.identify) {
		news = append(news, group[0])
		news = append(news, slices.DeleteFunc(group[1:], func(f finding) bool { return f.Severity != critical })...)
	}
	return news
}

func (l *ledger) mustPause(now time.Time) bool {
	retries := sleep.Backoff{First: l.every / 2, Max: maxRetryPause}
	return l.Attempts > 0 && now.Sub(l.LastAttempt) < retries.Pause(l.Attempts-1)
}

func (l *ledger) markAttempt(now time.Time) {
	l.Attempts++
	l.LastAttempt = now
}

func (l *ledger) markDelivered(now time.Time) {
	l.Attempts = 0
	l.LastSent = now
	l.RefilledAt = now.Add(max(0, l.RefilledAt.Sub(now)) + messageEvery*l.every)
	l.Reminders++
	for _, e := range l.Entries {
		if !e.EndedAt.IsZero() {
			e.Due = ""
		}
		if e.Told != e.Due {
			l.Reminders = 0
		}
		e.Told = e.Due
	}
}
