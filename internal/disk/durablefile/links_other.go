//go:build !unix

package durablefile

import "io/fs"

// hasOtherLinks cannot tell on this system, so it assumes that there are some.
func hasOtherLinks(fs.FileInfo) bool { return true }
