package state

import (
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
)

// UnreferenceWork describes a job that takes back references. It has what the dispatcher
// needs to make a record.UnreferenceStep.
type UnreferenceWork struct {
	// Job names the job. It is the version that deleted the job's object.
	Job protocol.Version
	// Cursor counts the references already taken back, and Left those that remain.
	Cursor, Left uint64
}

// ListUnreferenceJobs returns up to limit jobs, oldest first.
func ListUnreferenceJobs(r Reader, limit int) ([]UnreferenceWork, error) {
	return ListUnreferenceJobsFrom(r, protocol.Version{}, limit)
}

// ListUnreferenceJobsFrom does the same for the jobs at version from and above. A new job
// always has a higher version than all earlier jobs. So a reader that has seen the oldest
// job never has to look below it again, and the table need not pass over many deleted rows.
func ListUnreferenceJobsFrom(r Reader, from protocol.Version, limit int) ([]UnreferenceWork, error) {
	var out []UnreferenceWork
	var failed error
	err := scanRowsBetween(r, keyJob(from), prefixEnd([]byte{tableJobs}), func(key []byte, j *record.Job) bool {
		if len(out) >= limit {
			return false
		}
		var version protocol.Version
		version, failed = protocol.VersionFromBytes(key[1:])
		out = append(out, UnreferenceWork{version, j.Cursor, j.BlockCount - j.Cursor})
		return failed == nil
	})
	if err == nil {
		err = failed
	}
	return out, err
}
