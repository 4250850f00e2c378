package cli

import (
	"cmp"
	"fmt"
	"regexp"
	"runtime"
	"runtime/debug"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/internal/cluster/release"
)

// build is the JSON of `ashlar version`.
type build struct {
	Version string `json:"version"`
	Go      string `json:"go"`
	OS      string `json:"os"`
	Arch    string `json:"arch"`
	// Revision is the commit, if it is known. Modified says that the source differed from it.
	Revision string `json:"revision,omitempty"`
	Modified bool   `json:"modified,omitempty"`
	// tagged: Version is a tag of the repository.
	tagged bool
}

func versionCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version of this program",
		Long:  "version prints the version of this program, as `ashlar --version` does.",
		Args:  cobra.NoArgs,
		RunE:  func(*cobra.Command, []string) error { return printVersion(a) },
	}
}

func printVersion(a *app.App) error {
	info, _ := debug.ReadBuildInfo()
	b := describeBuild(a.Version, a.Commit, info)
	if a.Screen.JSON {
		return a.Screen.PrintJSON(b)
	}
	a.Screen.Printf("%s\n", b)
	return nil
}

func nameRelease(cfg app.Config) {
	info, _ := debug.ReadBuildInfo()
	b := describeBuild(cfg.Version, cfg.Commit, info)
	release.SetCommit(b.Revision[:min(len(b.Revision), shortCommit)])
}

func (b build) String() string {
	commit := cmp.Or(b.Revision, "not recorded")
	if b.Revision == "" && b.tagged {
		commit = "tagged " + b.Version
	}
	if b.Modified {
		commit += " with changes"
	}
	return fmt.Sprintf("ashlar %s, %s, %s/%s, commit %s", b.Version, b.Go, b.OS, b.Arch, commit)
}

// shortCommit is the number of digits of a commit in a pseudo-version of a Go module.
const shortCommit = 12

// describeBuild returns the build's version details. The version and commit passed from package main take precedence
// over Go's build info, which may be nil.
func describeBuild(version, commit string, info *debug.BuildInfo) build {
	b := build{Version: version, Go: runtime.Version(), OS: runtime.GOOS, Arch: runtime.GOARCH}
	var recorded build
	if info != nil {
		recorded = readRecordedBuild(info)
	}
	if commit != "" && !strings.HasPrefix(commit, "$") {
		b.Revision, b.Modified = commit, strings.HasSuffix(version, "-dirty")
		b.Version = numberedVersion(version)
		return b
	}
	b.Version = numberedVersion(cmp.Or(version, recorded.Version))
	b.Revision, b.Modified, b.tagged = recorded.Revision, recorded.Modified, recorded.tagged && version == ""
	return b
}

// unnumbered matches the version strings that git and Go generate for a commit with no earlier tag.
var unnumbered = regexp.MustCompile(`^(|[0-9a-f]{7,}(-dirty)?|v0\.0\.0-.*)$`)

// numberedVersion replaces the version of an untagged build with the upcoming release's number and the suffix -dev.
func numberedVersion(version string) string {
	if unnumbered.MatchString(version) {
		return "v" + release.Number + "-dev"
	}
	return version
}

// readRecordedBuild reads what `go build` records in a clone, and `go install` of a module.
func readRecordedBuild(info *debug.BuildInfo) (b build) {
	if v := info.Main.Version; v != "" && v != "(devel)" {
		b.Version = v
		if parts := strings.Split(v, "-"); len(parts) > 2 && len(parts[len(parts)-1]) == shortCommit {
			b.Revision = parts[len(parts)-1]
		} else {
			b.tagged = true
		}
	}
	for _, s := range info.Settings {
		switch s.Key {
		case "vcs.revision":
			b.Revision = s.Value
		case "vcs.modified":
			b.Modified = s.Value == "true"
		}
	}
	return b
}
