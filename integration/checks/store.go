package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// mostKept is how many passes of one job a store keeps, and how many failures.
const mostKept = 8

// result is what a job has given for certain inputs.
type result struct {
	Job    string
	Inputs inputs
	Ended  time.Time
	// Failure is empty for a pass. Output has the end of a failed job's log.
	Failure, Output string
	Skips           []string
	// CPU includes the processes that the job has started and waited for. Both are seconds.
	CPU, Elapsed float64
}

func (r *result) hasFailed() bool { return r.Failure != "" }

// store is a folder with a folder for each job, and in that a file for each result, named by the hash of its inputs.
type store string

func (s store) folderOf(job string) string { return filepath.Join(string(s), hashOf(job)) }

func (s store) fileOf(r *result) string {
	parts := []string{fmt.Sprint(r.hasFailed())}
	for _, key := range slices.Sorted(maps.Keys(r.Inputs)) {
		parts = append(parts, key, r.Inputs[key])
	}
	return filepath.Join(s.folderOf(r.Job), hashOf(parts...)+".json")
}

// list returns the results of a job, the newest first.
func (s store) list(job string) ([]*result, error) { return readResults(s.folderOf(job)) }

// listNewest returns the newest result of each job.
func (s store) listNewest() (newest []*result, err error) {
	folders, err := filepath.Glob(filepath.Join(string(s), "*"))
	if err != nil {
		return nil, err
	}
	for _, folder := range folders {
		results, err := readResults(folder)
		if err != nil {
			return nil, err
		}
		newest = append(newest, results[:min(1, len(results))]...)
	}
	return newest, nil
}

func readResults(folder string) (results []*result, err error) {
	files, err := filepath.Glob(filepath.Join(folder, "*.json"))
	if err != nil {
		return nil, err
	}
	for _, file := range files {
		r := new(result)
		if err := readJSON(file, r); errors.Is(err, fs.ErrNotExist) {
			continue // A run in another clone has deleted it.
		} else if err != nil {
			return nil, err
		}
		results = append(results, r)
	}
	slices.SortFunc(results, func(a, b *result) int { return b.Ended.Compare(a.Ended) })
	return results, nil
}

// find returns the result whose inputs are the present ones, or nil, and the job's newest result, or nil. Two runs of a job
// may have read different files, so that both results hold. Then a failure counts.
func (s store) find(j job, f *fingerprinter) (present, newest *result, err error) {
	results, err := s.list(j.String())
	if err != nil || len(results) == 0 {
		return nil, nil, err
	}
	for _, r := range results {
		if f.findChange(r.Inputs) == "" && (present == nil || r.hasFailed()) {
			present = r
		}
	}
	return present, results[0], nil
}

func (s store) add(r *result) error {
	if err := writeJSON(s.fileOf(r), r); err != nil {
		return err
	}
	results, err := s.list(r.Job)
	if err != nil {
		return err
	}
	alike := slices.DeleteFunc(results, func(other *result) bool { return other.hasFailed() != r.hasFailed() })
	for _, old := range alike[min(len(alike), mostKept):] {
		if err := os.Remove(s.fileOf(old)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

func readJSON(file string, value any) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(text, value); err != nil {
		return fmt.Errorf("%s is damaged; delete it: %w", file, err)
	}
	return nil
}

// writeJSON gives the file its name last, so that a killed run leaves none that is half written.
func writeJSON(file string, value any) error {
	text, err := json.MarshalIndent(value, "", " ")
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	unfinished := fmt.Sprintf("%s.%d", strings.TrimSuffix(file, ".json"), os.Getpid())
	if err := os.WriteFile(unfinished, text, 0o644); err != nil {
		return err
	}
	return os.Rename(unfinished, file)
}
