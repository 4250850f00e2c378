package replica

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/ashlar/ashlar/internal/health/metadamage"
	"github.com/ashlar/ashlar/metaserver/replica/snapshots"
	"github.com/ashlar/ashlar/protocol"
)

// evidence is what a starting replica finds in its folder.
type evidence struct {
	// first and last are the indexes of the first and last entry in the log; both are 0 if
	// it is empty.
	first, last uint64
	// snapshot is the newest one, if there is one.
	snapshot    snapshots.Snapshot
	hasSnapshot bool
	// applied and appliedTerm are those of the last entry that the state has applied.
	// logTerm is the term of that entry in the log; 0 if the log does not have it.
	applied, appliedTerm, logTerm uint64
}

func corruptFolder(format string, args ...any) error {
	return protocol.Errorf(protocol.Corrupt, format, args...)
}

// checkVotesKept refuses a folder that has lost its log database, before a new one is made in its place. current is the
// name of its table.
func (cfg Config) checkVotesKept(current string) error {
	if current == "" && !cfg.HasJoined {
		return nil
	}
	path := filepath.Join(cfg.Dir, logFile)
	switch info, err := os.Stat(path); {
	case errors.Is(err, os.ErrNotExist):
		return metadamage.New(metadamage.Log, path, errors.New("the file is missing, so the log and the votes are lost"))
	case err == nil && info.Size() == 0:
		return metadamage.New(metadamage.Vote, path, errors.New("the file is empty"))
	}
	return nil
}

// checkHistory returns whether the start has to restore the newest snapshot first. It fails if log,
// snapshots and state cannot belong together, as after one of them was lost or replaced by an
// older copy.
func checkHistory(e evidence) (restore bool, err error) {
	covered := uint64(0)
	if e.hasSnapshot {
		covered = e.snapshot.Index
	}
	if e.last > 0 && e.first > covered+1 {
		return false, corruptFolder("the log begins at entry %d, and no snapshot covers the entries before it (the newest ends at %d)", e.first, covered)
	}
	if end := max(e.last, covered); e.applied > end {
		return false, corruptFolder("the state has applied entry %d, but the log ends at %d: the log was lost or is an older one", e.applied, end)
	}
	if e.hasSnapshot && e.applied < e.snapshot.StateIndex {
		return true, nil
	}
	if e.applied > covered && e.logTerm != e.appliedTerm {
		return false, corruptFolder("the state has applied entry %d of term %d, but the log's is of term %d: they have diverged",
			e.applied, e.appliedTerm, e.logTerm)
	}
	return false, nil
}
