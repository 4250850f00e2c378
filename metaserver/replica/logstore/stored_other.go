//go:build !linux

package logstore

import "errors"

// checkStored fails, because only Linux can show here that reads of a file return what its disk has.
func checkStored(string) error { return errors.ErrUnsupported }
