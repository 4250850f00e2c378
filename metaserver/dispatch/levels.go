package dispatch

import (
	"context"

	"github.com/ashlar/ashlar/internal/cluster/featurelevel"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// raiseLevelWhenReady raises the feature level to what every member of the group announces. Members announce the level
// of this build only when the upgrade is being finalized (package upgrade). It returns when that level is in force.
func (l *leading) raiseLevelWhenReady(ctx context.Context) {
	waitsFor := ""
	for {
		done, behind, err := l.raiseLevel(ctx)
		// These kinds mean that the settings, a member or the record of the upgrade have changed meanwhile.
		if kind := protocol.KindOf(err); kind != protocol.Changed && kind != protocol.PreconditionFailed {
			l.logFailure(ctx, "feature level", err)
		}
		if done {
			return
		}
		if behind != "" && behind != waitsFor {
			l.cfg.Logger.Info("the feature level rises once every metaserver runs this release: upgrade the one named here, or remove it if it is gone",
				"level", featurelevel.Automatic, "metaserver", behind)
		}
		waitsFor = behind
		if !sleep.ToTick(ctx, l.cfg.Timing.LevelTick) {
			return
		}
	}
}

// raiseLevel takes the next step towards the level of this build. done means that none is left. behind is a member that
// keeps the cluster below featurelevel.Automatic.
func (l *leading) raiseLevel(ctx context.Context) (done bool, behind string, err error) {
	var v upgradeView
	var raise *record.Command
	err = l.readUnlessRolledBack(ctx, func(r state.Reader) (err error) {
		if err = v.read(r); err == nil {
			raise, behind, err = state.PlanLevelRaise(r, l.members())
		}
		return err
	})
	if v.Level() >= featurelevel.Automatic {
		behind = ""
	}
	level := raise.GetPutSettings().GetSettings().GetFeatureLevel()
	switch {
	case err != nil || v.Cluster.GetSettings() == nil:
		return false, "", err
	case v.State() == pb.Upgrade_FINALIZED:
		if cmd := v.PlanDelete(); cmd != nil {
			_, err = l.propose(ctx, cmd)
		}
		return err == nil, "", err
	case raise == nil:
		return false, behind, l.countWeek(ctx, v)
	case level > featurelevel.Automatic && len(l.surveyServers(ctx, v, l.askNodeLevel).Outdated) > 0:
		return false, "", nil // A blockserver has gone back since the finalization began.
	}
	if _, err = l.propose(ctx, raise); err == nil {
		l.cfg.Logger.Info("the feature level rose", "level", level)
	}
	return false, "", err
}

func (l *leading) members() []string {
	if l.cfg.Members == nil {
		return nil
	}
	return l.cfg.Members()
}
