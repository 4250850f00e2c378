//go:build scenarios

package server

import (
	"net/http"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// volume is a folder as a container sees it: a bind mount of a mount point of the host.
type volume struct {
	t *testing.T
	// inside is the server's folder. onHost is where the host mounts the disk, and disk keeps that meanwhile.
	inside, onHost, disk string
}

func newVolume(t *testing.T, m *Machine, name string) *volume {
	v := &volume{t: t, inside: filepath.Join(m.Dir, name), onHost: t.TempDir(), disk: t.TempDir()}
	must(t, os.Mkdir(v.inside, 0o700))
	v.replaceDisk()
	t.Cleanup(func() {
		_ = syscall.Unmount(v.inside, syscall.MNT_DETACH)
		_ = syscall.Unmount(v.disk, syscall.MNT_DETACH)
	})
	return v
}

func (v *volume) bind(source string) {
	_ = syscall.Unmount(v.inside, syscall.MNT_DETACH)
	must(v.t, syscall.Mount(source, v.inside, "", syscall.MS_BIND, ""))
}

func (v *volume) mount()   { v.bind(v.disk) }
func (v *volume) unmount() { v.bind(v.onHost) }

func (v *volume) replaceDisk() {
	_ = syscall.Unmount(v.disk, syscall.MNT_DETACH)
	must(v.t, syscall.Mount("disk", v.disk, "tmpfs", 0, "size=4g"))
	v.mount()
}

// expectNoStore fails if anything but a lock was written below the host's mount point.
func (v *volume) expectNoStore() {
	v.t.Helper()
	entries, err := os.ReadDir(v.onHost)
	must(v.t, err)
	for _, e := range entries {
		if e.Name() != "ashlar-server.lock" {
			v.t.Errorf("%s lies below the mount point", e.Name())
		}
	}
}

func newVolumes(p *pods) map[*Machine][]*volume {
	volumes := map[*Machine][]*volume{}
	for _, m := range p.all {
		for _, name := range p.disks {
			volumes[m] = append(volumes[m], newVolume(p.t, m, name))
		}
	}
	return volumes
}

func TestContainersStartBeforeTheirSecondDisksAreMounted(t *testing.T) {
	p := newPods(t, 3, "a", "b")
	p.flags = []string{"--cache", "0"}
	volumes := newVolumes(p)
	first, last := p.all[0], p.all[2]
	p.start(p.all...)
	load := NewLoad(t, p.s3(first))
	for _, m := range p.all {
		m.Stop()
		volumes[m][1].unmount()
	}
	p.launch(p.all...)
	for _, m := range p.all {
		awaitHeldBack(m, "a disk of this machine is missing")
	}
	load.Write(p.s3(first), 40)
	for _, m := range p.all {
		m.Stop()
		volumes[m][1].expectNoStore()
		volumes[m][1].mount()
	}
	p.start(p.all...)
	awaitStatus(first, "all disks are back", hasThreeMachines(2))
	load.Verify(p.s3(first))

	t.Log("a forgotten disk is replaced by a disk, and not by its mount point")
	last.Stop()
	lost := volumes[last][1]
	lost.unmount()
	p.launch(last)
	expect(t, last.AwaitSuccess("disk", "forget", lost.inside), "Mount an empty one")
	last.Stop()
	p.launch(last)
	awaitHealth(last, readyCheck, http.StatusOK, "")
	lost.expectNoStore()
	last.Stop()
	lost.replaceDisk()
	p.start(last)
	awaitStatus(first, "the new disk is filled", hasThreeMachines(2))
	load.Verify(p.s3(last))
}

func TestAContainerWithoutAnyDiskDoesNotReplaceItsMachine(t *testing.T) {
	p := newPods(t, 3, "a", "b")
	volumes := newVolumes(p)
	first, last := p.all[0], p.all[2]
	p.start(p.all...)
	last.Stop()
	for _, v := range volumes[last] {
		v.unmount()
	}
	must(t, os.RemoveAll(filepath.Join(last.Dir, "home")))
	expect(t, last.Refused("a", "b", "--listen", last.Address, "--peers", listAddresses(p.peers...)), "mount", "node remove --machine")
	for _, v := range volumes[last] {
		v.expectNoStore()
		v.mount()
	}
	p.start(last)
	awaitStatus(first, "the machine is back", hasThreeMachines(2))

	t.Log("new disks need no operator")
	last.Stop()
	for _, v := range volumes[last] {
		v.replaceDisk()
	}
	p.start(last)
	awaitStatus(first, "the machine is replaced", hasThreeMachines(2))

	t.Log("ordinary folders join once the old machine is removed")
	last.Stop()
	for _, v := range volumes[last] {
		v.unmount()
	}
	first.AwaitSuccess("node", "remove", "--machine", last.Address)
	p.start(last)
	awaitStatus(first, "the machine is replaced again", hasThreeMachines(2))
}
