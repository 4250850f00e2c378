package machines

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// openTap makes a TAP device, which lasts until the file is closed. Closing ends a running Read.
func openTap(name string) (*os.File, error) { return openDevice(name, unix.IFF_TAP) }

// openTun is like openTap, for IP packets without an Ethernet header.
func openTun(name string) (*os.File, error) { return openDevice(name, unix.IFF_TUN) }

func openDevice(name string, kind uint16) (*os.File, error) {
	const device = "/dev/net/tun"
	fd, err := unix.Open(device, unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, &os.PathError{Op: "open", Path: device, Err: err}
	}
	request, err := unix.NewIfreq(name)
	if err == nil {
		request.SetUint16(kind | unix.IFF_NO_PI)
		err = unix.IoctlIfreq(fd, unix.TUNSETIFF, request)
	}
	if err != nil {
		_ = unix.Close(fd)
		return nil, fmt.Errorf("making the device %s: %w", name, err)
	}
	return os.NewFile(uintptr(fd), name), nil
}
