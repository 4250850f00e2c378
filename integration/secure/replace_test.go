//go:build scenarios

package secure_test

import (
	"strings"
	"testing"
)

// TestReplaceAMetaserver follows docs/recover/machine.md.
func TestReplaceAMetaserver(t *testing.T) {
	p := deploy(t)
	page := p.open("recover/machine")
	kept := p.putMany("kept", 5)

	// The first metaserver has no --join, and none has a token for it.
	p.kill("host1")
	p.must("host1$", "for file in "+metaDir+"/replica/state/*/MANIFEST*; do echo 'bit rot, and more of it' >$file; done")
	p.must("host1#", "systemctl start ashlar-metaserver")
	p.awaitLog("host1", "rebuilt from the others")
	p.await("doctor to name the old files", func() bool {
		out, _ := p.try("you$", "ashlar doctor")
		return strings.Contains(out, metaDir+"/meta.damaged-1")
	})
	p.awaitMembers("three metaservers, one of them rebuilt", 3, 0)

	p.kill("host3")
	p.awaitMembers("one of three is silent", 2, 1)
	page.follow("See what is missing")
	p.replaceMetaDisk("host3")
	page.follow("Its folder is lost")
	p.awaitMembers("three metaservers again", 3, 0)

	p.kill("host3")
	p.must("host3$", "cp -a "+metaDir+" copy")
	p.awaitMembers("it is silent while the copy is made", 2, 1)
	p.must("host3$", "ashlar metaserver --dir "+metaDir+" --listen 10.0.0.3")
	p.awaitMembers("three metaservers after the copy was made", 3, 0)
	p.kill("host3")
	p.must("host3$", "rm -r "+metaDir+"; mv copy "+metaDir)
	// A server on the copy may end by itself, or not.
	p.must("host3$", "timeout -s KILL 0.3 ashlar metaserver --dir "+metaDir+" --listen 10.0.0.3 || true")
	page.follow("Its folder came from a copy")
	page.follow("Its folder is lost")
	p.awaitMembers("three metaservers, one of them on a new folder", 3, 0)

	p.kill("host3")
	p.awaitMembers("one of three is silent again", 2, 1)
	p.install("host8", binary)
	page.follow("Its machine is lost")
	p.awaitMembers("three metaservers, one of them new", 3, 0)
	page.follow("Remove a metaserver that runs")
	p.awaitMembers("another leads", 3, 0)
	p.checkReadsBack("kept", kept)
}
