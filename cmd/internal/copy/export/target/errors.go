package target

import (
	"errors"
	"fmt"

	"github.com/ashlar/ashlar/protocol"
)

// Errors for errors.Is. ErrFileTooLarge, ErrBadName and ErrDamaged concern only one file.
var (
	ErrLocked        = errors.New("another export has locked the target")
	ErrFull          = errors.New("the target is full")
	ErrReadOnly      = errors.New("the target is read-only")
	ErrFileTooLarge  = errors.New("the file is too large for the target")
	ErrUnmounted     = errors.New("the target is not mounted")
	ErrBadName       = errors.New("the target cannot hold the name")
	ErrWrongIdentity = errors.New("no age identity opens the file")
	ErrDamaged       = errors.New("the encrypted file is damaged")
	// ErrSpecialFile is also an fs.ErrNotExist.
	ErrSpecialFile = errors.New("the name is that of a link or a special file")
)

var kinds = map[error]protocol.Kind{
	ErrLocked: protocol.Busy, ErrFull: protocol.Full, ErrReadOnly: protocol.ReadOnly, ErrFileTooLarge: protocol.TooLarge,
	ErrUnmounted: protocol.Disk, ErrBadName: protocol.InvalidArgument, ErrWrongIdentity: protocol.Unauthorized, ErrDamaged: protocol.Corrupt,
	ErrSpecialFile: protocol.NotFound,
}

func failf(cause error, format string, args ...any) error {
	return &protocol.Error{Kind: kinds[cause], Detail: fmt.Sprintf(format, args...), Err: cause}
}

func missingError(t Target, name string) error {
	return protocol.Errorf(protocol.NotFound, "%s has no file %s", t.Name(), protocol.Quote(name))
}

func fullError(t Target, err error) error {
	return failf(ErrFull, "the target %s is full (%v); free some space there, and the same command resumes", t.Name(), err)
}

func lockedError(t Target) error {
	return failf(ErrLocked, "another export is writing to %s; wait for its end", t.Name())
}

func lostLockError(t Target) error {
	return failf(ErrLocked, "this run's lock on %s was removed, so another export may be writing there; run the command again", t.Name())
}

func isAny(err error, causes ...error) bool {
	for _, cause := range causes {
		if errors.Is(err, cause) {
			return true
		}
	}
	return false
}
