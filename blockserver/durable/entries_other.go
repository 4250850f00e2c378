//go:build !linux

package durable

import "os"

func (*real) readEntries(dir *os.File, _ string) ([]Entry, error) {
	found, err := dir.ReadDir(-1)
	entries := make([]Entry, len(found))
	for i, e := range found {
		entries[i] = Entry{Name: e.Name(), Type: e.Type()}
	}
	return entries, err
}
