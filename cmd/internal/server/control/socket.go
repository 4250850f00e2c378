package control

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"sync"
)

// maxAddress is the longest path that all systems take as the address of a Unix socket.
const maxAddress = 103

// Server receives commands. Its zero value is ready, and it is safe for concurrent use.
type Server struct {
	routes http.ServeMux

	mu       sync.Mutex
	socket   string
	listener net.Listener
	serving  *http.Server
}

// socketOf returns the socket beside a login file. It has a folder of its own, because the mode of a socket can be set
// only after others could have connected.
func socketOf(login string) string {
	return filepath.Join(filepath.Dir(login), "."+filepath.Base(login)+".d", "socket")
}

// Listen moves the server beside a login file, whose lock the caller must hold. Running commands go on.
func (s *Server) Listen(login string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	socket := socketOf(login)
	if _, err := os.Lstat(socket); err == nil && socket == s.socket {
		return nil
	}
	s.stopListening()
	if err := errors.Join(os.RemoveAll(filepath.Dir(socket)), os.Mkdir(filepath.Dir(socket), 0o700)); err != nil {
		return err
	}
	listener, err := withAddress(socket, func(address string) (*net.UnixListener, error) {
		return net.ListenUnix("unix", &net.UnixAddr{Name: address, Net: "unix"})
	})
	if err != nil {
		return err
	}
	listener.SetUnlinkOnClose(false) // its address may name a descriptor that is closed by then
	if s.serving == nil {
		s.serving = &http.Server{Handler: &s.routes, ReadHeaderTimeout: headerTimeout}
	}
	s.socket, s.listener = socket, listener
	serving := s.serving
	go func() { _ = serving.Serve(listener) }()
	return nil
}

// Close removes the socket, and cancels the running commands.
func (s *Server) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopListening()
	if s.serving != nil {
		_ = s.serving.Close()
		s.serving = nil
	}
}

func (s *Server) stopListening() {
	if s.listener != nil {
		_ = s.listener.Close()
		_ = os.RemoveAll(filepath.Dir(s.socket)) // the next Listen tries again
	}
	s.socket, s.listener = "", nil
}

// IsListening reports whether a server accepts commands beside a login file.
func IsListening(login string) bool {
	ctx, cancel := context.WithTimeout(context.Background(), headerTimeout)
	defer cancel()
	conn, err := dial(ctx, socketOf(login))
	return err == nil && conn.Close() == nil
}

func dial(ctx context.Context, socket string) (net.Conn, error) {
	return withAddress(socket, func(address string) (net.Conn, error) { return new(net.Dialer).DialContext(ctx, "unix", address) })
}

// withAddress calls use with an address of the socket. On Linux, that works for a path of any length.
func withAddress[T any](socket string, use func(string) (T, error)) (none T, err error) {
	if len(socket) <= maxAddress || runtime.GOOS != "linux" {
		return use(socket)
	}
	dir, err := os.Open(filepath.Dir(socket))
	if err != nil {
		return none, err
	}
	defer dir.Close()
	return use(fmt.Sprintf("/proc/self/fd/%d/%s", dir.Fd(), filepath.Base(socket)))
}
