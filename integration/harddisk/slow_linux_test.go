//go:build scenarios

package harddisk

import (
	"bytes"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/wait"
)

// TestOneSlowDisk delays each request to one of six disks, which also has a metaserver, by 0.8 s. It judges the bytes
// that reach the disk, and prints the latencies.
func TestOneSlowDisk(t *testing.T) {
	const count, size = 15, 4 << 20
	for name, flags := range map[string][]string{"copies": nil, "4+2": {"--code", "4+2"}} {
		t.Run(name, func(t *testing.T) {
			b, content := startServer(t, 6, append(flags, "--backup-every", "0")...), randomBytes(t, size+2*count)
			b.Run("cluster", "set", "--block-size", "1MiB") // so that most objects have a block on the slow disk
			slow := b.disks[0]
			b.Run("scrub", "pause")
			put := func(i int) { b.request(http.MethodPut, strconv.Itoa(i), content[i:][:size]) }
			get := func(i int) {
				if !bytes.Equal(b.request(http.MethodGet, strconv.Itoa(i), nil), content[i:][:size]) {
					t.Fatalf("object %d has changed", i)
				}
			}
			measure := func(first int, request func(int)) (median time.Duration, counts Counts) {
				before, times := slow.Counts(), make([]time.Duration, count)
				for i := range times {
					begun := time.Now()
					request(first + i)
					times[i] = time.Since(begun)
				}
				slices.Sort(times)
				return times[count/2], slow.Counts().Since(before)
			}
			isNamed := func() bool {
				out, _ := b.Try("doctor")
				return strings.Contains(out, `has a slow disk: "`+slow.Dir)
			}
			cool := func(disks []*Disk) {
				for _, d := range disks {
					d.SetSlowness(0)
					d.DropContent()
					d.SetSlowness(1)
				}
			}

			cool(b.disks)
			usualPut, _ := measure(0, put)
			cool(b.disks)
			usualGet, _ := measure(0, get)
			cool(b.disks[:1])
			slow.SetDelay(800 * time.Millisecond)
			begun := time.Now()
			for i := range count {
				read := slow.Counts().ReadBytes
				if get(i); slow.Counts().ReadBytes-read >= size/8 {
					break
				}
			}
			wait.Until(t, "doctor names the disk", isNamed)
			t.Logf("named after %v", time.Since(begun).Round(time.Second))
			cool(b.disks[1:])
			slowGet, ofGets := measure(0, get)
			slowPut, ofPuts := measure(count, put)
			t.Logf("median GET %v, then %v; median PUT %v, then %v", usualGet, slowGet, usualPut, slowPut)
			// Each disk has a sixth of the blocks, and gets at least a quarter of the written bytes.
			if t.Logf("%d bytes read, %d written", ofGets.ReadBytes, ofPuts.WrittenBytes); ofGets.ReadBytes > count*size/12 || ofPuts.WrittenBytes > count*size/8 {
				t.Error("the slow disk is still used")
			}
			slow.SetDelay(0)
			wait.Until(t, "the disk is quick again", func() bool { return !isNamed() })
			measure(count, get)
		})
	}
}
