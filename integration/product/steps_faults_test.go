//go:build scenarios

package product

import (
	"bytes"
	"cmp"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/protocol"
)

var faultSteps = []step{
	{name: "kill", weight: 1, most: 1, run: killDuringPut},
	{name: "finish-coding", weight: 1, most: 1, run: finishCoding},
	{name: "write-stripes", weight: 2, most: 2, run: writeStripes},
	{name: "lose-disk", weight: 1, most: 1, run: loseDisk},
	{name: "lose-two-disks", weight: 1, most: 1, run: loseTwoDisks},
	{name: "lose-blocks", weight: 1, most: 1, run: loseBlocks},
}

func (s *site) restart(flags ...string) {
	s.start(flags...)
	s.awaitNodes()
}

// killDuringPut kills the server while a put may be anywhere. If no response says so, the object is there or not.
func killDuringPut(w *world) bool {
	s, b, name := w.active, w.pickBucket(anyBucket), pick(w, objectNames...)
	if b == nil {
		return false
	}
	f, q := w.newPut(b, name, blockBytes)
	w.note("%s: %v, and a kill", s.name, q)
	acknowledged := make(chan bool, 1)
	go func() {
		a, err := s.send(q)
		acknowledged <- err == nil && a.Status == http.StatusOK
	}()
	for range w.IntN(8) {
		s.read(request{key: b.owner, method: "HEAD", path: b.name})
	}
	s.machine.Kill()
	isStored := <-acknowledged
	s.restart()
	if isStored || s.read(request{key: b.owner, method: "HEAD", path: b.path(name)}).Header.Get("ETag") == f.ETag {
		b.put(name, f)
	}
	s.checkAll()
	return true
}

// finishCoding makes backups of the metadata until no stripe waits for one. Then blocks rely on their stripes.
func finishCoding(w *world) bool {
	s := w.active
	b := w.pickBucket(anyBucket)
	if b == nil || !s.fitsCode() {
		return false
	}
	s.run("bucket", "set", b.name, "--code", "2+1", acceptLess)
	for range 2 {
		s.put(b, pick(w, objectNames...), blockBytes)
		s.checkChanges()
	}
	s.awaitStatus(func(st status) string {
		if st.Coding.Forming > 0 {
			s.run("cluster", "backup", "--into-blocks")
		}
		if st.Coding.Sealed == 0 {
			return fmt.Sprintf("%s has no stripe: %+v", s.name, st.Coding)
		}
		return ""
	})
	s.checkAll()
	return true
}

// writeStripes stores an object that brings its stripe.
func writeStripes(w *world) bool {
	s := w.active
	b := w.pickBucket(anyBucket)
	if b == nil || !s.fitsCode() {
		return false
	}
	s.run("bucket", "set", b.name, "--code", "2+1", acceptLess, "--code-writes", "on", "--cut", "fixed", "--block-size", "1MiB")
	s.run("resync", "pause", "code") // So a stripe can only be from the put.

	// For a moment after a restart, the gateway may avoid a node and write copies.
	w.await(func() string {
		content := s.put(b, pick(w, objectNames...), stripedBytes)
		s.checkChanges()
		r := s.run("explain", protocol.HashOf(content[:stripedBytes/2]).String())
		if len(decode[struct{ Stripes []any }](w, r).Stripes) == 0 {
			return "the put has brought no stripe: " + r.String()
		}
		return ""
	})
	s.run("resync", "resume", "code")
	return true
}

// lostFlagFor returns the flag that gives up the disks in these folders.
func (h *host) lostFlagFor(folders []string) string {
	var ids []string
	for _, folder := range folders {
		ids = append(ids, h.machine.DiskID(folder))
	}
	return "--lost=" + strings.Join(ids, ",")
}

// giveUpDisk replaces a disk while its machine is off.
func (h *host) giveUpDisk(disk string, flags ...string) {
	h.machine.Kill()
	h.lostFlag = h.lostFlagFor(h.replaceDisks(disk))
	h.start(append(flags, h.lostFlag)...)
}

// awaitCopies waits until a disk can be lost.
func (s *site) awaitCopies() {
	s.awaitStatus(func(st status) string {
		for _, f := range st.Findings {
			if f.Wrong && strings.Contains(f.What, "block") || f.Wrong && strings.Contains(f.What, "stripe") {
				return s.name + " says: " + f.What
			}
		}
		return ""
	})
}

func loseDisk(w *world) bool {
	s := pick(w, w.active, w.standby)
	if len(s.disks) < 3 {
		return false
	}
	s.awaitCopies()
	s.giveUpDisk(pick(w, s.disks...))
	s.awaitNodes()
	s.checkAll()
	s.awaitCopies()
	return true
}

// loseTwoDisks goes beyond the code and the quorum, and follows docs/recover/quorum.md. Then the disks turn up again.
func loseTwoDisks(w *world) bool {
	s := w.active
	if len(s.disks) < 3 {
		return false
	}
	s.awaitCopies()
	s.awaitFollowers()
	s.machine.Kill()
	survivor := w.IntN(len(s.disks))
	lost := s.replaceDisks(slices.Delete(slices.Clone(s.disks), survivor, survivor+1)...)
	s.restart(s.lostFlagFor(lost), "--accept-loss")
	for _, p := range w.principals {
		p.endSessions(s)
	}
	s.checkDamage()
	s.heal([]string{"--from-disk", lost[0], "--from-disk", lost[1]})
	if s.try("gc", "resume").exit == exitRefused { // a bucket has had object lock
		s.run("cluster", "last-resort", "--dir", s.path(s.disks[survivor], "meta"), "--yes")
		s.run("gc", "resume")
		s.run("cluster", "last-resort", "--dir", s.path(s.disks[survivor], "meta"), "--end")
	}
	for _, name := range bucketNames {
		if b := s.buckets[name]; b != nil {
			b.born = w.next() // replication stops at a new generation as at a new bucket
		}
	}
	w.restored[s] = true
	return true
}

// awaitFollowers waits until each metaserver has all that was acknowledged, so that any of them may be the survivor.
func (s *site) awaitFollowers() {
	acknowledged := decode[status](s.w, s.run("status")).Applied
	s.awaitStatus(func(st status) string {
		for _, m := range st.Metaservers {
			r := s.ask("status", "--stale", "--endpoints", m.Address)
			if r.exit != 0 {
				return r.String()
			}
			if own := decode[status](s.w, r); own.By != m.ID || own.Applied < acknowledged {
				return fmt.Sprintf("%s: the metaserver %s has not reached the entry %d", s.name, m.Address, acknowledged)
			}
		}
		return ""
	})
}

// loseBlocks deletes the files of a bucket's contents on all disks, and then heals the site.
func loseBlocks(w *world) bool {
	b := w.pickBucket(func(b *bucket) bool { return len(b.findOriginals()) > 0 })
	if b != nil {
		w.active.loseContents(b.findOriginals())
		w.active.heal()
	}
	return b != nil
}

// findOriginals returns the contents whose files a fault can find.
func (b *bucket) findOriginals() (contents [][]byte) {
	for _, v := range b.all {
		if content := b.w.originals[v.Content]; content != nil {
			contents = append(contents, content)
		}
	}
	return contents
}

func (s *site) loseContents(contents [][]byte) {
	killAll(s.hosts)
	for _, h := range s.hosts {
		h.deleteFiles(contents)
	}
	startAll(s.hosts)
	s.awaitNodes()
	s.run("scrub", "start")
	s.checkDamage()
}

func (h *host) deleteFiles(contents [][]byte) {
	h.w.note("%s: the files of %d contents are lost on all disks", h.name, len(contents))
	for _, disk := range h.disks {
		names := h.encryptNames(disk, contents)
		h.w.must(filepath.WalkDir(h.path(disk, "blocks"), func(path string, entry fs.DirEntry, err error) error {
			if err != nil || entry.IsDir() || strings.HasPrefix(entry.Name(), "ashlar-") {
				return err
			}
			file, err := os.ReadFile(path)
			if err == nil && (names[entry.Name()] || slices.ContainsFunc(contents, func(content []byte) bool { return bytes.Contains(file, content) })) {
				return os.Remove(path)
			}
			return err
		}))
	}
}

// encryptNames returns the names of the contents' files on a disk that shows no content; none if the disk is plain.
func (h *host) encryptNames(disk string, contents [][]byte) map[string]bool {
	folder, err := atrest.OpenFolder(atrest.Dir(h.path(disk, "blocks", "data")), atrest.Keys{Root: h.rootKey})
	if h.w.must(err); folder == nil {
		return nil
	}
	hidden, names := folder.Key().Names(), map[string]bool{}
	for _, content := range contents {
		names[hidden.Encrypt(protocol.HashOf(content)).String()] = true
	}
	return names
}

// findUnreadable returns the versions whose GET fails, as BUCKET/NAME ID. A GET never returns other bytes.
func (s *site) findUnreadable() (found []string) {
	for _, bucketName := range bucketNames {
		b := s.buckets[bucketName]
		for name, v := range b.all {
			if v.Marker {
				continue
			}
			q := located{v, b, name}.request("GET", "")
			q.key = s.keyFor(b)
			switch a, err := s.send(q); {
			case err != nil || a.Status >= 500:
				found = append(found, b.path(name)+" "+v.ID)
			case describeContent(a.Body) != v.Content:
				s.w.fail("%s: %v has got %d and %s, and the model has %s", s.name, q, a.Status, describeContent(a.Body), v.Content)
			}
		}
	}
	slices.Sort(found)
	return found
}

// damagedObject is an entry of `ashlar scrub damaged` and of `ashlar heal`.
type damagedObject struct {
	Kind, Bucket, Name string
	ID                 string `json:"version_id"`
}

// namesOf leaves out what S3 clients cannot read anyway: the trash, snapshots, and the cluster's own objects.
func namesOf(damaged []damagedObject) (names []string) {
	for _, d := range damaged {
		if slices.Contains(bucketNames, d.Bucket) && (d.Kind == "object" || d.Kind == "noncurrent version") {
			names = append(names, d.Bucket+"/"+d.Name+" "+cmp.Or(d.ID, nullID))
		}
	}
	slices.Sort(names)
	return names
}

// checkDamage waits until `scrub damaged` lists what clients cannot read. Then status and doctor must agree.
func (s *site) checkDamage() {
	var lost []string
	s.w.await(func() string {
		lost = s.findUnreadable()
		if listed := namesOf(decode[[]damagedObject](s.w, s.ask("scrub", "damaged"))); !slices.Equal(listed, lost) {
			return fmt.Sprintf("%s: scrub damaged lists %q, and clients cannot read %q", s.name, listed, lost)
		}
		return ""
	})
	s.w.note("%s: clients cannot read %q", s.name, lost)
	for _, command := range []string{"status", "doctor"} {
		r := s.try(command)
		wrongs := decode[status](s.w, r).wrongs()
		saysWell := wrongs == "" || strings.Contains(wrongs, "all can still be read") || command == "doctor" && r.exit != exitWrong
		if saysWell && len(lost) > 0 && len(s.findUnreadable()) > 0 {
			s.w.fail("%s: clients cannot read %q, and %s has the exit code %d and finds only %q", s.name, lost, command, r.exit, wrongs)
		}
	}
}

// heal tries the other site, which may lack some blocks, and then the original files.
func (s *site) heal(sources ...[]string) {
	w := s.w
	if w.oneIn(2) {
		sources = append(sources, s.fromOther(w.fullKey))
	}
	for n, description := range slices.Sorted(maps.Keys(w.originals)) {
		s.write(fmt.Sprint("originals/", n), string(w.originals[description]))
	}
	for _, source := range append(sources, []string{"--from-files", "originals"}) {
		r := s.try(append([]string{"heal"}, source...)...)
		if r.exit == 0 {
			s.checkAll()
			return
		}
		if r.exit != exitDamaged {
			w.fail("the command has failed with %v", r)
		}
		named := namesOf(decode[struct{ Damaged []damagedObject }](w, r).Damaged)
		for _, lost := range s.findUnreadable() {
			if !slices.Contains(named, lost) {
				w.fail("%s: clients cannot read %q, and heal does not name it: %v", s.name, lost, r)
			}
		}
		w.note("    %v", r)
	}
	w.fail("%s: heal has all original files, and leaves damage", s.name)
}
