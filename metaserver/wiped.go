package metaserver

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/internal/cluster/joining"
	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/metaserver/replica/link"
	"github.com/ashlar/ashlar/protocol"
)

// A first metaserver that has lost its folder, and still has --bootstrap, looks like a new one. But the other members
// keep connecting to its Raft port, which never happens to a new server, because joining servers use the admin port. So
// the server listens on the Raft port before it starts a cluster. It cannot detect members that are down or
// partitioned.

const (
	// DefaultListenFirst is how long a server listens for members of an existing cluster before it bootstraps a new
	// one. That is long enough for every running member to connect.
	DefaultListenFirst = contactEvery * 3 / 2
	// calledFile records that a member of an existing cluster has connected, so that the server keeps refusing to
	// bootstrap. A supervisor restarts the server repeatedly, and during one of those starts the other members may be
	// unreachable.
	calledFile = "ashlar-called.txt"
	// maxCallers bounds the connections that are read at once.
	maxCallers = 64
)

// refuseWiped refuses to start a cluster at the address of a member of another one.
func refuseWiped(ctx context.Context, cfg Config, raft port) error {
	path := filepath.Join(cfg.Dir, calledFile)
	note, err := os.ReadFile(path)
	caller := strings.TrimSpace(string(note))
	if errors.Is(err, fs.ErrNotExist) {
		if caller, err = AwaitCaller(ctx, raft.Listener, cfg.ListenFirst); caller == "" {
			return err
		}
		if err = durablefile.MakeDir(cfg.Dir); err == nil {
			err = durablefile.Replace(path, []byte(caller+"\n"))
		}
	}
	if err != nil {
		return protocol.Errorf(protocol.Disk, "data folder: %w", err)
	}
	return joining.NeedToken(protocol.Errorf(protocol.InvalidArgument,
		"a cluster expects a member at this address, so --bootstrap would start a second one: %s has called the Raft port. "+
			"If this server has lost its folder, start it without --bootstrap, with --join and the admin address of another metaserver, and with a --token if the cluster makes its own certificates. "+
			"If the cluster is meant to be new, give it another address or other ports, and delete %s", caller, path))
}

// forgetCaller deletes the marker file of refuseWiped, once the folder has an identity.
func forgetCaller(dir string) error {
	if err := os.Remove(filepath.Join(dir, calledFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return protocol.Errorf(protocol.Disk, "data folder: %w", err)
	}
	return nil
}

// AwaitCaller describes the first metaserver that connects within timeout. It returns "" if none does.
func AwaitCaller(ctx context.Context, ln net.Listener, timeout time.Duration) (string, error) {
	if timeout <= 0 {
		return "", nil
	}
	timed, ok := ln.(interface{ SetDeadline(time.Time) error })
	if !ok {
		return "", protocol.Errorf(protocol.InvalidArgument, "ListenFirst needs a Raft listener with deadlines, not a %T", ln)
	}
	listening, stop := context.WithTimeout(ctx, timeout)
	defer stop()
	interrupted := make(chan struct{})
	context.AfterFunc(listening, func() {
		_ = timed.SetDeadline(time.Now())
		close(interrupted)
	})
	found := make(chan string, 1)
	var callers errgroup.Group
	callers.SetLimit(maxCallers)
	var failed error
	for failed == nil {
		var c net.Conn
		if c, failed = ln.Accept(); failed != nil {
			break
		}
		callers.Go(func() error {
			defer c.Close()
			defer context.AfterFunc(listening, func() { _ = c.Close() })()
			if caller := describeCaller(c); caller != "" {
				select {
				case found <- caller:
				default:
				}
				stop()
			}
			return nil
		})
	}
	stop()
	<-interrupted
	_ = callers.Wait()
	switch {
	case len(found) > 0:
		return <-found, nil
	case ctx.Err() != nil:
		return "", protocol.Errorf(protocol.Canceled, "gave up: %w", ctx.Err())
	case errors.Is(failed, os.ErrDeadlineExceeded):
		failed = timed.SetDeadline(time.Time{})
	}
	if failed != nil {
		return "", protocol.Errorf(protocol.Unavailable, "the raft port: %w", failed)
	}
	return "", nil
}

// readAheadConn is a connection of which some bytes were read already.
type readAheadConn struct {
	net.Conn
	all io.Reader
}

func (c *readAheadConn) Read(p []byte) (int, error) { return c.all.Read(p) }

// offersOlderTLS reports whether the caller offers more than TLS 1.3. No server of Ashlar does, but Prometheus and curl do.
func offersOlderTLS(c net.Conn) (offers bool) {
	_ = tls.Server(c, &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		offers = slices.Contains(hello.SupportedVersions, tls.VersionTLS12)
		return nil, errors.ErrUnsupported
	}}).Handshake()
	return offers
}

// describeCaller returns "" unless c begins like a metaserver's connection, which a port probe does not. With TLS, a
// peer identifies itself only to a server of its own cluster, so the start of a handshake must suffice.
func describeCaller(c net.Conn) string {
	const tlsHandshake = "\x16\x03"
	host, _, _ := net.SplitHostPort(c.RemoteAddr().String())
	first := make([]byte, link.HelloSize)
	n, _ := io.ReadFull(c, first)
	if strings.HasPrefix(string(first[:n]), tlsHandshake) {
		if offersOlderTLS(&readAheadConn{c, io.MultiReader(bytes.NewReader(first[:n]), c)}) {
			return ""
		}
		return "a server with TLS at " + host
	}
	if hello, err := link.ParseHello(first[:n]); err == nil && !hello.Cluster.IsZero() {
		return fmt.Sprintf("a metaserver of cluster %s at %s", hello.Cluster, host)
	}
	return ""
}
