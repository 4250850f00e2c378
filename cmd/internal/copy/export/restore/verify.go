package restore

import (
	"cmp"
	"context"
	"errors"
	"io"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/cmd/internal/copy/export"
)

// Verified counts the work of Verify.
type Verified struct {
	Runs int `json:"runs"`
	// Files and Bytes count the intact contents of object versions.
	Files int64 `json:"files"`
	Bytes int64 `json:"bytes"`
	// Damaged counts the missing and damaged files, including those of the catalog.
	Damaged int64 `json:"damaged"`
}

// Damage is a missing or damaged file. Only the content of a version has Name, VersionID and File.
type Damage struct {
	Bucket    string `json:"bucket,omitempty"`
	Name      string `json:"name,omitempty"`
	VersionID string `json:"version_id,omitempty"`
	File      string `json:"file,omitempty"`
	Problem   string `json:"problem"`
}

// Verify reads every file that a kept run needs, and compares it with its checksum. After each file it calls report,
// with a nil Damage if the file is intact. The calls do not overlap. Damage is no error of Verify.
func Verify(ctx context.Context, r *export.Reader, parallel int, report func(Verified, *Damage)) (Verified, error) {
	v := &verification{reader: r, report: report, done: Verified{Runs: len(r.Runs())}}
	if err := checkParallel(parallel); err != nil {
		return v.done, err
	}
	if v.done.Runs == 0 {
		return v.done, errNoRun
	}
	if err := r.CheckCopies(ctx, func(damage error) error { return v.note(export.Entry{}, damage) }); err != nil {
		return v.done, err
	}
	if err := v.checkRuns(ctx); err != nil {
		return v.done, err
	}
	if err := v.checkCounts(ctx, r.Runs()[v.done.Runs-1]); err != nil {
		return v.done, err
	}
	group, reading := errgroup.WithContext(ctx)
	group.SetLimit(parallel)
	for _, bucket := range r.Catalogs() {
		for e, err := range r.Contents(reading, bucket) {
			if reading.Err() != nil {
				break
			}
			group.Go(func() error {
				if err != nil {
					return v.note(export.Entry{Bucket: bucket}, err)
				}
				return v.note(e, v.checkContent(reading, e))
			})
		}
	}
	err := cmp.Or(group.Wait(), ctx.Err())
	return v.done, err
}

type verification struct {
	reader *export.Reader
	report func(Verified, *Damage)

	mu   sync.Mutex
	done Verified
}

func (v *verification) checkRuns(ctx context.Context) error {
	checked := map[export.Ref]bool{} // Runs share the file of unchanged identities.
	for _, run := range v.reader.Runs() {
		_, err := v.reader.Buckets(ctx, run)
		if err = v.note(export.Entry{}, err); err == nil && run.Identities != nil && !checked[*run.Identities] {
			checked[*run.Identities] = true
			_, err = v.reader.Identities(ctx, run)
			err = v.note(export.Entry{}, err)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// checkCounts leaves damaged files to the other checks, so that each is reported once.
func (v *verification) checkCounts(ctx context.Context, run export.Run) error {
	buckets, err := v.reader.Buckets(ctx, run)
	if err != nil && !isDamage(err) {
		return err
	}
	for _, b := range buckets {
		var listed int64
		var failed error
		for _, failed = range v.reader.Versions(ctx, run, b.Name, "") {
			if listed++; failed != nil {
				break
			}
		}
		if failed == nil {
			failed = v.note(export.Entry{Bucket: b.Name}, checkCount(b, listed))
		}
		if failed != nil && !isDamage(failed) {
			return failed
		}
	}
	return nil
}

func (v *verification) checkContent(ctx context.Context, e export.Entry) error {
	content, err := v.reader.Open(ctx, e)
	if err != nil {
		return err
	}
	defer content.Close()
	_, err = io.Copy(io.Discard, content)
	return err
}

// note counts the outcome for one file. It returns the errors that say nothing about the file.
func (v *verification) note(e export.Entry, err error) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	switch {
	case errors.Is(err, export.ErrExpired):
		return nil
	case err == nil && e.Name != "":
		v.done.Files, v.done.Bytes = v.done.Files+1, v.done.Bytes+e.Size
		v.report(v.done, nil)
	case err != nil && isDamage(err):
		v.done.Damaged++
		v.report(v.done, &Damage{Bucket: e.Bucket, Name: e.Name, VersionID: e.VersionID, File: e.Location(), Problem: err.Error()})
		return nil
	}
	return err
}
