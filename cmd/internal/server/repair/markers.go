package repair

import (
	"cmp"
	"encoding/hex"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/internal/cluster/topology"
	"github.com/ashlar/ashlar/internal/network/hostport"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/internal/security/securerandom"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Markers replaces the lost markers of folders, which come from InspectNamed, and inspects them again. The set must not
// be open yet.
func Markers(set *disks.Set, folders []disks.Folder) error {
	return newRepairer(set).repairMarkers(folders)
}

// repairMarkers replaces lost markers, and inspects those folders again. No folder may be locked yet.
func (rp *repairer) repairMarkers(folders []disks.Folder) error {
	if rp.disks.HasLateFolders() || !slices.ContainsFunc(folders, hasLostMarker) {
		return nil // a late disk may have the newest record
	}
	repairs, err := rp.planMarkers(folders)
	if errors.Is(err, atrest.ErrLocked) {
		return err
	}
	for _, r := range repairs {
		err := disks.WithLock(r.disk, func() error { return rp.applyRepair(r) })
		if errors.Is(err, disks.ErrInUse) {
			return err
		}
	}
	rp.disks.InspectAgain(folders)
	return nil
}

// unmarkedDisk is a folder with the files of a disk, but without a usable marker. Its fields come from those files.
type unmarkedDisk struct {
	disks.Folder
	keyID   string
	cluster protocol.ID
	node    uint32
	meta    metaserver.Condition
}

// hasLostMarker reports whether f may be a disk whose marker is damaged or missing.
func hasLostMarker(f disks.Folder) bool {
	if f.Marker != nil || !f.IsFormerDisk {
		return false
	}
	isDamaged := protocol.KindOf(f.Err) == protocol.Corrupt
	isMissing := f.Err == nil && f.Foreign != ""
	return isDamaged || isMissing
}

// planMarkers returns new markers for the folders that have lost theirs. A folder is recognized by its blockserver or
// metaserver, and never by its path.
func (rp *repairer) planMarkers(folders []disks.Folder) (repairs []fileRepair, err error) {
	var unmarked []unmarkedDisk
	for _, f := range folders {
		if !hasLostMarker(f) {
			continue
		}
		u, err := rp.readUnmarked(f)
		if err != nil {
			return nil, err
		}
		unmarked = append(unmarked, u)
	}
	record := rp.findNewestRecord(folders, unmarked)
	for _, u := range unmarked {
		e := u.findIn(record)
		if e == nil {
			continue
		}
		hasSameID := func(f disks.Folder) bool { return f.Marker != nil && f.Marker.Disk == e.ID }
		if slices.ContainsFunc(folders, hasSameID) {
			continue // u is a copy of that disk
		}
		text, err := disks.NewMarker(record, e.ID, u.keyID).Encode()
		if err != nil {
			return nil, err
		}
		marker := store.Repair{Name: disks.MarkerFile, Content: text, Cause: cmp.Or(u.Err, fs.ErrNotExist)}
		repairs = append(repairs, fileRepair{u.Path, marker})
	}
	return repairs, nil
}

func (rp *repairer) readUnmarked(f disks.Folder) (unmarkedDisk, error) {
	encryption, err := atrest.OpenFolder(atrest.Dir(f.Path), rp.keys)
	if err != nil {
		return unmarkedDisk{}, err
	}
	// One of the two roles is enough to recognize the disk.
	blocks, _ := store.Examine(filepath.Join(f.Path, disks.BlocksFolder), rp.keys, protocol.ID{}, protocol.ID{})
	metaFolder := metaserver.Folder{Dir: filepath.Join(f.Path, disks.MetaFolder), Keys: rp.keys}
	meta, _ := metaFolder.Examine(blocks.Cluster, false)
	return unmarkedDisk{
		Folder: f, keyID: encryption.Key().ID(), cluster: cmp.Or(blocks.Cluster, meta.Cluster), node: uint32(blocks.Node), meta: meta,
	}, nil
}

// findNewestRecord takes the record from the other disks, or else from the configuration folder, or else derives it.
func (rp *repairer) findNewestRecord(folders []disks.Folder, unmarked []unmarkedDisk) disks.Record {
	var copies []disks.Record
	for _, f := range folders {
		if f.Marker != nil {
			copies = append(copies, f.Marker.Record)
		}
	}
	if len(copies) == 0 {
		for _, saved := range disks.Recall(rp.disks.Config().Memory) {
			if slices.ContainsFunc(unmarked, func(u unmarkedDisk) bool { return u.belongsTo(saved.Record) }) {
				copies = append(copies, saved.Record)
			}
		}
	}
	if len(copies) == 0 {
		return deriveRecord(unmarked)
	}
	return slices.MaxFunc(copies, func(a, b disks.Record) int { return cmp.Compare(a.Revision, b.Revision) })
}

func (u unmarkedDisk) belongsTo(r disks.Record) bool {
	wasAtPath := r.Cluster == u.cluster && r.FormerDisk(u.Path) != nil
	return wasAtPath || u.findIn(r) != nil
}

// findIn returns the entry with the disk's node or its metaserver; nil if there is none.
func (u unmarkedDisk) findIn(r disks.Record) *disks.Entry {
	if r.Cluster != u.cluster {
		return nil
	}
	for _, e := range r.Disks {
		hasNode := u.node != 0 && e.Node == u.node
		hasMetaserver := u.meta.ID != "" && e.Meta.ID == u.meta.ID
		if hasNode || hasMetaserver {
			return &e
		}
	}
	return nil
}

// deriveRecord describes a machine whose record has no copy left, from its metadata. The result has no disks unless these
// are all that the metadata knows, because one that appears later would belong to another machine.
func deriveRecord(unmarked []unmarkedDisk) disks.Record {
	r := disks.Record{Revision: 1, Machine: securerandom.ID()}
	for _, u := range unmarked {
		e := disks.Entry{ID: hex.EncodeToString(securerandom.Bytes(disks.IDSize)), Path: u.Path, Mount: u.Mount, Node: u.node}
		e.MetadataOnly = !disks.Exists(filepath.Join(u.Path, disks.BlocksFolder))
		if !e.MetadataOnly {
			e.Slot = r.FreeSlot()
		}
		for _, member := range u.meta.Metaservers {
			if member.GetId() == u.meta.ID {
				e.Meta = disks.MetaEntry{Number: r.FreeMetaNumber(), ID: u.meta.ID}
				r.Cluster, r.Host = u.cluster, hostport.Host(member.GetClientAddress())
				r.SetNames(member.GetMachine(), topology.ZoneOf(member.GetMachine(), u.meta.Nodes))
			}
		}
		r.Disks = append(r.Disks, e)
	}
	knowsMore := func(u unmarkedDisk) bool { return u.cluster != r.Cluster || u.knowsServerOutside(r) }
	if r.Name == "" || slices.ContainsFunc(unmarked, knowsMore) {
		return disks.Record{}
	}
	return r
}

// knowsServerOutside reports whether the metadata on u has a server of r's machine that is on none of r's disks.
func (u unmarkedDisk) knowsServerOutside(r disks.Record) bool {
	for _, member := range u.meta.Metaservers {
		isListed := slices.ContainsFunc(r.Disks, func(e disks.Entry) bool { return e.Meta.ID == member.GetId() })
		if member.GetMachine() == r.Name && !isListed {
			return true
		}
	}
	for i, n := range u.meta.Nodes {
		number := uint32(i + 1)
		isHere := topology.MachineOf(n) == r.Name && n.GetState() != pb.NodeState_NODE_STATE_REMOVED
		isListed := slices.ContainsFunc(r.Disks, func(e disks.Entry) bool { return e.Node == number })
		if isHere && !isListed {
			return true
		}
	}
	return false
}
