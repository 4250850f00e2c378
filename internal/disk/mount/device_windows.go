package mount

import "errors"

// isOnOwnDevice is never reached: servers refuse to run on Windows.
func isOnOwnDevice(string) (bool, error) { return false, errors.ErrUnsupported }

// Device is never called on Windows, where servers refuse to run.
func Device(string) (uint64, error) { return 0, errors.ErrUnsupported }
