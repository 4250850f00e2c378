package server

import (
	"cmp"

	"github.com/ashlar/ashlar/blockserver"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/server/gateway"
	"github.com/ashlar/ashlar/cmd/internal/server/machine"
	"github.com/ashlar/ashlar/internal/pacing/memlimit"
)

const (
	// storageShare means that the blockservers get an eighth of the process's memory, and the metaservers' caches an
	// eighth of what is left.
	storageShare = 8
	// usualBlockMemory is divided among the blockservers if the process has enough memory.
	usualBlockMemory = 1 << 30
	// hungDisks is how many blockservers can keep all their memory while the others still have enough.
	hungDisks = 2
	// usualMetaservers is the most metaservers that one machine runs for long.
	usualMetaservers = 3
	// MinMetadataCache and usualMetadataCache bound the default cache of a metaserver.
	MinMetadataCache, usualMetadataCache = 16 << 20, 64 << 20
)

// DivideMemory sets the memory limits of the machine's blockservers and metaservers, and returns the resources with
// that memory reserved. The gateway gets the rest. The shares are fixed, because a role that could borrow might take the
// memory of another role that it then waits for.
func DivideMemory(process gateway.Resources, cfg *machine.Config) gateway.Resources {
	share, disks := process.Memory/storageShare, int64(max(len(cfg.Disks), 1))
	usual := min(max(usualBlockMemory/disks, blockserver.MinMaxMemory), blockserver.DefaultMaxMemory)
	atOnce := min(disks, hungDisks+1)
	cfg.NodeMemory = min(max(share/atOnce, blockserver.MinMaxMemory), usual)
	blocks := min(max(share, atOnce*cfg.NodeMemory), disks*cfg.NodeMemory)
	cfg.BlockMemory = blockserver.NewSharedMemory(blocks)
	if blocks < disks*cfg.NodeMemory {
		process.SharedBlocks = blocks
	}

	metaservers := min(cmp.Or(int64(len(cfg.MetadataDirs)), disks), usualMetaservers)
	caches := (process.Memory - blocks - memlimit.Limit(process.Memory).Shared()) / storageShare
	cfg.MetadataCache = cmp.Or(cfg.MetadataCache, min(max(caches/metaservers, MinMetadataCache), usualMetadataCache))
	process.Reserved = blocks + metaservers*cfg.MetadataCache
	return process
}

// LimitProcess keeps this process within its memory. It must precede any server or client, because they size their
// shares when they start.
func LimitProcess(process gateway.Resources) {
	memlimit.Set(memlimit.Limit(process.Memory))
	memlimit.LimitGarbage()
	app.LimitMemory(process.MaxHeap())
}
