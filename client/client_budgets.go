package client

import (
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/ashlar/ashlar/client/internal/blocks"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// budgetPerDisk keeps a disk busy while earlier blocks wait for their syncs. Blocks go to random disks, so with
	// shorter queues some disks are always idle.
	budgetPerDisk = 4 * protocol.NewClusterBlockSize
	// budgetPerCore is for the block that a core hashes and compresses.
	budgetPerCore = protocol.NewClusterBlockSize
	// leastBlocksAtOnce is the lowest result of Client.blocksAtOnce.
	leastBlocksAtOnce = 32
)

// budgets are the sizes of a client's memory budgets, in bytes.
type budgets struct {
	// puts is less than mostForPuts while the link cannot carry that much. Further blocks would only wait in memory, in
	// front of other puts.
	puts, mostForPuts int64
	// readAhead is smaller, because reads wait for no sync.
	readAhead int64
}

func sizeBudgets(cfg *Config, cores int, capacity blocks.Capacity) budgets {
	fit := func(forDisks int64) int64 {
		return max(cfg.MemoryBudget, min(int64(cores)*budgetPerCore+forDisks, cfg.MaxMemoryBudget))
	}
	forDisks := capacity.Disks * budgetPerDisk
	return budgets{puts: fit(min(forDisks, capacity.Link)), mostForPuts: fit(forDisks), readAhead: max(cfg.MemoryBudget, fit(forDisks)/2)}
}

// currentBudgets holds the sizes that are in effect.
type currentBudgets struct {
	resizing sync.Mutex
	sizes    atomic.Pointer[budgets]
}

// resizeBudgets makes the memory budgets follow the cluster and the link.
func (c *Client) resizeBudgets() {
	c.budgets.resizing.Lock()
	defer c.budgets.resizing.Unlock()
	next := sizeBudgets(&c.cfg, runtime.GOMAXPROCS(0), c.fleet.Capacity())
	if before := c.budgets.sizes.Load(); before != nil && *before == next {
		return
	}
	c.budgets.sizes.Store(&next)
	c.putBudget.SetTotal(next.puts)
	c.fleet.SetStragglerBytes(next.puts / 2)
	c.stripeMemory.setMaxSending(next.puts)
	c.getBudget.setLimit(next.readAhead)
}

// MemoryGrowth returns how many bytes puts and read-ahead may now use beyond Config.MemoryBudget. Both are 0 without
// Config.MaxMemoryBudget.
func (c *Client) MemoryGrowth() (puts, readAhead int64) {
	sizes := c.budgets.sizes.Load()
	return sizes.mostForPuts - c.cfg.MemoryBudget, sizes.readAhead - c.cfg.MemoryBudget
}

// blocksAtOnce returns how many blocks of a known list one call works on at once. They still wait for the memory budget.
func (c *Client) blocksAtOnce() int {
	return int(max(c.budgets.sizes.Load().mostForPuts/protocol.NewClusterBlockSize, leastBlocksAtOnce))
}
