package server

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"syscall"
	"time"

	"github.com/ashlar/ashlar/protocol"
)

// StopTimeout limits how long a server may take to end after a signal. Servers have
// shorter time limits of their own; this one is for a start that hangs, for example
// because a disk does not respond.
const StopTimeout = 25 * time.Second

// RunUntilStopped runs a server until it ends. A signal is the normal way to stop a server, so
// it causes no error, even during the start. If the server does not end in time, the
// process exits anyway, as in a crash.
func RunUntilStopped(ctx context.Context, logger *slog.Logger, timeout time.Duration, server func(context.Context) error) error {
	ended := make(chan error, 1)
	go func() { ended <- server(ctx) }()
	select {
	case err := <-ended:
		return ignoreStopErrors(ctx, err)
	case <-ctx.Done():
	}
	last := time.NewTimer(timeout)
	defer last.Stop()
	select {
	case err := <-ended:
		return ignoreStopErrors(ctx, err)
	case <-last.C:
		logger.Error("the server did not shut down in time, so the process exits anyway; the next start recovers as after a crash", "waited", timeout)
		return nil
	}
}

// ignoreStopErrors removes errors that only say that a signal arrived.
func ignoreStopErrors(ctx context.Context, err error) error {
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		var rest []error
		for _, one := range joined.Unwrap() {
			rest = append(rest, ignoreStopErrors(ctx, one))
		}
		return errors.Join(rest...)
	}
	if ctx.Err() != nil && (errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) || protocol.KindOf(err) == protocol.Canceled) {
		return nil
	}
	return err
}

// ListenFlag is a flag that names an address to listen on, and its value.
type ListenFlag struct{ Name, Address string }

// ExplainPort explains why a port could not be opened, and which flag changes it.
func ExplainPort(err error, flags ...ListenFlag) error {
	var op *net.OpError
	if !errors.As(err, &op) || op.Op != "listen" || op.Addr == nil {
		return err
	}
	flag := ListenFlag{Name: "listen"}
	for _, f := range flags {
		if at, bad := net.ResolveTCPAddr("tcp", f.Address); bad == nil && at.String() == op.Addr.String() {
			flag = f
		}
	}
	_, port, _ := net.SplitHostPort(op.Addr.String())
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		return protocol.Errorf(protocol.Unavailable,
			"port %s is in use: another metaserver, blockserver or `ashlar dev` may run here already (`ss -ltnp sport = :%s` shows who has it); stop that one, or choose another port with --%s: %w",
			port, port, flag.Name, err)
	case errors.Is(err, syscall.EADDRNOTAVAIL):
		return protocol.Errorf(protocol.InvalidArgument,
			"this machine has no address %s; give --%s one of its own, and put the address that others use into the matching advertise flag: %w",
			op.Addr, flag.Name, err)
	case errors.Is(err, syscall.EACCES):
		return protocol.Errorf(protocol.InvalidArgument, "this user may not listen on port %s; choose one above 1023 with --%s: %w", port, flag.Name, err)
	default:
		return err
	}
}

// CheckHost refuses a host name that resolves to loopback. Some systems map their own name to such an address in
// /etc/hosts. The server would then listen on loopback, without TLS.
func CheckHost(host string) error {
	if _, _, err := net.SplitHostPort(host); err == nil {
		return protocol.Errorf(protocol.InvalidArgument, "--listen must be a host without a port, not %s", protocol.Quote(host))
	}
	if host == "localhost" || net.ParseIP(host) != nil {
		return nil
	}
	at, err := net.ResolveIPAddr("ip", host)
	if err != nil {
		return protocol.Errorf(protocol.InvalidArgument, "--listen: the host name does not resolve; give a name or address of this machine: %w", err)
	}
	if at.IP.IsLoopback() {
		return protocol.Errorf(protocol.InvalidArgument,
			"--listen: %s is %s on this machine, which others cannot reach; name the address of this machine, or correct /etc/hosts", protocol.Quote(host), at)
	}
	return nil
}

// BlameFlag turns err into an InvalidArgument error that names the flag.
func BlameFlag(flag string, err error) error {
	return protocol.Errorf(protocol.InvalidArgument, "--%s: %s", flag, protocol.AsError(err).Detail)
}
