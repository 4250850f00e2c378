package released_test

import (
	"archive/zip"
	"bytes"
	"flag"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"
)

var apidiff = flag.String("apidiff", "", "path of golang.org/x/exp/cmd/apidiff; `make api` gives it")

// TestExportedNames compares the exported names of the supported packages with those of the last release.
func TestExportedNames(t *testing.T) {
	if *apidiff == "" {
		t.Skip("needs a tool that is not ours: `make api` runs it")
	}
	dir := unpackAPI(t)
	isForTools := readCallsForTools(t, filepath.Join(dir, "client", "doc.go"))
	var broken []string
	for _, folder := range listPackages(t, dir) {
		for name, change := range findIncompatibleChanges(t, filepath.Join(dir, folder, "api"), folder) {
			fullName := path.Base(folder) + "." + name
			broken = append(broken, fullName)
			isExempt := folder == "client" && isForTools(name)
			if !isExempt && !hadInternalType.MatchString(change) && !slices.Contains(removedNames, fullName) {
				t.Errorf("a program built against the last release no longer builds: %s: %s", fullName, change)
			}
		}
	}
	for _, name := range removedNames {
		if !slices.Contains(broken, name) {
			t.Errorf("removedNames has %s, which has not changed since the last release", name)
		}
	}
	if len(findIncompatibleChanges(t, filepath.Join(dir, "client", "api"), "protocol")) == 0 {
		t.Error("the comparison finds no difference between two unrelated packages")
	}
}

// readCallsForTools reads which names the package comment of client lists for Ashlar's own tools.
func readCallsForTools(t *testing.T, file string) (isListed func(name string) bool) {
	t.Helper()
	const heading = "# Calls for Ashlar's own gateway and tools"
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	_, section, found := strings.Cut(string(text), heading)
	if !found {
		t.Fatalf("the package comment of client lacks the heading %q", heading)
	}
	section, _, _ = strings.Cut(section, "// # ")
	return func(name string) bool {
		return strings.Contains(section, "["+name+"]") || strings.HasSuffix(name, "FromWire")
	}
}

// hadInternalType matches the change of a field or function that no other module could use, because it took a pointer to a
// type of an internal package.
var hadInternalType = regexp.MustCompile(`^changed from (func\()?\*\S+/ashlar/internal/`)

// pointerReceiver matches the "(*Client)" in the name of a method.
var pointerReceiver = regexp.MustCompile(`\(\*(\w+)\)`)

// findIncompatibleChanges returns the changes between a recorded package and today's in folder, by names such as Client.Put.
func findIncompatibleChanges(t *testing.T, recorded, folder string) map[string]string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), *apidiff, "-incompatible", recorded, "./"+folder)
	var complaint strings.Builder
	cmd.Dir, cmd.Stderr = "../..", &complaint
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, &complaint)
	}
	changes := map[string]string{}
	for line := range strings.Lines(string(out)) {
		name, change, _ := strings.Cut(strings.TrimPrefix(strings.TrimSpace(line), "- "), ": ")
		changes[pointerReceiver.ReplaceAllString(name, "$1")] = change
	}
	return changes
}

// listPackages returns the folders of the packages that are recorded below dir.
func listPackages(t *testing.T, dir string) (folders []string) {
	t.Helper()
	err := fs.WalkDir(os.DirFS(dir), ".", func(file string, _ fs.DirEntry, err error) error {
		if path.Base(file) == "api" {
			folders = append(folders, path.Dir(file))
		}
		return err
	})
	if err != nil || len(folders) == 0 {
		t.Fatalf("no package is recorded: %v", err)
	}
	return folders
}

// unpackAPI returns a folder with the content of the last release's api.zip.zst.
func unpackAPI(t *testing.T) string {
	t.Helper()
	d, err := zstd.NewReader(nil)
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	plain, err := d.DecodeAll(readOfLastRelease(t, "api.zip.zst"), nil)
	if err != nil {
		t.Fatal(err)
	}
	archive, err := zip.NewReader(bytes.NewReader(plain), int64(len(plain)))
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	if err := os.CopyFS(dir, archive); err != nil {
		t.Fatal(err)
	}
	return dir
}
