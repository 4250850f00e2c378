package metaserver_test

import (
	"net/http"
	"slices"
	"testing"

	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver/api/admin"
)

// An operator stops the next metaserver when /readyz of the last one succeeds.
func TestARestartedVoterIsReadyWhenItHasCaughtUp(t *testing.T) {
	t.Parallel()
	g := startGroup(t, 3, nil)
	away := slices.Index(g.servers, g.followers()[0])
	g.stop(away)
	g.commitObjects("missed/", 3000)
	missed := g.leader().Status().AppliedIndex

	g.start(away)
	s := g.servers[away]
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	wait.Until(t, "the voter is ready", func() bool {
		response, err := client.Get("http://" + s.AdminAddr() + admin.PathReady)
		return err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK
	})
	if applied := s.Status().AppliedIndex; applied < missed {
		t.Errorf("the voter is ready at index %d, and the leader had reached %d before its start", applied, missed)
	}
}
