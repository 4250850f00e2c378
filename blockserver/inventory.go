package blockserver

import (
	"slices"
	"strconv"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// pageTime bounds how long a node reads its disks for one page of its block listing. A busy hard disk would need longer
// for a full page than any caller waits.
const pageTime = 2 * time.Second

// maxInventoryRequest bounds the body of a request: a page of hashes, and the other fields.
const maxInventoryRequest = (protocol.MaxInventoryPage + 2) * protocol.HashSize

// serveInventory handles GET /v1/inventory?after={hash}&limit={1..1000} with one page of
// the node's blocks, in hash order over all disks. The leader sends an InventoryRequest with POST.
func (s *Server) serveInventory(ctx *fasthttp.RequestCtx) error {
	if err := checkMethod(ctx, "GET, HEAD, POST", fasthttp.MethodGet, fasthttp.MethodHead, fasthttp.MethodPost); err != nil {
		return err
	}
	m := s.member.Load()
	found, err := s.listInventory(ctx)
	if err != nil {
		return err
	}
	page := &pb.InventoryPage{Items: make([]*pb.InventoryItem, len(found.Items)), Busy: s.users.IsBusy()}
	if m != nil {
		page.Node, page.Incarnation = uint32(m.node), uint64(m.incarnation)
		page.UnchangedBelow = pbversion.To(s.store.UnchangedBelow(m.incarnation))
	}
	for i := range found.Items {
		item := &found.Items[i]
		page.Items[i] = &pb.InventoryItem{
			Hash: item.Hash[:], Version: pbversion.To(item.Version), PlainSize: item.PlainSize,
			StoredSize: item.StoredSize, State: item.State.String(), Disk: item.Disk,
		}
	}
	if found.More {
		page.Next = found.Next[:]
	}
	return rpc.Reply(ctx, fasthttp.StatusOK, page)
}

func (s *Server) listInventory(ctx *fasthttp.RequestCtx) (store.Page, error) {
	args, err := parseQuery(ctx, "after", "limit")
	if err != nil {
		return store.Page{}, err
	}
	r := store.PageRequest{Deadline: time.Now().Add(pageTime)}
	if r.After, r.Limit, err = parsePage(args); err != nil {
		return store.Page{}, err
	}
	q, err := s.readInventoryRequest(ctx)
	if err == nil && len(q.After) > 0 {
		r.After, err = protocol.HashFromBytes(q.After)
	}
	if err != nil {
		return store.Page{}, err
	}
	switch q.Kind {
	case pb.InventoryRequest_HEADERS:
	case pb.InventoryRequest_NAMES:
		r.NamesOnly = true
	case pb.InventoryRequest_CHOSEN:
		if r.Chosen, err = parseChosen(q.Hashes); err != nil || len(r.Chosen) == 0 {
			return store.Page{}, err
		}
	case pb.InventoryRequest_SCRUBBED:
		return store.Page{Items: s.store.TakeScrubbed()}, nil
	default:
		return store.Page{}, protocol.Errorf(protocol.InvalidArgument, "unknown kind of inventory %d; upgrade this blockserver", q.Kind)
	}
	return s.store.ListPage(rpc.Context(ctx), r)
}

func (s *Server) readInventoryRequest(ctx *fasthttp.RequestCtx) (*pb.InventoryRequest, error) {
	q := &pb.InventoryRequest{}
	if !ctx.IsPost() {
		return q, nil
	}
	body, err := s.readBody(ctx, maxInventoryRequest)
	if protocol.KindOf(err) == protocol.TooLarge {
		return nil, protocol.Errorf(protocol.TooLarge, "an inventory request must name at most %d blocks", protocol.MaxInventoryPage)
	}
	if err != nil {
		return nil, err
	}
	defer body.release()
	if err := q.UnmarshalVT(body.bytes); err != nil {
		return nil, protocol.Errorf(protocol.InvalidArgument, "the body must be an InventoryRequest in protobuf: %w", err)
	}
	return q, nil
}

func parseChosen(packed []byte) (hashes []protocol.Hash, err error) {
	for one := range slices.Chunk(packed, protocol.HashSize) {
		h, err := protocol.HashFromBytes(one)
		if err != nil {
			return nil, err
		}
		hashes = append(hashes, h)
	}
	if !slices.IsSortedFunc(hashes, protocol.Hash.Compare) {
		return nil, protocol.Errorf(protocol.InvalidArgument, "the hashes must be in ascending order")
	}
	return hashes, nil
}

// parsePage reads the query parameters "after" and "limit". By default the listing begins with the first hash and uses
// the largest page size.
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
			return after, 0, protocol.Errorf(protocol.InvalidArgument, "limit must be 1 to %d, not %s", protocol.MaxInventoryPage, protocol.Quote(text))
		}
		limit = n
	}
	return after, limit, nil
}
