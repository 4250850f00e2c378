//go:build !linux

package machines

import (
	"errors"
	"os"
)

func openTap(string) (*os.File, error) { return nil, errors.ErrUnsupported }

func openTun(string) (*os.File, error) { return nil, errors.ErrUnsupported }
