package movein

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/blockserver/durable"
	blockstore "github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/internal/miniofolder"
	"github.com/ashlar/ashlar/internal/mount"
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
	return d.peak + min(d.whole/logShare, int64(d.width())*spacePerDrive)
}

// add must get the objects in the order of the move.
func (d *demand) add(o miniofolder.Object) {
	var written, settled int64
	parity, isReadable := 0, !o.Outvoted
	for _, v := range o.Versions {
		first, later := d.estimateSpace(v)
		written += first
		settled += later
		parity = max(parity, v.Parity())
		isReadable = isReadable && v.Err == nil
	}
	d.whole += written
	d.peak = max(d.peak, d.growth+written)
	d.growth += settled
	switch {
	case parity > d.tolerance():
		d.stronger++
	case isReadable:
		d.growth -= o.Space()
		d.parity = max(d.parity, parity)
	}
}

// fileSystem holds some of the data folders. free excludes the reserve, and is negative if that is in use.
type fileSystem struct{ folders, used, free int64 }

// volume has the file systems of the data folders. It is empty if one has failed or reports no size, which the server
// explains.
type volume map[uint64]fileSystem

// reserveOf returns the free space at which a blockserver or a metaserver (see package replica) refuses new objects.
func reserveOf(total uint64) uint64 {
	const metadataShare, mostForMetadata = 5, 512 << 20
	percent := uint64(100 - blockstore.DefaultMarks.High + blockstore.DefaultMarks.Reserve)
	return max(total/100*percent, min(total/metadataShare, mostForMetadata))
}

// measureVolume counts credit as free space for each folder.
func (m *Mover) measureVolume(credit int64) volume {
	v := volume{}
	for _, folder := range m.cfg.Source.Folders {
		device, space, err := measure(folder)
		if err != nil || space.Total == 0 {
			return nil
		}
		folders := v[device].folders + 1
		free := int64(space.Free) - int64(reserveOf(space.Total)) + folders*credit
		v[device] = fileSystem{folders, int64(space.Total - space.Free), free}
	}
	return v
}

// measure returns the file system that has folder, or would have it.
func measure(folder string) (device uint64, space durable.Space, err error) {
	if _, err := os.Stat(folder); os.IsNotExist(err) && filepath.Dir(folder) != folder {
		return measure(filepath.Dir(folder))
	}
	if device, err = mount.Device(folder); err != nil {
		return 0, space, err
	}
	root, err := durable.OpenReal(folder)
	if err != nil {
		return 0, space, err
	}
	defer root.Close()
	space, err = root.Space()
	return device, space, err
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

// refuseSpace offers free, the choice to free on the way, if the move can then succeed.
func (m *Mover) refuseSpace(all size, d demand, v volume, free string) error {
	missing, missingWhenFreed := v.findShortfall(d.whole, d.width()), v.findShortfall(d.peakWithLogs(), d.width())
	cause := fmt.Sprintf("not enough free space to move in: with %s, MinIO's %s can take %s more in %s, beyond the reserve that stays free",
		d.Redundancy, all, text.Size(uint64(d.whole)+uint64(d.width())*spacePerDrive), m.where())
	choices := []string{fmt.Sprintf("Add at least %s of free space, and start again.", text.Size(uint64(missing)))}
	hasFreed := HasFreed(m.disks())
	if !hasFreed {
		cause += "; MinIO's files are unchanged"
		choices = append(choices, "Or "+OnlineImport+".")
	}
	switch {
	case d.link != "":
		choices = append(choices, "Freeing MinIO's files on the way is not offered: "+d.describeLink()+".")
	case missingWhenFreed == 0:
		choices = append(choices, m.offerFree(d.parity, free))
	case d.stronger > 0:
		choices = append(choices, fmt.Sprintf("Freeing MinIO's files on the way is not offered: the files of %s would stay, because they have more parity than %s gives.",
			text.Count(d.stronger, "object"), d.Redundancy))
	case missingWhenFreed < missing:
		choices = append(choices, fmt.Sprintf("Or add at least %s, and start again. You can then choose to free MinIO's files on the way.",
			text.Size(uint64(missingWhenFreed))))
	}
	choices = append(choices, offer("try it, because your data compresses or deduplicates well", anyway))
	if hasFreed {
		choices = append(choices, m.describeWayBack())
	} else if old := listWithPrefix(m.cfg.Source.Folders[0], OldStorePrefix); len(old) > 0 {
		choices = append(choices, fmt.Sprintf("A store that was set aside is in %s, and only that has what clients wrote to Ashlar. "+
			"To serve it again, rename it to %s in each data folder, and unset %s.", strings.Join(old, " or "), StoreFolder, ChoiceVariable))
	}
	if all.seconds() > maxDowntime.Seconds() {
		cause += fmt.Sprintf("; clients would wait more than %s for the copy", text.Age(maxDowntime))
	}
	return refuse(cause, choices...)
}

func (m *Mover) offerFree(parity int, choice string) string {
	facts := "Or free MinIO's files on the way: each original is deleted once its copy is verified. THAT ENDS THE WAY BACK to MinIO. "
	if m.needsFinalization {
		facts += "It also FINALIZES THE UPGRADE, even a held one, so this store cannot go back to an earlier release of Ashlar. "
	}
	return strings.TrimSpace(facts+m.describeWeakerMetadata(parity)) + " " + offer("choose that", choice)
}
