package metaserver

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/metaserver/replica/link"
	"github.com/ashlar/ashlar/protocol"
)

// ErrCopy is wrapped in the error that stops a server which runs on a copy of a live member's folder.
var ErrCopy = errors.New("is a copy")

const (
	// copyFile marks a data folder as a clone, and records where the original member runs. It makes the refusal
	// permanent: a supervisor keeps restarting the clone, which would otherwise replace the original as soon as that
	// restarts.
	copyFile = "ashlar-copy.txt"
	// maxDuplicates bounds the reports of refused cloned metaservers that are queued for noteDuplicates. Further ones
	// are only logged.
	maxDuplicates = 16
)

// refuseKnownCopy refuses a data folder that an earlier run found to be a clone of another member's folder.
func refuseKnownCopy(dir string) error {
	note, err := os.ReadFile(filepath.Join(dir, copyFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return protocol.Errorf(protocol.Disk, "data folder: %w", err)
	}
	return copyError(dir, strings.TrimSpace(string(note)))
}

func copyError(dir, note string) error {
	return protocol.Errorf(protocol.InvalidArgument,
		"%s %w: %s. The original keeps its place. If clients have used this copy, keep it: it has writes that the original lacks. To test a backup, run `ashlar cluster drill`; to add a server, start it on empty folders with --join. "+
			"Only if the original is permanently lost, or cannot be reached from this network any more, delete %s: the copy lacks all that was written since it was made", dir,
		ErrCopy, note, filepath.Join(dir, copyFile))
}

// markIfCopy writes copyFile if err says that the data folder is a clone of a running member's, and returns the error
// for the operator.
func (s *Server) markIfCopy(err error) error {
	d, ok := errors.AsType[*link.Duplicate](err)
	if !ok {
		return err
	}
	note := "its metaserver " + d.ID + " was running at " + d.Original + " when a second one ran at " + d.Copy
	if err := durablefile.Replace(filepath.Join(s.cfg.Dir, copyFile), []byte(note+"\n")); err != nil {
		s.cfg.Logger.Warn("the folder could not be marked as a copy", "error", err)
	}
	return copyError(s.cfg.Dir, note)
}

// queueDuplicate queues the report of a cloned metaserver for noteDuplicates. It may be called before s.api is set.
func (s *Server) queueDuplicate(d *link.Duplicate) {
	select {
	case s.duplicates <- d:
	default:
	}
}

// noteDuplicates reports refused cloned metaservers to `ashlar doctor`.
func (s *Server) noteDuplicates(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case d := <-s.duplicates:
			s.api.NoteJoin("second metaserver", d.Copy, protocol.Errorf(protocol.InvalidArgument, "%w", d))
		}
	}
}
