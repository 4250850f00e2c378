package report

import (
	"cmp"
	"fmt"
	"time"

	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Job describes a job; `ashlar job list` and `ashlar job show` print it.
type Job struct {
	ID string `json:"id"`
	// Kind is "layout", "rebuild", "return", "rebalance", "drain", "delete", "copy", "move", "restore", "undo" or "fork";
	// State is "running", "done", "canceled" or "superseded".
	Kind          string `json:"kind"`
	State         string `json:"state"`
	About         string `json:"about"`
	BlocksDone    uint64 `json:"blocks_done"`
	BlocksTotal   uint64 `json:"blocks_total"`
	BlocksLeft    uint64 `json:"blocks_left"`
	BytesLeft     uint64 `json:"bytes_left"`
	StartedUnixMs int64  `json:"started_unix_ms"`
	EndedUnixMs   int64  `json:"ended_unix_ms,omitempty"`
	// The leader measures the speeds and the remaining time; 0 means not known.
	BlocksPerSecond uint64 `json:"blocks_per_second"`
	BytesPerSecond  uint64 `json:"bytes_per_second"`
	ETASeconds      uint64 `json:"eta_seconds"`
	WaitsFor        string `json:"waits_for,omitempty"`
}

// JobsOf converts jobs from the wire format.
func JobsOf(list []*pb.JobInfo) []Job {
	out := make([]Job, 0, len(list))
	for _, j := range list {
		out = append(out, Job{
			ID: j.GetId(), Kind: j.GetKind(), State: j.GetState(), About: j.GetAbout(), BlocksDone: j.GetBlocksDone(), BlocksTotal: j.GetBlocksTotal(),
			BlocksLeft: j.GetBlocksLeft(), BytesLeft: j.GetBytesLeft(), StartedUnixMs: j.GetStartedUnixMs(), EndedUnixMs: j.GetEndedUnixMs(),
			BlocksPerSecond: j.GetBlocksPerSecond(), BytesPerSecond: j.GetBytesPerSecond(), ETASeconds: j.GetEtaSeconds(), WaitsFor: j.GetWaitsFor(),
		})
	}
	return out
}

// MovesBlocks is false for a job on objects.
func (j Job) MovesBlocks() bool {
	return !protocol.IsPrefixJob(j.Kind) && j.Kind != protocol.JobLifecycle
}

// ProgressText returns how far a job is: blocks, bytes, speed, time left. For a job on
// objects, the job's description already says that.
func (j Job) ProgressText() string {
	if !j.MovesBlocks() {
		return cmp.Or(j.About, "-")
	}
	line := fmt.Sprintf("%d blocks left", j.BlocksLeft)
	if j.BlocksTotal > 0 {
		line = fmt.Sprintf("%d of %d blocks, %d left", j.BlocksDone, j.BlocksTotal, j.BlocksLeft)
	}
	if j.BytesLeft > 0 {
		line += ", " + text.Size(j.BytesLeft) + " to move"
	}
	if j.BytesPerSecond > 0 {
		line += ", " + text.Size(j.BytesPerSecond) + "/s"
	}
	if j.ETASeconds > 0 {
		line += ", about " + (time.Duration(j.ETASeconds) * time.Second).String()
	}
	return line
}

// Purpose says what a job does. The text follows the job's id.
func (j Job) Purpose() string {
	return cmp.Or(map[string]string{
		"layout": "moves blocks to where the layout has them", "rebalance": "moves blocks to where the layout has them",
		"rebuild": "makes copies again, because " + j.About, "return": "removes copies that are not needed any more, because " + j.About,
		"drain":            "moves all copies off " + j.About,
		protocol.JobDelete: "deletes " + j.About, protocol.JobCopy: "copies " + j.About,
		protocol.JobMove: "moves " + j.About, protocol.JobRestore: "restores " + j.About, protocol.JobUndo: "undoes changes in " + j.About,
		protocol.JobFork: "forks " + j.About, protocol.JobLifecycle: "applies the rules of " + j.About,
	}[j.Kind], j.Kind+" "+j.About)
}

// Sentence says what a job does, how far it is, and what it waits for.
func (j Job) Sentence() string {
	text := j.ID + " " + j.Purpose()
	if j.MovesBlocks() {
		text += ": " + j.ProgressText()
	}
	if j.WaitsFor != "" {
		text += "; waits for " + j.WaitsFor
	}
	return text
}
