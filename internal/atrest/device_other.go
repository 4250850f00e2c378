//go:build !unix

package atrest

import "errors"

// deviceOf is never reached, because servers do not run here.
func deviceOf(string) (uint64, error) { return 0, errors.ErrUnsupported }
