//go:build !linux

package cluster

import (
	"errors"
	"os"
)

func openPseudoTerminal() (screen, device *os.File, err error) {
	return nil, nil, errors.ErrUnsupported
}
