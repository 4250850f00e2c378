package mount

import "errors"

// isOnOwnDevice is never reached: servers refuse to run on Windows.
func isOnOwnDevice(string) (bool, error) { return false, errors.ErrUnsupported }
