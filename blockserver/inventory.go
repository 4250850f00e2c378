package blockserver

import (
	"strconv"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/internal/pbversion"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// serveInventory handles GET /v1/inventory?after={hash}&limit={1..1000} with one page of
// the node's blocks, in hash order over all disks.
func (s *Server) serveInventory(ctx *fasthttp.RequestCtx) error {
	if err := checkMethod(ctx, "GET", fasthttp.MethodGet); err != nil {
		return err
	}
	args, err := parseQuery(ctx, "after", "limit")
	if err != nil {
		return err
	}
	after, limit, err := parsePage(args)
	if err != nil {
		return err
	}
	items, next, more, err := s.store.List(rpc.Context(ctx), after, limit)
	if err != nil {
		return err
	}
	page := &pb.InventoryPage{Items: make([]*pb.InventoryItem, len(items))}
	if m := s.member.Load(); m != nil {
		page.Node, page.Incarnation = uint32(m.node), uint64(m.incarnation)
	}
	for i := range items {
		item := &items[i]
		page.Items[i] = &pb.InventoryItem{
			Hash: item.Hash[:], Version: pbversion.To(item.Version), PlainSize: item.PlainSize,
			StoredSize: item.StoredSize, State: item.State.String(), Disk: item.Disk,
		}
	}
	if more {
		page.Next = next[:]
	}
	return rpc.Reply(ctx, fasthttp.StatusOK, page)
}

// parsePage reads the arguments after and limit. Without them the page begins with the
// first hash and is as large as allowed.
func parsePage(args map[string]string) (after protocol.Hash, limit int, err error) {
	if text, ok := args["after"]; ok && text != "" {
		if after, err = protocol.ParseHash(text); err != nil {
			return after, 0, err
		}
	}
	limit = protocol.MaxInventoryPage
	if text, ok := args["limit"]; ok {
		n, err := strconv.Atoi(text)
		if err != nil || n < 1 || n > protocol.MaxInventoryPage || strconv.Itoa(n) != text {
			return after, 0, protocol.Errorf(protocol.InvalidArgument, "limit is 1 to %d, not %s", protocol.MaxInventoryPage, protocol.Quote(text))
		}
		limit = n
	}
	return after, limit, nil
}
