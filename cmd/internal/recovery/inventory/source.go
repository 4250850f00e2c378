package inventory

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
	"github.com/ashlar/ashlar/protocol/trust"
)

// Source is a blockserver (node) whose blocks can be read: either the running server, or
// the data folders of one that does not run. It is safe for concurrent use.
type Source interface {
	// Name is the name for messages: the folders or the address.
	Name() string
	Cluster() protocol.ID
	// Node is the number of the node, or 0 if the node is not registered.
	Node() protocol.NodeID
	// HighestSeen is the highest version of the metadata log that the node has seen.
	HighestSeen() protocol.Version
	// ReadManifest returns the manifest of a backup, by its slot. It returns NotFound if
	// there is none.
	ReadManifest(ctx context.Context, slot int) ([]byte, error)
	// ReadBlock returns the uncompressed bytes of the node's own file, after verifying the hash.
	ReadBlock(ctx context.Context, h protocol.Hash) ([]byte, error)
	// ReadStart returns up to size uncompressed bytes from the start of a block. Only the node has verified the hash.
	ReadStart(ctx context.Context, h protocol.Hash, size int) ([]byte, error)
	// ReadFrames returns the zstd frames of the node's own file. Nobody has verified them.
	ReadFrames(ctx context.Context, h protocol.Hash) ([]byte, error)
	// List returns a page of the inventory: files with hashes above after, in the order of
	// hashes. On the last page, the field next is empty.
	List(ctx context.Context, after protocol.Hash) (*pb.InventoryPage, error)
	Close() error
}

// CloseAll closes every source. Its error does not matter for sources that were only read.
func CloseAll(sources []Source) (err error) {
	for _, s := range sources {
		err = errors.Join(err, s.Close())
	}
	return err
}

// OpenFolders opens the data folders of blockservers that do not run. All folders of one node become one Source.
// OpenFolders deletes nothing in them. keys open the encrypted ones.
func OpenFolders(folders []string, keys atrest.Keys, logger *slog.Logger) (_ []Source, err error) {
	nodes := map[protocol.ID][]store.Dir{}
	var order []protocol.ID
	for _, folder := range folders {
		id, err := readIdentity(folder)
		if err != nil {
			return nil, err
		}
		if nodes[id] == nil {
			order = append(order, id)
		}
		nodes[id] = append(nodes[id], store.Dir{Path: folder})
	}
	var out []Source
	for _, id := range order {
		s, err := store.Open(store.Config{Dirs: nodes[id], RefuseEmpty: true, Logger: logger, Keys: keys})
		if err != nil {
			return nil, errors.Join(err, CloseAll(out))
		}
		out = append(out, stored{s, nodes[id][0].Path})
	}
	return out, nil
}

// OpenReadOnly opens the only data folder of a blockserver that does not run. Unlike OpenFolders, it replays the journal
// in memory.
func OpenReadOnly(folder string, keys atrest.Keys) (Source, error) {
	s, err := store.Open(store.Config{Dirs: []store.Dir{{Path: folder}}, ReadOnly: true, Keys: keys})
	if err != nil {
		return nil, err
	}
	return stored{s, folder}, nil
}

// readIdentity returns the identity of the node that a folder belongs to.
func readIdentity(folder string) (protocol.ID, error) {
	var marker struct {
		Identity protocol.ID `json:"identity"`
	}
	content, err := os.ReadFile(filepath.Join(folder, "data", "ashlar-disk.json"))
	if err == nil {
		err = json.Unmarshal(content, &marker)
	}
	if err != nil {
		return marker.Identity, protocol.Errorf(protocol.InvalidArgument, "%s is not a blockserver's data folder: %w", protocol.Quote(folder), err)
	}
	return marker.Identity, nil
}

// stored is a Source that reads the folders of one node.
type stored struct {
	store *store.Store
	name  string
}

func (s stored) Name() string                  { return s.name }
func (s stored) Cluster() protocol.ID          { return s.store.Cluster() }
func (s stored) Node() protocol.NodeID         { return 0 }
func (s stored) HighestSeen() protocol.Version { return s.store.HighestSeen() }
func (s stored) Close() error                  { return s.store.Close() }

// IsUnreadableManifest reports whether NotFound from ReadManifest is about a file that cannot be read.
func IsUnreadableManifest(err error) bool { return store.IsUnreadableManifest(err) }

func (s stored) ReadManifest(ctx context.Context, slot int) ([]byte, error) {
	return s.store.Manifest(ctx, slot)
}

func (s stored) ReadBlock(ctx context.Context, h protocol.Hash) ([]byte, error) {
	block, err := s.store.Get(ctx, h)
	if err != nil {
		return nil, err
	}
	plain, err := block.AppendPlain(nil)
	return plain, errors.Join(err, block.Close())
}

func (s stored) ReadStart(ctx context.Context, h protocol.Hash, size int) ([]byte, error) {
	plain, err := s.ReadBlock(ctx, h)
	return plain[:min(len(plain), size)], err
}

func (s stored) ReadFrames(ctx context.Context, h protocol.Hash) ([]byte, error) {
	block, err := s.store.Get(ctx, h)
	if err != nil {
		return nil, err
	}
	frames, err := block.AppendStored(nil)
	return frames, errors.Join(err, block.Close())
}

func (s stored) List(ctx context.Context, after protocol.Hash) (*pb.InventoryPage, error) {
	items, next, more, err := s.store.List(ctx, after, protocol.MaxInventoryPage)
	if err != nil {
		return nil, err
	}
	page := &pb.InventoryPage{}
	for _, i := range items {
		page.Items = append(page.Items, &pb.InventoryItem{
			Hash: i.Hash[:], Version: pbversion.To(i.Version),
			PlainSize: i.PlainSize, StoredSize: i.StoredSize, State: i.State.String(), Disk: i.Disk,
		})
	}
	if more {
		page.Next = next[:]
	}
	return page, nil
}

// OpenServer opens the running blockserver at addr. It needs no metaserver. certificate is
// nil if the cluster has no TLS.
func OpenServer(ctx context.Context, addr string, certificate *trust.Source) (Source, error) {
	s := &served{addr: addr, client: rpc.NewClient(rpc.ClientConfig{MaxAnswer: protocol.MaxStoredSize, Trust: certificate, Servers: trust.Block})}
	body, err := s.get(ctx, protocol.PathStatus)
	if err == nil {
		err = s.status.UnmarshalVT(body)
	}
	if err != nil {
		s.client.Close()
		return nil, protocol.Errorf(protocol.KindOf(err), "blockserver %s: %w", addr, err)
	}
	return s, nil
}

// OpenNode opens the running blockserver at addr, and checks that it is the expected node.
// It returns Unavailable if another node responds there, for example because a new machine
// has got this address.
func OpenNode(ctx context.Context, addr string, node protocol.NodeID, certificate *trust.Source) (Source, error) {
	s, err := OpenServer(ctx, addr, certificate)
	if err != nil {
		return nil, err
	}
	if other := s.Node(); other != 0 && other != node {
		return nil, errors.Join(protocol.Errorf(protocol.Unavailable, "another node, %s, responds at its address %s", other, addr), s.Close())
	}
	return s, nil
}

// served is a Source that asks a running blockserver.
type served struct {
	addr   string
	client *rpc.Client
	status pb.BlockserverStatus
}

func (s *served) Name() string          { return s.addr }
func (s *served) Cluster() protocol.ID  { return s.client.Cluster() }
func (s *served) Node() protocol.NodeID { return protocol.NodeID(s.status.GetNode()) }
func (s *served) HighestSeen() protocol.Version {
	return pbversion.From(s.status.GetHighestSeen())
}

func (s *served) Close() error {
	s.client.Close()
	return nil
}

// header is a header of a request.
type header struct{ name, value string }

func (s *served) get(ctx context.Context, path string, headers ...header) ([]byte, error) {
	req, resp := fasthttp.AcquireRequest(), fasthttp.AcquireResponse()
	defer fasthttp.ReleaseRequest(req)
	defer fasthttp.ReleaseResponse(resp)
	req.Header.SetMethod(fasthttp.MethodGet)
	req.Header.Set(fasthttp.HeaderAccept, protocol.TypeProtobuf)
	for _, h := range headers {
		req.Header.Set(h.name, h.value)
	}
	if err := s.client.Do(ctx, s.addr, path, req, resp); err != nil {
		return nil, err
	}
	return append([]byte(nil), resp.Body()...), nil
}

func (s *served) ReadManifest(ctx context.Context, slot int) ([]byte, error) {
	return s.get(ctx, protocol.PathMetadata+"/"+strconv.Itoa(slot))
}

func (s *served) ReadBlock(ctx context.Context, h protocol.Hash) ([]byte, error) {
	plain, err := s.get(ctx, protocol.PathBlocks+"/"+h.String(), header{protocol.HeaderOwnFile, "1"})
	if err == nil {
		err = h.Verify(plain)
	}
	return plain, err
}

func (s *served) ReadStart(ctx context.Context, h protocol.Hash, size int) ([]byte, error) {
	return s.get(ctx, protocol.PathBlocks+"/"+h.String(), header{fasthttp.HeaderRange, "bytes=0-" + strconv.Itoa(size-1)})
}

func (s *served) ReadFrames(ctx context.Context, h protocol.Hash) ([]byte, error) {
	return s.get(ctx, protocol.PathBlocks+"/"+h.String(), header{fasthttp.HeaderAcceptEncoding, "zstd"}, header{protocol.HeaderOwnFile, "1"})
}

func (s *served) List(ctx context.Context, after protocol.Hash) (*pb.InventoryPage, error) {
	return s.listUpTo(ctx, after, protocol.MaxInventoryPage)
}

const (
	// listRetries bounds the retries for one page of a node's file listing. The backoff starts at listPause, and
	// doubles each time.
	listRetries = 4
	listPause   = 250 * time.Millisecond
)

// listUpTo lists up to limit of the node's files. It retries with smaller limits, because a busy hard disk may not list
// that many in time.
func (s *served) listUpTo(ctx context.Context, after protocol.Hash, limit int) (*pb.InventoryPage, error) {
	for try := 0; ; try++ {
		page, err := s.listOnce(ctx, after, max(1, limit>>(2*try)))
		mayPass := slices.Contains([]protocol.Kind{protocol.Unavailable, protocol.UnknownOutcome, protocol.Busy}, protocol.KindOf(err))
		if !mayPass || try == listRetries || !sleep.For(ctx, listPause<<try) {
			return page, err
		}
	}
}

func (s *served) listOnce(ctx context.Context, after protocol.Hash, limit int) (*pb.InventoryPage, error) {
	path := protocol.PathInventory + "?limit=" + strconv.Itoa(limit)
	if !after.IsZero() {
		path += "&after=" + after.String()
	}
	body, err := s.get(ctx, path)
	if err != nil {
		return nil, err
	}
	page := &pb.InventoryPage{}
	return page, page.UnmarshalVT(body)
}
