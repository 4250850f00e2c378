package store

import (
	"cmp"
	"context"
	"path/filepath"
	"syscall"
	"time"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/blockserver/store/blockfile"
	"github.com/ashlar/ashlar/internal/block/blockindex"
	"github.com/ashlar/ashlar/protocol"
)

// Marks are the watermarks that say how full a disk may become, in percent of its capacity. A disk that would pass High
// takes no new blocks until it is below Low. The distance between them keeps a nearly full disk from changing its state
// with every block. Touches and deletes always work. If all fields are zero, only the file system and the configured
// capacity limit the disk.
//
// Background work stops some percent before clients are refused, so that it never causes that (PutRequest.CanWait).
type Marks struct {
	High, Low uint32
	// Reserve is a share below High that is kept for blocks which one more failure would destroy. Clients' blocks are
	// refused at High - Reserve.
	Reserve uint32
}

// DefaultMarks leave the free space that a file system needs to stay fast.
var DefaultMarks = Marks{High: 95, Low: 90, Reserve: 2}

// Check returns InvalidArgument for invalid watermarks.
func (m Marks) Check() error {
	if m == (Marks{}) {
		return nil
	}
	if m.High > 100 || m.Reserve >= m.High || m.Low > m.High-m.Reserve {
		return invalidArgument("watermarks must be percentages with low <= high - reserve and high <= 100, not low %d, high %d, reserve %d",
			m.Low, m.High, m.Reserve)
	}
	return nil
}

// purpose says why a new block is written. Each has its own watermarks.
type purpose int

const (
	forClient purpose = iota
	// forLastCopy is an order of the leader that cannot wait, and forOrder any other.
	forLastCopy
	forOrder
	purposes
)

// These margins are in percent of the capacity. Backups of the metadata have none: as long as clients' writes are
// acknowledged, their metadata must be backed up.
const (
	orderMargin = 5
	// orderPause is how far a disk must fall below its limit for orders before it takes them again.
	orderPause = 2
)

func (r *PutRequest) purpose() purpose {
	switch {
	case r.Ordered && r.CanWait:
		return forOrder
	case r.Ordered:
		return forLastCopy
	}
	return forClient
}

// limits returns the percentage above which a disk refuses blocks for a purpose, and the one below which it takes them again.
func (m Marks) limits(why purpose) (high, low uint32) {
	below := func(percent, margin uint32) uint32 { return percent - min(margin, percent/2) }
	clients := m.High - m.Reserve
	switch why {
	case forLastCopy:
		return m.High, m.Low
	case forOrder:
		return below(clients, orderMargin), below(clients, orderMargin+orderPause)
	}
	return clients, m.Low
}

// checkCapacity refuses a configured capacity that is larger than the disk, because blocks
// are placed by capacity.
func (d *disk) checkCapacity() error {
	if d.fs == nil {
		return nil // the disk's folder does not exist yet
	}
	space, err := d.space()
	if err != nil {
		return err
	}
	return d.checkSize(space.Total)
}

// checkFutureCapacity is checkCapacity for a folder that does not exist yet. Its creation reports any other error.
func (d *disk) checkFutureCapacity() error {
	for dir := d.path; d.fs == nil && dir != filepath.Dir(dir); {
		dir = filepath.Dir(dir)
		parent, err := durable.OpenReal(dir)
		if durable.IsAbsent(err) {
			continue
		}
		var space durable.Space
		if err == nil {
			space, err = parent.Space()
			_ = parent.Close() // nothing was written
		}
		if err == nil {
			return d.checkSize(cmp.Or(space.Total, d.capacity))
		}
		break
	}
	return nil
}

func (d *disk) checkSize(total uint64) error {
	if total == 0 {
		return invalidArgument("the file system of %s reports no size, as some FUSE pools do; give the data folder a capacity, as in FOLDER=2TB", d.path)
	}
	if d.capacity > total {
		return invalidArgument("the capacity set for %s is %d bytes, and its file system has %d in all; set less, or leave the capacity out to use the whole disk; is the right disk mounted?",
			d.path, d.capacity, total)
	}
	return nil
}

// space returns the space of the disk's file system. A read-only file system is an error,
// so the disk counts as failed before a write to it fails.
func (d *disk) space() (durable.Space, error) {
	space, err := d.fs.Space()
	if err == nil && space.ReadOnly {
		err = syscall.EROFS
	}
	if err != nil {
		return space, d.wrapError("statfs", err)
	}
	if space.Total == 0 { // it reports no size, so only the configured capacity limits it
		space.Total, space.Free = d.capacity, d.capacity
	}
	return space, nil
}

// capacityAndRoom returns how many bytes all block files may take, and how many new ones
// may take now.
func (d *disk) capacityAndRoom() (capacity, room uint64, err error) {
	space, err := d.space()
	if err != nil {
		return 0, 0, err
	}
	capacity, room = d.capacityAndRoomOf(space)
	return capacity, room, nil
}

func (d *disk) capacityAndRoomOf(space durable.Space) (capacity, room uint64) {
	if d.capacity == 0 {
		taken := uint64(max(d.reserved.Load(), 0))
		return space.Total, space.Free - min(taken, space.Free)
	}
	capacity = min(d.capacity, space.Total)
	taken := uint64(max(d.used.Load()+d.reserved.Load(), 0))
	return capacity, min(space.Free, capacity-min(taken, capacity))
}

// roomForClients returns how many more bytes of clients' blocks the watermarks allow, and how many they keep free.
func (d *disk) roomForClients(space durable.Space) (room, reserve uint64) {
	capacity, room := d.capacityAndRoomOf(space)
	if d.marks.High != 0 {
		reserve = capacity - percentOf(capacity, d.marks.High-d.marks.Reserve)
	}
	return room - min(reserve, room), reserve
}

// marginOf returns how many more bytes the disk keeps free of blocks for this purpose than of clients' blocks.
func (d *disk) marginOf(why purpose, space durable.Space) uint64 {
	capacity, _ := d.capacityAndRoomOf(space)
	clients, _ := d.marks.limits(forClient)
	high, _ := d.marks.limits(why)
	return percentOf(capacity, clients-high)
}

// checkInodes returns Full once the number of free inodes drops below the threshold scarce, and keeps doing so until
// twice that many are free.
func (d *disk) checkInodes(why purpose, space durable.Space, scarce uint64) error {
	crowded := &d.crowded[why]
	switch {
	case space.Inodes == 0 || space.FreeInodes >= 2*scarce:
		crowded.Store(false)
	case space.FreeInodes < scarce:
		crowded.Store(true)
	}
	if crowded.Load() {
		return protocol.Errorf(protocol.Full,
			"%s is full: %d of %d inodes are left, so it can hold no more files however many bytes are free; delete files on it, or give it a file system with more inodes",
			d.path, space.FreeInodes, space.Inodes)
	}
	return nil
}

// scarceInodes is how many free inodes a disk must have to take clients' blocks. A block takes up to two inodes: one for
// its file and one for a new folder. File systems work well down to the last inode, so no percentage is kept free.
const scarceInodes = 8

// inodesToKeep returns how many free inodes a disk must have to take blocks for a purpose. Background work leaves clients
// the same share of the inodes as of the bytes.
func (m Marks) inodesToKeep(why purpose, space durable.Space) uint64 {
	if why == forLastCopy {
		return scarceInodes / 2
	}
	clients, _ := m.limits(forClient)
	high, _ := m.limits(why)
	return scarceInodes + percentOf(space.Inodes, clients-high)
}

// refusalLasts is how long a disk counts as full after its file system has refused a write
// for lack of space. Some file systems, such as those with quotas, still report free space
// then.
const refusalLasts = 10 * time.Second

// tooLargeLasts is how long a small disk counts as nearly full after one ordered block was too large for it. The leader
// must see that, or it would never order the block elsewhere.
const tooLargeLasts = time.Minute

func isWithin(since *time.Time, d time.Duration) bool { return since != nil && time.Since(*since) < d }

// checkRoom returns Full if size more bytes would exceed the disk's watermarks, or if the disk has too few free inodes.
func (d *disk) checkRoom(why purpose, size int64) error {
	if d.marks.High == 0 {
		return nil
	}
	space, err := d.space()
	if err != nil {
		return err
	}
	if why == forOrder {
		// While clients wait for the disk to fall below its low watermark, nothing else may take the freed space.
		if err := d.checkMarks(forClient, 0, space); err != nil {
			return err
		}
	}
	return d.checkMarks(why, size, space)
}

// resolvePurpose returns the purpose whose watermarks apply now.
func (d *disk) resolvePurpose(why purpose) purpose {
	if why == forOrder && d.needsAllSpace != nil && d.needsAllSpace() {
		return forClient
	}
	return why
}

// findLimits is Marks.limits as they apply now.
func (d *disk) findLimits(why purpose) (high, low uint32) {
	if why == forClient && d.lendsReserve != nil && d.lendsReserve() {
		return d.marks.High, d.marks.High
	}
	return d.marks.limits(why)
}

func (d *disk) checkMarks(why purpose, size int64, space durable.Space) error {
	why = d.resolvePurpose(why)
	high, low := d.findLimits(why)
	if err := d.checkInodes(why, space, d.marks.inodesToKeep(why, space)); err != nil {
		return err
	}
	if isWithin(d.refusedAt.Load(), refusalLasts) {
		return protocol.Errorf(protocol.Full,
			"%s is full: its file system refused a write for lack of space, though it shows %d free bytes; is there a quota?", d.path, space.Free)
	}
	capacity, room := d.capacityAndRoomOf(space)
	taken, full := capacity-min(room, capacity), &d.full[why]
	switch {
	case taken+uint64(size) > percentOf(capacity, high):
		full.Store(true)
		if why == forOrder && taken < percentOf(capacity, low) {
			d.tooLargeAt.Store(new(time.Now()))
		}
	case why == forOrder && isWithin(d.tooLargeAt.Load(), tooLargeLasts):
	case taken < percentOf(capacity, low):
		full.Store(false)
	}
	const remedy = "add a disk or a node, or delete objects (`ashlar gc run` frees their space at once)"
	switch {
	case !full.Load():
		return nil
	case why == forOrder:
		return protocol.Errorf(protocol.Full, "%s is nearly full: %d of %d bytes are used, and the space above %d%% is left for clients; "+remedy,
			d.path, taken, capacity, high)
	}
	return protocol.Errorf(protocol.Full, "%s is full: %d of %d bytes are used; above %d%% it accepts no new blocks until it is below %d%%; "+remedy,
		d.path, taken, capacity, high, low)
}

func percentOf(n uint64, percent uint32) uint64 {
	return n/100*uint64(percent) + n%100*uint64(percent)/100
}

// reserve reserves size bytes for a block that is being written, or returns Full.
func (d *disk) reserve(size int64) error {
	taken := d.reserved.Add(size) + d.used.Load()
	if d.capacity != 0 && uint64(max(taken, 0)) > d.capacity {
		d.reserved.Add(-size)
		return protocol.Errorf(protocol.Full, "%s has reached its capacity of %d bytes; raise that in --data, add a disk, or delete objects",
			d.path, d.capacity)
	}
	return nil
}

// chooseDisk returns the disk for a new block of size bytes. It considers the working disks
// that have space for the block, and takes the one with the most free space. Disks within
// one percent of that count as equal, for example two folders of one file system. Of these
// it takes the disk whose block files have the fewest bytes, or the first such disk.
func chooseDisk(disks []*disk, why purpose, size int64) (*disk, error) {
	type offer struct {
		disk *disk
		room uint64
	}
	var offers []offer
	var most uint64
	var failed error
	for _, d := range disks {
		room, err := d.offeredRoom(why, size, len(disks) == 1)
		if err != nil {
			failed = err
			continue
		}
		if d.watcher.Delay() > 0 {
			room = 0 // only if no other disk takes the block
		}
		offers, most = append(offers, offer{d, room}), max(most, room)
	}
	var best *disk
	for _, o := range offers {
		if o.room >= percentOf(most, 99) && (best == nil || o.disk.heldBytes() < best.heldBytes()) {
			best = o.disk
		}
	}
	if best == nil {
		return nil, failed
	}
	return best, nil
}

// heldBytes returns the bytes of the disk's block files, including those being written.
func (d *disk) heldBytes() int64 { return d.used.Load() + d.reserved.Load() }

// offeredRoom returns how many more bytes the disk takes, or an error if it takes none. If
// it is the only disk, nothing has to be compared, and the result is 0.
func (d *disk) offeredRoom(why purpose, size int64, only bool) (room uint64, err error) {
	if err := d.checkUsable(); err != nil {
		return 0, err
	}
	if err := d.checkNotDraining(); err != nil {
		return 0, err
	}
	if err := d.checkRoom(why, size); err != nil || only {
		return 0, err
	}
	_, room, err = d.capacityAndRoom()
	return room, err
}

// CheckRoom returns Full if Put would refuse h from a client: no disk takes new blocks, and
// none has h. The caller can then refuse a request before its body is sent. The final
// decision is Put's.
func (s *Store) CheckRoom(h protocol.Hash) error { return s.CheckRoomFor(&PutRequest{Hash: h}, 0) }

// CheckRoomFor is CheckRoom for any request whose block will have about size stored bytes.
func (s *Store) CheckRoomFor(r *PutRequest, size int) error {
	if s.beginOperation(context.Background()) != nil {
		return nil
	}
	defer s.endOperation()
	if size > 0 {
		size += blockfile.HeaderSize + blockindex.Size(max(r.PlainSize, size))
	}
	_, err := chooseDisk(s.disks, r.purpose(), int64(size))
	if protocol.KindOf(err) != protocol.Full || len(s.findCopies(r.Hash)) > 0 {
		return nil
	}
	return err
}

// RoomFor returns about how many more bytes the disks take for requests like r, in blocks of size stored bytes. Free
// space that two disks share counts for each. isRefusing is true if all disks have already stopped taking such blocks.
func (s *Store) RoomFor(r *PutRequest, size int) (room uint64, isRefusing bool) {
	if s.beginOperation(context.Background()) != nil {
		return 0, true
	}
	defer s.endOperation()
	isRefusing = true
	for _, d := range s.disks {
		if d.checkUsable() != nil || d.drain.Load() != nil || d.checkRoom(r.purpose(), 0) != nil {
			continue
		}
		left := d.roomFor(d.resolvePurpose(r.purpose()))
		room += left - left%uint64(max(size, 1))
		isRefusing = false
	}
	return room, isRefusing
}

func (d *disk) roomFor(why purpose) uint64 {
	capacity, room, err := d.capacityAndRoom()
	if err != nil || d.marks.High == 0 {
		return room
	}
	high, _ := d.findLimits(why)
	return room - min(room, capacity-percentOf(capacity, high))
}
