package export

import (
	"cmp"
	"fmt"
	"strings"
	"time"
)

// progressEvery is the least time between two reports about a bucket.
const progressEvery = 100 * time.Millisecond

// Progress counts the work on one bucket.
type Progress struct {
	Bucket string `json:"bucket"`
	// Versions and Bytes count what the source has, and Sent and SentBytes what this run has transferred.
	Versions  int64 `json:"versions"`
	Bytes     int64 `json:"bytes"`
	Sent      int64 `json:"sent"`
	SentBytes int64 `json:"sent_bytes"`
	// Reused counts the files that the target has copied or linked from content that it had.
	Reused int64 `json:"reused,omitempty"`
	// Verified and VerifiedBytes count the files of earlier runs that this run has read.
	Verified      int64 `json:"verified,omitempty"`
	VerifiedBytes int64 `json:"verified_bytes,omitempty"`
	// Incremental means that the run has looked only at the names that have changed.
	Incremental bool `json:"incremental,omitempty"`
	// Mapped counts the new plain files whose path is not their object's name.
	Mapped int64 `json:"mapped"`
	// AttributesUnchecked means that no change feed shows whether tags, ACLs or locks are newer than the snapshot.
	AttributesUnchecked bool `json:"attributes_unchecked,omitempty"`
	// Pending and PendingBytes are still to be transferred.
	Pending      int64 `json:"-"`
	PendingBytes int64 `json:"-"`
	Done         bool  `json:"-"`
}

// Notice is a warning, or a problem that makes the run fail after it has copied everything else.
type Notice struct {
	Bucket  string `json:"bucket,omitempty"`
	Problem bool   `json:"problem"`
	Text    string `json:"text"`
}

// Result describes a finished run.
type Result struct {
	Run int64 `json:"run"`
	// Problems counts the notices that are problems. The run has succeeded only if there is none.
	Problems int64 `json:"problems"`
	// Buckets, Versions and Bytes are what the run can restore.
	Buckets     int64 `json:"buckets"`
	Versions    int64 `json:"versions"`
	Bytes       int64 `json:"bytes"`
	KeptRuns    int   `json:"kept_runs"`
	PrunedFiles int64 `json:"pruned_files"`
	PrunedBytes int64 `json:"pruned_bytes"`
	// Keep is the retention period that was applied, or empty if no run can expire.
	Keep string `json:"keep,omitempty"`
	// DamagedFiles counts the damaged or missing files that the run has found in the target, repaired or not.
	DamagedFiles int64 `json:"damaged_files,omitempty"`
}

func (w *writer) count(change func(*Progress)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if change(&w.progress); w.Progress != nil && (w.progress.Done || time.Since(w.reported) >= progressEvery) {
		w.reported = time.Now()
		w.Progress(w.progress)
	}
}

func (w *writer) warnf(bucket, format string, args ...any) {
	w.notify(Notice{Bucket: bucket, Text: fmt.Sprintf(format, args...)})
}

func (w *writer) problemf(bucket, format string, args ...any) {
	w.notify(Notice{Bucket: bucket, Problem: true, Text: fmt.Sprintf(format, args...)})
}

func (w *writer) notify(n Notice) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if n.Problem {
		w.result.Problems++
		w.firstProblem = cmp.Or(w.firstProblem, strings.TrimPrefix(n.Bucket+": "+n.Text, ": "))
	}
	if w.Notice != nil {
		w.Notice(n)
	}
}
