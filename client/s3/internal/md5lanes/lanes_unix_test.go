//go:build unix

package md5lanes

import (
	"crypto/md5"
	"fmt"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"
)

func measureCPU(b *testing.B, work func()) time.Duration {
	var before, after syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &before); err != nil {
		b.Fatal(err)
	}
	work()
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &after); err != nil {
		b.Fatal(err)
	}
	return time.Duration(after.Utime.Nano() + after.Stime.Nano() - before.Utime.Nano() - before.Stime.Nano())
}

// BenchmarkStreams reports the CPU time for concurrent streams of 8 MiB, and its ratio to that of crypto/md5. The time
// includes the copy into the queue, which crypto/md5 is spared.
func BenchmarkStreams(b *testing.B) {
	content := source()[:8<<20]
	for _, count := range []int{1, 2, 4, 8, 10, 16} {
		b.Run(fmt.Sprint(count), func(b *testing.B) {
			l := New(32<<20, quiet)
			var lanes, plain time.Duration
			for b.Loop() {
				plain += measureCPU(b, func() { md5.Sum(content) })
				lanes += measureCPU(b, func() {
					var all sync.WaitGroup
					for range count {
						all.Go(func() {
							s := l.NewStream(-1)
							for part := range slices.Chunk(content, 64<<10) {
								_, _ = s.Write(part)
							}
							s.Sum()
						})
					}
					all.Wait()
				})
			}
			b.ReportMetric(lanes.Seconds()/float64(b.N*count)/float64(len(content))*1e9, "CPU-s/GB")
			b.ReportMetric(lanes.Seconds()/plain.Seconds()/float64(count), "x-crypto/md5")
		})
	}
}
