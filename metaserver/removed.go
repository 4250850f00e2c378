package metaserver

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/metaserver/credentials"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// ErrRemoved is wrapped in the error that stops a server which is no longer a member: the leader has retired it, an
// operator has removed it, or the cluster was recovered without it. The error has the kind protocol.Removed. The folder
// cannot be used again; see Discard and SetAside.
var ErrRemoved = errors.New("was removed from its group")

// failAsRemoved stops this server because it is no longer a member.
func (s *Server) failAsRemoved() {
	s.fail(protocol.Errorf(protocol.Removed,
		"metaserver %s %w, or runs on an old copy of its folder; move this folder away, then start with --join and the admin address of another metaserver, or on the right folder",
		s.ID(), ErrRemoved))
}

// discardedSuffix is added to the name of a folder while it is deleted.
const discardedSuffix = ".discarded"

// Discard deletes the folder of a closed server that has ended with ErrRemoved. After a crash,
// dir is either whole or missing. It must not be a mount point.
func Discard(dir string) error {
	dir = filepath.Clean(dir)
	aside := dir + discardedSuffix
	err := eraseFolder(aside)
	if err == nil {
		err = os.Rename(dir, aside)
	}
	if err == nil {
		err = durablefile.SyncDir(filepath.Dir(dir))
	}
	if err == nil {
		err = eraseFolder(aside)
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return protocol.Errorf(protocol.Disk, "delete the folder of a removed metaserver: %w", err)
	}
	return nil
}

func eraseFolder(dir string) error {
	if err := eraseKeys(dir); err != nil {
		return err
	}
	return os.RemoveAll(dir)
}

func eraseKeys(dir string) (failed error) {
	for _, name := range []string{
		credentials.AuthorityFile, credentials.AuthorityCopy, credentials.SuccessorFile, credentials.SecretsFile, join.FileName,
	} {
		failed = errors.Join(failed, durablefile.Erase(filepath.Join(dir, name)))
	}
	return failed
}

// MayDiscard reports whether a cluster at the log version current has all changes of a removed metaserver, whose
// metadata is at the version held. After a forced quorum or a restore, or if the leader runs on an old copy of its disk,
// the removed one may have the newest metadata.
func MayDiscard(held, current protocol.Version) bool {
	return held.Generation == 0 || held.Generation == current.Generation && !current.Less(held)
}

// SetAside is for a folder that Discard must not delete, because it may have entries that the
// cluster lacks. It renames dir after the id of its server, and returns the new name.
func SetAside(dir, server string) (string, error) {
	dir = filepath.Clean(dir)
	aside := dir + ".removed-" + server
	err := os.Rename(dir, aside)
	if err == nil {
		err = durablefile.SyncDir(filepath.Dir(dir))
	}
	if err != nil {
		return "", protocol.Errorf(protocol.Disk, "rename the folder of a removed metaserver: %w", err)
	}
	return aside, nil
}

// refuseRemovedNode sends a removed blockserver to the leader, which tells the operator that it is back.
func (s *Server) refuseRemovedNode(host string, refusal error) error {
	if !s.IsLeader() {
		return protocol.Errorf(protocol.NotLeader, "only the leader registers blockservers")
	}
	s.api.NoteJoin("blockserver", host, refusal)
	return refusal
}
