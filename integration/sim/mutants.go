package sim

import (
	"bytes"
	"fmt"
	"io"
	"path"
	"strings"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/blockserver/store/blockfile"
	"github.com/ashlar/ashlar/metaserver/schedule"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Mutant is one deliberate mistake, which the checkers must find. Either a rule of the
// state machine is left out, which needs the build tag `mutants`, or another part of the
// simulation does something wrong.
type Mutant struct {
	Rule state.Rule
	Seam Seam
}

// Seam is a deliberate mistake outside the state machine.
type Seam int

// The seams.
const (
	SeamNone Seam = iota
	// SeamDeleteEqual deletes a file even if its version is equal to that of the order.
	SeamDeleteEqual
	// SeamNoSync acknowledges blocks that are not durable.
	SeamNoSync
	// SeamNoVerify acknowledges a file that is present without reading it.
	SeamNoVerify
	// SeamLostNotAbsent reports a bad file as lost, but does not move it to quarantine.
	SeamLostNotAbsent
	// SeamVersionFalls stores a block at the requested version, even if the node has a file
	// with a higher one.
	SeamVersionFalls
	// SeamAckBeforeRegister acknowledges before Register is applied.
	SeamAckBeforeRegister
	// SeamAnyGeneration carries out orders of every generation.
	SeamAnyGeneration
	// SeamDeleteEarly sends delete orders as soon as Condemn is proposed, and not after it
	// is applied.
	SeamDeleteEarly
	// SeamStrayAtOnce deletes an orphaned file (one that the log does not know) at once. It does not wait until W, the
	// reap watermark, is above the file's version.
	SeamStrayAtOnce
	// SeamMissingIsAbsent forgets a missing disk at once, so the node reports its blocks as absent.
	SeamMissingIsAbsent
	// SeamFormUnread acknowledges the encoding (form) that an order names, whatever encoding the file has.
	SeamFormUnread
	// SeamDeleteUnasked orders the delete of a dropped file, although the block has come to need it.
	SeamDeleteUnasked
	// SeamOwedUncounted keeps the inventory from recording a dropped file as a copy again while its delete is pending.
	SeamOwedUncounted
	// SeamGatewayVerifies believes a gateway that calls its stripe verified.
	SeamGatewayVerifies
	// SeamChecksumKeysPublic lets gateways know the keys of shard checksums.
	SeamChecksumKeysPublic
	// SeamChecksumWithoutSum does not compare the linear checksums of shards.
	SeamChecksumWithoutSum
	// SeamChecksumWithoutHeader does not compare the header of a parity block with the stripe descriptor.
	SeamChecksumWithoutHeader
	// SeamChecksumWithoutSize does not compare the size of a shard with the stripe descriptor.
	SeamChecksumWithoutSize
	seamEnd
)

var seamNames = [seamEnd]string{
	"none", "delete <=, not <", "acknowledge before the sync", "touch without verifying", "lost before absent", "versions fall", "acknowledge before Register",
	"orders of any generation", "delete before Condemn is applied", "strays without waiting for W",
	"a missing disk counts as empty", "a form is claimed unread", "a delete takes the last file", "the inventory skips dropped files",
	"the gateway judges checksums", "checksums have public keys", "checksums omit the parity", "checksums omit the header",
	"checksums omit the size",
}

// String returns the name of the mistake.
func (m Mutant) String() string {
	switch {
	case m.Rule != 0:
		return "without " + ruleName(m.Rule)
	case m.Seam > 0 && m.Seam < seamEnd:
		return seamNames[m.Seam]
	}
	return fmt.Sprintf("seam %d", int(m.Seam))
}

// Mutants lists all mutants.
func Mutants() []Mutant {
	out := ruleMutants()
	for s := SeamNone + 1; s < seamEnd; s++ {
		out = append(out, Mutant{Seam: s})
	}
	return out
}

// changeOrder changes an order before the store gets it, if the mutant does that.
func (m Mutant) changeOrder(o *pb.Order) *pb.Order {
	if m.Seam == SeamDeleteEqual && o.Kind == pb.OrderKind_ORDER_KIND_DELETE {
		o.Version = state.VersionToPB(state.VersionFromPB(o.Version).Next())
	}
	return o
}

// carryInstead carries out an order with the mutant's mistake. It returns nil if the mutant
// makes no mistake in such an order.
func (m Mutant) carryInstead(n *node, i int, o *pb.Order) *pb.OrderAnswer {
	switch {
	case m.Seam == SeamNoVerify && o.Kind == pb.OrderKind_ORDER_KIND_COPY:
		if c, ok := n.blindTouch(i, state.VersionFromPB(o.Version)); ok {
			return &pb.OrderAnswer{Outcome: pb.Outcome_OUTCOME_HELD, Ack: ackOf(c)}
		}
	case m.Seam == SeamFormUnread && o.Kind == pb.OrderKind_ORDER_KIND_MAKE:
		if c, err := m.touch(n, i, state.VersionFromPB(o.Version)); err == nil {
			ack := ackOf(c)
			ack.Form = o.Form
			return &pb.OrderAnswer{Outcome: pb.Outcome_OUTCOME_HELD, Ack: ack}
		}
	case m.Seam == SeamLostNotAbsent && o.Kind == pb.OrderKind_ORDER_KIND_VERIFY:
		if at := n.files[i]; !at.version.IsZero() && !at.good {
			return &pb.OrderAnswer{Outcome: pb.Outcome_OUTCOME_LOST}
		}
	}
	return nil
}

func (m Mutant) put(n *node, i int, r store.PutRequest) (protocol.Claim, error) {
	if m.Seam == SeamVersionFalls && r.Version.Less(n.files[i].version) {
		if _, err := n.store.Delete(backgroundContext(), r.Hash, highest); err != nil {
			return protocol.Claim{}, err
		}
	}
	return n.store.Put(backgroundContext(), r)
}

func (m Mutant) touch(n *node, i int, u protocol.Version) (protocol.Claim, error) {
	if m.Seam == SeamNoVerify {
		if c, ok := n.blindTouch(i, u); ok {
			return c, nil
		}
	}
	return n.store.Touch(backgroundContext(), n.w.blocks[i].hash, u)
}

// blindTouch raises a file's version and acknowledges the copy without checking its bytes.
func (n *node) blindTouch(i int, u protocol.Version) (protocol.Claim, bool) {
	h := n.w.blocks[i].hash
	f, err := n.fs.OpenUpdate(n.w.keyOf(n.fs).blockName(h))
	if err != nil {
		return protocol.Claim{}, false
	}
	var b [blockfile.HeaderSize]byte
	if _, err := f.ReadAt(b[:], 0); err != nil && err != io.EOF {
		return protocol.Claim{}, false
	}
	head, err := blockfile.ParseHeader(b[:])
	if err != nil {
		return protocol.Claim{}, false
	}
	if head.Version().Less(u) {
		off, slot := head.RaiseVersion(u)
		if _, err := f.WriteAt(slot[:], off); err != nil || f.Sync() != nil {
			return protocol.Claim{}, false
		}
	}
	return protocol.Claim{
		Hash: h, Version: head.Version().Max(u), Node: n.id, Incarnation: protocol.Incarnation(n.incarnation), Ack: n.store.Disks()[0].Acks,
		PlainSize: head.PlainSize, StoredSize: head.StoredSize,
	}, true
}

// wrapDisk returns the file system that the store uses: f, or one that does not sync.
func (m Mutant) wrapDisk(f durable.FS) durable.FS {
	if m.Seam == SeamNoSync {
		return lazy{f}
	}
	return f
}

// lazy is a file system that reports a successful sync without doing it.
type lazy struct{ durable.FS }

type lazyFile struct{ durable.File }

func (lazyFile) Sync() error { return nil }

func (lazyFile) Datasync() error { return nil }

// SyncAllTells is false, so that the store syncs the blocks themselves, and keeps none in its journal.
func (lazy) SyncAllTells() bool { return false }

func (l lazy) Create(name string) (durable.File, error) { return l.wrapFile(l.FS.Create(name))(name) }

func (l lazy) OpenUpdate(name string) (durable.File, error) {
	return l.wrapFile(l.FS.OpenUpdate(name))(name)
}

// wrapFile makes the syncs of block files do nothing. The store's own files are still
// synced, so that the store can be opened again.
func (l lazy) wrapFile(f durable.File, err error) func(name string) (durable.File, error) {
	return func(name string) (durable.File, error) {
		digits := strings.TrimLeft(path.Base(name), "0123456789abcdef")
		if err != nil || digits != "" || path.Base(name) == "acks" {
			return f, err
		}
		return lazyFile{f}, nil
	}
}

func (l lazy) SyncDir(name string) error {
	if len(name) > len("data/") {
		return nil
	}
	return l.FS.SyncDir(name)
}

// sendDeletesEarly sends delete orders for blocks whose Condemn command is proposed but not
// yet applied.
func (s *server) sendDeletesEarly(commands []*record.Command) {
	if s.w.opt.Mutant.Seam != SeamDeleteEarly {
		return
	}
	t := s.m.Version().Next()
	for _, c := range commands {
		for packed := c.GetCondemn().GetHashes(); len(packed) > 0; packed = packed[protocol.HashSize:] {
			row, _, err := state.BlockRow(s.table, protocol.Hash(packed[:protocol.HashSize]))
			if err != nil {
				continue
			}
			for _, held := range row.GetCopies() {
				o := &pb.Order{Kind: pb.OrderKind_ORDER_KIND_DELETE, Hash: packed[:protocol.HashSize], Version: state.VersionToPB(t)}
				s.memory.GiveErrands(protocol.NodeID(held.Node), []*pb.Order{o}, t.Generation, nil)
			}
		}
	}
}

// changeWalk adds the mutant's wrong orders to those that follow from an inventory page.
func (m Mutant) changeWalk(s *server, page *pb.InventoryPage, walk schedule.Walk) schedule.Walk {
	if m.Seam == SeamOwedUncounted {
		walk.Orders = s.leaveOwedFiles(page.Node, walk.Orders)
	}
	if m.Seam != SeamStrayAtOnce {
		return walk
	}
	for _, item := range page.Items {
		_, found, err := state.BlockRow(s.table, protocol.Hash(item.Hash))
		known := func(o *pb.Order) bool { return bytes.Equal(o.Hash, item.Hash) }
		if err == nil && !found && !containsOrder(walk.Orders, known) {
			walk.Orders = append(walk.Orders, &pb.Order{
				Kind: pb.OrderKind_ORDER_KIND_DELETE, Hash: item.Hash, Version: state.VersionToPB(state.VersionFromPB(item.Version).Next()),
			})
		}
	}
	return walk
}

func containsOrder(orders []*pb.Order, is func(*pb.Order) bool) bool {
	for _, o := range orders {
		if is(o) {
			return true
		}
	}
	return false
}

// Shrink looks for a simpler run in which the same checker fails. It switches off every
// fault that the failure does not need. It returns the options and the result of that run.
func Shrink(o Options, f *Failure) (Options, *Result) {
	best, how := o, Run(o)
	for fault := range faultEnd {
		less := best
		less.Off = append(append([]Fault(nil), best.Off...), fault)
		if r := Run(less); r.Failure != nil && r.Failure.Checker == f.Checker && r.Steps <= how.Steps {
			best, how = less, r
		}
	}
	best.Trace = true
	return best, Run(best)
}
