package cluster

import (
	"cmp"
	"context"
	"path"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/cmd/internal/report"
)

const (
	// folderLifetime is how long the diagram shows a node's folders without asking it again.
	folderLifetime = time.Minute
	// folderReaders limits the concurrent requests of one page load.
	folderReaders = 12
	// blocksFolder is the subfolder of a disk that `ashlar server` gives to its blockserver.
	blocksFolder = "blocks"
)

// folderCache remembers the data folders of nodes. Only a node knows its own, and they matter most when it no longer
// responds. It has one entry for each node that has responded.
type folderCache struct {
	mu    sync.Mutex
	nodes map[uint32]cachedFolders
}

type cachedFolders struct {
	paths []string
	asked time.Time
}

// readDisks asks a node for its disks, and remembers their folders.
func (c *folderCache) readDisks(ctx context.Context, r *web.Request, n node) ([]report.Disk, error) {
	found, err := report.ReadDisks(ctx, r.Blockservers, n.wire)
	c.mu.Lock()
	defer c.mu.Unlock()
	known := cachedFolders{paths: c.nodes[n.ID()].paths, asked: time.Now()}
	if err == nil {
		known.paths = report.FoldersOf(found)
	}
	c.nodes[n.ID()] = known
	return found, err
}

func (c *folderCache) find(n node) cachedFolders {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.nodes[n.ID()]
}

func canListDisks(r *web.Request, n node) bool {
	return r.Blockservers != nil && n.Answers && n.State != "removed"
}

// refresh asks the nodes whose folders are out of date, for at most diskWait. Others have their turn at the next update.
func (c *folderCache) refresh(r *web.Request, nodes []node) {
	ctx, cancel := context.WithTimeout(r.Context(), diskWait)
	defer cancel()
	var group errgroup.Group
	group.SetLimit(folderReaders)
	for _, n := range nodes {
		if ctx.Err() == nil && canListDisks(r, n) && time.Since(c.find(n).asked) >= folderLifetime {
			group.Go(func() error {
				_, err := c.readDisks(ctx, r, n)
				return err
			})
		}
	}
	_ = group.Wait() // The node's page shows the error.
}

// locate sets the machine and the folders of all nodes.
func (c *folderCache) locate(f *facts) {
	machines := map[uint32]*machine{}
	for _, m := range findMachines(f) {
		for _, n := range m.Nodes {
			machines[n.ID()] = m
		}
	}
	for i, n := range f.Nodes {
		m := cmp.Or(machines[n.ID()], &machine{}) // a removed node has none
		var folders []string
		for _, folder := range c.find(n).paths {
			folders = append(folders, m.nameFolder(folder))
		}
		f.Nodes[i].MachineName, f.Nodes[i].Folders = m.Name, strings.Join(folders, ", ")
	}
}

// nameFolder returns a blockserver's data folder as the operator has named it. `ashlar server` uses a subfolder of that.
func (m *machine) nameFolder(folder string) string {
	if m != nil && m.isServer && path.Base(folder) == blocksFolder {
		return path.Dir(folder)
	}
	return folder
}

// Place returns the node's folders and machine, as far as they are known.
func (n node) Place() string {
	if n.Folders == "" || n.MachineName == "" {
		return cmp.Or(n.MachineName, n.Address)
	}
	return n.Folders + " on " + n.MachineName
}
