//go:build scenarios

package install_test

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/mod/module"
	"golang.org/x/mod/zip"
)

// kept is a file of the repository, by its path from the top folder.
type kept string

func (f kept) localPath() string            { return filepath.Join("../..", filepath.FromSlash(string(f))) }
func (f kept) Path() string                 { return string(f) }
func (f kept) Lstat() (os.FileInfo, error)  { return os.Lstat(f.localPath()) }
func (f kept) Open() (io.ReadCloser, error) { return os.Open(f.localPath()) }

// TestZip packages the module in the same way as Go does when somebody installs it.
func TestZip(t *testing.T) {
	var files []zip.File
	for name := range strings.SplitSeq(runCommand(t, "../..", "git", "-c", "core.quotePath=off", "ls-files"), "\n") {
		if _, err := kept(name).Lstat(); !os.IsNotExist(err) {
			files = append(files, kept(name))
		}
	}
	version := module.Version{Path: path, Version: "v0.0.0"}
	if err := zip.Create(io.Discard, version, files); err != nil {
		t.Fatalf("nobody can install this module: %v", err)
	}
}
