package movein

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/internal/minio/miniofolder"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/metaserver/state"
	staterecord "github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// MaxCopies is the automatic replication factor of a store with at least as many disks.
	MaxCopies = 3
	// ParityVariable is MinIO's setting for the parity of new objects.
	ParityVariable = "MINIO_STORAGE_CLASS_STANDARD"

	// maxMetaservers is the number of disks of one machine that have the metadata.
	maxMetaservers = 3
	// maxSetSize is the most drives that MinIO puts into an erasure set by itself.
	maxSetSize = 16
	// sampledVersions is the number of versions whose parity stands for that of a store.
	sampledVersions = 1000
)

// Redundancy says how a store protects objects.
type Redundancy struct {
	// Code is 0 if all blocks are replicated. Otherwise Copies applies to those that are in no stripe.
	Code   protocol.Code
	Copies int
}

// String names the replication factor and the erasure code, for messages.
func (r Redundancy) String() string {
	if r.Code == 0 {
		return text.Count(r.Copies, "copy")
	}
	return "the erasure code " + r.Code.String()
}

// tolerance returns how many failed drives every block survives.
func (r Redundancy) tolerance() int {
	if r.Code == 0 {
		return r.Copies - 1
	}
	return min(r.Copies-1, r.Code.Parity())
}

// width returns over how many drives an object is spread.
func (r Redundancy) width() int { return max(r.Code.Pieces(), r.Copies) }

// replicate is what a store has unless something else is set.
func replicate(drives int) Redundancy { return Redundancy{Copies: min(max(drives, 1), MaxCopies)} }

// withCode returns copies if the code does not fit. It raises the replication factor to match the parity. With a lower
// one, blocks that fill no stripe during their upload would never be coded.
func withCode(drives int, code protocol.Code) Redundancy {
	r := replicate(drives)
	if code == 0 || code.Pieces() > drives {
		return r
	}
	return Redundancy{Code: code, Copies: max(r.Copies, code.Parity()+1)}
}

// likeMinIO returns the nearest that Ashlar has to an erasure set with this parity.
func likeMinIO(drives, setSize, parity int) Redundancy {
	m := min(max(parity, 1), protocol.MaxParityBlocks)
	width := min(max(setSize, protocol.MinDataBlocks+m), drives, protocol.MaxDataBlocks+m)
	code, _ := protocol.NewCode(width-m, m) // With too few drives, it is 0.
	return withCode(drives, code)
}

// findSetSize returns the size of the erasure sets that MinIO would make of new drives.
func findSetSize(drives int) int {
	for size := min(drives, maxSetSize); size > 1; size-- {
		if drives%size == 0 {
			return size
		}
	}
	return min(drives, maxSetSize)
}

// defaultParity is as MinIO's manual gives it.
func defaultParity(setSize int) int { return min(setSize/2, 4) }

// MaxParity returns the most failed drives that a new store on so many drives can survive.
func MaxParity(drives int) int {
	return likeMinIO(drives, drives, max(drives/2, MaxCopies-1)).tolerance()
}

// ParseParity reads a storage class such as EC:2.
func ParseParity(class string) (parity int, isValid bool) {
	number, err := strconv.ParseUint(strings.TrimPrefix(class, "EC:"), 10, 8)
	return int(number), err == nil
}

// findParity returns the parity that MinIO would give a new object, or that most objects have if that is more. store
// may be nil.
func (m *Mover) findParity(ctx context.Context, store *miniofolder.Store, setSize int) int {
	class, usual := m.cfg.Parity, 0
	if store != nil {
		config, _ := store.ServerConfig(ctx) // The check of the safeguards reports an error.
		class = cmp.Or(class, config["storage_class"][miniofolder.DefaultTarget]["standard"])
		usual = sampleParity(ctx, store)
	}
	parity, isSet := ParseParity(class)
	if !isSet {
		parity = defaultParity(setSize)
	}
	return max(parity, usual)
}

// sampleParity returns the most common parity of the first versions.
func sampleParity(ctx context.Context, store *miniofolder.Store) (usual int) {
	buckets, _ := store.Buckets(ctx) // The survey reports an error.
	counts, sampled := map[int]int{}, 0
	for o := range listAll(ctx, store, buckets) {
		sampled += max(len(o.Versions), 1)
		for _, v := range o.Versions {
			if v.Marker {
				continue
			}
			counts[v.Parity()]++
			if counts[v.Parity()] > counts[usual] {
				usual = v.Parity()
			}
		}
		if sampled >= sampledVersions {
			break
		}
	}
	return usual
}

// Server has the settings of `ashlar server` that bear on the redundancy.
type Server struct {
	// Code is nil unless the operator has chosen one, or none.
	Code *pb.NewBuckets
	// HasPeers means that other machines have disks too.
	HasPeers bool
	// MetadataDisks counts the disks that have only metadata.
	MetadataDisks int
	// HasOrigins means that the operator has said which origins may send requests from browsers.
	HasOrigins bool
}

// SetServer must be called before Check and Run.
func (m *Mover) SetServer(s Server) { m.server = s }

func (m *Mover) drives() int { return len(m.cfg.Source.Folders) }

func (m *Mover) metaservers() int {
	return cmp.Or(m.server.MetadataDisks, min(m.drives(), maxMetaservers))
}

// planRedundancy returns that of a new store. store may be nil.
func (m *Mover) planRedundancy(ctx context.Context, store *miniofolder.Store) Redundancy {
	drives := m.drives()
	switch {
	case m.server.HasPeers:
		return replicate(drives)
	case m.server.Code != nil:
		return withCode(drives, resolveCode(m.server.Code, drives))
	}
	setSize := findSetSize(drives)
	if store != nil {
		setSize = store.SetSize()
	}
	return likeMinIO(drives, setSize, m.findParity(ctx, store, setSize))
}

// resolveCode returns the code that new buckets get on one machine.
func resolveCode(asked *pb.NewBuckets, drives int) protocol.Code {
	if !asked.GetAutoCode() {
		return protocol.Code(asked.GetCode())
	}
	placing := state.Placing{Nodes: slices.Repeat([]*staterecord.Node{{State: pb.NodeState_NODE_STATE_UP}}, drives)}
	code, _ := placing.CheapestWriteCode(uint32(replicate(drives).Copies)) // If none fits, it is 0.
	return code
}

func readRedundancy(status *pb.ClusterStatus) Redundancy {
	nodes := len(status.GetNodes())
	return Redundancy{
		Code:   withCode(nodes, resolveCode(status.GetNewBuckets(), nodes)).Code,
		Copies: int(status.GetRedundancy()),
	}
}

// SetRedundancy gives a new store the parity of MinIO. A store is new until it has a key, so a start that is killed here is
// repeated, and no later one changes the settings.
func (m *Mover) SetRedundancy(ctx context.Context, c *client.Client, log *slog.Logger) error {
	if m.drives() < MaxCopies || m.server.HasPeers {
		m.warnOfLowerParity(ctx, c, log)
		return nil
	}
	for _, err := range admin.New(c).Keys(ctx) {
		if err == nil {
			m.warnOfLowerParity(ctx, c, log)
		}
		return err
	}
	var store *miniofolder.Store
	if m.cfg.HasMinIOData {
		var err error
		if store, _, err = open(ctx, m.cfg.Source); err != nil {
			return m.refuseUnreadable(ctx, err)
		}
	}
	r := m.planRedundancy(ctx, store)
	if r.Code == 0 || ctx.Err() != nil {
		m.warnOfLowerParity(ctx, c, log)
		return ctx.Err()
	}
	change := &pb.ClusterSetRequest{NewBuckets: cmp.Or(m.server.Code, &pb.NewBuckets{Code: uint32(r.Code)})}
	if r.Copies > MaxCopies {
		change.Redundancy = uint32(r.Copies)
	}
	if _, err := admin.New(c).SetRedundancy(ctx, change); err != nil {
		return fmt.Errorf("giving the new store %s: %w", r, err)
	}
	log.Info("the new store erasure codes objects as they are written; small ones get copies", "code", r.Code, "copies", r.Copies)
	m.warnOfLowerParity(ctx, c, log)
	return nil
}

func (m *Mover) warnOfLowerParity(ctx context.Context, c *client.Client, log *slog.Logger) {
	parity, isSet := ParseParity(m.cfg.Parity)
	if !isSet {
		return
	}
	status, err := c.Status(ctx)
	if r := readRedundancy(status); err == nil && r.tolerance() < parity {
		log.Warn(fmt.Sprintf("%s=%s is not in force: this store has %s, and survives the loss of %s; `ashlar cluster set` changes that with --code and --copies",
			ParityVariable, m.cfg.Parity, r, text.Count(r.tolerance(), "drive")))
	}
}

// describeWeakerMetadata returns "" if the metadata survives as many failed drives as MinIO's objects do.
func (m *Mover) describeWeakerMetadata(parity int) string {
	metaservers := m.metaservers()
	if parity <= metaservers/2 {
		return ""
	}
	return fmt.Sprintf("MinIO survives the loss of any %s, but Ashlar's metadata survives fewer. It is on %s, with the objects of up to %s. "+
		"If %d of those fail together, the store stops until you recover it, and may lose its newest writes; if all fail, it needs a metadata backup.",
		text.Count(parity, "drive"), text.Count(metaservers, "drive"), text.Size(protocol.MaxInlineSizeLevel2), (metaservers+1)/2)
}
