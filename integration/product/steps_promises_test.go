//go:build scenarios

package product

import (
	"os"
	"slices"
)

// promiseSteps wait until status says "All is well", and at once test what it promises. What they take away comes back.
var promiseSteps = []step{
	{name: "take-disks", weight: 1, most: 3, run: takeDisks},
	{name: "take-machine", weight: 1, most: 3, run: takeMachine},
	{name: "drill", weight: 1, most: 3, run: drill},
}

// lastLossSteps take something away for good, and do what the manual says. The cluster may never be well again.
var lastLossSteps = []step{
	{name: "destroy-disk", run: destroyDisk},
	{name: "destroy-machine", run: destroyMachine},
}

func drill(w *world) bool {
	s := w.active
	if !s.canBeWell() {
		return false
	}
	s.awaitWell()
	if r := s.ask("cluster", "drill", "--recovery-key-file", s.recoveryKey, "--all"); r.exit != 0 {
		w.fail("all is well, and the drill has failed with %v", r)
	}
	return true
}

// canBeWell is false while status reports what only an operator ends, such as a copy that has failed before a failover.
func (s *site) canBeWell() bool {
	return s.w.standby == nil || !decode[status](s.w, s.run("status")).finds("replica")
}

// checkServes reads all, and writes.
func (s *site) checkServes() {
	s.checkAll()
	if b := s.w.pickBucket(anyBucket); b != nil {
		s.putUntilStored(b, pick(s.w, objectNames...))
	}
}

func (s *site) outcomeOf(st status, h *host) outcome {
	at := slices.IndexFunc(st.Survives.Machines, func(o outcome) bool { return o.Name == h.name })
	if at < 0 { // it has neither blocks nor a metaserver
		return outcome{Data: "kept", KeepsRunning: true}
	}
	return st.Survives.Machines[at]
}

func takeMachine(w *world) bool {
	s := w.active
	h := pick(w, s.hosts...)
	if len(s.hosts) == 1 || !s.canBeWell() || !s.outcomeOf(s.awaitWell(), h).KeepsRunning {
		return false
	}
	h.machine.Kill()
	w.note("%s: killed", h.name)
	defer s.avoid(h)()
	s.checkServes()
	h.start()
	s.awaitNodes()
	return true
}

// takeDisks takes any disk away. If blocks can lose more, it also takes disks that have no metaserver.
func takeDisks(w *world) bool {
	s := w.active
	if s.countDisks() == 1 || !s.canBeWell() {
		return false
	}
	first := pick(w, s.hosts...)
	taken := map[*host][]string{first: {pick(w, first.disks...)}}
	st := s.awaitWell()
	if !st.Survives.Disk.KeepsRunning {
		return false
	}
	count, most := 1, pick(w, 1, st.countSpareNodes())
	var hit, running []*host
	for _, h := range s.hosts {
		for _, disk := range h.disks {
			if _, err := os.Stat(h.path(disk, "meta")); err != nil && count < most && !slices.Contains(taken[h], disk) {
				taken[h] = append(taken[h], disk)
				count++
			}
		}
		if len(taken[h]) > 0 {
			hit = append(hit, h)
		}
	}
	killAll(hit)
	folders := map[*host][]string{}
	for _, h := range hit {
		if folders[h] = h.replaceDisks(taken[h]...); len(taken[h]) < len(h.disks) {
			running = append(running, h)
		}
	}
	startAll(running)
	defer s.avoid(slices.DeleteFunc(slices.Clone(hit), (*host).serves)...)()
	if count == 1 {
		s.checkServes()
	} else {
		s.checkAll() // writes are promised only for the loss of one
	}
	killAll(hit)
	for _, h := range hit {
		for i, disk := range taken[h] {
			h.insertDisk(disk, folders[h][i])
		}
	}
	startAll(hit)
	s.awaitNodes()
	return true
}

// acceptLoss returns the flags that a recovery may need. If the newest writes may be lost, it waits until none is new.
func (s *site) acceptLoss(o outcome) []string {
	if !o.mayLoseNewest() {
		return nil
	}
	s.awaitFollowers()
	return []string{"--accept-loss"}
}

func destroyDisk(w *world) bool {
	s := w.active
	h := pick(w, s.hosts...)
	if len(h.disks) == 1 {
		return false
	}
	promised := s.awaitWell().Survives.Disk
	if !promised.isSurvived() {
		return false
	}
	h.giveUpDisk(pick(w, h.disks...), s.acceptLoss(promised)...)
	s.checkServes()
	return true
}

// destroyMachine takes a machine without which the cluster stops, and follows docs/recover/quorum.md.
func destroyMachine(w *world) bool {
	s := w.active
	if len(s.hosts) != 2 {
		return false
	}
	h := s.hosts[0] // of two machines, the first has the voters
	promised := s.outcomeOf(s.awaitWell(), h)
	if !promised.isSurvived() || promised.KeepsRunning {
		return false
	}
	// The second machine cannot know that it has all, so it needs consent even if nothing is lost.
	flags := []string{"--accept-loss", "--lost", h.name}
	if promised.mayLoseNewest() {
		s.awaitFollowers()
	}
	h.machine.Kill()
	s.avoid(h)
	s.machine.Kill()
	s.start(flags...)
	s.checkAll()
	return true
}
