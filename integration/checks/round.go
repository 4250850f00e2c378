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
}

// rounds is what the search remembers. Complete is nil until a round has ended.
type rounds struct{ Current, Complete *round }

func roundsFile(cache string) string { return filepath.Join(cache, "rounds.json") }

func searchStore(cache string) store { return store(filepath.Join(cache, "search")) }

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
	if errors.Is(verdict, errUnfinished) {
		fmt.Fprintln(r.out, verdict)
		return nil
	}
	if verdict != nil || r.only != nil {
		return verdict
	}
	fmt.Fprintln(r.out, "a round is complete")
	return writeJSON(roundsFile(r.cache), rounds{Complete: known.Current})
}

// checkRound returns why the present commit must not be released yet.
func checkRound(cache string) error {
	known, err := readRounds(cache)
	if err != nil {
		return err
	}
	results, err := searchStore(cache).listNewest()
	if err != nil {
		return err
	}
	for _, newest := range results {
		if newest.hasFailed() && known.Current != nil && newest.Inputs[roundInput] == known.Current.Seed {
			return fmt.Errorf("the job %s of the search has failed; mend it, and run .ci/search", newest.Job)
		}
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
