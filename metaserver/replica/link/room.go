package link

import (
	"encoding/binary"
	"io"
	"math"
	"time"

	"github.com/ashlar/ashlar/protocol"
)

// Plenty is the level of free space on a member's disk.
type Plenty uint8

// The numbers are sent to other members, so they never change.
const (
	// Enough means that the disk has enough free space, so no writes are restricted.
	Enough Plenty = 0
	// Short means that the remaining space is reserved for reads, deletes and work that
	// frees space.
	Short Plenty = 1
	// None means that the disk is full, so the member makes only essential writes.
	None Plenty = 2
)

// Readiness tells whether a member should be given leadership.
type Readiness uint8

// The kinds of readiness. The numbers are sent to other members, so they never change.
const (
	// Ready: the member can be given leadership.
	Ready Readiness = 0
	// Resting: the member is in the cooldown after a leadership transfer.
	Resting Readiness = 1
	// Refusing: clients cannot reach the member.
	Refusing Readiness = 2
	// CutOff: new connections between the member and most others fail.
	CutOff Readiness = 3
)

const (
	// maxRoomText bounds the text about a member's disk, in bytes.
	maxRoomText = 1024
	// These bits are explained at Room.
	reachesAll Readiness = 0x40
	onlyShort  Readiness = 0x80
)

// Room is what a member reports about the disk that has its metadata, and about how well it
// could lead. It is sent in this form:
//
//	level uint8 │ length uint16 │ text │ microseconds uint32 │ length uint16 │ note │ readiness uint8
//
// Numbers are big endian. Reports have no length prefix, so an extended format needs a new kind of request. Short is sent
// as None, with the bit onlyShort in the readiness.
type Room struct {
	Level Plenty
	// Text is a human-readable description of how much space is left, and where. If the level is Enough, it is
	// empty, or warns that the space is small for the size of the metadata.
	Text string
	// Sync is how long an append to the member's log takes; 0 if that is not known.
	Sync time.Duration
	// Note is the human-readable reason for the member's last leadership transfer; empty if there was none.
	Note string
	// Readiness tells a leader whether to hand over to this member.
	Readiness Readiness
	// ReachesAll is set if new connections work between this member and every other voter. It is sent as a bit in the
	// readiness, and only with Ready or Resting.
	ReachesAll bool
}

func (r Room) append(b []byte) []byte {
	if r.ReachesAll && r.Readiness <= Resting {
		r.Readiness |= reachesAll
	}
	if r.Level == Short {
		r.Level = None
		r.Readiness |= onlyShort
	}
	b = append(b, byte(r.Level))
	b = appendText(b, r.Text)
	b = binary.BigEndian.AppendUint32(b, uint32(min(r.Sync.Microseconds(), math.MaxUint32)))
	b = appendText(b, r.Note)
	return append(b, byte(r.Readiness))
}

func appendText(b []byte, text string) []byte {
	text = text[:min(len(text), maxRoomText)]
	b = binary.BigEndian.AppendUint16(b, uint16(len(text)))
	return append(b, text...)
}

func readText(from io.Reader) (string, error) {
	var length [2]byte
	if _, err := io.ReadFull(from, length[:]); err != nil {
		return "", err
	}
	n := binary.BigEndian.Uint16(length[:])
	if n > maxRoomText {
		return "", protocol.Errorf(protocol.TooLarge, "raft port: a message of %d bytes is too long", n)
	}
	text := make([]byte, n)
	_, err := io.ReadFull(from, text)
	return string(text), err
}

func readRoom(from io.Reader) (r Room, err error) {
	var level [1]byte
	if _, err := io.ReadFull(from, level[:]); err != nil {
		return Room{}, err
	}
	r.Level = Plenty(level[0])
	if r.Text, err = readText(from); err != nil {
		return Room{}, err
	}
	var micros [4]byte
	if _, err := io.ReadFull(from, micros[:]); err != nil {
		return Room{}, err
	}
	r.Sync = time.Duration(binary.BigEndian.Uint32(micros[:])) * time.Microsecond
	if r.Note, err = readText(from); err != nil {
		return Room{}, err
	}
	var readiness [1]byte
	if _, err := io.ReadFull(from, readiness[:]); err != nil {
		return Room{}, err
	}
	r.Readiness = Readiness(readiness[0])
	if r.Readiness&onlyShort != 0 {
		r.Level = Short
	}
	r.ReachesAll = r.Readiness&reachesAll != 0
	r.Readiness &^= onlyShort | reachesAll
	return r, nil
}

// SetRoom sets what this member reports about its disk from now on.
func (l *Layer) SetRoom(r Room) { l.room.Store(&r) }
