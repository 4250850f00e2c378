package findings

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/featurelevel"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol/pb"
)

// noteReleases reports an unfinished upgrade. This is only a note, because a warning would keep a rolling upgrade from
// proceeding to the next machine.
func (j *judge) noteReleases() {
	if len(j.Releases) > 1 {
		var groups []string
		for _, name := range slices.Sorted(maps.Keys(j.Releases)) {
			groups = append(groups, text.SafeName(cmp.Or(name, "0.4 or earlier"))+" on "+nameSome(j.Releases[name], maxNamed))
		}
		j.add(note, "mixed-releases", "finish the upgrade: install the same release on every machine, and restart one at a time",
			"the servers run %d different releases: %s", len(groups), strings.Join(groups[:min(len(groups), maxNamed)], "; "))
	}
	if level := j.Status.GetFeatureLevel(); len(j.Releases) > 0 && level > 0 && level < state.FeatureLevel {
		j.add(note, "feature-level", j.adviseOnLevel(),
			"the cluster is at feature level %d, so the features and safeguards of level %d are not in force", level, state.FeatureLevel)
	}
}

func (j *judge) adviseOnLevel() string {
	u := j.Status.GetUpgrade()
	finalize := "`ashlar cluster upgrade finalize` turns them on, and ends the way back to release " + u.GetPreviousRelease()
	switch {
	case u.GetObstacle() != "":
		return u.GetObstacle()
	case j.Status.GetFeatureLevel() < featurelevel.Automatic:
		return "the feature level rises automatically once every metaserver is upgraded; remove those that will not return"
	case u.GetState() == pb.Upgrade_FINALIZING:
		return "the upgrade is being finalized"
	case u.GetState() == pb.Upgrade_HELD:
		return "the upgrade is held; " + finalize
	}
	return finalize + "; that happens by itself a week after the upgrade, unless you run `ashlar cluster upgrade hold`"
}
