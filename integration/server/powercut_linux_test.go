package server

import (
	"crypto/sha256"
	"encoding/binary"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/chance"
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
	t.Run("one disk", func(t *testing.T) { cutPower(t, 1, false) })
	t.Run("one encrypted disk", func(t *testing.T) { cutPower(t, 1, true) })
	t.Run("coded", func(t *testing.T) { cutPower(t, 6, false, "--code", "4+2") })
	t.Run("coded and encrypted", func(t *testing.T) { cutPower(t, 6, true, "--code", "4+2") })
}

func cutPower(t *testing.T, disks int, isEncrypted bool, flags ...string) {
	line := append([]string{"--buckets", "docs"}, flags...)
	var drives []*machines.Drive
	for range disks {
		d, err := machines.NewQuickDrive(filepath.Join(t.TempDir(), "disk"), 2<<30)
		must(t, err)
		t.Cleanup(func() { _ = d.Close() })
		drives = append(drives, d)
		line = append(line, d.Dir)
	}
	m := NewMachine(t, ashlar, nil)
	if isEncrypted {
		line = append(line, "--root-key-file", newRootKey(m))
	}
	started := m.Start(line...)
	gateway, random := m.S3(started, started.Key()), chance.New(t)
	writers := make([]*cutWriter, 6)
	for i := range writers {
		writers[i] = &cutWriter{prefix: fmt.Sprintf("/docs/%d-", i), random: rand.New(rand.NewPCG(random.Uint64(), 0))}
		for n := range writers[i].allowed {
			writers[i].allowed[n] = make([][sha256.Size]byte, 1)
		}
	}
	var acknowledged atomic.Int64
	for cut := range *powerCuts {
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
			must(t, d.Unmount())
			must(t, d.Mount())
		}
		gateway = m.S3(m.Start(line...), started.Key())
		for _, w := range writers {
			w.verify(t, gateway)
		}
	}
	t.Logf("%d changes were acknowledged through %d cuts\n%s%s", acknowledged.Load(), *powerCuts, m.AwaitSuccess("verify", "--read"), m.Run("status"))
}
