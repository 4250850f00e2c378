package state

import (
	"strings"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// PrefixJobs lists the running jobs on prefixes, in the order in which they began. ended
// also includes finished ones. There are only a few (protocol.MaxPrefixJobs,
// protocol.MaxEndedPrefixJobs).
func PrefixJobs(r Reader, ended bool) ([]*record.PrefixJob, error) {
	var jobs []*record.PrefixJob
	err := scanRows(r, []byte{tablePrefixJobs}, func(_ []byte, j *record.PrefixJob) bool {
		if ended || j.State == record.PrefixJob_RUNNING {
			jobs = append(jobs, j)
		}
		return true
	})
	return jobs, err
}

// PrefixJobStateName returns the word for a job's state.
func PrefixJobStateName(s record.PrefixJob_State) string { return strings.ToLower(s.String()) }

// PrefixJobKind returns the kind of a job, such as protocol.JobDelete.
func PrefixJobKind(j *record.PrefixJob) string {
	switch {
	case j.Copy == nil:
		return protocol.JobDelete
	case j.Copy.Undo != nil:
		return protocol.JobUndo
	case j.Copy.Restore != nil:
		return protocol.JobRestore
	case j.Copy.Fork != nil:
		return protocol.JobFork
	}
	return protocol.CopyJobKind(j.Copy.Moves)
}

// PrefixJobName returns the job id that users see.
func PrefixJobName(j *record.PrefixJob) string {
	return protocol.PrefixJobID(PrefixJobKind(j), VersionFromPB(j.Upto))
}

// PrefixJobInfo converts a job to a protocol message.
func PrefixJobInfo(j *record.PrefixJob) *pb.PrefixJobInfo {
	return &pb.PrefixJobInfo{
		Job: j.Upto, Bucket: j.Bucket, Prefix: j.Prefix, State: PrefixJobStateName(j.State), Cursor: j.Cursor,
		Objects: j.Objects, Bytes: j.Bytes, References: j.References, Kept: j.Kept,
		Request: j.Request, StartedUnixMs: j.StartedUnixMs, Ended: j.Ended, EndedUnixMs: j.EndedUnixMs, Copy: j.Copy,
	}
}

// ListPrefixJobs returns the requested job, or else either the copy and move jobs or the delete jobs, oldest first.
func ListPrefixJobs(r Reader, q *pb.PrefixListRequest) (*pb.PrefixListAnswer, error) {
	cluster, err := ClusterRow(r)
	if err != nil {
		return nil, err
	}
	jobs, err := PrefixJobs(r, q.Ended || q.Job != nil)
	ans := &pb.PrefixListAnswer{Version: VersionToPB(PresentVersion(cluster))}
	for _, j := range jobs {
		if q.Job == nil && q.Copies == (j.Copy != nil) || q.Job != nil && VersionFromPB(q.Job) == VersionFromPB(j.Upto) {
			ans.Jobs = append(ans.Jobs, PrefixJobInfo(j))
		}
	}
	return ans, err
}
