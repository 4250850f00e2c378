//go:build scenarios

package miniomove

import (
	"flag"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/minio/miniofolder/miniotest"
)

var (
	measuredObjects = flag.Int("objects", 200_000, "the number of objects in TestUnmovedNamesBesideMinIO")
	measuredDrives  = flag.Int("drives", 4, "the number of MinIO's drives in the measurements")
	measuredMiB     = flag.Int("mib", 2048, "the MiB of objects in TestCPUOfTheMove")
)

// nameNumber puts half of the objects into one folder, and the others into folders of 100.
func nameNumber(i int) string {
	if i%2 == 0 {
		return fmt.Sprintf("files/flat/%08d", i)
	}
	return fmt.Sprintf("files/tree/%03d/%02d/%08d", i/20_000, i/200%100, i)
}

func newMeasuredWorld(t *testing.T, objects int, size func(i int) int) *world {
	tier.Need(t, tier.Release)
	w := newEmptyWorld(t, miniotest.Config{Program: miniotest.Releases(t)[0], Drives: *measuredDrives})
	w.minio.Do(http.MethodPut, "files", nil)
	var writers sync.WaitGroup
	for first := range parallelPuts {
		writers.Go(func() {
			for i := first; i < objects; i += parallelPuts {
				w.minio.Do(http.MethodPut, nameNumber(i), noise(size(i)))
			}
		})
	}
	writers.Wait()
	w.minio.Stop()
	return w
}

// TestUnmovedNamesBesideMinIO reports the time to the first GET, and that of requests for names that have not moved. The aims
// are 10 seconds, and twice MinIO's time. Run it alone.
func TestUnmovedNamesBesideMinIO(t *testing.T) {
	const rounds, reads, large = 5, 200, 16 << 20
	objects := *measuredObjects
	w := newMeasuredWorld(t, objects, func(i int) int {
		if i == 0 {
			return large
		}
		return 1000
	})
	twin := w.startTwin(miniotest.Config{}, "files")
	w.Env = append(w.Env, "ASHLAR_MINIO_MOVE=pause")
	first := w.measureFirstGET(nameNumber(objects - 1))
	t.Logf("%d objects on %d drives: the first GET has succeeded after %.1f s and %.1f s of CPU", objects, *measuredDrives, first.Seconds(), w.readCPU())
	wait.Within(t, t.Context(), "the objects are counted", func() bool { return w.readProgress().State == paused })

	repeat := func(count int, draw func() request) func() []request {
		return func() (requests []request) {
			for range count {
				requests = append(requests, draw())
			}
			return requests
		}
	}
	drawName := func() string { return nameNumber(1 + w.random.IntN(objects-1)) }
	list := func(query ...string) func() []request {
		return repeat(1, func() request { return read("files", query...) })
	}
	sides := [2]side{{Client: s3test.Client{Endpoint: w.endpoint, Key: rootKey}}, {Client: s3test.Client{Endpoint: twin.URL, Key: rootKey}}}
	t.Log("| requests | Ashlar, s | MinIO, s | ratio |")
	for _, job := range []struct {
		name string
		draw func() []request
	}{
		{"200 GETs of 1 kB", repeat(reads, func() request { return read(drawName()) })},
		{"200 HEADs", repeat(reads, func() request { return request{method: http.MethodHead, path: drawName()} })},
		{"4 GETs of 16 MiB", repeat(4, func() request { return read(nameNumber(0)) })},
		{"200 ranges of 4 KiB", repeat(reads, func() request {
			first := w.random.IntN(large - 4096)
			return read(nameNumber(0)).with(fmt.Sprintf("Range: bytes=%d-%d", first, first+4095))
		})},
		{"20 listings of a small folder", repeat(20, func() request {
			name := strings.TrimPrefix(nameNumber(w.random.IntN(objects/2)*2+1), "files/")
			return read("files", "list-type=2", "delimiter=/", "prefix="+name[:strings.LastIndex(name, "/")+1])
		})},
		{"a listing of the top folders", list("list-type=2", "delimiter=/")},
		{"a listing of 50 names in the large folder", list("list-type=2", "prefix=flat/000001")},
		{"a listing of the large folder", list("list-type=2", "delimiter=/", "prefix=flat/")},
		{"a listing of all small folders", list("list-type=2", "prefix=tree/")},
	} {
		var seconds [2][]float64
		for round := range rounds {
			requests := job.draw()
			for turn := range sides {
				i := (round + turn) % len(sides)
				seconds[i] = append(seconds[i], measureRequests(t, &sides[i], requests))
			}
		}
		ours, theirs := slices.Sorted(slices.Values(seconds[0]))[rounds/2], slices.Sorted(slices.Values(seconds[1]))[rounds/2]
		t.Logf("| %s | %.3f | %.3f | %.1f | from %.3f and %.3f", job.name, ours, theirs, ours/theirs, seconds[0], seconds[1])
	}
	if p := w.readProgress(); p.Versions > 0 || p.TotalVersions != objects {
		t.Errorf("no object may have moved: %s", p.text)
	}
}

func (w *world) measureFirstGET(path string) time.Duration {
	addresses, err := cluster.FreeAddresses(1)
	must(w.t, err)
	w.endpoint = "http://" + addresses[0]
	c := s3test.Client{Endpoint: w.endpoint, Key: rootKey}
	began := time.Now()
	w.launch(append([]string{"--address", addresses[0]}, w.minio.Folders...)...)
	wait.Until(w.t, "a GET succeeds", func() bool {
		got, err := c.Do(w.t.Context(), s3test.Request{Method: http.MethodGet, Path: "/" + path})
		return err == nil && got.Status == http.StatusOK
	})
	return time.Since(began)
}

// measureRequests returns the seconds that the server has taken for all pages, without the time to parse them.
func measureRequests(t *testing.T, s *side, requests []request) (seconds float64) {
	for _, r := range requests {
		for q := s.prepare(r); ; {
			began := time.Now()
			got, err := s.Do(t.Context(), q)
			seconds += time.Since(began).Seconds()
			must(t, err)
			if got.Status >= http.StatusMultipleChoices {
				t.Fatalf("%v at %s: %d %s", r, s.Endpoint, got.Status, got.Body)
			}
			if !r.isListing() || !strings.Contains(string(got.Body), "<IsTruncated>true") {
				break
			}
			turnPage(q.Query, parseElement(got.Body))
		}
	}
	return seconds
}

// readCPU returns the server's seconds in user and kernel mode.
func (w *world) readCPU() (seconds float64) {
	const firstTime, ticksPerSecond = 11, 100
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", w.PID()))
	must(w.t, err)
	_, afterName, _ := strings.Cut(string(text), ") ")
	for _, field := range strings.Fields(afterName)[firstTime:][:2] {
		ticks, err := strconv.Atoi(field)
		must(w.t, err)
		seconds += float64(ticks) / ticksPerSecond
	}
	return seconds
}

// TestCPUOfTheMove reports the server's CPU time from its start to the end of the move, and that of `ashlar minio free`.
func TestCPUOfTheMove(t *testing.T) {
	for _, sizes := range [][2]int{{32 << 20, 32 << 20}, {50 << 10, 500 << 10}} {
		t.Run(fmt.Sprint(sizes[0]>>10, "-", sizes[1]>>10, "KiB"), func(t *testing.T) {
			const steps = 10
			mean := (sizes[0] + sizes[1]) / 2
			objects := *measuredMiB << 20 / mean
			w := newMeasuredWorld(t, objects, func(i int) int { return sizes[0] + i%(steps+1)*(sizes[1]-sizes[0])/steps })
			gigabytes := float64(objects*mean) / 1e9
			w.start(w.minio.Folders...)
			atStart := w.readCPU()
			wait.Within(t, t.Context(), "the move ends", func() bool { return w.readProgress().State == ended })
			t.Logf("%d objects on %d drives: the start takes %.1f s of CPU, and the move %.1f s/GB", objects, *measuredDrives, atStart, (w.readCPU()-atStart)/gigabytes)

			w.awaitRedundancy()
			atStart = w.readCPU()
			free := w.Command(w.freeLine("--yes")...)
			must(t, free.Run())
			own := free.ProcessState.UserTime() + free.ProcessState.SystemTime()
			t.Logf("verifying and freeing takes %.1f s/GB", (own.Seconds()+w.readCPU()-atStart)/gigabytes)
		})
	}
}
