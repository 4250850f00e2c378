//go:build !unix

package device

import "errors"

func statDevice(string) (uint64, error) { return 0, errors.ErrUnsupported }
