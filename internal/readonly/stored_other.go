//go:build !linux

package readonly

import "errors"

// CheckStored fails, because only Linux can show here that reads of a file return what its disk has.
func CheckStored(string) error { return errors.ErrUnsupported }
