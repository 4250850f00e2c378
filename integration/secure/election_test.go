//go:build scenarios

package secure_test

import (
	"strings"
	"sync"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

// TestCommandsOutlastAnElection: meta2 names the failed leader at first, and then none.
func TestCommandsOutlastAnElection(t *testing.T) {
	tier.Need(t, tier.Full)
	for name, failLeader := range map[string]func(*own){
		"killed": func(o *own) { o.kills["meta1"]() },
		"silent": func(o *own) {
			if err := o.network.Isolate(o.hosts["meta1"]); err != nil {
				o.t.Fatal(err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			o := startOwn(t, "", "meta1", "meta2", "meta3", "block1")
			o.start("meta2", o.lines["metaserver"])
			o.start("meta3", o.lines["metaserver"])
			o.start("block1", o.lines["blockserver"])
			first, second := o.hosts["meta1"].Address+":7430", o.hosts["meta2"].Address+":7430"
			o.must("ashlar login " + first + " --dir meta1")
			wait.Within(t, o.ctx, "three metaservers", func() bool { return o.isWell("3 metaservers and 1 blockserver") })

			failLeader(o)
			var commands sync.WaitGroup
			for _, line := range []string{
				strings.Replace(o.lines["login"], first, second, 1) + " --save with-token",
				"ashlar login " + second + " --dir meta2 --save with-folder",
				"ashlar token create",
				"ashlar cluster backup found",
				"ashlar cluster backup named --admin " + second,
			} {
				commands.Go(func() {
					if out, err := o.try(line); err != nil {
						t.Errorf("%s: %v: %s", line, err, out)
					}
				})
			}
			commands.Wait()
		})
	}
}
