//go:build scenarios

package product

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"
)

// accidentSteps are mistakes of an operator. Each may be refused or not. The active site loses nothing and keeps serving.
var accidentSteps = []step{
	{name: "clone-one", weight: 2, most: 1, run: cloneOne},
	{name: "clone-all", weight: 1, most: 1, run: cloneAll},
	{name: "roll-back", weight: 1, most: 1, run: rollBackAndCheck},
	{name: "trial-restore", weight: 1, most: 1, run: restoreOnSpare},
	{name: "restore-clone", weight: 1, most: 1, run: restoreOnClone},
	{name: "run-twice", weight: 1, most: 2, run: runTwice},
	{name: "wrong-site", weight: 1, most: 2, run: runAtWrongSite},
}

// strayLifetime is how long a server that is not refused runs beside the site. No state shows that it will do no harm.
const strayLifetime = 12 * time.Second

// copyMachines returns new machines with the disks of these as they are at one moment, like snapshots of running VMs.
func (w *world) copyMachines(hosts ...*host) (clones []*host) {
	for _, h := range hosts {
		clone := w.newHost("clone", len(h.disks))
		if clone.name = h.name; h.rootKey != nil {
			clone.setRootKey(h.rootKey)
		}
		w.note("%s: its disks are copied to %s", h.name, clone.machine.Address)
		clones = append(clones, clone)
	}
	w.signal("STOP", hosts)
	for i, h := range hosts {
		for n, disk := range h.disks {
			w.copyDisk(h.path(disk), clones[i].path(clones[i].disks[n]))
		}
	}
	w.signal("CONT", hosts)
	return clones
}

func (w *world) signal(name string, hosts []*host) {
	for _, h := range hosts {
		w.must(exec.Command("sh", "-c", fmt.Sprint("kill -s ", name, " ", h.machine.PID())).Run())
	}
}

func (w *world) copyDisk(from, to string) {
	if out, err := exec.Command("cp", "-a", from+"/.", to+"/").CombinedOutput(); err != nil {
		w.fail("cp: %v: %s", err, out)
	}
}

// putNewer stores blocks of which an earlier copy of the metadata knows nothing.
func (s *site) putNewer(b *bucket) {
	for _, name := range objectNames[1:] {
		s.putUntilStored(b, name)
	}
}

// outlive uses the site while servers run that should not have been started. Then it ends them.
func (s *site) outlive(b *bucket, strays ...*host) {
	w := s.w
	s.putUntilStored(b, objectNames[0])
	end := time.Now().Add(strayLifetime)
	w.await(func() string {
		if time.Now().Before(end) && slices.ContainsFunc(strays, func(h *host) bool { return h.machine.IsRunning() }) {
			return "the other servers run"
		}
		return ""
	})
	for _, h := range strays {
		w.note("%s runs: %v; its log ends with: %s", h.machine.Address, h.machine.IsRunning(), h.logTail())
	}
	s.checkAll()
	s.putUntilStored(b, objectNames[0])
	killAll(strays)
	w.note("the other servers are gone")
	s.checkServes()
	s.awaitNodes()
}

// cut separates machines from the site until the network is healed.
func (s *site) cut(strays []*host) {
	s.w.note("the new machines do not reach %s at first", s.name)
	for _, stray := range strays {
		for _, h := range s.hosts {
			s.w.must(s.w.network.CutBoth(stray.port, h.port))
		}
	}
}

// cloneOne starts a copy of one machine of several. The operator may also try to give it a quorum.
func cloneOne(w *world) bool {
	s, b := w.active, w.pickBucket(anyBucket)
	if b == nil || len(s.hosts) == 1 {
		return false
	}
	clone := w.copyMachines(pick(w, s.hosts...))[0]
	s.putNewer(b)
	var others []string
	for _, h := range s.hosts {
		if h.name != clone.name {
			others = append(others, h.name)
		}
	}
	clone.launch(pick(w, nil, nil, []string{"--lost", strings.Join(others, ","), "--accept-loss"})...)
	s.outlive(b, clone)
	return true
}

// cloneAll starts copies of all machines, as docs/recover/machine.md says for a move. They may begin in a network of
// their own and meet the site later, while the operator deletes their objects.
func cloneAll(w *world) bool {
	s, b := w.active, w.pickBucket(anyBucket)
	if b == nil {
		return false
	}
	isApart := w.oneIn(3) && w.network != nil
	clones := w.copyMachines(s.hosts...)
	if s.putNewer(b); isApart {
		s.cut(clones)
	}
	var flags []string
	for _, clone := range clones {
		if len(clones) > 1 {
			flags = append(flags, "--join", clone.machine.Address)
		}
	}
	for _, clone := range clones {
		clone.launch(flags...)
	}
	if isApart {
		for _, clone := range clones {
			clone.await()
		}
		w.must(w.network.Heal())
		clones[0].deleteAll(s)
	}
	s.outlive(b, clones...)
	return true
}

// deleteAll tries to delete the objects of a site at its clone, which may stop at any moment.
func (h *host) deleteAll(original *site) {
	h.w.note("%s: all objects are deleted", h.machine.Address)
	ctx, cancel := context.WithTimeout(h.w.t.Context(), strayLifetime)
	defer cancel()
	for _, b := range original.buckets {
		for name, v := range b.all {
			_, _ = h.sendWithin(ctx, located{v, b, name}.request("DELETE", ""))
		}
	}
	_ = h.command(ctx, "gc", "run").Run()
}

// restoreOnClone follows docs/recover/restore.md on a copy of a machine.
func restoreOnClone(w *world) bool {
	s, b := w.active, w.pickBucket(anyBucket)
	if b == nil {
		return false
	}
	flags, clone := s.backUp(), w.copyMachines(pick(w, s.hosts...))[0]
	s.putNewer(b)
	for _, disk := range clone.disks {
		w.must(os.RemoveAll(clone.path(disk, "meta")))
	}
	clone.launch(flags...)
	s.outlive(b, clone)
	return true
}

// restoreOnSpare tries a backup out on an empty machine, which may meet the site only when it leads.
func restoreOnSpare(w *world) bool {
	s, b := w.active, w.pickBucket(anyBucket)
	if b == nil || w.network == nil {
		return false
	}
	spare, flags := w.newHost("spare", 1), s.backUp()
	s.putNewer(b)
	isApart := w.oneIn(2)
	if isApart {
		s.cut([]*host{spare})
	}
	w.note("%s: ashlar metaserver %s", spare.name, strings.Join(flags, " "))
	spare.machine.LaunchRole("metaserver", append(flags, "--dir", spare.path(spare.disks[0], "meta"), "--listen", spare.machine.Address)...)
	if isApart {
		spare.awaitLeader()
		w.must(w.network.Heal())
	}
	s.outlive(b, spare)
	return true
}

// awaitLeader waits until the metaserver of a spare machine leads.
func (h *host) awaitLeader() {
	h.w.await(func() string {
		if !strings.Contains(h.machine.Log(), "leads") {
			return "the restored metaserver does not lead: " + h.logTail()
		}
		return ""
	})
}

// backUp makes a backup file, and returns the flags that restore it.
func (s *site) backUp() []string {
	file := s.path(fmt.Sprint("backup", s.w.next()))
	s.run("cluster", "backup", file)
	var generation int
	_, err := fmt.Sscanf(decode[struct{ Version string }](s.w, s.run("status")).Version, "%d.", &generation)
	s.w.must(err)
	return []string{"--restore-from", file, "--restore-generation", fmt.Sprint(generation + 1), "--recovery-key-file", s.recoveryKey}
}

// rollBack sets one machine of several back to a snapshot, or one disk of a single machine.
func rollBack(w *world) bool {
	s, b := w.active, w.pickBucket(anyBucket)
	if b == nil || !s.fitsCode() || !s.canBeWell() {
		return false
	}
	h := pick(w, s.hosts...)
	old := w.copyMachines(h)[0]
	s.putNewer(b)
	st, disks := s.awaitWell(), h.disks
	promised := s.outcomeOf(st, h)
	if len(s.hosts) == 1 {
		promised, disks = st.Survives.Disk, []string{pick(w, disks...)}
	}
	if !promised.KeepsRunning {
		w.note("%s: cannot be spared, and stays as it is", h.name)
		return true
	}
	s.awaitFollowers()
	h.machine.Kill()
	h.replaceDisks(disks...)
	for _, disk := range disks {
		w.note("%s: %s is set back to its copy", h.name, disk)
		w.copyDisk(old.path(old.disks[slices.Index(h.disks, disk)]), h.path(disk))
	}
	h.start()
	return true
}

func rollBackAndCheck(w *world) bool {
	if !rollBack(w) {
		return false
	}
	w.active.checkServes()
	w.active.awaitNodes()
	return true
}

// expectRefusal starts a server that must end by itself.
func (h *host) expectRefusal(why string, flags ...string) {
	if h.launch(flags...); h.awaitOutcome() || h.machine.IsRunning() {
		h.w.fail("the server runs, although %s: %s", why, h.logTail())
	}
	h.w.note("    %s", h.logTail())
}

// runTwice repeats a command that has done its work.
func runTwice(w *world) bool {
	s := w.active
	switch {
	case s.lostFlag != "":
		s.machine.Stop()
		s.restart(s.lostFlag, "--accept-loss")
		s.lostFlag = ""
	case w.rejoin != "" && w.oneIn(2):
		w.note("    %v", s.try("replicate", "promote", "--all"))
	default:
		second := w.newHost("second", 0)
		if second.name, second.disks = s.host.name, s.disks; s.rootKey != nil {
			second.setRootKey(s.rootKey)
		}
		for _, disk := range s.disks {
			w.must(os.Symlink(s.path(disk), second.path(disk)))
		}
		second.expectRefusal("its disks are in use")
	}
	s.checkServes()
	return true
}

// runAtWrongSite types a command at the active site that was meant for the standby.
func runAtWrongSite(w *world) bool {
	s := w.active
	switch w.IntN(4) {
	case 0:
		w.note("    %v", s.try("replicate", "promote", "--all"))
	case 1:
		flags := w.standby.backUp()
		s.machine.Stop()
		s.expectRefusal("the backup is of another cluster", flags...)
		s.restart()
	default:
		// A run fills a bucket that is missing or empty here, which loses nothing.
		for _, name := range bucketNames {
			if w.standby.buckets[name] != nil && (s.buckets[name] == nil || len(s.buckets[name].currents()) == 0) {
				return false
			}
		}
		w.note("    %v", s.try(slices.Concat([]string{"replicate", "--purge"}, s.fromOther(w.fullKey))...))
	}
	s.checkServes()
	return true
}
