package report

import (
	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
)

// Forked is what `ashlar bucket fork -o json` prints.
type Forked struct {
	Source string `json:"source"`
	Bucket string `json:"bucket"`
	// Version is the log version at which the source was forked.
	Version  string `json:"version"`
	Complete bool   `json:"complete"`
	Objects  uint64 `json:"objects"`
	Bytes    uint64 `json:"bytes"`
	Failed   uint64 `json:"failed"`
	// LeftOut counts the objects with properties that the fork did not preserve.
	LeftOut client.LeftOut `json:"left_out,omitzero"`
}

// ForkedOf describes the job of a fork.
func ForkedOf(job client.PrefixJob) Forked {
	c := job.Copy
	return Forked{
		Source: job.Bucket, Bucket: c.ToBucket, Version: c.At.String(), Complete: job.State == "done" && c.Failed+job.Kept == 0,
		Objects: job.Objects, Bytes: job.Bytes, Failed: c.Failed + job.Kept, LeftOut: c.LeftOut,
	}
}

// StateText returns the human-readable state of a bucket. An unfinished fork is "forking" or "incomplete".
func StateText(b client.Bucket) string {
	switch fork := b.UnfinishedFork; {
	case fork.Failed:
		return "incomplete"
	case fork.Source != "":
		return "forking"
	}
	return b.State.String()
}

// UnfinishedForkText says why a bucket takes no writes, or returns "".
func UnfinishedForkText(b client.Bucket) string {
	fork := b.UnfinishedFork
	switch job := protocol.PrefixJobID(protocol.JobFork, fork.Job); {
	case fork.Failed:
		return "an incomplete fork of " + fork.Source + ": the job " + job + " was canceled, or could not copy all objects"
	case fork.Source != "":
		return "a fork of " + fork.Source + " that the job " + job + " is still filling"
	}
	return ""
}
