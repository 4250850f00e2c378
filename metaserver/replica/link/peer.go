package link

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"time"

	"github.com/ashlar/ashlar/internal/cluster/featurelevel"
	"github.com/ashlar/ashlar/protocol"
)

// Peer is the self-description that a process sends after its Hello. It distinguishes a member from a clone, a second
// process on a copy of the member's folder. Encoded, big endian:
//
//	process 16 bytes │ group 32 bytes │ configuration uint64 │ uptime in ms uint64 │ flags uint8 │ length uint16 │ address
type Peer struct {
	ID      string
	Process Process
	// Address is the one that the process advertises.
	Address string
	Uptime  time.Duration
	// Group is a hash of the latest Raft configuration in the peer's log. Configuration is the log index of the latest
	// configuration that the peer knows to be committed.
	Group         protocol.Hash
	Configuration uint64
	// Recorded is set if both the peer's latest and its committed Raft configuration list it at Address.
	Recorded  bool
	HasLeader bool
	// saysRemoved is set if the peer reports that the caller was removed from the group. It replaces StatusRemoved in a
	// handshake that includes a Peer.
	saysRemoved bool
}

// IsDescribed reports whether the peer described itself in the handshake. Otherwise only ID is known.
func (p Peer) IsDescribed() bool { return p.Address != "" }

// peerSize is the length of an encoded Peer before its address.
const peerSize = 65

func (p Peer) append(b []byte) []byte {
	b = append(append(b, p.Process[:]...), p.Group[:]...)
	b = binary.BigEndian.AppendUint64(b, p.Configuration)
	b = binary.BigEndian.AppendUint64(b, uint64(p.Uptime.Milliseconds()))
	var flags byte
	for i, set := range []bool{p.Recorded, p.HasLeader, p.saysRemoved} {
		if set {
			flags |= 1 << i
		}
	}
	return appendText(append(b, flags), p.Address)
}

func readPeer(from io.Reader, id string) (Peer, error) {
	var b [peerSize]byte
	if _, err := io.ReadFull(from, b[:]); err != nil {
		return Peer{}, err
	}
	address, err := readText(from)
	return Peer{
		ID: id, Process: Process(b[:16]), Address: address, Group: protocol.Hash(b[16:48]),
		Configuration: binary.BigEndian.Uint64(b[48:]), Uptime: time.Duration(binary.BigEndian.Uint64(b[56:])) * time.Millisecond,
		Recorded: b[64]&1 != 0, HasLeader: b[64]&2 != 0, saysRemoved: b[64]&4 != 0,
	}, err
}

// Guard decides which process may act as a Raft member, to keep out clones that run on a copy of a member's folder.
type Guard interface {
	// Describe returns Group, Configuration, Recorded and HasLeader of this process.
	Describe() Peer
	// RecordedAddress returns a member's address in the configuration; "" if it has none.
	RecordedAddress(id string) string
	// Admit returns an error if p may not act as its member. It is called for each incoming Raft connection, and for
	// each responder at an address other than the one in the Raft configuration.
	Admit(p Peer) error
	// Yield is called when a member has refused this process as a clone, with Duplicate.Certain set.
	Yield(d *Duplicate)
}

// Duplicate is the error for a process that runs on a copy of a member's folder.
type Duplicate struct {
	ID string
	// Original and Copy are Raft addresses.
	Original, Copy string
	// Certain is set if it is clear which of the two is the clone. The clone must stop.
	Certain bool
}

// Error names both addresses.
func (d *Duplicate) Error() string {
	return fmt.Sprintf("two processes are metaserver %s, the member at %s and a second one at %s; one runs on a copy of the folder: keep only the one that your clients use, and test backups with `ashlar cluster drill`",
		d.ID, d.Original, d.Copy)
}

// Self describes this process.
func (l *Layer) Self() Peer {
	p := l.cfg.Guard.Describe()
	p.ID, p.Process, p.Address, p.Uptime = l.cfg.ID, l.process, l.cfg.Advertise, time.Since(l.started)
	return p
}

// After a dialer has sent its description (Peer) on a Raft connection, it receives one of these verdict bytes and a
// text. The numbers never change.
const (
	callerAdmitted = 0
	// callerRefused is followed by the reason for the refusal.
	callerRefused = 1
	// callerIsCopy tells the caller that it is a clone, and is followed by the address of the original member.
	callerIsCopy = 2
)

func (l *Layer) admit(c *conn, p Peer) error {
	if !p.IsDescribed() {
		return protocol.Errorf(protocol.Unsupported,
			"raft port: member %q runs a release before %s; install this release there", p.ID, featurelevel.FloorRelease)
	}
	if err := l.cfg.Guard.Admit(p); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	c.admitted = p.Process
	return nil
}

// Disconnect closes the connections on which the Guard has admitted a process.
func (l *Layer) Disconnect(p Peer) {
	l.mu.Lock()
	conns := slices.DeleteFunc(l.openConns(), func(c net.Conn) bool { return c.(*conn).admitted != p.Process })
	l.mu.Unlock()
	hangUp(conns)
}

// IsOpen reports whether addr accepts a connection. It sends nothing.
func (l *Layer) IsOpen(addr string, timeout time.Duration) bool {
	return l.checkOpen(addr, timeout) == nil
}

func (l *Layer) checkOpen(addr string, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(l.life, timeout)
	defer cancel()
	c, err := l.connectPlain(ctx, addr)
	if err != nil {
		return err
	}
	return c.Close()
}

// admitCaller checks a raft caller with the Guard, and sends it the decision.
func (l *Layer) admitCaller(c *conn, h Hello) error {
	if h.Status != statusDescribes {
		return l.admit(c, Peer{ID: h.ID})
	}
	p, err := readPeer(c, h.ID)
	if err != nil {
		return err
	}
	refused := l.admit(c, p)
	verdict, text := byte(callerAdmitted), ""
	if d, ok := errors.AsType[*Duplicate](refused); ok && d.Certain {
		verdict, text = callerIsCopy, d.Original
	} else if refused != nil {
		verdict, text = callerRefused, refused.Error()
	}
	_, err = c.Write(appendText([]byte{verdict}, text))
	return errors.Join(refused, err)
}

// checkResponder completes the caller's handshake, after the right member has responded at addr.
func (l *Layer) checkResponder(ctx context.Context, c *conn, addr string, role Role) error {
	guard, p := l.cfg.Guard, c.peer
	if role == RoleProcess && !p.saysRemoved {
		return nil
	}
	isRecorded := guard == nil || guard.RecordedAddress(p.ID) == addr
	switch {
	case p.saysRemoved && (!isRecorded || p.IsDescribed() && p.Configuration < guard.Describe().Configuration):
		return protocol.Errorf(protocol.Unavailable,
			"raft port: the leader %q at %s does not know this member, but may run on a copy of its folder", p.ID, addr)
	case p.saysRemoved:
		return refusalError(Hello{Status: StatusRemoved}, p.ID)
	case !isRecorded:
		if err := l.admit(c, p); err != nil {
			return err
		}
	}
	if role != RoleRaft || !p.IsDescribed() {
		return nil
	}
	err := l.askAdmission(ctx, c)
	if d, ok := errors.AsType[*Duplicate](err); ok && isRecorded {
		guard.Yield(d)
	}
	return err
}

func (l *Layer) askAdmission(ctx context.Context, c *conn) error {
	if err := c.SetDeadline(l.exchangeDeadline(ctx)); err != nil {
		return err
	}
	if _, err := c.Write(l.Self().append(nil)); err != nil {
		return err
	}
	var verdict [1]byte
	if _, err := io.ReadFull(c, verdict[:]); err != nil {
		return err
	}
	switch text, err := readText(c); {
	case err != nil:
		return err
	case verdict[0] == callerIsCopy:
		return &Duplicate{ID: l.cfg.ID, Original: text, Copy: l.cfg.Advertise, Certain: true}
	case verdict[0] != callerAdmitted:
		return protocol.Errorf(protocol.Unavailable, "raft port: member %q refuses this process: %s", c.peer.ID, text)
	}
	return c.SetDeadline(time.Time{})
}

// Introduce presents this process to member id at addr, so that the member runs its clone check. It sends no Raft RPC.
func (l *Layer) Introduce(ctx context.Context, id, addr string) {
	c, err := l.dialUnchecked(ctx, addr, id, RoleRaft)
	if err != nil {
		return
	}
	defer c.Close()
	if c.peer.IsDescribed() {
		_ = l.askAdmission(ctx, c)
	}
}
