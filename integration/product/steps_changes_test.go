//go:build scenarios

package product

import (
	"fmt"
	"slices"

	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/protocol"
)

// changeSteps change what a cluster survives. They do not wait for the work that follows.
var changeSteps = []step{
	{name: "add-disk", weight: 2, run: addDisk},
	{name: "add-machine", weight: 2, most: 2, run: addMachine},
	{name: "replace-disk", weight: 1, most: 1, run: replaceDisk},
	{name: "drain", weight: 2, most: 1, run: drainNode},
	{name: "bucket-code", weight: 4, run: setBucketCode},
	{name: "bucket-copies", weight: 2, run: setBucketCopies},
	{name: "cluster-copies", weight: 2, run: setClusterCopies},
	{name: "back-up", weight: 1, run: backUpIntoBlocks},
	{name: "recovery-key", weight: 1, run: func(w *world) bool { w.active.makeRecoveryKey(); return true }},
	{name: "root-key", weight: 2, run: rotateRootKey},
	{name: "encrypt", weight: 3, run: encryptCluster},
	{name: "roll-back", weight: 2, most: 1, run: rollBack},
}

// shapes have the number of disks of each machine.
var shapes = [][]int{{1}, {2}, {3}, {3}, {4}, {6}, {1, 1}, {2, 1}, {3, 1}, {1, 1, 1}, {1, 1, 1}, {2, 1, 1}, {2, 2, 2}, {1, 1, 1, 1}}

// changeRounds is how often a seed changes its cluster and tests a promise.
const changeRounds = 3

func (w *world) runChanges() {
	w.active = w.newSite("A", pick(w, shapes...), true)
	for range 2 {
		createBucket(w)
	}
	w.takeSome(8, objectSteps)
	for round := 1; round <= changeRounds; round++ {
		w.takeSome(1+w.IntN(2), changeSteps)
		w.takeSome(pick(w, 0, 1, 4), objectSteps)
		if round < changeRounds || !w.takeAny(lastLossSteps) {
			w.takeAny(promiseSteps)
		}
	}
}

// takeAny tries each step at most once, until one is possible.
func (w *world) takeAny(steps []step) bool {
	return slices.ContainsFunc(w.Perm(len(steps)), func(i int) bool { return w.take(steps[i]) })
}

// propose runs a command that the cluster may refuse, because its nodes do not allow it.
func (s *site) propose(args ...string) bool {
	r := s.try(args...)
	if r.exit != 0 && r.exit != exitInvalid && r.exit != exitRefused {
		s.w.fail("the command has failed with %v", r)
	}
	return r.exit == 0
}

// acceptLess is for the steps that choose a redundancy whatever the objects have now. Checks take what must survive from status.
const acceptLess = "--accept-less-redundancy"

func (s *site) nodesUp() []int { return decode[status](s.w, s.run("status")).nodesUp() }

func addDisk(w *world) bool {
	h := pick(w, w.active.hosts...)
	h.machine.Stop()
	h.addDisk()
	h.start()
	return true
}

func addMachine(w *world) bool {
	s := w.active
	s.addMachines(pick(w, 1, 1, 2))
	if len(decode[status](w, s.run("status")).Coding.Codes) == 0 {
		return true
	}
	if s.awaitNodes(); decode[status](w, s.run("status")).finds("code-needs-zones") {
		for _, name := range bucketNames {
			if s.buckets[name] != nil {
				s.acceptZoneLoss(name)
			}
		}
	}
	return true
}

// acceptZoneLoss does what doctor advises when a code no longer fits the machines.
func (s *site) acceptZoneLoss(bucket string) {
	for _, code := range decode[status](s.w, s.run("status")).Coding.Codes {
		s.propose("bucket", "set", bucket, "--code", code.String(), "--accept-zone-loss", acceptLess)
	}
}

func replaceDisk(w *world) bool {
	s := w.active
	h := pick(w, s.hosts...)
	if len(h.disks) == 1 || s.awaitWell().Survives.Disk.Data != "kept" {
		return false
	}
	h.giveUpDisk(pick(w, h.disks...))
	return true
}

// drainNode leaves each erasure code its nodes. Otherwise status rightly warns until a disk is added.
func drainNode(w *world) bool {
	st := decode[status](w, w.active.run("status"))
	if slices.ContainsFunc(st.Coding.Codes, func(c protocol.Code) bool { return c.Pieces() >= len(st.nodesUp()) }) {
		return false
	}
	return w.active.propose("node", "drain", fmt.Sprint(pick(w, st.nodesUp()...)))
}

func setBucketCode(w *world) bool {
	s, b := w.active, w.pickBucket(anyBucket)
	code := pick(w, "2+1", "2+1", "2+2", "3+1", "4+2", "auto", "off")
	args := []string{"bucket", "set", b.name, "--code", code, acceptLess}
	if code != "off" {
		args = append(args, "--code-writes", pick(w, "on", "off"))
	}
	if code != "off" && code != "auto" && w.oneIn(2) {
		args = append(args, "--accept-zone-loss")
	}
	if !s.propose(args...) {
		return false
	}
	s.put(b, pick(w, objectNames...), 2*stripedBytes)
	return true
}

func setBucketCopies(w *world) bool {
	s, b := w.active, w.pickBucket(anyBucket)
	if !s.propose("bucket", "set", b.name, "--copies", fmt.Sprint(min(pick(w, 1, 2, 2, 3, 4), len(s.nodesUp()))), acceptLess) {
		return false
	}
	s.put(b, pick(w, objectNames...), blockBytes)
	return true
}

func setClusterCopies(w *world) bool {
	return w.active.propose("cluster", "set", acceptLess,
		"--copies", pick(w, "1", "2", "2", "3", "4", "auto"), "--quorum", pick(w, "auto", "auto", "1", "2", "3"))
}

// backUpIntoBlocks makes the backup for which deletes and stripes wait.
func backUpIntoBlocks(w *world) bool {
	w.active.run("cluster", "backup", "--into-blocks")
	return true
}

func rotateRootKey(w *world) bool {
	h := pick(w, w.active.hosts...)
	if h.rootKey == nil {
		return false
	}
	h.machine.Stop()
	old := h.write("old-root.key", h.rootKey.Text())
	h.setRootKey(atrest.NewRootKey())
	h.start("--old-root-key-file", old)
	return true
}

// encryptCluster follows docs/operate/encryption.md, and takes the plain disks out.
func encryptCluster(w *world) bool {
	s := w.active
	if w.isEncrypted || s.countDisks() > 3 || w.taken["drain"] > 0 {
		return false
	}
	// The new disks would raise the automatic replication factor, and object lock refuses to lower it again.
	if s.countDisks() < 3 && w.pickBucket((*bucket).hasObjectLock) != nil {
		return false
	}
	w.isEncrypted = true
	for _, h := range s.hosts {
		h.machine.Stop()
		h.setRootKey(atrest.NewRootKey())
		for range len(h.disks) {
			h.addDisk()
		}
		h.start()
	}
	s.run("cluster", "encrypt")
	for _, h := range s.hosts {
		h.machine.Stop()
		h.disks = h.disks[len(h.disks)/2:]
		h.start()
	}
	return true
}
