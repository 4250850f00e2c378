package movein

import (
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/ashlar/ashlar/blockserver/durable"
	blockstore "github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/internal/disk/device"
	"github.com/ashlar/ashlar/internal/minio/miniofolder"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// Each drive needs this much beyond the content, for metadata, partly filled pages and the Raft log.
	spacePerVersion, spacePerDrive = 4 << 10, 64 << 20
	// The metadata's logs and unmerged tables grow with what is written, until they take about twice spacePerDrive.
	// logShare is the ratio of the content to that growth.
	logShare = 32
	// minShard is the smallest block into which the SDK splits the end of an object to fill a stripe.
	minShard = 128 << 10
	// indexShare is the ratio of a block to its index.
	indexShare = 500
)

// estimateSpace returns what the copy of a version takes on all drives: at first, and when all its blocks are coded.
func (r Redundancy) estimateSpace(v miniofolder.Version) (written, settled int64) {
	content := min(v.Size, v.StoredSize()) // What MinIO has compressed, Ashlar compresses too.
	isCompressed := content < v.Size
	k, copies := int64(r.Code.Data()), int64(r.Copies)
	spaceWith := func(replicated int64) int64 {
		files := replicated*copies + (content-replicated)*int64(r.Code.Pieces())/max(k, 1)
		return files + files/indexShare + int64(r.width())*spacePerVersion
	}
	if r.Code == 0 || content < protocol.MinCodedSize {
		return spaceWith(content), spaceWith(content)
	}
	tail := content % (k * protocol.NewClusterBlockSize)
	if tail >= k*minShard && !isCompressed {
		tail = 0
	}
	return spaceWith(tail), spaceWith(0)
}

// demand is the space that a move needs on all drives together.
type demand struct {
	Redundancy
	// whole is enough for all copies. peak is enough if each original is freed once it is copied.
	whole, peak int64
	// freeable is what freeing gains, and freedFirst the part of it that needs no further copy.
	freeable, freedFirst int64
	// growth is how much more the copies so far take than their freed originals.
	growth int64
	// parity is the highest among the originals that can be freed. stronger counts the objects that have more than their copies.
	parity   int
	stronger int64
	// link is a file that leads to another original, or is empty.
	link string
}

func (d *demand) describeLink() string {
	return text.SafeName(d.link) + " leads through a symbolic link to other files of MinIO, which may be deleted before it is copied"
}

// peakWithLogs is the space that freeing on the way needs. The logs grow with all that is written, also if its originals go.
func (d *demand) peakWithLogs() int64 {
	return d.peak - d.freedFirst + min(d.whole/logShare, int64(d.width())*spacePerDrive)
}

// add must get the objects in the order of the move.
func (d *demand) add(o miniofolder.Object) {
	var written, settled int64
	for _, v := range o.Versions {
		first, later := d.estimateSpace(v)
		written += first
		settled += later
	}
	d.whole += written
	d.peak = max(d.peak, d.growth+written)
	d.growth += settled - d.addOriginal(o)
}

// addSettled adds an object that needs no further copy.
func (d *demand) addSettled(o miniofolder.Object) { d.freedFirst += d.addOriginal(o) }

// addOriginal returns how much freeing o gains.
func (d *demand) addOriginal(o miniofolder.Object) (freed int64) {
	parity, isReadable := 0, !o.Outvoted
	for _, v := range o.Versions {
		parity = max(parity, v.Parity())
		isReadable = isReadable && v.Err == nil
	}
	switch {
	case parity > d.tolerance():
		d.stronger++
	case isReadable:
		freed = o.Space()
		d.parity = max(d.parity, parity)
	}
	d.freeable += freed
	return freed
}

// fileSystem holds the data folders that share their space. free excludes the reserve, and is negative if that is in use.
type fileSystem struct{ folders, total, used, free int64 }

// volume has the file systems of the data folders that work. It is empty if one reports no size.
type volume map[uint64]fileSystem

// A metaserver's reserve is one part in metadataShare of its disk, and at most mostForMetadata (see package replica).
const metadataShare, mostForMetadata = 5, 512 << 20

// reserveOf returns the free space at which a blockserver or a metaserver refuses new objects.
func reserveOf(total uint64) uint64 {
	percent := uint64(100 - blockstore.DefaultMarks.High + blockstore.DefaultMarks.Reserve)
	return max(total/100*percent, min(total/metadataShare, mostForMetadata))
}

// reserveWhileFreeing is reserveOf while Mover.LendsReserve.
func reserveWhileFreeing(total uint64) uint64 {
	return max(total/100*uint64(100-blockstore.DefaultMarks.High), min(total/metadataShare, mostForMetadata)/2)
}

func (r *run) measureVolume(credit func(disk string) int64) volume {
	if r.record.FreesOnTheWay {
		return measureVolume(r.cfg.Source.Folders, reserveWhileFreeing, credit)
	}
	return measureVolume(r.cfg.Source.Folders, reserveOf, credit)
}

// measureVolume adds credit to the free space of each folder.
func measureVolume(folders []string, reserve func(total uint64) uint64, credit func(disk string) int64) volume {
	v, credits := volume{}, map[uint64]int64{}
	for _, folder := range folders {
		disk := filepath.Join(folder, StoreFolder)
		space, err := measure(disk)
		if err != nil { // The server reports a failed drive.
			continue
		}
		if space.Total == 0 {
			return nil
		}
		free := int64(space.Free) - int64(reserve(space.Total))
		s, isKnown := v[space.FileSystem]
		if !isKnown {
			s = fileSystem{total: int64(space.Total), free: free}
		}
		if !isKnown || device.FileSystemType(disk) == "zfs" { // A data set reports only its own use.
			s.used += int64(space.Total - space.Free)
		}
		s.folders++
		s.free = min(s.free, free)
		v[space.FileSystem] = s
		credits[space.FileSystem] += credit(disk)
	}
	for id, s := range v {
		s.free += credits[id]
		v[id] = s
	}
	return v
}

func noCredit(string) int64 { return 0 }

// measureOverhead returns how much of its allowance a disk takes already, for all but blocks.
func measureOverhead(disk string) (bytes int64) {
	blocks := filepath.Join(disk, disks.BlocksFolder, "data")
	_ = filepath.WalkDir(disk, func(path string, e fs.DirEntry, err error) error { // What cannot be read counts as empty.
		if path == blocks {
			return fs.SkipDir
		}
		if err == nil {
			if info, err := e.Info(); err == nil {
				bytes += info.Size()
			}
		}
		return nil
	})
	return min(bytes, spacePerDrive)
}

func measure(folder string) (durable.Space, error) {
	root, err := durable.OpenReal(folder)
	if err != nil {
		return durable.Space{}, err
	}
	defer root.Close()
	return root.Space()
}

// findShortfall returns how much space is missing for bytes that are spread over width drives.
func (v volume) findShortfall(bytes int64, width int) (missing int64) {
	if len(v) == 0 {
		return 0
	}
	share := bytes/int64(width) + spacePerDrive
	var drives int64
	for _, s := range v {
		drives += s.folders
	}
	missing = share * min(int64(width), drives) // Other machines take the other copies.
	for _, s := range v {
		free := s.free
		if drives > int64(width) { // The others can do without a full one.
			free = max(free, 0)
		}
		missing -= min(free, s.folders*share) // A drive takes only one copy or shard of a block.
	}
	return max(missing, 0)
}

func (v volume) sumUsed() (used int64) {
	for _, s := range v {
		used += s.used
	}
	return used
}

// findRoom returns how many bytes fit if each block is spread over width drives. Full drives do not matter while enough
// others have space.
func (v volume) findRoom(width int) int64 {
	var free []int64
	var rest int64
	for _, s := range v {
		free = append(free, slices.Repeat([]int64{max(s.free, 0) / s.folders}, int(s.folders))...)
		rest += max(s.free, 0)
	}
	slices.Sort(free)
	width = min(width, len(free))
	room := int64(ampleSpace)
	for emptiest := range width {
		// Each of the emptiest drives takes one piece of a block, and the rest must take the other pieces.
		room = min(room, rest/int64(width-emptiest)*int64(width))
		rest -= free[len(free)-1-emptiest]
	}
	return room
}
