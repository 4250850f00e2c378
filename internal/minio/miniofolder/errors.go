package miniofolder

import (
	"errors"
	"fmt"

	"github.com/minio/sio"
)

// These are the kinds of errors, for errors.Is.
var (
	ErrNoStore  = errors.New("no MinIO store")
	ErrFormat   = errors.New("unknown format")
	ErrPool     = errors.New("a pool is missing")
	ErrDrives   = errors.New("the drives do not form one store")
	ErrRunning  = errors.New("MinIO is running")
	ErrNotFound = errors.New("no such bucket or object in MinIO's folders")
	ErrDamaged  = errors.New("damaged data")
	ErrTiered   = errors.New("the content is in a remote tier")
	ErrSSEC     = errors.New("encrypted with SSE-C")
	ErrKES      = errors.New("encrypted with an external KMS")
	ErrKey      = errors.New("a key is missing or wrong")
	ErrTooLarge = errors.New("beyond a limit")
	// ErrUnlisted accompanies another kind.
	ErrUnlisted = errors.New("the folder cannot be listed, so objects in it may be missing")
)

const importOnline = "start MinIO, and import from its URL"

type failure struct{ kind, detail error }

func (f failure) Error() string   { return f.detail.Error() }
func (f failure) Unwrap() []error { return []error{f.kind, f.detail} }

func fail(kind error, format string, args ...any) error {
	return failure{kind, fmt.Errorf(format, args...)}
}

func damaged(format string, args ...any) error {
	return fail(ErrDamaged, "%s; check that all drives are named and readable, or restore it from a backup", fmt.Sprintf(format, args...))
}

func unknownFormat(format string, args ...any) error {
	return fail(ErrFormat, "Ashlar cannot read %s; %s", fmt.Sprintf(format, args...), importOnline)
}

func tooLarge(what string, limit int, unit string) error {
	return fail(ErrTooLarge, "%s has more than %d %s; %s", what, limit, unit, importOnline)
}

// asFailure leaves an error that has a kind as it is. Any other error becomes ErrDamaged.
func asFailure(err error) error {
	if _, hasKind := errors.AsType[failure](err); hasKind || err == nil {
		return err
	}
	if _, isCiphertext := errors.AsType[sio.Error](err); isCiphertext {
		return errCiphertext
	}
	return damaged("%v", err)
}
