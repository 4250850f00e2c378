// Package metadamage has what servers and commands share about a metaserver's damaged files: one error, one way to move
// the files aside, the rules of a rebuild from the other metaservers, and the record of repairs.
//
// Damaged metadata is not a dead disk. Its files are missing, fail a checksum, or do not belong together, while the disk
// works and keeps its blocks. A full or read-only disk, a missing permission, a wrong key and a newer format are not
// damage.
package metadamage

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"syscall"

	"github.com/ashlar/ashlar/protocol"
)

// Part names what is damaged.
type Part string

// The parts of a metaserver's folder. History means that the log, the snapshots and the table are readable, but do not
// belong together.
const (
	Log      Part = "Raft log"
	Vote     Part = "Raft vote"
	Table    Part = "metadata table"
	Snapshot Part = "metadata snapshot"
	Identity Part = "metaserver identity"
	History  Part = "metadata history"
)

// Error says that a metaserver cannot use its files as they are. It has no advice, which depends on who else has the
// metadata.
type Error struct {
	Part Part
	// Path is the file or folder; "" if it is unknown.
	Path string
	Err  error
}

// Error names the damaged part and the cause.
func (e *Error) Error() string {
	inner := protocol.AsError(e.Err)
	cause := strings.Replace(e.Err.Error(), inner.Error(), inner.Detail, 1) // the kind is printed once, in front
	if e.Path == "" {
		return fmt.Sprintf("the %s is damaged: %s", e.Part, cause)
	}
	return fmt.Sprintf("the %s in %s is damaged: %s", e.Part, e.Path, cause)
}

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Err }

// New returns an error of the kind protocol.Corrupt in which Of finds an *Error. It returns cause itself if that is nil,
// or reports damage already.
func New(part Part, path string, cause error) error {
	if cause == nil || Of(cause) != nil {
		return cause
	}
	return protocol.Errorf(protocol.Corrupt, "%w", &Error{Part: part, Path: path, Err: cause})
}

// Classify is New for an error from reading files. It returns cause itself if that blames the disk, the system or the
// configuration.
func Classify(part Part, path string, cause error) error {
	var errno syscall.Errno
	if errors.As(cause, &errno) && !errors.Is(errno, fs.ErrNotExist) {
		return cause
	}
	if kind := protocol.KindOf(cause); kind != protocol.Corrupt && kind != protocol.Internal {
		return cause
	}
	return New(part, path, cause)
}

// Of returns the damage that err reports, or nil.
func Of(err error) *Error {
	var damage *Error
	errors.As(err, &damage)
	return damage
}
