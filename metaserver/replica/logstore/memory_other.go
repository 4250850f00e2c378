//go:build !linux

package logstore

import "os"

func newMemoryFile() (*os.File, error) { return newTemporaryFile() }
