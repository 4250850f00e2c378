package memlimit

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
)

const (
	// minHeadroom is the growth of the heap between two collections below which they take noticeable CPU.
	minHeadroom = 32 << 20
	// minGCPercent and defaultGCPercent bound that growth, as GOGC does.
	minGCPercent, defaultGCPercent = 25, 100
)

// LimitGarbage keeps the heap from doubling between two collections if it consists mostly of buffers. These have no
// pointers, so more collections cost little. It does nothing if the operator has set GOGC.
var LimitGarbage = sync.OnceFunc(func() {
	if os.Getenv("GOGC") == "" {
		followHeap(defaultGCPercent)
	}
})

// followHeap adjusts the percentage, and runs again after the next collection.
func followHeap(percent int) {
	heap := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/heap:bytes"}}
	metrics.Read(heap)
	wanted := chooseGCPercent(heap[0].Value.Uint64(), heap[1].Value.Uint64())
	if wanted != percent {
		debug.SetGCPercent(wanted)
	}
	runtime.AddCleanup(new([32]byte), followHeap, wanted)
}

// chooseGCPercent lets the heap grow by as many bytes as a collection has to scan. The result changes in coarse steps,
// because each change stops all goroutines for a moment.
func chooseGCPercent(live, scanned uint64) int {
	percent := min(100*max(minHeadroom, scanned)/max(live, 1), defaultGCPercent)
	return max(int(percent)/minGCPercent, 1) * minGCPercent
}
