package rules

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
)

func checkSystem(t *testing.T, s *SourceCache, system System) []Finding {
	t.Helper()
	found, err := CheckSystem(s, system)
	if err != nil {
		t.Fatal(err)
	}
	return found
}

// .ci/run checks macOS and Windows in a job of its own.
func TestSystems(t *testing.T) {
	tier.Need(t, tier.Full)
	sources, err := NewSourceCache(root)
	if err != nil {
		t.Fatal(err)
	}
	for _, system := range []System{
		{OS: "darwin", Arch: "arm64", Tests: true},
		{OS: "windows", Arch: "amd64"},
		{OS: "freebsd", Arch: "amd64"},
		{OS: "linux", Arch: "arm64", Tests: true},
		{OS: "linux", Arch: "arm"},
	} {
		t.Run(system.OS+"-"+system.Arch, func(t *testing.T) { checkClean(t, checkSystem(t, sources, system)) })
	}
}

func TestSystemsReportsBadSource(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"go.mod":         "module example.com/bad\n\ngo 1.27\n",
		"all.go":         "package bad\n\nfunc Size() int { return free() + 1<<40 }\n",
		"all_test.go":    "package bad\n\nfunc helper() { onlyLinux() }\n",
		"free_linux.go":  "package bad\n\nfunc free() int { return 0 }\n\nfunc onlyLinux() {}\n",
		"free_darwin.go": "package bad\n\nfunc free() int { return removed() }\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	sources, err := NewSourceCache(dir)
	if err != nil {
		t.Fatal(err)
	}
	checkClean(t, checkSystem(t, sources, System{OS: "linux", Arch: "arm64", Tests: true}))
	checkReports(t, checkSystem(t, sources, System{OS: "darwin", Arch: "arm64", Tests: true}),
		"free_darwin.go:3:26: darwin/arm64: undefined: removed", "undefined: onlyLinux")
	checkReports(t, checkSystem(t, sources, System{OS: "windows", Arch: "amd64"}), "undefined: free")
	checkReports(t, checkSystem(t, sources, System{OS: "linux", Arch: "arm"}), "overflows")
}

func TestAtomics(t *testing.T) {
	checkClean(t, CheckAtomics(loadTree(t, root)))
}

func TestAtomicsReportsBadSource(t *testing.T) {
	checkReports(t, CheckAtomics(loadBad(t, "atomics")), "atomic.AddUint64")
}
