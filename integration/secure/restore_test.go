//go:build scenarios

package secure_test

import (
	"bytes"
	"math/rand/v2"
	"strings"
	"testing"
)

// TestFollowTheRestorePage follows docs/recover/restore.md, with the objects of its example.
func TestFollowTheRestorePage(t *testing.T) {
	p := deploy(t)
	page := p.open("recover/restore")
	put := func(name string, content []byte) {
		t.Helper()
		_, err := p.program.Put(p.ctx, "docs", name, bytes.NewReader(content))
		p.check(err)
	}
	keep := randomBytes(rand.New(rand.NewPCG(p.seed, 0)), 300_000)
	put("keep.txt", keep)
	p.follow(strings.Replace(page.blocks("Test a restore", 1)[0], "you$ ", "you$ echo "+p.recoveryKey+" | ", 1))
	page.follow("Back up the metadata")
	put("after.txt", []byte("after"))
	p.must("you$", "ashlar rm docs/keep.txt; head -c 20000 ashlar-monday > half-of-monday")
	p.send("ashlar-monday half-of-monday", "host1")
	p.kill(metaHosts...)
	p.kill(blockHosts...)
	for _, name := range blockHosts {
		p.must(name+"#", "systemctl start ashlar-blockserver")
		p.must("you$", "until curl -fs --cacert ~/.config/ashlar/login.pem https://"+p.host(name).address+":7420/healthz; do sleep 0.1; done")
	}

	if out := page.follow("Choose a generation"); strings.Count(out, `"highest_seen":{"generation":1`) != 3 {
		t.Errorf("the generations that the blockservers have seen: %s", out)
	}
	details := p.open("reference/recovery")
	details.follow("What a restore refuses")
	page.follow("Restore from a file")
	p.checkGeneration(2)
	p.awaitWhole()
	details.follow("What a restore brings back")
	p.checkReadsBack("docs", map[string][]byte{"keep.txt": keep})

	page.follow("Check, then resume garbage collection")
	page.follow("After a restore from VM snapshots")
	p.checkGeneration(3)
}

// TestRestoreWithoutTheRecoveryKey follows that part of the page. Everybody joins again, and the objects are the same.
func TestRestoreWithoutTheRecoveryKey(t *testing.T) {
	p := deploy(t)
	page := p.open("recover/restore")
	kept := p.putMany("kept", 5)
	page.follow("Back up the metadata")
	p.send("ashlar-monday", "host1")
	p.kill(metaHosts...)
	p.replaceMetaDisk(metaHosts...)

	steps := page.blocks("Restore without the recovery key", 2)
	p.follow(steps[0])
	lines := p.awaitLines("host1")
	p.must("you$", lines["login"])
	for _, name := range metaHosts[1:] {
		p.must(name+"$", strings.NewReplacer("DIR", metaDir, "HOST", p.host(name).address).Replace(lines["metaserver"]))
	}
	p.stop(blockHosts...)
	for _, name := range blockHosts {
		data := "/srv/ashlar/disk1/blocks"
		if name == "host6" {
			data += " --data /srv/ashlar/disk2/blocks"
		}
		p.must(name+"$", strings.NewReplacer("DIR", data, "HOST", p.host(name).address).Replace(lines["blockserver"]))
	}
	p.operator = p.connect("you", allEndpoints)
	p.awaitWhole()
	p.words["KEY-ID"] = p.config("app", allEndpoints).Key.ID
	p.follow(steps[1])
	p.must("you$", "mv new.key ../../app/home/app.key; ashlar token create --role client")
	p.must("app$", "ashlar login 10.0.0.1:7430 --role client --token TOKEN")
	p.program = p.connect("app", allEndpoints)
	p.checkReadsBack("kept", kept)
}
