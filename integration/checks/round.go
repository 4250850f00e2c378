package main

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"math/rand/v2"
	"path/filepath"
	"strconv"
	"strings"
)

// formatsAndProtocol has the files whose change makes a release need another round.
var formatsAndProtocol = []string{"protocol", "metaserver/state/record", "docs/internals/formats.md", ":(exclude)*_test.go"}

// round is one pass of every job of the search. It may take many runs, and the tree may change in between.
type round struct {
	// Commit is the one at which the round began.
	Commit string
	Seed   string
	// Failures has the jobs whose last run in this round has failed.
	Failures []string
}

// rounds is what the search remembers. Complete is nil until a round has ended.
type rounds struct{ Current, Complete *round }

func roundsFile(cache string) string { return filepath.Join(cache, "rounds.json") }

func readRounds(cache string) (known rounds, err error) {
	if err := readJSON(roundsFile(cache), &known); !errors.Is(err, fs.ErrNotExist) {
		return known, err
	}
	return known, nil
}

// seedOf stays the same within a round, so that a failed job shows whether its fault is mended.
func (r *round) seedOf(j job) string {
	return fmt.Sprint(1 + crc32.ChecksumIEEE([]byte(r.Seed+j.String()))>>2)
}

// search continues the current round, or begins one. A round is complete when each of its jobs has passed.
func (r *runner) search(ctx context.Context, lists []string) error {
	known, err := readRounds(r.cache)
	if err != nil {
		return err
	}
	if known.Current == nil {
		head, err := output("git", "rev-parse", "HEAD")
		if err != nil {
			return err
		}
		known.Current = &round{Commit: strings.TrimSpace(string(head)), Seed: strconv.FormatUint(rand.Uint64(), 10)}
		if err := writeJSON(roundsFile(r.cache), known); err != nil {
			return err
		}
	}
	r.round = known.Current
	outcomes, err := r.runLists(ctx, lists...)
	if err != nil {
		return err
	}
	verdict := r.judge(outcomes)
	if known.Current.Failures, err = r.listFailures(lists); err != nil {
		return err
	}
	if verdict == nil && r.only == nil {
		fmt.Fprintln(r.out, "a round is complete")
		known = rounds{Complete: known.Current}
	}
	if errors.Is(verdict, errUnfinished) {
		fmt.Fprintln(r.out, verdict)
		verdict = nil
	}
	return errors.Join(verdict, writeJSON(roundsFile(r.cache), known))
}

// listFailures includes the jobs that have not run again since their inputs changed.
func (r *runner) listFailures(lists []string) (failures []string, err error) {
	t, err := readTree()
	if err != nil {
		return nil, err
	}
	jobs, err := listJobs(t, lists...)
	if err != nil {
		return nil, err
	}
	for _, j := range jobs {
		results, err := r.store().list(j.String())
		if err != nil {
			return nil, err
		}
		if len(results) > 0 && results[0].hasFailed() && results[0].Inputs[roundInput] == r.round.Seed {
			failures = append(failures, j.String())
		}
	}
	return failures, nil
}

// checkRound returns why the present commit must not be released yet.
func checkRound(cache string) error {
	known, err := readRounds(cache)
	if err != nil {
		return err
	}
	if known.Current != nil && len(known.Current.Failures) > 0 {
		return fmt.Errorf("these jobs of the search have failed; mend them, and run .ci/search:\n%s", strings.Join(known.Current.Failures, "\n"))
	}
	const next = "run .ci/search until it prints `a round is complete`"
	if known.Complete == nil {
		return errors.New("the search has completed no round; " + next)
	}
	begun := known.Complete.Commit
	if _, err := output("git", "merge-base", "--is-ancestor", begun, "HEAD"); err != nil {
		return fmt.Errorf("the last complete round began at %s, which is not in this commit's history; %s", begun, next)
	}
	changed, err := output("git", append([]string{"diff", "--name-only", begun, "HEAD", "--"}, formatsAndProtocol...)...)
	if err != nil {
		return err
	}
	if len(changed) > 0 {
		return fmt.Errorf("a format or the protocol has changed since the last complete round began at %s; %s:\n%s", begun, next, changed)
	}
	return nil
}
