package report

import (
	"cmp"
	"context"
	"encoding/hex"
	"net/http"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// Disk describes one disk of a blockserver; `ashlar disk list` prints it.
type Disk struct {
	Node uint32 `json:"node"`
	// Disk is the disk's permanent id. For a missing disk, Path is its last folder, if the node knows that.
	Disk string `json:"disk"`
	Path string `json:"path"`
	// State is "works", "full", "drained", "draining", "failed" or "missing". Why explains the last two, and a drain that waits.
	State         string `json:"state"`
	Why           string `json:"why,omitempty"`
	CapacityBytes uint64 `json:"capacity_bytes"`
	UsedBytes     uint64 `json:"used_bytes"`
	FreeBytes     uint64 `json:"free_bytes"`
	// FreeInodes is how many more files fit. If Inodes is 0, there is no such limit.
	Inodes      uint64 `json:"inodes"`
	FreeInodes  uint64 `json:"free_inodes"`
	Blocks      uint64 `json:"blocks"`
	Quarantined uint64 `json:"quarantined"`
	// Encryption is as in Metaserver.
	Encryption string `json:"encryption,omitempty"`
}

// ReadDisks asks a node for its disks.
func ReadDisks(ctx context.Context, nodes *rpc.Client, n *pb.BlockNode) ([]Disk, error) {
	req, resp := fasthttp.AcquireRequest(), fasthttp.AcquireResponse()
	defer fasthttp.ReleaseRequest(req)
	defer fasthttp.ReleaseResponse(resp)
	req.Header.SetMethod(http.MethodGet)
	req.Header.Set(fasthttp.HeaderAccept, protocol.TypeProtobuf)
	if err := nodes.Do(ctx, n.GetAddress(), protocol.PathStatus, req, resp); err != nil {
		return nil, err
	}
	status := &pb.BlockserverStatus{}
	if err := status.UnmarshalVT(resp.Body()); err != nil {
		return nil, protocol.Errorf(protocol.Internal, "the status of %s cannot be read: %w", n.GetAddress(), err)
	}
	if status.GetRegistered() && status.GetNode() != n.GetNode() {
		return nil, protocol.Errorf(protocol.Unavailable, "another node, %d, responds at %s; start the right one there", status.GetNode(), n.GetAddress())
	}
	return DisksOf(n.GetNode(), status), nil
}

// DisksOf converts the disks of a node from the wire format.
func DisksOf(node uint32, s *pb.BlockserverStatus) []Disk {
	out := make([]Disk, 0, len(s.GetDisks()))
	for _, d := range s.GetDisks() {
		state := "works"
		switch {
		case d.GetMissing():
			state = "missing"
		case d.GetFailure() != "":
			state = "failed"
		case d.GetDrain().GetDone():
			state = "drained"
		case d.GetDrain() != nil:
			state = "draining"
		case d.GetFull():
			state = "full"
		}
		out = append(out, Disk{
			Node: node, Disk: hex.EncodeToString(d.GetDisk()), Path: d.GetPath(), State: state, Why: cmp.Or(d.GetFailure(), d.GetDrain().GetProblem()),
			CapacityBytes: d.GetCapacityBytes(), UsedBytes: d.GetUsedBytes(), FreeBytes: d.GetFreeBytes(),
			Inodes: d.GetInodes(), FreeInodes: d.GetFreeInodes(), Blocks: d.GetBlocks(), Quarantined: d.GetQuarantined(),
			Encryption: encryptionText(d.GetEncryption()),
		})
	}
	return out
}

// FoldersOf returns the folders of the disks, as far as they are known.
func FoldersOf(disks []Disk) (folders []string) {
	for _, d := range disks {
		if d.Path != "" {
			folders = append(folders, d.Path)
		}
	}
	return folders
}
