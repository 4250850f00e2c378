package gateway

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"unsafe"
)

// maxDirect is how many bytes a connection moves with direct calls before it waits for data or makes an ordinary call.
// The ordinary call wakes the monitor, so that a long transfer cannot keep a processor from other requests.
const maxDirect = 128 << 10

// DirectConn returns a connection that makes small reads and writes without telling Go's scheduler.
//
// An ordinary system call wakes the runtime's monitor thread if the process was idle, as a gateway is between most small
// requests. The monitor then looks every 20 µs for calls that block, and gives their processors to other threads. Calls
// on a socket of package net never block, so all of that is wasted.
//
// The monitor also preempts goroutines. While it sleeps, they run until they wait, and it sleeps until the next timer,
// garbage collection or ordinary call. So this is only for a process that does not compute for long without I/O.
func DirectConn(c net.Conn) net.Conn {
	tcp, ok := c.(*net.TCPConn)
	if !ok {
		return c
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return c
	}
	d := &directConn{TCPConn: tcp, raw: raw}
	d.reads.try, d.writes.try = d.tryRead, d.tryWrite
	return d
}

type directConn struct {
	*net.TCPConn
	raw           syscall.RawConn
	reads, writes directCall
	// moved counts the bytes for maxDirect.
	moved atomic.Int64
}

// directCall is the running read or write of a connection. It is kept there, because a closure for each call would be
// allocated.
type directCall struct {
	try func(fd uintptr) (done bool)

	mu    sync.Mutex
	p     []byte
	n     int
	errno syscall.Errno
}

// run makes the system call with this number, once.
func (d *directCall) run(number, fd uintptr) {
	n, _, errno := syscall.RawSyscall(number, fd, uintptr(unsafe.Pointer(&d.p[0])), uintptr(len(d.p)))
	if errno != 0 {
		n = 0
	}
	d.n, d.errno = int(n), errno
}

func (c *directConn) tryRead(fd uintptr) (done bool) {
	if c.reads.run(syscall.SYS_READ, fd); c.reads.errno != syscall.EAGAIN {
		return true
	}
	c.moved.Store(0)
	return false
}

// tryWrite never waits for room. An ordinary write does that.
func (c *directConn) tryWrite(fd uintptr) (done bool) {
	c.writes.run(syscall.SYS_WRITE, fd)
	return true
}

// chooseDirect reports whether the call for p is a direct one.
func (c *directConn) chooseDirect(p []byte) bool {
	if c.moved.Load()+int64(len(p)) > maxDirect {
		c.moved.Store(0)
		return false
	}
	return len(p) > 0
}

// Read implements net.Conn.
func (c *directConn) Read(p []byte) (int, error) {
	if !c.chooseDirect(p) {
		return c.TCPConn.Read(p)
	}
	call := &c.reads
	call.mu.Lock()
	defer call.mu.Unlock()
	call.p = p
	err := c.raw.Read(call.try)
	call.p = nil
	switch {
	case err != nil:
		return 0, c.explain("read", err)
	case call.errno == syscall.EINTR:
		return c.TCPConn.Read(p)
	case call.errno != 0:
		return 0, c.explain("read", os.NewSyscallError("read", call.errno))
	case call.n == 0:
		return 0, io.EOF
	}
	c.moved.Add(int64(call.n))
	return call.n, nil
}

// Write implements net.Conn.
func (c *directConn) Write(p []byte) (int, error) {
	call := &c.writes
	call.mu.Lock()
	defer call.mu.Unlock()
	if !c.chooseDirect(p) {
		return c.TCPConn.Write(p)
	}
	call.p = p
	err := c.raw.Write(call.try)
	call.p = nil
	switch {
	case err != nil:
		return 0, c.explain("write", err)
	case call.errno != 0 && call.errno != syscall.EAGAIN && call.errno != syscall.EINTR:
		return 0, c.explain("write", os.NewSyscallError("write", call.errno))
	case call.n < len(p):
		rest, err := c.TCPConn.Write(p[call.n:])
		return call.n + rest, err
	}
	c.moved.Add(int64(call.n))
	return call.n, nil
}

// explain returns the error that an ordinary call would have. net/http looks at its type and its Op.
func (c *directConn) explain(op string, err error) error {
	if raw, ok := errors.AsType[*net.OpError](err); ok {
		err = raw.Err
	}
	return &net.OpError{Op: op, Net: "tcp", Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: err}
}
