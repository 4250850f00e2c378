package findings

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/cluster/featurelevel"
	"github.com/ashlar/ashlar/internal/health/advice"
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
			groups = append(groups, text.SafeName(cmp.Or(name, "an old release"))+" on "+nameSome(j.Releases[name], maxNamed))
		}
		next := steps{advice.Read("finish the upgrade: install the same release on every machine, and restart one at a time")}
		j.add(advice.MixedReleases, "", next,
			"the servers run %d different releases: %s", len(groups), strings.Join(groups[:min(len(groups), maxNamed)], "; "))
	}
	if level := j.Status.GetFeatureLevel(); len(j.Releases) > 0 && level >= featurelevel.Floor && level < state.FeatureLevel {
		j.add(advice.FeatureLevel, "", j.adviseOnLevel(),
			"the cluster is at feature level %d, so the features and safeguards of level %d are not in force", level, state.FeatureLevel)
	}
}

func (j *judge) adviseOnLevel() steps {
	u := j.Status.GetUpgrade()
	finalize := advice.Run("turn them on; you then cannot go back to release "+u.GetPreviousRelease(), "cluster", "upgrade", "finalize")
	switch {
	case u.GetObstacle() != "":
		return steps{advice.Read(u.GetObstacle())}
	case u.GetState() == pb.Upgrade_FINALIZING:
		return steps{advice.Wait("the upgrade is being finalized")}
	case u.GetState() == pb.Upgrade_HELD:
		return steps{advice.Read("the upgrade is held"), finalize}
	}
	return steps{finalize, advice.Wait("or wait: that happens by itself a week after the upgrade, unless you run `ashlar cluster upgrade hold`").Else()}
}

// judgeMigration reports a store of an old release that takes no changes yet.
func (j *judge) judgeMigration() {
	level := j.Status.GetFeatureLevel()
	if !featurelevel.NeedsMigration(level) {
		return
	}
	next := advice.Wait("that takes seconds once all metaservers run this release")
	if obstacle := j.Status.GetUpgrade().GetObstacle(); obstacle != "" {
		next = advice.Read(obstacle)
	}
	j.add(advice.MigrationWaits, "", steps{next}, "the store has feature level %d, and takes no changes until it is migrated to level %d", level, featurelevel.Floor)
}
