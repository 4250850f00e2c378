package partial

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
)

const (
	// patience is how long the operator gives some steps to help, before she reads on.
	patience = 30 * time.Second
	// doctorPause is how long she waits before she looks for the effect.
	doctorPause = 2 * time.Second
	// mostAttempts bounds the alternatives that she tries in all, and mostRounds how often she repeats those of one finding.
	mostAttempts, mostRounds = 20, 2
)

// Finding is a part of what `ashlar doctor -o json` prints.
type Finding struct {
	Code, Subject, What string
	Wrong               bool
	Steps               []Step

	// at is the machine that has printed it.
	at *Host
}

// Step is one thing that a finding asks for.
type Step struct {
	Action, Text, Command string
	Host, Path, Address   string
	ServerFlags           []string `json:"server_flags"`
	LosesData             bool     `json:"loses_data"`
	Otherwise             bool
}

func (f Finding) key() string { return f.Code + " " + f.Subject }

func (f Finding) asksToWait() bool {
	return slices.ContainsFunc(f.Steps, func(step Step) bool { return step.Action == "wait" })
}

// alternatives splits the steps where the text says "otherwise".
func (f Finding) alternatives() (all [][]Step) {
	for i, step := range f.Steps {
		if i == 0 || step.Otherwise {
			all = append(all, nil)
		}
		all[len(all)-1] = append(all[len(all)-1], step)
	}
	return all
}

// Operator knows nothing of the fault. She runs `ashlar doctor` on each machine, and does what it prints.
type Operator struct {
	Scene *Scene
	// Steps counts what she has done, apart from waiting and looking.
	Steps int
	// Followed has the codes of the findings that she has acted on.
	Followed []string

	// attempts counts how often she has taken each alternative of the findings that last.
	attempts map[string]map[string]int
}

// Attend returns when doctor finds nothing wrong on any machine, and the store takes a write.
func (o *Operator) Attend() error {
	o.attempts = map[string]map[string]int{}
	for range mostAttempts {
		var wrong []Finding
		err := o.Scene.Await("a finding, or a store that works", func() (err error) {
			wrong, err = o.askDoctors()
			if len(wrong) == 0 && err == nil {
				if err := o.Scene.checkService(); err != nil {
					return err
				}
				// The servers may have been starting.
				wrong, err = o.askDoctors()
			}
			if len(wrong) > 0 {
				return nil
			}
			return err
		})
		if err != nil || len(wrong) == 0 {
			return err
		}
		// What the machines say first, and has been tried least.
		f := slices.MinFunc(wrong, func(a, b Finding) int { return cmp.Compare(o.rank(a), o.rank(b)) })
		if o.rank(f) >= mostRounds && !slices.ContainsFunc(wrong, Finding.asksToWait) {
			return fmt.Errorf("each step was taken %d times, and doctor still says %+v", mostRounds, wrong)
		}
		if err := o.follow(f); err != nil {
			return fmt.Errorf("following %s: %w", f.Code, err)
		}
	}
	wrong, err := o.askDoctors()
	return errors.Join(fmt.Errorf("after %d attempts, doctor says %+v", mostAttempts, wrong), err)
}

// rank is how often she has been through all the alternatives of a finding.
func (o *Operator) rank(f Finding) int { return o.attempts[f.key()][identify(o.choose(f))] }

// choose returns the first alternative of those that she has tried least, or nil if there is none.
func (o *Operator) choose(f Finding) (least []Step) {
	tried := o.attempts[f.key()]
	for _, steps := range f.alternatives() {
		if least == nil || tried[identify(steps)] < tried[identify(least)] {
			least = steps
		}
	}
	return least
}

// identify names an alternative by its first step. The wording and the later steps change with the symptoms.
func identify(steps []Step) string {
	if len(steps) == 0 {
		return ""
	}
	first := steps[0]
	return fmt.Sprintln(first.Action, first.Command, first.Host, first.Path, first.Address)
}

// askDoctors returns what is wrong. The first findings of all machines come before the second ones.
func (o *Operator) askDoctors() (wrong []Finding, err error) {
	hosts := o.Scene.listReachable()
	found, failures := make([][]Finding, len(hosts)), make([]error, len(hosts))
	var running sync.WaitGroup
	for i, h := range hosts {
		running.Go(func() { found[i], failures[i] = askDoctor(h) })
	}
	running.Wait()
	all := slices.Concat(found...)
	reporters := map[string]int{}
	for _, f := range all {
		reporters[f.key()]++
	}
	for place := range all {
		var row []Finding
		for _, list := range found {
			if place < len(list) {
				row = append(row, list[place])
			}
		}
		if o.Scene.cfg.Layout.HasSeparateRoles {
			// Each metaserver repeats the symptoms that the cluster sees. Only the struck machine knows the cause.
			slices.SortStableFunc(row, func(a, b Finding) int { return cmp.Compare(reporters[a.key()], reporters[b.key()]) })
		}
		wrong = append(wrong, row...)
	}
	return wrong, errors.Join(failures...)
}

func askDoctor(h *Host) (wrong []Finding, err error) {
	var report struct{ Findings []Finding }
	text, err := h.Ask("doctor", "-o", "json")
	if invalid := json.Unmarshal([]byte(text), &report); invalid != nil {
		return nil, cmp.Or(err, invalid)
	}
	for _, f := range report.Findings {
		if f.Wrong {
			f.at = h
			wrong = append(wrong, f)
		} else if f.Code == advice.Inventory.Code() {
			// Its result may be a finding.
			err = cmp.Or(err, errors.New(f.What))
		}
	}
	return wrong, err
}

// follow takes the next alternative of a finding, and waits for the advice to change.
func (o *Operator) follow(f Finding) error {
	steps := o.choose(f)
	if len(steps) == 0 {
		return fmt.Errorf("it has no step: %s", f.What)
	}
	o.Scene.log("%s says %s: %s", f.at.Name, f.Code, f.What)
	o.Followed = append(o.Followed, f.Code)
	if o.attempts[f.key()] == nil {
		o.attempts[f.key()] = map[string]int{}
	}
	o.attempts[f.key()][identify(steps)]++
	// A write is acknowledged before its last copy, so on a busy machine some new block is always at risk.
	o.Scene.writersRest.Store(steps[0].Action == "wait")
	for _, step := range steps {
		err := o.Scene.perform(f.at, step)
		o.Scene.log("  %s %s %s%s %s %v (%s): %v", step.Action, step.Host, step.Path, step.Address, step.Command, step.ServerFlags, step.Text, err)
		switch {
		case errors.Is(err, errImpossible):
			return nil
		case errors.Is(err, errNothingToDo):
		case err != nil:
			return err
		default:
			o.Steps++
		}
	}
	begun := time.Now()
	return o.Scene.Await("the effect", func() error {
		sleep.For(o.Scene.ctx, doctorPause)
		wrong, err := askDoctor(f.at)
		switch {
		case !slices.ContainsFunc(wrong, func(now Finding) bool { return now.key() == f.key() }) && (len(wrong) > 0 || err == nil):
			delete(o.attempts, f.key())
		case time.Since(begun) < patience:
			return errors.New("the finding stays")
		}
		return nil
	})
}
