//go:build scenarios

package server

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/table"
)

// dropRows deletes the rows whose key has name from a disk's table, which keeps valid checksums.
func (b *storeBed) dropRows(disk, name string) {
	b.t.Helper()
	rows, err := table.OpenPebble(table.PebbleConfig{Dir: listMatches(b.Machine, disk+"/meta/replica/state/0*")[0]})
	must(b.t, err)
	var dropped []state.Mutation
	must(b.t, rows.Scan(nil, nil, func(key, _ []byte) bool {
		if bytes.Contains(key, []byte(name)) {
			dropped = append(dropped, state.Mutation{Key: bytes.Clone(key), Delete: true})
		}
		return true
	}))
	if len(dropped) == 0 {
		b.t.Fatalf("disk %s has no row of %s", disk, name)
	}
	must(b.t, rows.Write(dropped))
	must(b.t, rows.Close())
}

// replaceByLiveCopy makes the folders those of a copy of the running server.
func (b *storeBed) replaceByLiveCopy() {
	b.Kill()
	b.shell(fmt.Sprintf("mkdir original; mv %s original; cp -a original/* .; rm -r original", strings.Join(b.folders, " ")))
}

func TestATableThatLacksRowsIsReplacedByItsPeers(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	b := newStoreBed(t, "a b c")
	b.shell("head -c 300000 /dev/urandom >ledger")
	b.Run("put", "ledger", "load/ledger")
	b.load.Write(b.client, 8)
	b.Stop()
	old := memberOn(b.Machine, "b")
	b.dropRows("b", "ledger")
	expect(t, b.Run(b.rebuildLine()...), "the other metaservers replace that copy")
	b.Start(b.line...)
	awaitRebuilt(b.Machine, "b", old)

	b.load.Write(b.client, 2)
	b.replaceByLiveCopy()
	old = memberOn(b.Machine, "c")
	b.dropRows("c", "ledger")
	b.Start(b.line...)
	awaitRebuilt(b.Machine, "c", old)
	expect(t, b.Run("ls", "load"), "ledger")
	b.load.Verify(b.client)
}

func TestNoGroupBeginsFromATableThatLacksRows(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	b, two, three := startThreeMachines(t)
	b.shell("head -c 300000 /dev/urandom >ledger")
	b.Run("put", "ledger", "load/ledger")
	b.load.Write(b.client, 8)
	b.Stop()
	two.Kill()
	three.Kill()
	refused := func(flags ...string) string {
		b.Launch(b.withLost("two,three", flags...)...)
		wait.Until(t, "the start is refused", func() bool { return !b.IsRunning() })
		return b.Log()
	}
	expect(t, refused(), "last changes may be lost")
	b.dropRows("a", "ledger")
	b.Run(b.rebuildLine()...)
	expect(t, refused("--accept-loss"), "no new Raft group can begin from it")
}

func TestDoctorLeadsOnFromAMissingDiskBesideADamagedTable(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	b := newStoreBed(t, "a b")
	awaitTwoCopies(b.Machine)
	b.Stop()
	b.shell(emptyManifests + "; mv b gone; mkdir b")
	b.Launch(b.line...)
	wait.Until(t, "the running server advises a rebuild", func() bool {
		out, _ := b.Try("doctor")
		return strings.Contains(out, "ashlar rebuild --data") && strings.Contains(b.Log(), "ashlar rebuild --data")
	})
	b.Stop()
	b.Run(b.rebuildLine()...)
	b.Start(b.line...)
	b.load.Verify(b.client)
}

// The copy has passed disk b before a block arrived there, and reaches disk a after it has left. No client has written to b.
func TestCopyNamesAnObjectWhoseBlockHasMoved(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	b := newStoreBed(t, "a")
	b.shell("head -c 900000 /dev/urandom >moved")
	b.Run("put", "moved", "load/moved")
	b.Stop()
	b.folders = []string{"a", "b"}
	b.line = b.folders
	b.Start(b.line...)
	awaitStatus(b.Machine, "the new disk has all blocks", func(s status) bool { return s.hasCopies(2) })
	b.replaceByLiveCopy()
	b.shell("find ?/blocks/data/?? -type f -size +899999c -size -902000c -delete")
	b.recover()
	wait.Until(t, "the object is named", func() bool {
		text, _ := b.Try("scrub", "damaged")
		return strings.Contains(text, "moved")
	})
}

func TestRebuildKeepsErasureCodedObjects(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	b := newStoreBed(t, "a b c d")
	b.Run("bucket", "create", "coded")
	wait.Until(t, "the code is accepted", func() bool { _, err := b.Try("bucket", "set", "coded", "--code", "2+1"); return err == nil })
	b.shell("mkdir files; for i in $(seq 12); do head -c 204800 /dev/urandom >files/$i; done")
	b.Run("cp", "-r", "./files", "ashlar://coded")
	b.Stop()
	b.shell("tar -cSf uncoded.tar --exclude '*ballast*' ?/meta")
	b.Start(b.line...)
	b.Run("gc", "set", "--code-after", "1s")
	wait.Until(t, "the coded blocks have lost their other copies", func() bool {
		_, _ = b.Try("cluster", "backup", "--into-blocks")
		var s struct {
			Coding struct {
				Coded int `json:"coded_stored_bytes"`
			}
		}
		must(t, json.Unmarshal([]byte(b.Run("status", "-o", "json")), &s))
		files := strings.Fields(b.shell("find ?/blocks/data/?? -type f -size +204799c -size -207000c || true"))
		return s.Coding.Coded >= 12*204800 && len(files) <= 2*12
	})
	b.Stop()
	b.save()
	for script, needsConsent := range map[string]bool{
		"truncate -s 0 ?/meta/replica/state/*/MANIFEST-*":             false,
		"rm -r ?/meta; tar -xf uncoded.tar; rm -r d/blocks/data/??/*": true,
	} {
		b.shell(script)
		printed := b.recover()
		if (printed != "") != needsConsent {
			t.Errorf("%s: the rebuild has printed %q", script, printed)
		}
		if needsConsent {
			expect(t, printed, "; 0 objects cannot be read")
		}
		if strings.Contains(printed, "ashlar salvage") {
			b.Run("salvage")
		}
		b.Run("cp", "-r", "ashlar://coded", "./read")
		b.shell("diff -r files read; rm -r read")
		b.putBack()
	}
}
