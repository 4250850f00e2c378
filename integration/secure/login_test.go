//go:build scenarios

package secure_test

import (
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

// TestLoginOutlastsAnElection: meta2 names the dead leader at first, and then none.
func TestLoginOutlastsAnElection(t *testing.T) {
	tier.Need(t, tier.Full)
	o := startOwn(t, "", "meta1", "meta2", "meta3", "block1")
	o.start("meta2", o.lines["metaserver"])
	o.start("meta3", o.lines["metaserver"])
	o.start("block1", o.lines["blockserver"])
	first, second := o.hosts["meta1"].Address+":7430", o.hosts["meta2"].Address+":7430"
	o.must("ashlar login " + first + " --dir meta1")
	wait.Within(t, o.ctx, "three metaservers", func() bool { return o.isWell("3 metaservers and 1 blockserver") })

	o.kills["meta1"]()
	withToken := strings.Replace(o.lines["login"], first, second, 1) + " --save with-token"
	withFolder := "ashlar login " + second + " --dir meta2 --save with-folder"
	o.must(withToken + " & " + withFolder + " && wait $!")
}
