package localfs

import (
	"io"
	"os"
	"path/filepath"
)

// SaveFile writes one file at path, in the same way as Target.WriteFile, and ignores
// it.Path. If path is a pipe or a device, SaveFile writes into it and does not replace
// it. With keep, it does not replace a file either, and returns PreconditionFailed.
func SaveFile(path string, it Item, keep bool, write func(io.Writer) error) error {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() && !info.IsDir() {
		return writeInto(path, write)
	}
	target, err := OpenTarget(filepath.Dir(path))
	if err != nil {
		return err
	}
	it.Path, target.keep = filepath.Base(path), keep
	if err = target.checkFree(it.Path); err == nil { // before it costs a transfer
		err = target.WriteFile(it, write)
	}
	if closed := target.Close(); err == nil {
		err = closed
	}
	return err
}

func writeInto(path string, write func(io.Writer) error) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	err = write(f)
	if closed := f.Close(); err == nil {
		err = closed
	}
	return err
}
