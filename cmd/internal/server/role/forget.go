package role

import (
	"context"
	"path/filepath"
	"slices"

	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/server/control"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// PathForget is the command of package control that takes a ForgetRequest, and returns what a
// blockserver has Forgotten. The error is NotFound if the blockserver has no such folder. After Unavailable, the caller
// tries again.
const PathForget = "/forget-disk"

// ForgetRequest names a disk that will not return.
type ForgetRequest struct {
	// Folder is absolute. It is a data folder, or the mount point above one.
	Folder     string `json:"folder"`
	AcceptLoss bool   `json:"accept_loss,omitempty"`
}

// Forgotten is a disk that a blockserver has given up.
type Forgotten struct {
	report.Disk
	// Certificate is the id of the node's certificate on that disk, or zero if it has none.
	Certificate protocol.ID `json:"certificate,omitzero"`
}

// HandleForget adds PathForget to the control socket of a blockserver.
func (p *Process) HandleForget() { control.Handle(&p.control, PathForget, p.forgetDisk) }

func (p *Process) forgetDisk(ctx context.Context, q ForgetRequest) (none Forgotten, err error) {
	isNamed := func(dir string) bool {
		dir, err := filepath.Abs(dir)
		return err == nil && (dir == q.Folder || filepath.Dir(dir) == q.Folder)
	}
	named := slices.DeleteFunc(slices.Clone(p.cfg.Folders), func(dir string) bool { return !isNamed(dir) })
	switch {
	case len(named) == 0:
		return none, protocol.Errorf(protocol.NotFound, "nothing was done: %s is no data folder of the blockserver at %s", q.Folder, p.cfg.Address)
	case len(named) > 1:
		return none, protocol.Errorf(protocol.InvalidArgument, "nothing was done: %s has %d data folders; name one of them", q.Folder, len(named))
	case len(p.cfg.Folders) == 1:
		return none, protocol.Errorf(protocol.PreconditionFailed,
			"nothing was done: %s is the only disk of its node. If it is dead, stop this server, and run `ashlar disk forget --node %d` where you have logged in; see docs/recover/machine.md",
			q.Folder, p.snapshot().Node)
	}
	now := p.server.Load()
	if now == nil {
		return none, protocol.Errorf(protocol.Unavailable, "the blockserver has not opened its disks; its log says why")
	}
	status := now.block.Status()
	at := slices.IndexFunc(status.GetDisks(), func(d *pb.DiskStatus) bool { return d.GetPath() != "" && isNamed(d.GetPath()) })
	if at < 0 {
		return none, protocol.Errorf(protocol.PreconditionFailed,
			"nothing was done: the node knows of no disk in %s, so it may be forgotten already. If `ashlar disk list` shows a missing one, name its node and id", q.Folder)
	}
	err = now.block.ForgetDisk(ctx, &pb.ForgetDiskRequest{Disk: status.GetDisks()[at].GetDisk(), AcceptLoss: q.AcceptLoss})
	return Forgotten{Disk: report.DisksOf(p.snapshot().Node, status)[at], Certificate: now.block.CertificateID()}, err
}
