//go:build !linux

package target

import (
	"errors"
	"os"
)

func supportsSyncfs(*os.File) bool { return false }

func syncfs(*os.File) error { return errors.ErrUnsupported }
