package cmdutil

import "os"

// DefaultScratch returns the default directory for temporary files. It avoids /tmp, which is often in memory.
func DefaultScratch() string {
	const onDisk = "/var/tmp"
	if _, err := os.Stat(onDisk); err == nil && os.Getenv("TMPDIR") == "" {
		return onDisk
	}
	return os.TempDir()
}
