// Package movestatus describes a move from MinIO for `ashlar status`, `ashlar doctor`, the console and the log.
//
// The server that moves keeps the status in memory, and reports it through its control socket. So a move that lacks
// space can say so, although nothing can be written.
package movestatus

import (
	"fmt"
	"slices"
	"time"

	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Path is the route on the control socket. It takes an Order, and returns the Status.
const Path = "/minio-move"

// Pause and Resume are the choices that need no offer.
const Pause, Resume = "pause", "resume"

// Order is what the operator asks of a move. The zero value changes nothing.
type Order struct {
	Choice string
	// Until is BUCKET/NAME or empty. With Resume, the move pauses again after that name.
	Until string
	// BorrowsReserve says that `ashlar minio free` is about to delete, and may have to write first.
	BorrowsReserve bool
}

// State says what a move does.
type State string

// These are the states. The operator pauses a move, and trouble blocks it.
const (
	Counting State = "counting"
	Copying  State = "copying"
	Paused   State = "paused"
	Blocked  State = "blocked"
	Ended    State = "ended"
)

// Status is what `ashlar minio move -o json` prints.
type Status struct {
	State State `json:"state"`
	// Versions and Bytes have moved. The totals are 0 until MinIO's objects are counted.
	Versions      int64 `json:"versions"`
	Bytes         int64 `json:"bytes"`
	TotalVersions int64 `json:"total_versions"`
	TotalBytes    int64 `json:"total_bytes"`
	// Percent weighs versions and bytes by the time that they take.
	Percent int `json:"percent"`
	// SecondsLeft follows the speed of the last minutes. It is absent until that is measured.
	SecondsLeft int64 `json:"seconds_left,omitempty"`
	// Last is the BUCKET/NAME up to which all is copied, except the Failed names, which stay in MinIO's files.
	Last   string `json:"last,omitempty"`
	Failed int    `json:"failed"`
	// LeftOut counts the objects, settings and rights that the move has gone on without. The log names them.
	LeftOut int `json:"left_out"`
	// Freeing means that originals are deleted once they are copied.
	Freeing bool `json:"freeing"`
	// Downloads has the BUCKET/NAME of the originals that clients are reading. Only the response to an Order has it.
	Downloads []string `json:"downloads,omitempty"`
	// Space is absent if it is not known. After the move, it is absent unless it is scarce and MinIO's files remain.
	Space *Space `json:"space,omitempty"`
	Trouble
}

// Space is what the disks have left for clients.
type Space struct {
	FreeBytes int64 `json:"free_bytes"`
	// SecondsLeft follows the growth of the last day or two. It is absent unless the free space shrinks.
	SecondsLeft int64 `json:"seconds_left,omitempty"`
	IsScarce    bool  `json:"scarce,omitempty"`
	// Folders are MinIO's data folders.
	Folders []string `json:"folders"`
}

// Text says how long uploads will work.
func (s Space) Text() string {
	if s.FreeBytes == 0 {
		return "no space is left for uploads"
	}
	line := text.Size(uint64(s.FreeBytes)) + " is left for uploads"
	if s.SecondsLeft > 0 {
		line += ", which lasts about " + text.Age(time.Duration(s.SecondsLeft)*time.Second) + " at the recent rate"
	}
	return line
}

// Trouble is what blocks a move. If space is scarce, Steps has the offer to free also while nothing does.
type Trouble struct {
	Why      string   `json:"why,omitempty"`
	Evidence []string `json:"evidence,omitempty"`
	// Steps are alternatives, the harmless one first.
	Steps []Step `json:"steps,omitempty"`
}

// Step is something that the operator can do.
type Step struct {
	Text string `json:"text"`
	// Choice is the argument of `ashlar minio move`, or empty.
	Choice    string `json:"choice,omitempty"`
	LosesData bool   `json:"loses_data,omitempty"`
}

// Text describes the progress in one line.
func (s Status) Text() string {
	if s.TotalVersions == 0 {
		return "MinIO's objects are being counted"
	}
	line := fmt.Sprintf("%d%% done, %s of %s", s.Percent, text.Size(uint64(s.Bytes)), text.Size(uint64(s.TotalBytes)))
	if s.SecondsLeft > 0 {
		line += ", about " + text.Age(time.Duration(s.SecondsLeft)*time.Second) + " left"
	}
	if s.Failed > 0 {
		line += "; " + text.Count(s.Failed, "object") + " could not be copied"
	}
	return line
}

// Findings returns those about the move, and about the space that MinIO's files take.
func (s Status) Findings() (found []*pb.Finding) {
	switch s.State {
	case Blocked:
		what := "the move from MinIO is blocked, and clients are served: " + s.Why
		if s.Space != nil {
			what += "; " + s.Space.Text()
		}
		f := advice.MoveBlocked.New("", what, s.listSteps()...)
		f.Evidence = s.Evidence
		return []*pb.Finding{f}
	case Paused:
		found = append(found, advice.MoveRunning.New("", "the move from MinIO is paused: "+s.Text(), advice.Run("go on with it", "minio", "move", Resume)))
	case Counting, Copying:
		found = append(found, advice.MoveRunning.New("", "the move from MinIO runs: "+s.Text(), advice.Wait("clients are served meanwhile")))
	}
	isBeingFreed := s.Freeing && s.State != Paused && s.State != Ended
	if s.Space == nil || !s.Space.IsScarce || isBeingFreed {
		return found
	}
	return append(found, s.judgeSpace())
}

func (s Status) judgeSpace() *pb.Finding {
	steps := s.listSteps()
	switch s.State {
	case Ended:
		steps = append(steps, advice.Run("verify the copies and delete MinIO's files; THAT ENDS THE WAY BACK to MinIO",
			slices.Concat([]string{"minio", "free"}, s.Space.Folders, []string{"--yes"})...))
	case Paused:
		steps = append(steps, advice.Run("let the move go on, because it frees nothing while it is paused", "minio", "move", Resume))
	}
	enlarge := advice.Read("add free space")
	enlarge.Otherwise = len(steps) > 0
	return advice.MinIOFilesRemain.New("", s.Space.Text()+", and MinIO's files still take theirs, even those of deleted objects", append(steps, enlarge)...)
}

func (t Trouble) listSteps() (steps []advice.Step) {
	for i, s := range t.Steps {
		step := advice.Read(s.Text)
		if s.Choice != "" {
			step = advice.Run(s.Text, "minio", "move", s.Choice)
		}
		step.Otherwise = i > 0
		step.LosesData = s.LosesData
		steps = append(steps, step)
	}
	return steps
}
