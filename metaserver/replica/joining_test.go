package replica

import (
	"context"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

// One voter answers but lags far behind, as while it installs a long snapshot. A new member
// can still join. The request waits only a part of its time until that voter knows of the
// new one.
func TestAMemberJoinsBesideALaggingVoter(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	g := newGroup(t, 3, nil)
	l := g.leader()
	lagging := g.others(l)[0]
	release := g.net.holdAnswers(l.name, lagging)
	defer release()
	wait.Until(t, "a member lags", func() bool {
		g.put("key", "value")
		here, _ := l.logs.LastIndex()
		there, _ := lagging.logs.LastIndex()
		return there < here
	})
	fresh := g.newMember("fresh")
	fresh.start()
	if err := fresh.SetCluster(g.cluster); err != nil {
		t.Fatal(err)
	}
	for _, what := range []string{"joins", "joins again"} {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		if err := l.AddMember(ctx, fresh.name, fresh.address); err != nil {
			t.Errorf("%s: %v", what, err)
		}
		if ctx.Err() != nil {
			t.Errorf("%s: no time is left for what follows", what)
		}
		cancel()
	}
	if !fresh.isVoterFor(l) || fresh.isVoterFor(lagging) {
		t.Errorf("the new voter is one to the leader: %v, to the member that lags: %v", fresh.isVoterFor(l), fresh.isVoterFor(lagging))
	}
	release()
	g.put("key", "another value")
	wait.Until(t, "the member that lagged knows the new voter", func() bool { return fresh.isVoterFor(lagging) })
	g.checkSameState()
}
