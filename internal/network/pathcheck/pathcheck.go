// Package pathcheck tests the network path to one port of a server, so that advice names only what was observed. A
// timeout alone cannot tell a firewall from a wrong MTU, a frozen server or a long distance.
//
// [Check] tells the first three apart. [MeasureRoundTrip] gives the distance, and [WithTimeout] makes a timeout allow
// for it. None of them verifies a certificate or sends a secret: a forged response only leads to harmless advice.
package pathcheck

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"sync"
	"syscall"
	"time"

	"github.com/ashlar/ashlar/internal/network/mtuprobe"
)

// RoundTripsOfRequest is how many round trips the first request on a connection may take: the handshakes of TCP and TLS,
// the request, and one for a congestion window that is too small.
const RoundTripsOfRequest = 4

// FarResponse is the response time from which a server is probably at another site.
const FarResponse = 10 * time.Millisecond

const (
	// connectTimeout bounds a TCP handshake. It allows for one lost SYN.
	connectTimeout = 2 * time.Second
	// exchangeTimeout bounds a request with its handshakes, apart from their round trips.
	exchangeTimeout = 2 * time.Second
	// samples is how many connections measure a round trip, so that a lost SYN does not pass for distance.
	samples = 4
	// windowsRefused is WSAECONNREFUSED.
	windowsRefused = syscall.Errno(10061)
)

// State says what passes a path. It is sent between processes, so new states go at the end.
type State int

// These are the states of a path.
const (
	Untested State = iota
	// Unanswered: attempts to connect get no response.
	Unanswered
	// Refused: the machine refuses connections.
	Refused
	// Mute: connections are accepted, but not even a small request gets a response.
	Mute
	// LosesLargePackets: a request in small packets gets a response, and one in large packets does not.
	LosesLargePackets
	// Works: large packets pass in both directions.
	Works
)

// Path is the result of [Check]. RoundTrip is zero if no connection was accepted.
type Path struct {
	State     State
	RoundTrip time.Duration
}

// Check tests the path to a client port of a metaserver or a blockserver. It is Untested if ctx ends first.
func Check(ctx context.Context, address string) Path {
	roundTrip, err := MeasureRoundTrip(ctx, address)
	_, isUnresolved := errors.AsType[*net.DNSError](err)
	switch {
	case ctx.Err() != nil, isUnresolved:
		return Path{}
	case IsRefused(err):
		return Path{State: Refused}
	case err != nil:
		return Path{State: Unanswered}
	}
	exchanging, cancel := context.WithTimeout(ctx, exchangeTimeout+RoundTripsOfRequest*roundTrip)
	defer cancel()
	var smallErr error
	var small sync.WaitGroup
	small.Go(func() { smallErr = exchangeSmall(exchanging, address) })
	largeErr := exchangeLarge(exchanging, address)
	hasTimedOut := exchanging.Err() != nil
	cancel()
	small.Wait()
	path := Path{RoundTrip: roundTrip}
	switch {
	case largeErr == nil:
		path.State = Works
	case ctx.Err() != nil, !hasTimedOut:
		path.State = Untested
	case smallErr == nil:
		path.State = LosesLargePackets
	default:
		path.State = Mute
	}
	return path
}

// IsRefused reports whether err says that a machine has refused a connection.
func IsRefused(err error) bool {
	return errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, windowsRefused)
}

// MeasureRoundTrip returns the time of the quickest of a few TCP handshakes, without the DNS lookup. It waits for two
// seconds at most.
func MeasureRoundTrip(ctx context.Context, address string) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	type sample struct {
		took time.Duration
		err  error
	}
	results := make(chan sample, samples)
	for range samples {
		go func() {
			took, err := timeHandshake(ctx, address)
			results <- sample{took, err}
		}()
	}
	first := <-results
	return first.took, first.err
}

func timeHandshake(ctx context.Context, address string) (time.Duration, error) {
	var began time.Time
	// Without a fallback delay, the addresses of a name are tried in turn, so the last attempt is the one that succeeds.
	dialer := net.Dialer{FallbackDelay: -1, Control: func(string, string, syscall.RawConn) error {
		began = time.Now()
		return nil
	}}
	conn, err := dialer.DialContext(ctx, "tcp", address)
	if err != nil {
		return 0, err
	}
	took := time.Since(began)
	_ = conn.Close()
	return took, nil
}

func exchangeLarge(ctx context.Context, address string) error {
	conn, err := dial(ctx, &net.Dialer{}, address)
	if err != nil {
		return err
	}
	return mtuprobe.Send(ctx, conn)
}

func exchangeSmall(ctx context.Context, address string) error {
	conn, err := dial(ctx, &net.Dialer{Control: limitSegments}, address)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })()
	_, err = io.WriteString(conn, "GET "+mtuprobe.Path+" HTTP/1.1\r\nHost: ashlar\r\n\r\n")
	if err != nil {
		return err
	}
	_, err = conn.Read(make([]byte, 1))
	return err
}

// dial connects with TLS, or without it if the server responds in plain text.
func dial(ctx context.Context, dialer *net.Dialer, address string) (net.Conn, error) {
	// A post-quantum key share would make the first message large.
	config := &tls.Config{MinVersion: tls.VersionTLS13, InsecureSkipVerify: true, CurvePreferences: []tls.CurveID{tls.CurveP256}}
	conn, err := (&tls.Dialer{NetDialer: dialer, Config: config}).DialContext(ctx, "tcp", address)
	if _, isPlain := errors.AsType[tls.RecordHeaderError](err); isPlain {
		return dialer.DialContext(ctx, "tcp", address)
	}
	return conn, err
}
