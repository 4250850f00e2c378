package machines

import (
	"fmt"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// CloseConnections ends the TCP connections that a child process has made to a range of ports. `ss --kill` would need
// an option that many kernels lack.
func CloseConnections(pid, firstPort, lastPort int) error {
	process, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		return err
	}
	defer unix.Close(process)
	dir := fmt.Sprintf("/proc/%d/fd/", pid)
	files, err := os.ReadDir(dir)
	for _, file := range files {
		if target, _ := os.Readlink(dir + file.Name()); !strings.HasPrefix(target, "socket:") {
			continue
		}
		number, _ := strconv.Atoi(file.Name())
		socket, err := unix.PidfdGetfd(process, number, 0)
		if err == unix.EBADF { // it has been closed meanwhile
			continue
		} else if err != nil {
			return fmt.Errorf("pidfd_getfd: %w", err)
		}
		peer, _ := unix.Getpeername(socket)
		if to, ok := peer.(*unix.SockaddrInet4); ok && firstPort <= to.Port && to.Port <= lastPort {
			_ = unix.Shutdown(socket, unix.SHUT_RDWR)
		}
		_ = unix.Close(socket)
	}
	return err
}
