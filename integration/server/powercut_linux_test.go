//go:build scenarios

package server

import (
	"crypto/sha256"
	"encoding/binary"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/machines"
	"github.com/ashlar/ashlar/integration/wait"
)

var powerCuts = flag.Int("powercut.cuts", 2, "how often TestPowerCut cuts the power of each store")

// cutSizes are inline, in the journal, one block, two blocks, and a whole stripe.
var cutSizes = []int{1 << 10, 16 << 10, 16 << 10, 70 << 10, 300 << 10, 5 << 20, 17 << 20}

// cutWriter replaces and deletes a few objects of its own, one request at a time.
type cutWriter struct {
	prefix string
	random *rand.Rand
	// allowed has each object's acknowledged digest, and that of an unanswered request. Zero means absent.
	allowed [4][][sha256.Size]byte
}

func (w *cutWriter) change(t *testing.T, gateway *s3test.Client) error {
	n := w.random.IntN(len(w.allowed))
	q := s3test.Request{Method: http.MethodDelete, Path: fmt.Sprint(w.prefix, n)}
	var digest [sha256.Size]byte
	if w.random.IntN(5) > 0 {
		q.Method = http.MethodPut
		q.Body = make([]byte, cutSizes[w.random.IntN(len(cutSizes))])
		for at := 0; at < len(q.Body); at += 8 {
			binary.LittleEndian.PutUint64(q.Body[at:], w.random.Uint64())
		}
		digest = sha256.Sum256(q.Body)
	}
	w.allowed[n] = append(w.allowed[n], digest)
	a, err := gateway.Do(t.Context(), q)
	if err != nil {
		return err
	}
	if a.Status >= http.StatusMultipleChoices {
		return fmt.Errorf("%s %s: %d %s", q.Method, q.Path, a.Status, a.Body)
	}
	w.allowed[n] = [][sha256.Size]byte{digest}
	return nil
}

func (w *cutWriter) verify(t *testing.T, gateway *s3test.Client) {
	for n, allowed := range w.allowed {
		a, err := gateway.Do(t.Context(), s3test.Request{Method: http.MethodGet, Path: fmt.Sprint(w.prefix, n)})
		must(t, err)
		var digest [sha256.Size]byte
		if a.Status != http.StatusNotFound {
			digest = sha256.Sum256(a.Body)
		}
		if !slices.Contains(allowed, digest) {
			t.Fatalf("%s%d is not as it was acknowledged: %d %s, %d bytes", w.prefix, n, a.Status, a.Code(), len(a.Body))
		}
		w.allowed[n] = [][sha256.Size]byte{digest}
	}
}

// TestPowerCut makes all disks of a busy server lose what was not synced. The same store goes through all cuts, in turn
// with many clients and with a lone one.
func TestPowerCut(t *testing.T) {
	needMachines(t)
	if err := machines.MissingDrives(); err != nil {
		t.Skip(err)
	}
	t.Run("one disk", powerCut{disks: 1}.run)
	t.Run("one encrypted disk", powerCut{disks: 1, isEncrypted: true}.run)
	t.Run("direct writes on ext4", powerCut{disks: 3, awaitsDirect: true}.run)
	t.Run("direct writes on XFS", powerCut{disks: 3, awaitsDirect: true, isXFS: true}.run)
	t.Run("coded", powerCut{disks: 6, code: "4+2"}.run)
	t.Run("coded and encrypted", powerCut{disks: 6, code: "4+2", isEncrypted: true}.run)
	t.Run("upgrade", powerCut{disks: 1, upgrades: true}.run)
	t.Run("upgrade, encrypted", powerCut{disks: 1, upgrades: true, isEncrypted: true}.run)
	t.Run("upgrade, overlay", powerCut{disks: 1, upgrades: true, hasOverlay: true}.run)
	t.Run("upgrade, overlay, encrypted", powerCut{disks: 1, upgrades: true, hasOverlay: true, isEncrypted: true}.run)
}

// powerCut describes a store whose power is cut.
type powerCut struct {
	disks       int
	code        string
	isEncrypted bool
	// upgrades makes every third start one of the last release, from the first on. The upgrade is finalized before the last cut.
	upgrades bool
	// hasOverlay puts an overlay file system on each disk. As on ZFS and btrfs, the journal then has no content.
	hasOverlay bool
	isXFS      bool
	// awaitsDirect delays each cut until the server has written past the page cache.
	awaitsDirect bool
}

// leastUpgradeCuts is enough to upgrade, go back, upgrade again and finalize.
const leastUpgradeCuts = 5

// mountOverlay covers the empty folder "lower" of a drive with an overlay that stores everything on that drive.
func mountOverlay(t *testing.T, dir string) {
	for _, name := range []string{"lower", "upper", "work"} {
		must(t, os.MkdirAll(filepath.Join(dir, name), 0o700))
	}
	// The options are relative, because a comma in the path would begin another option.
	mount := exec.Command("mount", "-t", "overlay", "-o", "lowerdir=lower,upperdir=upper,workdir=work", "overlay", "lower")
	mount.Dir = dir
	if out, err := mount.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}

// folderOn returns the server's folder on a drive.
func (p powerCut) folderOn(d *machines.Drive) string {
	if p.hasOverlay {
		return filepath.Join(d.Dir, "lower")
	}
	return d.Dir
}

func (p powerCut) remount(t *testing.T, d *machines.Drive) {
	if p.hasOverlay {
		must(t, syscall.Unmount(p.folderOn(d), 0))
	}
	must(t, d.Unmount())
	must(t, d.Mount())
	if p.hasOverlay {
		mountOverlay(t, d.Dir)
	}
}

// awaitDirectWrites returns how many bytes have bypassed the page cache since the server's start, once there are some.
func awaitDirectWrites(t *testing.T, m *Machine, firstFolder string) (sum int) {
	awaitStatus(m, "blocks are written directly", func(s status) bool {
		for _, node := range s.Blockservers {
			sum += readCounter(t, filepath.Join(firstFolder, "login.pem"), node.Address, "ashlar_blockserver_disk_direct_written_bytes_total")
		}
		return sum > 0
	})
	return sum
}

func (p powerCut) run(t *testing.T) {
	line := []string{"--buckets", "docs"}
	cuts, first := *powerCuts, ashlar
	if p.upgrades {
		line = append(line, "--log-level", "debug") // Only the log shows a replay.
		cuts = max(cuts, leastUpgradeCuts)
		first = cluster.BuildReleased(t, t.Context(), cluster.LastRelease)
	}
	if p.code != "" {
		line = append(line, "--code", p.code)
	}
	var drives []*machines.Drive
	makeDrive := machines.NewQuickDrive
	if p.isXFS {
		if _, err := exec.LookPath("mkfs.xfs"); err != nil {
			t.Skip(err)
		}
		makeDrive = machines.NewXFSDrive
	}
	for range p.disks {
		d, err := makeDrive(filepath.Join(t.TempDir(), "disk"), 2<<30)
		must(t, err)
		t.Cleanup(func() { _ = d.Close() })
		if p.hasOverlay {
			mountOverlay(t, d.Dir)
		}
		drives = append(drives, d)
		line = append(line, p.folderOn(d))
	}
	m := NewMachine(t, first, nil)
	if p.isEncrypted {
		line = append(line, "--root-key-file", newRootKey(m))
	}
	started := m.Start(line...)
	if p.upgrades {
		makeRecoveryKey(m)
	}
	gateway, random := m.S3(started, started.Key()), chance.New(t)
	writers := make([]*cutWriter, 6)
	for i := range writers {
		writers[i] = &cutWriter{prefix: fmt.Sprintf("/docs/%d-", i), random: rand.New(rand.NewPCG(random.Uint64(), 0))}
		for n := range writers[i].allowed {
			writers[i].allowed[n] = make([][sha256.Size]byte, 1)
		}
	}
	var acknowledged atomic.Int64
	wasReplayed := false
	for cut := range cuts {
		if p.upgrades && cut == cuts-1 {
			awaitUpgrade(m, "pending")
			m.AwaitSuccess("cluster", "upgrade", "finalize")
		}
		if p.upgrades && cut%3 == 1 {
			m.Run("cluster", "backup", fmt.Sprint("backup", cut)) // Otherwise so few rows may never reach a table file.
		}
		active := writers
		if cut%2 == 1 {
			active = writers[:1]
		}
		enough := acknowledged.Load() + int64(len(active)*(3+random.IntN(4)))
		failures := make(chan error, len(active))
		var writing sync.WaitGroup
		for _, w := range active {
			writing.Go(func() {
				err := w.change(t, gateway)
				for ; err == nil; err = w.change(t, gateway) {
					acknowledged.Add(1)
				}
				failures <- err
			})
		}
		wait.Until(t, "changes are acknowledged", func() bool { return acknowledged.Load() >= enough || len(failures) > 0 })
		if p.awaitsDirect && len(failures) == 0 {
			t.Logf("%d bytes were written directly before cut %d", awaitDirectWrites(t, m, drives[0].Dir), cut)
		}
		if len(failures) > 0 {
			t.Fatalf("before cut %d: %v", cut, <-failures)
		}
		must(t, syscall.Kill(m.PID(), syscall.SIGSTOP))
		for _, d := range drives {
			must(t, d.Die())
		}
		m.Kill()
		writing.Wait()
		for _, d := range drives {
			p.remount(t, d)
		}
		m.SetBinary(ashlar)
		goesBack := p.upgrades && cut%3 == 2 && cut < cuts-2
		if goesBack {
			m.SetBinary(first)
		}
		gateway = m.S3(m.Start(line...), started.Key())
		if goesBack && strings.Contains(m.Log(), "journal replayed") {
			wasReplayed = true
		}
		for _, w := range writers {
			w.verify(t, gateway)
		}
	}
	if p.upgrades && !wasReplayed {
		t.Error("the last release must replay a journal of this one")
	}
	t.Logf("%d changes were acknowledged through %d cuts\n%s%s", acknowledged.Load(), cuts, m.AwaitSuccess("verify", "--read"), m.Run("status"))
}
