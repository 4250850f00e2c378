package serve

import (
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/server/gateway"
	"github.com/ashlar/ashlar/internal/pacing/memlimit"
)

// limitProcess keeps this process within its memory. It must precede any server or client, because they size their
// shares when they start.
func limitProcess(process gateway.Resources) {
	memlimit.Set(memlimit.Limit(process.Memory))
	memlimit.LimitGarbage()
	app.LimitMemory(process.MaxHeap())
}
