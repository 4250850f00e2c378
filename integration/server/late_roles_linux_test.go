//go:build scenarios

package server

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/machines"
	"github.com/ashlar/ashlar/integration/wait"
)

func (m *singleRole) awaitLogged(text string) {
	m.t.Helper()
	wait.Until(m.t, m.Address+" to log "+text, func() bool { return strings.Contains(m.Log(), text) })
}

func expectEmptyMountPoints(t *testing.T, drives ...*machines.Drive) {
	t.Helper()
	for _, drive := range drives {
		if files, err := os.ReadDir(drive.Dir); err != nil || len(files) > 0 {
			t.Errorf("the mount point %s has %v, %v", drive.Dir, files, err)
		}
	}
}

func TestSingleRolesWaitForTheirOnlyDisk(t *testing.T) {
	c := newSingleRoles(t)
	first, meta, block := c.addMachine("first"), c.addMachine("meta"), c.addMachine("block")
	ssd, disk := meta.mountDrive("ssd"), block.mountDrive("disk")
	c.startMetaserver(first, "meta", "--redundancy", "1", "--quorum", "1")
	c.startMetaserver(c.addMachine("second"), "meta")
	c.startMetaserver(meta, "ssd/meta")
	c.startBlockserver(block, "--data", "disk/blocks")
	members := c.operator.AwaitSuccess("member", "list", "-o", "json")

	meta.Stop()
	block.Stop()
	must(t, ssd.Unmount())
	must(t, disk.Unmount())
	// With these tokens, both could begin anew.
	meta.launch("--join", c.admin(), "--token", c.createToken("meta"))
	block.launch("--token", c.createToken("block"))
	meta.awaitLogged("waits for its disk")
	block.awaitLogged("waits for its disk")
	expectEmptyMountPoints(t, ssd, disk)

	must(t, ssd.Mount())
	must(t, disk.Mount())
	block.awaitLogged("node=1 incarnation=2")
	wait.Until(t, "the same members", func() bool { return c.operator.AwaitSuccess("member", "list", "-o", "json") == members })
}

func TestOneCommandReplacesTheDiskOfABlockserver(t *testing.T) {
	c := newSingleRoles(t)
	meta, m := c.addMachine("meta"), c.addMachine("block")
	one, two := m.mountDrive("one"), m.mountDrive("two")
	c.startMetaserver(meta, "meta", "--redundancy", "1", "--quorum", "1")
	c.startBlockserver(m, "--data", "one/blocks", "--data", "two/blocks")
	for i := range 8 {
		file := fmt.Sprint(c.operator.Dir, "/", i)
		must(t, os.WriteFile(file, []byte(strings.Repeat(file, 1000)), 0o600))
		c.operator.AwaitSuccess("put", file, fmt.Sprint("docs/", i))
	}
	refuses := func(says string, args ...string) {
		t.Helper()
		wait.Until(t, "a refusal with "+says, func() bool {
			_, err := m.Try(append([]string{"disk", "forget"}, args...)...)
			if err == nil {
				t.Fatalf("%v was forgotten", args)
			}
			return strings.Contains(err.Error(), says)
		})
	}
	refuses("works", one.Dir)
	refuses("no data folder", "typo")

	must(t, two.TurnReadOnly())
	refuses("may hold the last one", "two/blocks")
	if two.Unmount() == nil {
		t.Fatal("the server has closed a disk with last copies")
	}
	expect(t, m.Run("disk", "forget", two.Dir, "--accept-loss"), "has forgotten")
	must(t, two.Unmount())
	m.awaitLogged("no disk is mounted at " + two.Dir)
	expectEmptyMountPoints(t, two)

	must(t, two.Replace(1<<30))
	wait.Until(t, "the new disk", func() bool {
		disks, _ := c.operator.Try("disk", "list")
		return strings.Count(disks, " works ") == 2
	})
}
