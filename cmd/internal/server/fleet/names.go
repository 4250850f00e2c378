package fleet

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/internal/network/hostport"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// foldersTimeout is short, because listings also work without the folders.
	foldersTimeout = 2 * time.Second
	// maxFolderRequests bounds the blockservers that are asked at once.
	maxFolderRequests = 32
)

// Folders has the data folders of nodes, by their numbers. Only a node itself knows them.
type Folders map[uint32][]string

// Complete asks those nodes for their folders that respond to the leader, and that f lacks. It ignores failures.
func (f Folders) Complete(ctx context.Context, a *app.App, nodes ...report.Node) Folders {
	asked := slices.DeleteFunc(slices.Clone(nodes), func(n report.Node) bool { return !n.Answers || n.State == "removed" || f[n.Node] != nil })
	if len(asked) == 0 {
		return f
	}
	ctx, cancel := context.WithTimeout(ctx, foldersTimeout)
	defer cancel()
	found := make([][]string, len(asked))
	_ = WithClient(ctx, a, func(ctx context.Context, c Client) error {
		var group errgroup.Group
		group.SetLimit(maxFolderRequests)
		for i, n := range asked {
			group.Go(func() (err error) {
				found[i], err = c.ListFolders(ctx, &pb.BlockNode{Node: n.Node, Address: n.Address})
				return err
			})
		}
		return group.Wait()
	})
	for i, n := range asked {
		f[n.Node] = found[i]
	}
	return f
}

// Summarize returns the folders of a node for one cell of a table.
func (f Folders) Summarize(node uint32) string {
	switch all := f[node]; len(all) {
	case 0:
		return "-"
	case 1:
		return text.SafeName(all[0])
	default:
		return fmt.Sprintf("%s and %d more", text.SafeName(all[0]), len(all)-1)
	}
}

// isFolderOf reports whether typed names the folder of a blockserver, or the disk of `ashlar server` that contains it.
func isFolderOf(typed, folder string) bool {
	return typed != "" && (filepath.Clean(typed) == folder || filepath.Join(typed, disks.BlocksFolder) == folder)
}

// FindNode returns the number of the one node that name stands for: its number, address, host, machine or zone, its folder, or
// MACHINE:FOLDER.
func FindNode(ctx context.Context, a *app.App, name string) (uint32, error) {
	if strings.Trim(name, "-0123456789") == "" {
		return report.ParseNode(name)
	}
	var list []*pb.NodeInfo
	err := a.WithClient(ctx, func(c *client.Client) (err error) {
		list, err = admin.New(c).Nodes(ctx, false, false)
		return err
	})
	if err != nil {
		return 0, err
	}
	return matchNode(report.NodesOf(list), name, func(nodes []report.Node) Folders { return Folders{}.Complete(ctx, a, nodes...) })
}

// SplitNodeName returns the parts of MACHINE, FOLDER or MACHINE:FOLDER.
func SplitNodeName(name string) (machine, folder string) {
	if strings.HasPrefix(name, "/") {
		return "", name
	}
	if before, after, found := strings.Cut(name, ":/"); found {
		return before, "/" + after
	}
	return name, ""
}

func matchNode(nodes []report.Node, name string, readFolders func([]report.Node) Folders) (uint32, error) {
	machine, folder := SplitNodeName(name)
	// The first machine of a zone is named after it, and then the name means that machine.
	isMachine := slices.ContainsFunc(nodes, func(n report.Node) bool { return machine != "" && n.MachineName() == machine })
	nodes = slices.DeleteFunc(slices.Clone(nodes), func(n report.Node) bool {
		if isMachine {
			return n.MachineName() != machine && hostport.Host(n.Address) != machine
		}
		return machine != "" && !slices.Contains([]string{n.Address, hostport.Host(n.Address), n.Zone}, machine)
	})
	if folder != "" {
		folders := readFolders(nodes)
		// The silent node is likely to be the one that is meant. Another machine may use the same folder, and so may the
		// disk that has replaced it.
		if i := slices.IndexFunc(nodes, func(n report.Node) bool { return folders[n.Node] == nil }); i >= 0 {
			return 0, protocol.Errorf(protocol.InvalidArgument,
				"%s may be a folder of node %d, which does not respond; give a number, as `ashlar node list` shows it", protocol.Quote(name), nodes[i].Node)
		}
		nodes = slices.DeleteFunc(nodes, func(n report.Node) bool {
			return !slices.ContainsFunc(folders[n.Node], func(own string) bool { return isFolderOf(folder, own) })
		})
	}
	switch len(nodes) {
	case 0:
		return 0, protocol.Errorf(protocol.InvalidArgument, "no node has the number, address, machine or folder %s; `ashlar node list` shows all nodes",
			protocol.Quote(name))
	case 1:
		return nodes[0].Node, nil
	}
	return 0, protocol.Errorf(protocol.InvalidArgument,
		"%s matches %d nodes, such as %d and %d; give one number, or MACHINE:FOLDER. `ashlar node drain --machine NAME` takes a whole machine",
		protocol.Quote(name), len(nodes), nodes[0].Node, nodes[1].Node)
}
