package repair

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/disks"
	"github.com/ashlar/ashlar/internal/atrest"
	"github.com/ashlar/ashlar/internal/draw"
	"github.com/ashlar/ashlar/internal/hostport"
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

// unmarkedDisk is a folder with the files of a disk, but without a usable marker.
type unmarkedDisk struct {
	disks.Folder
	keyID   string
	cluster protocol.ID
	node    uint32
	meta    metaserver.Condition
}

// hasLostMarker reports whether f may be a disk whose marker is damaged or missing.
func hasLostMarker(f disks.Folder) bool {
	return f.Marker == nil && (protocol.KindOf(f.Err) == protocol.Corrupt || f.Err == nil && f.Foreign != "") && f.IsFormerDisk
}

// planMarkers returns new markers for the folders that have lost theirs. A folder is recognized by its blockserver or
// metaserver, and never by its path.
func (rp *repairer) planMarkers(folders []disks.Folder) (repairs []fileRepair, err error) {
	var unmarked []unmarkedDisk
	var copies []disks.Record
	for _, f := range folders {
		if f.Marker != nil {
			copies = append(copies, f.Marker.Record)
		}
		if !hasLostMarker(f) {
			continue
		}
		keys, err := atrest.OpenFolder(atrest.Dir(f.Path), rp.keys)
		if err != nil {
			return nil, err
		}
		u := unmarkedDisk{Folder: f, keyID: keys.Key().ID()}
		blocks, _ := store.Examine(filepath.Join(f.Path, disks.BlocksFolder), rp.keys, protocol.ID{}, protocol.ID{})
		u.meta, _ = metaserver.Folder{Dir: filepath.Join(f.Path, disks.MetaFolder), Keys: rp.keys}.Examine(blocks.Cluster, false)
		u.cluster, u.node = cmp.Or(blocks.Cluster, u.meta.Cluster), uint32(blocks.Node)
		unmarked = append(unmarked, u)
	}
	if len(copies) == 0 {
		for _, saved := range disks.Recall(rp.disks.Config().Memory) {
			isKnown := func(u unmarkedDisk) bool {
				return u.findIn(saved.Record) != nil || saved.Cluster == u.cluster && saved.FormerDisk(u.Path) != nil
			}
			if slices.ContainsFunc(unmarked, isKnown) {
				copies = append(copies, saved.Record)
			}
		}
	}
	if len(copies) == 0 {
		copies = append(copies, deriveRecord(unmarked))
	}
	newest := slices.MaxFunc(copies, func(a, b disks.Record) int { return cmp.Compare(a.Revision, b.Revision) })
	for _, u := range unmarked {
		e := u.findIn(newest)
		if e == nil || slices.ContainsFunc(folders, func(f disks.Folder) bool { return f.Marker != nil && f.Marker.Disk == e.ID }) {
			continue
		}
		text, err := disks.NewMarker(newest, e.ID, u.keyID).Encode()
		if err != nil {
			return nil, err
		}
		repairs = append(repairs, fileRepair{u.Path, store.Repair{Name: disks.MarkerFile, Content: text, Cause: cmp.Or(u.Err, fs.ErrNotExist)}})
	}
	return repairs, nil
}

func (u unmarkedDisk) findIn(r disks.Record) *disks.Entry {
	for _, e := range r.Disks {
		if r.Cluster == u.cluster && (u.node != 0 && e.Node == u.node || u.meta.ID != "" && e.Meta.ID == u.meta.ID) {
			return &e
		}
	}
	return nil
}

// deriveRecord describes a machine whose record has no copy left, from its metadata. The result has no disks unless these
// are all that the metadata knows, because one that appears later would belong to another machine.
func deriveRecord(unmarked []unmarkedDisk) disks.Record {
	r := disks.Record{Revision: 1, Machine: draw.ID()}
	for _, u := range unmarked {
		e := disks.Entry{ID: fmt.Sprintf("%x", draw.Bytes(disks.IDSize)), Path: u.Path, Mount: u.Mount, Node: u.node}
		if e.MetadataOnly = !disks.Exists(filepath.Join(u.Path, disks.BlocksFolder)); !e.MetadataOnly {
			e.Slot = r.FreeSlot()
		}
		for _, member := range u.meta.Metaservers {
			if member.GetId() == u.meta.ID {
				e.Meta = disks.MetaEntry{Number: r.FreeMetaNumber(), ID: u.meta.ID}
				r.Cluster, r.Name, r.Host = u.cluster, member.GetMachine(), hostport.Host(member.GetClientAddress())
			}
		}
		r.Disks = append(r.Disks, e)
	}
	isComplete := r.Name != ""
	for _, u := range unmarked {
		isComplete = isComplete && u.cluster == r.Cluster
		for _, member := range u.meta.Metaservers {
			isComplete = isComplete && (member.GetMachine() != r.Name || slices.ContainsFunc(r.Disks, func(e disks.Entry) bool { return e.Meta.ID == member.GetId() }))
		}
		for i, n := range u.meta.Nodes {
			isHere := n.GetZone() == r.Name && n.GetState() != pb.NodeState_NODE_STATE_REMOVED
			isComplete = isComplete && (!isHere || slices.ContainsFunc(r.Disks, func(e disks.Entry) bool { return int(e.Node) == i+1 }))
		}
	}
	if !isComplete {
		return disks.Record{}
	}
	return r
}
