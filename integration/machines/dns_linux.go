package machines

import (
	"cmp"
	"encoding/binary"
	"errors"
	"net"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// Domain follows the name of a machine in DNS.
const Domain = ".test"

// resolverAddresses are on loopback, so that one resolv.conf names other servers on each machine.
var resolverAddresses = []string{"127.0.0.53", "127.0.0.54"}

// useResolvers covers resolv.conf, only in the mount namespace of Main.
var useResolvers = sync.OnceValue(func() error {
	if errMissing != nil {
		return errMissing
	}
	f, err := os.CreateTemp("", "resolv.conf")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	_, err = f.WriteString("nameserver " + strings.Join(resolverAddresses, "\nnameserver ") + "\n")
	return errors.Join(err, f.Close(), runCommand("mount --bind "+f.Name()+" /etc/resolv.conf"))
})

// Resolver is a DNS server of one machine. It knows the machines of the network.
type Resolver struct {
	network *Network
	conn    net.PacketConn
	delay   atomic.Int64
}

// Never is the delay of a Resolver that does not respond.
const Never time.Duration = -1

// StartResolvers starts the first and the second DNS server of m.
func (n *Network) StartResolvers(m *Machine) (all []*Resolver, err error) {
	if err := useResolvers(); err != nil {
		return nil, err
	}
	for _, address := range resolverAddresses {
		conn, err := m.listenUDP(address + ":53")
		if err != nil {
			return all, err
		}
		r := &Resolver{network: n, conn: conn}
		go r.serve()
		all = append(all, r)
	}
	return all, nil
}

func (m *Machine) listenUDP(address string) (net.PacketConn, error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	here, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		return nil, err
	}
	defer here.Close()
	there, err := os.Open("/run/netns/" + m.space)
	if err != nil {
		return nil, err
	}
	defer there.Close()
	if err := unix.Setns(int(there.Fd()), unix.CLONE_NEWNET); err != nil {
		return nil, err
	}
	conn, err := net.ListenPacket("udp4", address)
	return conn, errors.Join(err, unix.Setns(int(here.Fd()), unix.CLONE_NEWNET))
}

// SetDelay sets how long each response takes.
func (r *Resolver) SetDelay(delay time.Duration) { r.delay.Store(int64(delay)) }

// Close stops the server.
func (r *Resolver) Close() error { return r.conn.Close() }

func (r *Resolver) serve() {
	query := make([]byte, 1500)
	for {
		n, from, err := r.conn.ReadFrom(query)
		if err != nil {
			return
		}
		response, delay := r.respond(query[:n]), time.Duration(r.delay.Load())
		if response != nil && delay != Never {
			time.AfterFunc(delay, func() { _, _ = r.conn.WriteTo(response, from) })
		}
	}
}

// respond returns the response to a query with one question (RFC 1035, 4.1), or nil if the query is too short.
func (r *Resolver) respond(query []byte) []byte {
	const header, typeA, classIN, isResponse, noSuchName = 12, 1, 1, 0x8580, 3
	var labels []string
	at := header
	for at < len(query) && query[at] != 0 {
		end := min(at+1+int(query[at]), len(query))
		labels = append(labels, string(query[at+1:end]))
		at = end
	}
	if at+5 > len(query) {
		return nil
	}
	response := slices.Clone(query[:at+5])
	binary.BigEndian.PutUint16(response[2:], isResponse)
	clear(response[6:header])
	known := r.network.otherMachines(nil, nil)
	i := slices.IndexFunc(known, func(m *Machine) bool { return *cmp.Or(m.newName.Load(), &m.Name)+Domain == strings.Join(labels, ".") })
	switch {
	case i < 0:
		response[3] |= noSuchName
	case binary.BigEndian.Uint16(query[at+1:]) == typeA:
		// One record, whose name points to the question, with a lifetime of zero.
		response[7] = 1
		response = append(response, 0xc0, header, 0, typeA, 0, classIN, 0, 0, 0, 0, 0, net.IPv4len)
		response = append(response, net.ParseIP(known[i].Address).To4()...)
	}
	return response
}
