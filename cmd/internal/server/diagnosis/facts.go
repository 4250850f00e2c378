// Package diagnosis finds the causes of trouble that one machine can see: its disks, its server, and its links to the
// other machines. It needs no leader. `ashlar doctor`, `ashlar status`, the server's log and its start errors all use it.
//
// A single role is a [Machine] with one role, and is judged by the same rules. Only the commands that give something up
// or rebuild it differ, and the peers that are probed.
//
// Package monitor collects the facts about a Machine, from a running server or from the folders of a stopped one.
// [ReadCluster] adds what the metaservers say, and [Facts.ProbeLinks] what the network does. [Diagnose] turns these
// into findings without I/O, and [Diagnosis.Merge] puts them before the symptoms that the cluster reports.
//
// Invariants, by name:
//   - No good news without evidence: unless the leader has just answered, there is a finding.
//   - Harmless first: a step that gives anything up is an alternative to steps that bring it back.
//   - The last copy stays: no step replaces the only disk, or one without which blocks cannot be read. The exception is
//     a lost quorum, whose last step is marked as losing data, and follows a count of the damage.
//   - Only what was tested is blamed: a step names a firewall if connections get no response, and the MTU if small
//     packets pass where large ones do not. Timeouts allow for distance.
//   - What responds is not lost: a firewall, a wrong clock, a full disk or a changed address leads to no such step.
package diagnosis

import (
	"cmp"
	"errors"
	"io/fs"
	"slices"
	"syscall"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/report/movestatus"
	"github.com/ashlar/ashlar/cmd/internal/server/aside"
	"github.com/ashlar/ashlar/internal/disk/hung"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/health/metadamage"
	"github.com/ashlar/ashlar/internal/network/pathcheck"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Facts are all that a diagnosis is based on.
type Facts struct {
	// Machine is zero on a machine without a server.
	Machine
	// Status is nil if no metaserver has responded. IsCurrent means that it is not a stale read.
	Status    *pb.ClusterStatus
	IsCurrent bool
	// Transfers has the error of a transfer to each blockserver that was probed, by its number. "" means success.
	Transfers map[uint32]string
	// Paths has the tests of the paths to the ports at which a request has failed, by address.
	Paths map[string]pathcheck.Path
	Links []Link
}

// Machine describes an `ashlar server`, or a single role. It is passed between processes as JSON.
type Machine struct {
	// Process is zero for `ashlar server`, apart from IsSelfReported.
	Process
	Name    string
	Cluster protocol.ID
	// Host is where others reach it, and FormerHost where they did before this start.
	Host, FormerHost string
	BasePort         int
	// S3Port is where other machines probably serve S3. A response there shows that a machine is up.
	S3Port int
	Place  advice.Place
	// User is the UID:GID of the server.
	User  string
	Disks []Disk
	// Peers are the addresses of the other machines' metaservers.
	Peers []string

	IsRunning bool
	Uptime    time.Duration
	// Voters and KnowsLeader come from a running metaserver of this machine.
	Voters      []string
	KnowsLeader bool
	ServesReads bool
	// IsClockBehind means that the clock shows a time before the machine's certificate was issued.
	IsClockBehind bool
	// Undelivered describes the receivers that have not got their last notification.
	Undelivered []string
	OtherStores []OtherStore
	// Move is nil unless a move from MinIO is under way, or MinIO's files take space that is scarce.
	Move *movestatus.Status
	// SetAside is known only after a probe of the disks.
	SetAside []aside.Item

	// The rest is set only for a stopped server. LastError has ended its last run.
	LastError string
	IsClone   bool
	// ListenError says why it cannot listen at its host, and OwnAddress is the only address at which it could.
	ListenError, OwnAddress string
	// Damage describes metadata that only `ashlar rebuild` can repair.
	Damage []string
}

// Role is the command of a process that runs a single role. It is "" for `ashlar server`.
type Role string

// These are the roles.
const (
	Metaserver  Role = "metaserver"
	Blockserver Role = "blockserver"
	Gateway     Role = "s3"
)

// Process has the facts that only a single role has.
type Process struct {
	Role Role
	// Address is where clients reach it.
	Address string
	// IsSelfReported means that the running process has described itself.
	IsSelfReported bool
	// IsStarting means that it runs, and has not served yet. IsFrozen means that its control socket does not respond.
	IsStarting, IsFrozen bool
	// NeedsToken means that its last run has ended for want of a valid join token, and IsRemoved that the cluster has
	// removed it.
	NeedsToken, IsRemoved bool
	// AdminPeers are admin addresses of metaservers.
	AdminPeers []string
	// ReadError says why no metaserver has responded to the running server. IsRefused means that its certificate is the cause.
	ReadError string
	IsRefused bool
	// IsAlone means that it was the only metaserver when it last ran.
	IsAlone bool
	// RefusedFolders are the other folders with which the last start at its address has failed.
	RefusedFolders []string
	// Record is the file that describes its last start, or "".
	Record string
}

// isSingleRole is false for `ashlar server`, and for a machine without a server.
func (p Process) isSingleRole() bool { return p.Role != "" }

func (p Process) command() string { return "`ashlar " + string(cmp.Or(p.Role, "server")) + "`" }

// Disk is a disk of a Machine.
type Disk struct {
	// ID is empty if no list of the machine's disks can be read.
	ID, Path string
	Node     uint32
	// Member is the id of its metaserver. HasMetadata is false if there is none, or its folder is gone.
	Member                    string
	HasMetadata, MetadataOnly bool
	Fault                     Fault
	Error                     string
	// IsUnnamed means that Path must not be used, because it may lead to the original of which the others are copies.
	IsUnnamed bool
	// IsUnused means that Path is the mount point on which a single role has yet to make its folder.
	IsUnused bool
	// IsSurplus means that a blockserver has all its disks without this one, for example after `ashlar disk forget`.
	IsSurplus bool
	// HasSuccessor means that it is missing, and an empty disk has taken its folder.
	HasSuccessor bool
	// HasEmptyDisk means that it is missing, and an empty disk is mounted in its place.
	HasEmptyDisk bool
	// LacksSpace means that a copy of its metadata may not fit on it. It is set only for a stopped server.
	LacksSpace bool
}

// Fault is the way in which a disk fails; "" if it works.
type Fault string

// These are the faults. With Denied the server lacks a permission, and with Hidden the user who asks does.
const (
	Missing         Fault = "missing"
	Hung            Fault = "hung"
	ReadOnly        Fault = "read-only"
	Failing         Fault = "failing"
	Full            Fault = "full"
	Denied          Fault = "denied"
	Hidden          Fault = "hidden"
	DamagedFile     Fault = "damaged-file"
	DamagedMetadata Fault = "damaged-metadata"
)

// ErrMissing means that a folder does not have its disk.
var ErrMissing = errors.New("the disk is not there")

// SetError sets the fault that err shows.
func (d *Disk) SetError(err error) {
	switch {
	case err == nil:
		return
	case errors.Is(err, ErrMissing):
		d.Fault = Missing
	case errors.Is(err, hung.ErrNoResponse):
		d.Fault = Hung
	case errors.Is(err, syscall.EIO):
		d.Fault = Failing
	case errors.Is(err, syscall.EROFS):
		d.Fault = ReadOnly
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT), protocol.KindOf(err) == protocol.Full:
		d.Fault = Full
	case errors.Is(err, fs.ErrPermission):
		d.Fault = Denied
	case metadamage.Of(err) != nil:
		d.Fault = DamagedMetadata
	case protocol.KindOf(err) == protocol.Corrupt:
		d.Fault = DamagedFile
	default:
		d.Fault = Failing
	}
	d.Error = protocol.AsError(err).Detail
}

// IsFaulty reports whether the disk has any fault.
func (d Disk) IsFaulty() bool { return d.Fault != "" }

func (d Disk) isDamaged() bool { return d.Fault == DamagedFile || d.Fault == DamagedMetadata }

// mayBeDead is false for a read-only disk, because all its files can still be copied.
func (d Disk) mayBeDead() bool { return d.Fault == Missing || d.Fault == Hung || d.Fault == Failing }

func (d Disk) mayBeLost() bool { return d.mayBeDead() || d.Fault == ReadOnly || d.Fault == DamagedFile }

func (d Disk) hasWorkingMetadata() bool { return d.HasMetadata && !d.IsFaulty() }

func (m Machine) exists() bool { return len(m.Disks) > 0 }

func (m Machine) isClient() bool { return !m.isSingleRole() && !m.exists() }

func (m Machine) isStopped() bool { return !m.isClient() && !m.IsRunning }

// IsMember reports whether the server has been a metaserver or a blockserver of a cluster.
func (m Machine) IsMember() bool {
	return slices.ContainsFunc(m.Disks, func(d Disk) bool { return d.Member != "" || d.Node != 0 })
}

func (m Machine) hasMember(member *pb.MetaMember) bool {
	return slices.ContainsFunc(m.Disks, func(d Disk) bool { return d.Member == member.GetId() })
}

func (m Machine) hasNode(n *pb.BlockNode) bool {
	return slices.ContainsFunc(m.Disks, func(d Disk) bool { return d.Node == n.GetNode() })
}

// FindOwnServer returns what the status says of the first metaserver and the first blockserver of this server, or nil.
func (f Facts) FindOwnServer() (*pb.MetaMember, *pb.BlockNode) {
	return first(f.Status.GetMembers(), f.hasMember), first(f.nodes(), f.hasNode)
}

// IsFromLeader reports whether Status has the leader's observations, such as the number of unreadable blocks.
func (f Facts) IsFromLeader() bool {
	return f.IsCurrent && f.findLeader() != nil
}

// hasLeader reports whether anybody knows a leader.
func (f Facts) hasLeader() bool { return f.KnowsLeader || f.findLeader() != nil }

func filter[T any](all []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(all), func(one T) bool { return !keep(one) })
}

// first returns nil if nothing matches.
func first[T any](all []*T, matches func(*T) bool) *T {
	if at := slices.IndexFunc(all, matches); at >= 0 {
		return all[at]
	}
	return nil
}
