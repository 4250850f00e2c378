package cli

import (
	"runtime/debug"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/internal/cluster/release"
)

func TestVersionNamesTheCommit(t *testing.T) {
	const commit, unexpanded = "0123456789abcdef0123456789abcdef01234567", "$Format:%H$"
	const dev = "v" + release.Number + "-dev"
	module := func(version string, settings ...debug.BuildSetting) *debug.BuildInfo {
		return &debug.BuildInfo{Main: debug.Module{Version: version}, Settings: settings}
	}
	for _, c := range []struct {
		how, version, commit string
		info                 *debug.BuildInfo
		begins, ends         string
	}{
		{"make", "v1.2.0", commit, module("(devel)"), "v1.2.0", commit},
		{"make with changes", "0123456-dirty", commit, nil, dev, commit + " with changes"},
		{
			"go build in a clone", "", unexpanded,
			module("v1.2.0+dirty", debug.BuildSetting{Key: "vcs.revision", Value: commit}, debug.BuildSetting{Key: "vcs.modified", Value: "true"}),
			"v1.2.0+dirty", commit + " with changes",
		},
		{"go install of a commit", "", unexpanded, module("v0.0.0-20260102030405-0123456789ab"), dev, "0123456789ab"},
		{"go install of a tag", "", unexpanded, module("v1.2.0"), "v1.2.0", "tagged v1.2.0"},
		{"git archive", "", commit, module("(devel)"), dev, commit},
		{"git archive inside another clone", "", commit, module("(devel)", debug.BuildSetting{Key: "vcs.revision", Value: strings.Repeat("f", 40)}), dev, commit},
		{"copied files", "", unexpanded, module("(devel)"), dev, "not recorded"},
	} {
		got := describeBuild(c.version, c.commit, c.info).String()
		if !strings.HasPrefix(got, "ashlar "+c.begins+", go") || !strings.HasSuffix(got, ", commit "+c.ends) {
			t.Errorf("%s: %s", c.how, got)
		}
	}
}
