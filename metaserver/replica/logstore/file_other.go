//go:build !unix

package logstore

import (
	"errors"
	"os"
)

// Only clients run on these systems.

func lockFile(*os.File) error { return errors.ErrUnsupported }

func duplicateFile(*os.File) (*os.File, error) { return nil, errors.ErrUnsupported }
